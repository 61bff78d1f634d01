// Bugs that appear only beyond a size or a time. See scenarios/thresholds.ts.
import type { Mutation } from './mutation-types.ts';

const LEASE = 'server/dist/api/handlers/lease.js';

export const thresholdMutations: readonly Mutation[] = [
  {
    name: 'thresholds: a pipelined write leaves while flow control holds back its predecessor',
    file: 'kv/dist/order/pipeline.js',
    find: 'resolve(isWhole && ',
    replace: 'resolve(',
    scenario: 'thresholds',
  },
  {
    name: 'thresholds: renewals wait until a member has caught up after a snapshot',
    file: LEASE,
    find: 'this.#isTakingOver ? undefined : auth',
    replace: 'auth',
    scenario: 'thresholds',
  },
  {
    name: 'thresholds: a step of automatic membership outlives its member',
    file: 'server/dist/auto-membership/managed-server.js',
    find: 'this.#memberStopped.abort();',
    replace: '',
    scenario: 'thresholds',
  },
];
