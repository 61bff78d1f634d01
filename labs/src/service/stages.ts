// The task of the track, and its four stages.
//
// The process of every check loads this before it sets its module hooks, so it must not import a package.
import { NOT_WRITTEN } from '../checks/property.ts';
import type { CreateMember, Host } from '../design/interface.ts';
import type { WriteLab } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import { IS_HANDOUT } from '../repository.ts';
import type { StageName } from './properties.ts';

const WITHOUT_OWN_RAFT = IS_HANDOUT ? 'so finish that track first' : "and otherwise on the model's";

const LAB: WriteLab = {
  kind: 'write',
  name: 'service',
  title: 'Serve clients on your Raft',
  file: 'labs/src/service/service.ts',
  functions: [],
  hints: [],
  properties: async () => [],
  task: `
Write a key-value service on Raft, in one file that exports createService. It runs on your own Raft
if that passes all of its stages, ${WITHOUT_OWN_RAFT}. These rules apply in every stage:

- Keep all state inside the service and its store. Use no module variable that changes, Math.random,
  clock, timer or promise.
- Keep the keys and values in host.store, on every member, in any layout.
- Be linearizable, whatever clocks do: each call takes effect at one moment between its start and
  its response. Its result is the value that the key had just before that moment, or null.
- Respond to a call while you lead a connected majority. Propose at most ten commands for each call.`,
};

/** Returns the reader's Raft if the check was given one in place of the blank file, and otherwise the model's. */
async function raftUnderneath(): Promise<CreateMember> {
  const { createMember } = await import('../design/raft.ts');
  try {
    createMember(undefined as unknown as Host, undefined);
  } catch (error) {
    if (error instanceof Error && error.message === `createMember ${NOT_WRITTEN}`) return (await import('../model/raft.ts')).createMember;
  }
  return createMember;
}

const stage = (name: StageName, task: string): WriteLab => ({
  ...LAB,
  name: `${LAB.name}-${name}`,
  title: name,
  task,
  properties: async () =>
    (await import('./properties.ts')).propertiesOf(name, {
      createMember: await raftUnderneath(),
      createService: (await import('./service.ts')).createService,
    }),
});

const STAGES: readonly WriteLab[] = [
  stage(
    'calls',
    `Write request and apply, for get, put, delete and cas. Several clients call at once. Nothing fails,
and no call is sent twice.`,
  ),
  stage(
    'retries',
    `Responses are lost, calls arrive twice or late, and leaders are replaced without knowing it. A write
takes effect once, and every response to it has its first result.`,
  ),
  stage(
    'crashes',
    `Members crash, even between two writes to the store. The store survives and your memory does not.
Raft then applies its log again from the start, so empty the store first, or skip what it has.`,
  ),
  stage(
    'snapshots',
    `Call host.snapshot at least every host.snapshotInterval entries, and add restore. Snapshots and the
store may grow with the keys and the clients, but not with the number of calls. After a crash, the
store may be ahead of the snapshot that restore is given: take it back, or skip what it has.`,
  ),
];

export const SERVICE_TRACK: Track = {
  lab: LAB,
  stages: STAGES,
  chapter: 'docs/course/16-your-service.md',
  interfaceFile: 'labs/src/service/interface.ts',
  realFile: 'packages/mvcc/src/sessions/write-sessions.ts',
};
