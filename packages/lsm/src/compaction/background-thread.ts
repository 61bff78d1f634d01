// Runs flushes and compactions on a worker thread, so that they never block the event loop. This is the main thread's
// side: it posts jobs and settles their promises. background-worker.ts is the other side. The caller keeps a job's
// inputs alive until it ends.
//
// The thread starts with the first job, or shortly before it, and is then reused. A crash of the thread is fatal to the
// engine, like a failed assertion. The exception is a thread that could not start for lack of file handles, which is
// started again for the next job.
import { unreachable } from '@distrokv/base';
import { type FileSystem, type Thread, resolveWorkerEntry, startThread } from '@distrokv/env';
import { LsmError } from '../errors.ts';
import type { FlushJob } from './flush-work.ts';
import type { CompactionJob } from './compaction-work.ts';
import { type SerializedError, deserializeError } from './serialized-errors.ts';
import type { WrittenTable } from '../table/table-writer.ts';

/** A thread needs file handles to start. The error code and wording depend on which part of Node ran out of them. */
const OUT_OF_FILE_HANDLES = /EMFILE|ENFILE|too many open files/i;

export type Job = FlushJob | CompactionJob;
export type JobRequest = { readonly id: number; readonly job: Job } | { readonly bytesPerSecond: number } | 'cancel';
export type JobResponse = { readonly id: number } & ({ readonly added: readonly WrittenTable[] } | { readonly error: SerializedError });

interface PendingJob {
  readonly resolve: (added: readonly WrittenTable[]) => void;
  readonly reject: (error: Error) => void;
}

export class BackgroundThread {
  /**
   * Returns undefined if the worker's entry file is unavailable, as in a bundled application. The work then runs
   * inline.
   */
  static create(onStart: () => void, fs?: FileSystem): BackgroundThread | undefined {
    const entry = resolveWorkerEntry('background-worker.js', import.meta.url);
    return entry && new BackgroundThread(entry, onStart, fs);
  }

  readonly #entry: URL;
  readonly #onStart: () => void;
  readonly #fs: FileSystem | undefined;
  readonly #pending = new Map<number, PendingJob>();
  #thread: Thread<JobRequest> | undefined;
  #nextJobId = 0;
  #crashError: Error | undefined;

  /** `entry` is the module that the thread runs. It must speak the same protocol as background-worker.ts. */
  constructor(entry: URL, onStart: () => void = () => {}, fs?: FileSystem) {
    this.#fs = fs;
    this.#onStart = onStart;
    this.#entry = entry;
  }

  get isStarted(): boolean {
    return this.#thread !== undefined;
  }

  /** Starts the thread if it is not running. */
  start(): Thread<JobRequest> {
    if (this.#thread !== undefined) return this.#thread;
    this.#thread = startThread<JobRequest, JobResponse>(this.#entry, {
      fs: this.#fs,
      onResponse: (response) => this.#settle(response.id, (pending) => settleWith(pending, response)),
      onCrash: (reason) => {
        const message = `storage engine background thread exited unexpectedly: ${reason}`;
        const isTransient = OUT_OF_FILE_HANDLES.test(reason);
        const error = isTransient ? new LsmError('too-many-files', message) : new Error(message);
        if (isTransient) this.#thread = undefined;
        else this.#crashError = error;
        for (const id of [...this.#pending.keys()]) this.#settle(id, (pending) => pending.reject(error));
      },
    });
    this.#onStart();
    return this.#thread;
  }

  /**
   * Runs a job and resolves with the tables that it wrote. One flush and one compaction may be in flight at the same
   * time.
   */
  run(job: Job): Promise<readonly WrittenTable[]> {
    if (this.#crashError !== undefined) return Promise.reject(this.#crashError);
    const id = this.#nextJobId++;
    const thread = this.start();
    thread.setKeepAlive(true);
    const done = Promise.withResolvers<readonly WrittenTable[]>();
    thread.post({ id, job }, done.promise);
    this.#pending.set(id, done);
    return done.promise;
  }

  /** Cancels the jobs in flight. They reject with LsmError `closed` and remove their output. */
  cancel(): void {
    if (this.#pending.size > 0) this.#thread?.post('cancel');
  }

  /** Changes the rate limit of the compaction in flight. */
  setCompactionRate(bytesPerSecond: number): void {
    this.#thread?.post({ bytesPerSecond });
  }

  /** Terminates the thread. No job may be in flight. */
  async stop(): Promise<void> {
    const thread = this.#thread;
    this.#thread = undefined;
    await thread?.stop();
  }

  /**
   * Terminates the thread unless a job is in flight, and returns whether it is now stopped. The next job restarts it.
   */
  stopIfIdle(): boolean {
    if (this.#pending.size > 0) return false;
    void this.stop();
    return true;
  }

  #settle(id: number, settle: (pending: PendingJob) => void): void {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    if (this.#pending.size === 0) this.#thread?.setKeepAlive(false);
    if (pending !== undefined) settle(pending);
  }
}

function settleWith(pending: PendingJob, response: JobResponse): void {
  if ('added' in response) pending.resolve(response.added);
  else if ('error' in response) pending.reject(deserializeError(response.error));
  else unreachable(response, 'job response');
}
