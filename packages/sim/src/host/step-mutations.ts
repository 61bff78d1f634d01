// The mutations of jobs with steps. See mutations.ts.
import type { Mutation } from './mutation-types.ts';

export const stepMutations: readonly Mutation[] = [
  {
    name: 'steps: a transaction is not fenced by its claim',
    file: 'kv/dist/queue/steps/steps.js',
    find: '{ holding: this.#trail.claim }',
    replace: '{}',
    scenario: 'job-programs',
    ciSeed: 99,
  },
  {
    name: 'steps: a timeout ignores a message that has just come',
    file: 'kv/dist/queue/steps/job-trail.js',
    find: ', ...absent.map((key) => isAbsent(key))]',
    replace: ']',
    scenario: 'job-steps',
    ciSeed: 1,
  },
];
