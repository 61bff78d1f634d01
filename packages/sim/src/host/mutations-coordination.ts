// Mutations of the client-side coordination primitives: locks, semaphores and queues.
import type { Mutation } from './mutation-types.ts';

const mutations: readonly Mutation[] = [
  {
    name: 'a guarded write does not check its fencing token',
    file: 'kv/dist/claims.js',
    find: 'return isCreatedAt(key, claim.fence);',
    replace: 'return { ...isCreatedAt(key, claim.fence + 1e9), result: 3 };',
  },
  {
    name: 'a lock waiter does not wait until it is first in the queue',
    file: 'client/dist/locks.js',
    find: 'await waitForTurn(',
    replace: 'entry.revision ?? await waitForTurn(',
  },
  {
    name: 'a semaphore slot is taken from its holder',
    file: 'kv/dist/coordination/semaphore.js',
    find: 'compare: [isAbsent(key)], success,',
    replace: 'compare: [], success,',
  },
  {
    name: 'a worker acknowledges a job after losing its claim',
    file: 'kv/dist/queue/job-outcomes.js',
    find: 'compare: isCurrent(keys, job), success: [remove(job.todo.key),',
    replace: 'compare: [], success: [remove(job.todo.key),',
  },
  {
    name: 'a failed job is dropped instead of retried',
    file: 'kv/dist/queue/job-outcomes.js',
    find: '[put(to, job.value), ...changes]',
    replace: 'changes',
  },
  {
    name: 'coordination: close does not finish the calls that it has accepted',
    file: 'kv/dist/shutdown.js',
    find: 'await this.calls.whenIdle();',
    replace: '',
  },
  {
    name: 'coordination: a lock waiter does not check that its own key still exists',
    file: 'client/dist/locks.js',
    find: 'if (firstAt === undefined)',
    replace: 'if (false)',
  },
  {
    name: 'coordination: a stopping worker retries its claim for as long as the store is full',
    file: 'kv/dist/queue/job-claims.js',
    find: 'this.#stopping.throwIfAborted();',
    replace: '',
    also: [{ file: 'kv/dist/coordination/retry.js', find: 'session.checkGrace(startedMs, stopping);', replace: '' }],
  },
  {
    name: 'queue: a job is claimed while the queue is paused',
    file: 'kv/dist/queue/job-claims.js',
    find: 'isAbsent(keys.paused), ',
    replace: '',
  },
  {
    name: "queue: a caller's ID does not deduplicate",
    file: 'kv/dist/queue/send.js',
    find: "isAbsent(keys.of('job', id)),",
    replace: '',
  },
  {
    name: 'queue: a crash beside other jobs uses up an attempt',
    file: 'kv/dist/queue/job-claims.js',
    find: 'attempt: isExcused ? attempt : attempt + 1',
    replace: 'attempt: attempt + 1',
  },
  {
    name: 'queue: a permanent error is retried',
    file: 'kv/dist/queue/job-runner.js',
    find: ' || error instanceof PermanentError',
    replace: '',
  },
  {
    name: 'queue: a dead job has no reason',
    file: 'kv/dist/queue/job-outcomes.js',
    find: ", this.#putFailure('reason', job, reason)",
    replace: '',
  },
  {
    name: 'queue: a schedule is advanced without compare-and-swap',
    file: 'kv/dist/queue/scheduler.js',
    find: 'compare: [isModifiedAt(key, modRevision)]',
    replace: 'compare: []',
  },
  {
    name: 'queue: a worker does not notice that a claim has expired',
    file: 'kv/dist/queue/queue-view.js',
    find: ' : this.#claims.delete(claimed)',
    replace: ' : 0',
  },
  {
    name: 'queue: a retried dead job is dropped',
    file: 'proto/dist/recipes/queue-control.js',
    find: '{ key: job.key, value: dead.value }, ',
    replace: '',
  },
];

export const coordinationMutations: readonly Mutation[] = mutations.map((mutation) => ({ ...mutation, features: ['sdk'] }));
