// How a simulated application uses the job queue: it sends jobs with every option, operates on the queue as an
// administrator would, and handles jobs that succeed, fail or time out. `checkers/queue.ts` verifies the result.
import type { Random } from '@distrokv/base';
import type { Timers } from '@distrokv/env';
import { type Job, KvError, PermanentError, type Queue, type Store, type Worker, text } from '@distrokv/kv';
import { ATTEMPTS, type CoordinationLog, PERMANENT_FAILURE, QUEUE, SCHEDULE, grantId } from '../api/coordination-log.ts';
import { pick } from '../random-choice.ts';

export const SHORT_JOB = 'short';
/** Few enough that the applications often send the same ID. */
const CALLER_IDS = ['a', 'b', 'c', 'd'] as const;
const OPERATIONS = ['cancel', 'cancel', 'retry', 'retry', 'pause', 'schedule'] as const;
/** Longer than the delay of any call, so that a late `pause` or `schedule` is undone too. */
const RESTORE_SECONDS = 8;
const MAX_PAUSE_DELAY_MS = 20;

export interface QueueUser {
  readonly store: Store;
  readonly timers: Timers;
}

/** One application's use of the queue. It outlives the application's processes, so each method takes the current one as `user`. */
export class ApplicationQueue {
  readonly #random: Random;
  readonly #log: CoordinationLog;
  readonly #keepsResults: boolean;
  #lastId: string | undefined;
  #needsRestore = false;

  constructor(random: Random, log: CoordinationLog) {
    this.#random = random;
    this.#log = log;
    this.#keepsResults = random.chance(0.3);
  }

  /** `onJob` is called for every job, and returns the guarded write that a long job makes. */
  work(user: QueueUser, concurrency: number, onJob: (job: Job) => () => Promise<unknown>): Worker {
    const options = { concurrency, attempts: ATTEMPTS, ttl: '2s', timeout: '3s', backoff: () => '200ms' as const } as const;
    return this.#queue(user).work((value, job) => this.#handle(user, value, job, onJob(job)), options);
  }

  async send(user: QueueUser, value: string, delayMs: number): Promise<void> {
    const random = this.#random;
    const priority = pick(random, [0, 0, 0, 1, -1]);
    const id = random.chance(0.25) ? pick(random, CALLER_IDS) : undefined;
    this.#lastId = await this.#queue(user).send(value, { delay: `${delayMs}ms`, priority, id });
    this.#log.sent.add(this.#lastId);
  }

  /** Performs a random operation that takes up to about `forMs`. */
  async operate(user: QueueUser, forMs: number): Promise<void> {
    const queue = this.#queue(user);
    const operation = pick(this.#random, OPERATIONS);
    if (operation === 'retry') {
      for await (const { id } of queue.list('dead', { limit: 2 })) await queue.retry(id);
    } else if (operation === 'cancel') {
      await user.timers.sleep(forMs / 4);
      const id = this.#lastId ?? CALLER_IDS[0];
      this.#log.cancelled.add(id);
      await queue.cancel(id);
    } else {
      this.#needsRestore = true;
      if (operation === 'schedule') return queue.schedule(SCHEDULE, SHORT_JOB, { cron: '*/2 * * * * *' });
      // The pause should race with the claims of the jobs that are being sent.
      await user.timers.sleep(MAX_PAUSE_DELAY_MS * this.#random.float());
      await queue.pause();
      await user.timers.sleep(forMs);
      await queue.resume();
    }
  }

  /** Resumes the queue and deletes its schedule, so that it can drain on the healed cluster. */
  async restore(user: QueueUser): Promise<void> {
    const queue = this.#queue(user);
    for (let second = 0; this.#needsRestore && second < RESTORE_SECONDS; second++) {
      await Promise.all([queue.resume(), queue.unschedule(SCHEDULE)]).catch((error: unknown) => {
        if (!(error instanceof KvError)) throw error;
      });
      await user.timers.sleep(1000);
    }
  }

  #queue({ store }: QueueUser): Queue<string, string> {
    return store.queue(QUEUE, text, this.#keepsResults ? { results: text, keep: '3s' } : {});
  }

  async #handle({ timers }: QueueUser, value: string, job: Job, write: () => Promise<unknown>): Promise<string> {
    const random = this.#random;
    if (value.startsWith(SHORT_JOB)) {
      if (random.chance(0.5)) await timers.sleep(10 * random.float());
      if (random.chance(0.03)) throw new PermanentError(PERMANENT_FAILURE);
    } else {
      await write();
      void job.progress(0.5);
      await timers.sleep(random.below(300));
      if (random.chance(0.2)) throw new Error('as planned');
    }
    this.#log.done.add(grantId(job.id, job.fence));
    return grantId(job.id, job.fence);
  }
}
