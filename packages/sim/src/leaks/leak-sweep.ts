// The leak sweep: every call of the SDK and every method of the server (`subjects.ts`) ends in every way (`endings.ts`),
// many times over, in processes that are never restarted.
//
// A first pass fills the pools and caches. Whatever the second pass adds to them is a leak. The host compares the two heaps
// (`host/leak-runner.ts`), in which timers, listeners, sockets and files are objects like any other.
import { messageOf } from '@distrokv/base';
import { hashOf } from '../random-choice.ts';
import { runBatch } from './batch.ts';
import { Deployment, type Holdings } from './deployment.ts';
import { ENDINGS, SUCCESS } from './endings.ts';
import type { Subject } from './subject.ts';

export interface LeakSweepOptions {
  readonly seed: number;
  readonly members: number;
  readonly subjects: ReadonlyMap<string, Subject>;
  /** The number of calls in a batch. */
  readonly count: number;
  /** Whether each subject meets only one of the endings besides success, which the seed picks. */
  readonly isSample: boolean;
  /** Collects garbage, and lets the finalizers run. */
  readonly collect: () => Promise<void>;
}

const STEP_MS = 250;
/** Successive batches strike at these fractions of the requests. */
const FRACTIONS = [0, 0.5, 1];

/** Runs the passes on one deployment. A *cell* is one subject with one ending, and a *batch* is `count` concurrent calls of a cell. */
export class LeakSweep {
  /** The batches that have gone wrong for other reasons than a leak. */
  readonly failures: Set<string> = new Set();
  calls = 0;
  cells = 0;
  readonly #options: LeakSweepOptions;
  readonly #deployment: Deployment;

  constructor(options: LeakSweepOptions) {
    this.#options = options;
    this.#deployment = new Deployment(options.seed, options.members);
  }

  start(): Promise<void> {
    return this.#drive(this.#deployment.start());
  }

  /** Runs `batches` batches of each cell, and returns what the members hold once everything has settled. */
  async pass(batches: number): Promise<Holdings> {
    this.calls = this.cells = 0;
    for (const [name, subject] of this.#options.subjects) {
      await this.#drive(this.#repeat(name, subject, batches));
      if (this.#deployment.dropped.splice(0).length > 0) await this.#options.collect();
    }
    return this.#drive(this.#deployment.settle());
  }

  /** Runs the cells of one subject. The undisturbed cell comes first, and shows how many requests there are for an ending to strike. */
  async #repeat(name: string, subject: Subject, batches: number): Promise<void> {
    const { seed, count, isSample } = this.#options;
    const draw = hashOf(name, seed);
    const endings = Object.entries(ENDINGS).filter((_, i, all) => !isSample || i === draw % all.length);
    // Each of the many snapshots would otherwise hold the history of all earlier subjects.
    if (/snapshot/i.test(name)) await this.#deployment.discardHistory();
    let requests = 0;
    for (const [way, ending] of [['success', SUCCESS] as const, ...endings]) {
      this.cells++;
      for (let i = 0; i < batches; i++) {
        const at = Math.floor((FRACTIONS[((draw >>> 8) + i) % FRACTIONS.length] as number) * Math.max(0, requests - 1));
        try {
          const made = await runBatch(this.#deployment, { subject, ending, count, at });
          if (ending === SUCCESS) requests = made;
        } catch (error) {
          this.failures.add(`${name}, ${way}: ${messageOf(error)}`);
        }
        this.calls += count;
        // These subjects create quotas, users or roles, which would otherwise count as leaks.
        if (/Quota|RateLimit|Auth/.test(name)) await this.#deployment.deleteRecords();
      }
    }
  }

  /** Advances time until `work` has ended. */
  async #drive<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false;
    const end = (): void => void (hasEnded = true);
    work.then(end, end);
    while (!hasEnded) await this.#deployment.cluster.time.advance(STEP_MS);
    return work;
  }
}
