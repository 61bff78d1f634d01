// Mutations of applying ahead of the log, fast failover and leader placement. See scenarios/leadership.ts.
import type { Mutation } from './mutation-types.ts';

export const leadershipMutations: readonly Mutation[] = [
  {
    name: 'leadership: a member applies only what it has synced itself',
    file: 'raft/dist/entry-log.js',
    find: 'this.#applyAhead === undefined ||',
    replace: 'true ||',
    scenario: 'slow-disk',
  },
  {
    name: 'leadership: a flush does not wait for the Raft log',
    file: 'lsm/dist/compaction/flusher.js',
    find: 'await settings.beforeFlushCommit();',
    replace: '',
    scenario: 'slow-disk',
  },
  {
    name: 'leadership: a leader with a slow disk keeps leading',
    file: 'raft/dist/placement.js',
    find: 'fitness.verdict.hasSlowDisk ?',
    replace: 'false ?',
    scenario: 'slow-disk',
  },
  {
    name: 'leadership: followers wait out the election timeout after a crash',
    file: 'server/dist/consensus/peers/peers.js',
    find: 'this.#options.onDown?.(peer);',
    replace: ';',
    scenario: 'crashed-leader',
  },
  {
    name: 'leadership: a refused connection ends the quiet period of a lease',
    file: 'raft/dist/member-state.js',
    find: 'this.#isLeaderDown = true;',
    replace: 'this.#isLeaderDown = true; this.#quietUntilMs = 0;',
    scenario: 'crashed-leader',
  },
  {
    name: 'leadership: a refused connection starts an election without a pre-vote',
    file: 'raft/dist/raft.js',
    find: 'this.#member.startPreVoteRetryTimer();',
    replace: 'return this.#becomeCandidate(peer);',
    scenario: 'crashed-leader',
  },
  {
    name: 'leadership: leader priorities are ignored',
    file: 'raft/dist/placement.js',
    find: 'this.#fitnessOf(id)?.priority ?? DEFAULT_PRIORITY',
    replace: 'DEFAULT_PRIORITY',
    scenario: 'leader-priority',
  },
  {
    name: 'leadership: leadership returns to a flapping member',
    file: 'raft/dist/placement.js',
    find: 'priority: { healthy: 30,',
    replace: 'priority: { healthy: 1,',
    scenario: 'leader-priority',
  },
];
