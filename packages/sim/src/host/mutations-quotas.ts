// Mutations of the accounting and the enforcement of quotas.
import type { Mutation } from './mutation-types.ts';

const QUOTAS = 'mvcc/dist/quotas/quotas.js';
const CHECK = 'mvcc/dist/quotas/quota-check.js';
const WRITES = 'mvcc/dist/apply/command-writes.js';
const COUNTER = 'server/dist/api/tasks/quota-counter.js';

const mutations: readonly Mutation[] = [
  {
    name: 'quota: an overwrite is charged as if the old value were empty',
    file: WRITES,
    find: 'valueBytes - head.valueBytes, 0)',
    replace: 'valueBytes, 0)',
  },
  {
    name: 'quota: the end of a lease frees only the names of its keys',
    file: 'mvcc/dist/apply/key-deletes.js',
    find: 'writes.valueBytesOf(key)',
    replace: '0',
  },
  {
    name: 'quota: the usage is stored only when a quota is set',
    file: QUOTAS,
    find: 'this.#markDirty(quota.position);',
    replace: '',
  },
  {
    name: 'quota: a key that the count has not reached is charged twice',
    file: QUOTAS,
    find: 'uncountedFrom.length) >= 0)',
    replace: 'uncountedFrom.length) >= 0 && false)',
    // With the few keys of a run, a count would otherwise end before most writes could overlap it.
    also: [
      { file: COUNTER, find: "isYieldForced('step') ? 1 : KEYS_PER_COUNT", replace: '1' },
      { file: COUNTER, find: 'onUncounted(() => this.#schedule(0))', replace: 'onUncounted(() => this.#schedule(500))' },
    ],
  },
  {
    name: 'quota: the fast path is not checked',
    file: WRITES,
    find: 'this.#quotaCheck.put(key, keyStart, keyEnd, parts.restEnd - parts.restStart);',
    replace: '',
  },
  {
    name: 'quota: a transaction gets no credit for its deletes',
    file: CHECK,
    find: 'deletes.push(op);',
    replace: ';',
  },
  {
    name: 'quota: a prefix over its limit cannot shrink',
    file: 'mvcc/dist/quotas/prefix-quota.js',
    find: 'added <= 0 || ',
    replace: '',
  },
  {
    name: 'quota: the leader never finishes counting',
    file: COUNTER,
    find: 'replica.leader === replica.id',
    replace: 'false',
  },
];

export const quotaMutations: readonly Mutation[] = mutations.map((mutation) => ({ ...mutation, features: ['quotas'] }));
