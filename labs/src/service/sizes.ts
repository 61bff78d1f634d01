// The plans that measure what a service keeps: enough in its store, and not too much anywhere.
import { seededRandom } from '@distrokv/base';
import { range } from '../checks/property.ts';
import type { Operation } from './interface.ts';
import type { Node } from './node.ts';
import type { Run, Step } from './steps.ts';

const [STORED_KEYS, STORED_LENGTH] = [8, 60];
const [FEW_ROUNDS, MANY_ROUNDS] = [15, 75];
/** A service may take its snapshots on a timer of up to this length. */
const REST: readonly Step[] = [{ kind: 'finish' }, { kind: 'check', check: catchUp }, { kind: 'pass', ms: 1100 }];

function catchUp({ cluster, options }: Run): void {
  const applied = Math.max(...cluster.nodes.map((node) => node.applied));
  if (!cluster.runUntil(() => cluster.nodes.every((node) => node.applied >= applied), options.deadlineMs))
    cluster.referee.fail('Raft', `Progress: after ${options.deadlineMs / 1000} s, index ${applied} is still not applied on all members`);
}

const storeSizeOf = ({ pairs }: Node): number => [...pairs].reduce((sum, [key, value]) => sum + key.length + value.length, 0);
const together = (...operations: Operation[]): Step[] => [
  ...operations.map((operation): Step => ({ kind: 'call', operation })),
  { kind: 'finish' },
];

/** The values are random, so no format can make them much shorter. */
export function fillsStore(seed: number): Step[] {
  const random = seededRandom(seed);
  const put = (i: number): Step[] =>
    together({ kind: 'put', key: `k${i}`, value: Buffer.from(random.bytes(STORED_LENGTH * 0.75)).toString('base64') });
  const check = ({ cluster }: Run): void => {
    const node = cluster.nodes.find((each) => 2 * storeSizeOf(each) < STORED_KEYS * STORED_LENGTH);
    if (node === undefined) return;
    const problem = `after ${STORED_KEYS} puts of ${STORED_LENGTH} characters each, the store of n${node.id} holds ${storeSizeOf(node)} characters`;
    cluster.referee.fail('Data in the Store', problem);
  };
  return [...range(STORED_KEYS).flatMap(put), ...REST, { kind: 'check', check }];
}

function checkLog({ cluster, options: { snapshotInterval } }: Run): void {
  for (const { id, applied, snapshotIndex } of cluster.nodes)
    if (applied - snapshotIndex > 2 * snapshotInterval)
      cluster.referee.fail(
        'Bounded State',
        `n${id} has applied ${applied - snapshotIndex} entries ${snapshotIndex > 0 ? 'since its last snapshot' : 'and taken no snapshot'}, and host.snapshotInterval is ${snapshotInterval}`,
      );
}

/** Gets may go through the log too, so they must lead to snapshots as well. */
export const growsLog = (): Step[] =>
  range(3).flatMap((round): Step[] => [
    ...range(25).flatMap((i) => together(round === 1 ? { kind: 'get', key: 'x' } : { kind: 'put', key: 'x', value: `v${round}.${i}` })),
    ...REST,
    { kind: 'check', check: checkLog },
  ]);

/** Four clients put and delete ever new keys, so the data stays small while the number of calls grows. */
export function churns(): Step[] {
  const round = (i: number): Step[] =>
    together(
      { kind: 'put', key: `k${100 + i}`, value: `v${100 + i}` },
      { kind: 'delete', key: `k${99 + i}` },
      { kind: 'put', key: 'x', value: `v${100 + i}` },
      { kind: 'get', key: 'x' },
    );
  const check = ({ cluster, sizes }: Run): void => {
    for (const node of cluster.nodes)
      for (const [part, size] of Object.entries({ store: storeSizeOf(node), 'largest snapshot': node.largestSnapshot })) {
        const what = `the ${part} of n${node.id}`;
        const before = sizes.get(what) ?? size;
        sizes.set(what, size);
        if (size > 2 * before + 200)
          cluster.referee.fail(
            'Bounded State',
            `${what} had ${before} characters after ${4 * FEW_ROUNDS} calls and ${size} after ${4 * MANY_ROUNDS}, with as many keys and clients; keep nothing for each call or each deleted key`,
          );
      }
  };
  const rounds = range(MANY_ROUNDS).map(round);
  const measure: Step[] = [...REST, { kind: 'check', check }];
  return [...rounds.slice(0, FEW_ROUNDS).flat(), ...measure, ...rounds.slice(FEW_ROUNDS).flat(), ...measure];
}
