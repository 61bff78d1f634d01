// Watches the calls of a `FileSystem`, to name one that does not return. It also names worker threads that stand still, and
// DNS lookups that get no answer.
//
// A dead NFS server or a detached volume does not fail a call, but blocks it. A timeout would turn a slow disk into a
// failed one, and the call could still take effect later. So the watch never ends a call. It reports it, and lets a caller
// that has been told to stop give up waiting, which is as safe as a crash.
//
// Time is counted in ticks of a timer that runs only while files are in use. A call therefore reads no clock, and a
// suspended process does not blame its disk. The `…Sync` methods block that timer, so their hangs are reported
// only for a worker thread, whose parent sees that it makes no progress.
import type { Env, FileSystem, Timer } from './env.ts';
import type { Network } from './net.ts';
import { observeFileSystem } from './observed-file-system.ts';

const TICK_MS = 1000;
/** A call counts as hung after this long. */
export const HUNG_MS = 5000;
const REPEAT_MS = 30_000;

/** The oldest call that has not returned. */
export interface Hang {
  /** The name of the file operation, or `thread` or `lookup`. */
  readonly operation: string;
  /** The file, the entry file of the thread, or the name that is looked up. */
  readonly path: string;
  /** How long the call has taken at least. */
  readonly ms: number;
}

export interface FileActivity {
  readonly readBytes: number;
  readonly writtenBytes: number;
  /** The file that was last read or written. */
  readonly path: string | undefined;
}

export interface Patience {
  /** The least time to wait. */
  readonly waitMs: number;
  /** The time that a single call may take. */
  readonly hungMs: number;
}

interface Call extends Pick<Hang, 'operation' | 'path'> {
  startTick: number;
  readonly result: Promise<unknown>;
  /** Called at each tick. The time starts again if it returns true. */
  readonly hasProgressed: (() => boolean) | undefined;
}

/** `result` settles when the call returns. */
type HangListener = (hang: Hang, result: Promise<unknown>) => void;

const watches = new WeakMap<FileSystem, FileWatch>();

export function describeHang({ operation, path, ms }: Hang): string {
  if (operation === 'thread') return `the thread ${path} has made no progress for ${ms / 1000} s: check the disks and the CPU load`;
  if (operation === 'lookup') return `the DNS lookup of ${path} has not returned for ${ms / 1000} s: check the name and the name servers`;
  // A call that waits for a thread cannot be told from one that waits for the disk.
  return `${operation} of ${path} has not returned for ${ms / 1000} s: check whether other work fills Node's thread pool (UV_THREADPOOL_SIZE), or whether the disk or mount hangs`;
}

export class FileWatch {
  /** The environment whose file system is watched. */
  readonly env: Env;
  /** Called for each read and write. */
  onTransfer: (() => void) | undefined;
  readonly #calls = new Set<Call>();
  readonly #listeners = new Set<HangListener>();
  readonly #activity = { readBytes: 0, writtenBytes: 0, path: undefined as string | undefined };
  #timer: Timer | undefined;
  #ticks = 0;
  #nextReportTick = 0;

  /** Returns a new watch, unless `env` is already that of one. */
  static of(env: Env): FileWatch {
    return watches.get(env.fs) ?? new FileWatch(env);
  }

  /** Counts another thread's call as one of `fs`, if that is watched, until `result` settles. */
  static adopt(fs: FileSystem, { operation, path, ms }: Hang, result: Promise<unknown>, hasProgressed?: () => boolean): void {
    const watch = watches.get(fs);
    if (watch) watch.#track(operation, path, result, ms / TICK_MS, hasProgressed);
  }

