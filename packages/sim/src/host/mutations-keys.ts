// Mutations of counters and per-key expiry.
import type { Mutation } from './mutation-types.ts';

const APPLIER = 'mvcc/dist/commands/keys.js';

const mutations: readonly Mutation[] = [
  {
    name: 'an increment removes the expiry of its counter',
    file: APPLIER,
    find: 'ignoreValue: false, ignoreLease: true',
    replace: 'ignoreValue: false, ignoreLease: false',
  },
  {
    name: 'a touch keeps the old deadline',
    file: APPLIER,
    find: 'if (expiries.remove(key))',
    replace: 'if (expiries.get(key)) return FOUND; else if (false)',
  },
  {
    name: 'a key expires although a touch has won the race',
    file: APPLIER,
    find: 'current?.atMs === atMs && current.wallClock === wallClock',
    replace: 'current !== undefined',
  },
  {
    name: 'the leader expires keys a second early',
    file: 'mvcc/dist/leases/expiries.js',
    find: 'this.#dueOn(this.#running, runningMs)',
    replace: 'this.#dueOn(this.#running, runningMs + 1000)',
  },
  {
    name: 'the running clock never advances',
    file: 'server/dist/api/tasks/expiry.js',
    find: '...tick, keys: []',
    replace: '...tick, toMs: tick.fromMs, keys: []',
  },
];

export const keyMutations: readonly Mutation[] = mutations.map((mutation) => ({ ...mutation, features: ['ttl'] }));
