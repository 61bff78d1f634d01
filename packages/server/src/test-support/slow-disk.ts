// Makes a simulated disk slow and its page cache cold, and records the reads that would block the event loop.
import type { Clock, File, MemoryFileSystem } from '@distrokv/env';

const READ_MS = 100;
/** The simulator runs this work inline, but a server gives it to worker threads. */
const IN_WORKER = /lsm.dist.compaction|etcd-snapshot/;

export class SlowDisk {
  /** The call stacks of the synchronous reads that missed the page cache. */
  readonly blockingReads: string[] = [];
  /** The number of asynchronous reads, and the most that were under way at once. */
  backgroundReads = 0;
  mostConcurrentReads = 0;
  #concurrentReads = 0;
  #blockedMs = 0;
  #isCold = false;
  readonly #cached = new Map<string, [start: number, end: number][]>();

  /** Observes the files that are opened from now on. Blocking reads advance `clock`. */
  constructor(fs: MemoryFileSystem, clock: Clock) {
    const [open, openSync, monotonicMs] = [fs.open.bind(fs), fs.openSync.bind(fs), clock.monotonicMs.bind(clock)];
    fs.open = async (path, mode) => this.#observe(await open(path, mode));
    fs.openSync = (path) => this.#observe(openSync(path));
    clock.monotonicMs = () => monotonicMs() + this.#blockedMs;
  }

  /** Empties the page cache. Until then, every read is fast. */
  evict(): void {
    this.#isCold = true;
    this.#cached.clear();
  }

  /** Advances the clock, as a blocking read does. */
  skipTime(ms: number): void {
    this.#blockedMs += ms;
  }

  #observe(file: File): File {
    const [read, readSync] = [file.read.bind(file), file.readSync.bind(file)];
    file.read = async (into, position) => {
      this.backgroundReads += Number(this.#isCold);
      this.mostConcurrentReads = Math.max(this.mostConcurrentReads, ++this.#concurrentReads);
      const bytes = await read(into, position).finally(() => this.#concurrentReads--);
      this.#load(file.path, position, position + into.length);
      return bytes;
    };
    file.readSync = (into, position) => {
      const stack = this.#isCold && this.#load(file.path, position, position + into.length) ? callStack() : undefined;
      if (stack !== undefined && !IN_WORKER.test(stack)) {
        this.blockingReads.push(stack);
        this.#blockedMs += READ_MS;
      }
      return readSync(into, position);
    };
    return file;
  }

  /** Adds a range to the page cache, and returns whether any of it was missing. */
  #load(path: string, start: number, end: number): boolean {
    const ranges = this.#cached.get(path) ?? [];
    let cachedTo = start;
    for (const [from, to] of ranges) if (from <= cachedTo) cachedTo = Math.max(cachedTo, to);
    if (cachedTo >= end) return false;
    ranges.push([start, end]);
    this.#cached.set(
      path,
      ranges.sort(([a], [b]) => a - b),
    );
    return true;
  }
}

function callStack(): string {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 30;
  const { stack = '' } = new Error('a blocking read');
  Error.stackTraceLimit = stackTraceLimit;
  return stack;
}
