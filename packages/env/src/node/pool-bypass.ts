// Keeps the changes to a locked directory from queueing behind the application's work in libuv's thread pool.
//
// The pool has four threads and one queue for the whole process. Beside a few calls of `scrypt`, each write and each sync
// would wait for several hashes. A thread of its own costs about 10 MiB, which a small program should not pay. So a
// directory uses the pool until it has once found it full, and a thread from then on.
//
// A slow call does not show that the pool is full, since the disk or the event loop may be slow instead. Probes that need
// no disk do. They are judged by ticks of a timer, between which the event loop collects the results.
import fs from 'node:fs';
import { type FileCalls, FileThread } from './file-thread.ts';
import { monotonicMs, setTimeout } from './host-time.ts';

const PROBE_MS = 10;
/** A round of probes costs as much as a write, so rounds start at most this often. */
const ROUND_MS = 200;
/** The pool is full when this many probes in a row are waiting. One alone may be on a thread that the kernel has not run yet. */
const LATE_PROBES = 4;
/** As many as the pool has by default. Further directories share them. */
const MAX_THREADS = 4;

const threads = Array.from({ length: MAX_THREADS }, () => ({ thread: undefined as FileThread | undefined, users: 0 }));

export class PoolBypass {
  readonly #directory: string;
  #used: (typeof threads)[number] | undefined;
  /** Whether a round is running or scheduled. */
  #isProbing = false;
  #nextRoundMs = -Infinity;
  /** Deno has no such pool, and its threads do not share descriptors. */
  #isClosed = 'deno' in process.versions;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Returns the functions with which to make a call now. */
  calls(): FileCalls {
    if (this.#used !== undefined) return (this.#used.thread ??= new FileThread()).calls;
    if (!this.#isProbing && !this.#isClosed) this.#scheduleRound();
    return fs;
  }

  /** Leaves the thread to the next directory that needs one. */
  close(): void {
    if (this.#used !== undefined) this.#used.users--;
    this.#used = undefined;
    this.#isClosed = true;
  }

  /** A call that comes too soon gets its round later, because it may be stuck in the pool and the last one to come. */
  #scheduleRound(): void {
    const start = (): void => {
      this.#nextRoundMs = monotonicMs() + ROUND_MS;
      this.#probe({ sent: 0, hasReturned: false });
    };
    this.#isProbing = true;
    const delayMs = Math.ceil(this.#nextRoundMs - monotonicMs());
    if (delayMs > 0) setTimeout(start, delayMs).unref();
    else start();
  }

  #probe(round: { sent: number; hasReturned: boolean }): void {
    this.#isProbing = !round.hasReturned && !this.#isClosed;
    if (!this.#isProbing) return;
    if (round.sent++ === LATE_PROBES) {
      this.#used = threads.reduce((least, each) => (each.users < least.users ? each : least));
      this.#used.users++;
      return;
    }
    fs.access(this.#directory, () => (round.hasReturned = true));
    setTimeout(() => this.#probe(round), PROBE_MS).unref();
  }
}
