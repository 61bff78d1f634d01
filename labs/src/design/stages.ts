// The task of the track, and its four stages.
import type { WriteLab } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import type { StageName } from './properties.ts';

const LAB: WriteLab = {
  kind: 'write',
  name: 'raft',
  title: 'Design your own Raft',
  file: 'labs/src/design/raft.ts',
  functions: [],
  hints: [],
  properties: async () => [],
  task: `
Write Raft from its paper (https://raft.github.io/raft.pdf), in one file that exports createMember.
The state, the messages and the timers are yours. These rules apply in every stage:

- Keep all state inside the member. Use no module variable that changes, Math.random, clock, timer
  or promise.
- Messages and saved states are data without cycles. They are copied, and lose their methods.
- Draw election timeouts from a range at least 100 ms wide, between 150 and 1,000 ms. Send
  heartbeats every 10 to 100 ms, and at least three within your shortest election timeout.
- Be safe whatever messages and clocks do. Once a majority is connected and clocks are true, it has
  20 s to elect a leader, and 20 s to apply a new command on all of its members. That holds even if
  a tenth of the messages are lost.`,
};

const stage = (name: StageName, task: string): WriteLab => ({
  ...LAB,
  name: `${LAB.name}-${name}`,
  title: name,
  task,
  properties: async () => (await import('./properties.ts')).propertiesOf(name, (await import('./raft.ts')).createMember),
});

const STAGES: readonly WriteLab[] = [
  stage(
    'elections',
    `Write tick, receive and status (sections 5.1 and 5.2). A term has at most one leader. Connected
members end up in one term with one leader, which stays while nothing fails.`,
  ),
  stage(
    'replication',
    `Add propose, and call host.apply (sections 5.3 and 5.4). All members apply the same command at
each index. A command may be lost if its leader is replaced, but is never applied at two indexes.`,
  ),
  stage(
    'persistence',
    `Call host.save, and start from what was saved (figure 2). Any number of members may crash, at
any moment, and nothing that any of them has applied may be lost.`,
  ),
  stage(
    'snapshots',
    `Add snapshot, and call host.restore (section 7). Discard the log that a snapshot covers from
the saved state, and send the snapshot, in one piece if you like, to a member that needs it.`,
  ),
];

export const RAFT_TRACK: Track = {
  lab: LAB,
  stages: STAGES,
  chapter: 'docs/course/14-your-raft.md',
  interfaceFile: 'labs/src/design/interface.ts',
  realFile: 'packages/raft/src/raft.ts',
};