  private constructor(env: Env) {
    const fs = observeFileSystem(env.fs, {
      onCall: (operation, path, result) => this.#track(operation, path, result),
      onTransfer: (direction, path, bytes) => {
        if (direction === 'read') this.#activity.readBytes += bytes;
        else this.#activity.writtenBytes += bytes;
        this.#activity.path = path;
        this.onTransfer?.();
      },
    });
    const { clock, timers, random, net } = env;
    this.env = { ...env, clock, timers, random, net: this.#watchLookups(net), fs };
    watches.set(fs, this);
  }

  /** What has been transferred so far, which is the progress of any work on files. */
  get activity(): FileActivity {
    return { ...this.#activity };
  }

  /** The oldest call that has not returned, however young it is. */
  get oldest(): Hang | undefined {
    return this.#oldest().hang;
  }

  /** Reports a slow lookup once. It is no reason to give up a wait, because it may concern a peer that nothing waits for. */
  watchLookup<T>(name: string, result: Promise<T>): Promise<T> {
    const timer = this.env.timers.after(HUNG_MS, () => {
      for (const listener of this.#listeners) listener({ operation: 'lookup', path: name, ms: HUNG_MS }, result);
    });
    const end = (): void => timer.cancel();
    result.then(end, end);
    return result;
  }

  /** Calls `listener` when a call is hung, and twice a minute while any is. Returns a function that unsubscribes. */
  onHang(listener: HangListener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      // A timer that is left would keep the process alive.
      if (this.#listeners.size > 0 || this.#calls.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  /**
   * Waits for `work` however long it takes, as long as the calls return. Otherwise resolves to the hang, while `work` goes
   * on in the background.
   */
  async waitUnlessHung(work: Promise<unknown>, { waitMs, hungMs }: Patience): Promise<Hang | undefined> {
    let timer: Timer | undefined;
    const hung = new Promise<Hang>((resolve) => {
      const check = (): void => {
        const { hang } = this.#oldest();
        if (hang !== undefined && hang.ms >= hungMs) resolve(hang);
        else timer = this.env.timers.after(TICK_MS, check);
      };
      timer = this.env.timers.after(waitMs, check);
    });
    try {
      return await Promise.race([work.then(() => undefined), hung]);
    } finally {
      timer?.cancel();
    }
  }

  /** `listen` waits only for the lookup of its host. The callers of `connect` have timeouts, and name its lookup themselves. */
  #watchLookups(net: Network): Network {
    const resolve = net.resolve?.bind(net);
    const watched: { readonly [Name in keyof Required<Network>]: Network[Name] } = {
      listen: (options, onConnection) => this.watchLookup(options.host, net.listen(options, onConnection)),
      connect: (options) => net.connect(options),
      resolve: resolve && ((host) => this.watchLookup(host, resolve(host))),
      freeConnections: net.freeConnections?.bind(net),
    };
    return watched as Network;
  }

  #track(operation: string, path: string, result: Promise<unknown>, ageTicks = 0, hasProgressed?: () => boolean): void {
    // The first tick may follow at once, so it does not count.
    const call = { operation, path, startTick: this.#ticks + 1 - ageTicks, result, hasProgressed };
    const end = (): void => void this.#calls.delete(call);
    this.#calls.add(call);
    result.then(end, end);
    this.#timer ??= this.env.timers.after(TICK_MS, this.#tick);
  }

  #oldest(): { readonly hang?: Hang; readonly result?: Promise<unknown> } {
    let oldest: Call | undefined;
    for (const call of this.#calls) if (oldest === undefined || call.startTick < oldest.startTick) oldest = call;
    if (oldest === undefined) return {};
    const { operation, path, startTick, result } = oldest;
    return { hang: { operation, path, ms: (this.#ticks - startTick) * TICK_MS }, result };
  }

  readonly #tick = (): void => {
    this.#ticks++;
    for (const call of this.#calls) if (call.hasProgressed?.() === true) call.startTick = this.#ticks;
    const { hang, result } = this.#oldest();
    this.#timer = hang && this.env.timers.after(TICK_MS, this.#tick);
    if (hang === undefined || result === undefined || hang.ms < HUNG_MS) this.#nextReportTick = 0;
    else if (this.#ticks >= this.#nextReportTick) {
      this.#nextReportTick = this.#ticks + REPEAT_MS / TICK_MS;
      for (const listener of this.#listeners) listener(hang, result);
    }
  };
}
