// Mutations in which state is checked before a yield and relied on after it. Only seeds with forced yields can detect
// them.
import type { Mutation } from './mutation-types.ts';

export const yieldMutations: readonly Mutation[] = [
  {
    name: 'a watcher is checked for compaction one step before it reads history',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: "assert(from >= this.#compactRevisionOf(first), 'history must not be read before the compaction revision');",
    replace: 'yield;',
  },
];
