// Keeps the changes to a locked directory from queueing behind the application's work in libuv's thread pool.
//
// The pool has four threads and one queue for the whole process. Beside a few calls of `scrypt`, each write and each sync
// would wait for several hashes. A thread of its own costs about 10 MiB, which a small program should not pay. So a
// directory uses the pool until it has once found it full, and a thread from then on.
//
// A slow call does not show that the pool is full, since the disk or the event loop may be slow instead. So the pool is probed with
// calls of `fs.access`, which need no disk. A round sends one probe at each tick of a timer, until one has returned. Between two ticks
// the event loop collects any results, so only a full pool leaves several probes in a row unanswered.
import fs from 'node:fs';
import { type FileCalls, FileThread } from './file-thread.ts';
import { monotonicMs, setTimeout } from './host-time.ts';

const PROBE_MS = 10;
/** A round of probes costs as much as a write, so rounds start at most this often. */
const ROUND_MS = 200;
/** The pool is full when this many probes in a row are waiting. One alone may be on a thread that the kernel has not run yet. */
const LATE_PROBES = 4;
/** The number of file threads in a process, which is as many as the pool has by default. Further directories share them. */
const MAX_THREADS = 4;

const threads = Array.from({ length: MAX_THREADS }, () => ({ thread: undefined as FileThread | undefined, users: 0 }));

export class PoolBypass {
  readonly #directory: string;
  /** The thread that this directory has switched to, once it has found the pool full. */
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

  /**
   * Starts a round now, or `ROUND_MS` after the start of the last one. An early round is postponed and not dropped, because the file
   * call that asked for it may be stuck in the pool, with no later call to ask again.
   */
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
