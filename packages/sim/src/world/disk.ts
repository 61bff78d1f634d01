// A machine's simulated disk. Its files outlive processes, its operations have latency, and the nemesis can make it
// fail, fill up or corrupt data.
import { type Random, seededRandom } from '@distrokv/base';
import { type CrashMode, type FsErrorCode, type FsOperation, type FsOperationKind, MemoryFileSystem, type Timer } from '@distrokv/env';
import { EventGate } from './event-gate.ts';
import type { TimeSource } from './machine-time.ts';

/** Makes operations of the given kinds fail with `code`, each with probability `chance`. */
export interface DiskErrorInjection {
  readonly code: FsErrorCode;
  readonly kinds: readonly FsOperationKind[];
  readonly chance: number;
}

const DATA_FILE = /\.(sst|val|raftlog)$/;
const SECTOR_BYTES = 512;

/** The process that uses the disk. */
interface DiskClient {
  /** Delayed operations complete through the process's gate, which holds them back during a pause and drops them after a kill. */
  gate: EventGate;
  /** If set, the process's disk operations block until this promise resolves. */
  hangsUntil?: Promise<void> | undefined;
  hangsNextSync?: boolean;
}

/** One disk in five has no directory sync, as on Windows. All disks refuse to remove or replace an open file. */
function emptyDisk(random: Random): MemoryFileSystem {
  const seed = random.uint32();
  return new MemoryFileSystem({ random: seededRandom(seed), rules: seed % 5 === 0 ? 'windows' : 'portable' });
}

/**
 * Wraps an in-memory file system with hooks that delay and fail its operations. A crash or a takeover gives the next process a
 * new view of the files, so `fs` changes, and the hooks are installed again.
 */
export class MachineDisk {
  readonly #time: TimeSource;
  readonly #random: Random;
  #fs: MemoryFileSystem;
  /** The range of fsync latency. */
  syncMs: readonly [low: number, high: number];
  /** Additional latency for every operation. */
  callMs = 0;
  errorInjection: DiskErrorInjection | undefined;
  /** A pending crash, which happens after this many more mutating operations. */
  #crashIn: { calls: number; readonly crash: () => void } | undefined;
  #busyUntilMs = 0;
  /** The queued operations in order: each one's timer, and the function that completes it. */
  readonly #waiting = new Map<Timer, () => void>();
  /** The number of injected failures, any of which justifies a fail-stop. */
  faults = 0;
  /** How often the disk has been filled. */
  fills = 0;
  /** Whether data at rest has been corrupted. */
  isCorrupt = false;
  wasReplaced = false;
  /** The process that currently uses the disk. */
  #user: DiskClient = { gate: new EventGate() };

  constructor(time: TimeSource, random: Random, syncMs: readonly [number, number], fs: MemoryFileSystem = emptyDisk(random)) {
    this.#time = time;
    this.#random = random;
    this.syncMs = syncMs;
    this.#fs = this.#instrument(fs);
  }

  get fs(): MemoryFileSystem {
    return this.#fs;
  }

  set gate(gate: EventGate) {
    this.#user.gate = gate;
  }

  /** Blocks the disk operations of the current process until `until` resolves. */
  hang(until: Promise<void>): void {
    const user = this.#user;
    user.hangsUntil = until;
    void until.then(() => (user.hangsUntil = undefined));
  }

  /** Blocks the disk operations of the current process until the returned function is called. */
  hangUntilHealed(): () => void {
    const healed = Promise.withResolvers<void>();
    this.hang(healed.promise);
    return () => healed.resolve();
  }

  /** The current process's next file sync never completes, while its other operations do. */
  hangNextSync(): void {
    this.#user.hangsNextSync = true;
  }

  /**
   * Hands the disk over to another machine that shares it. Returns a function that makes the former process check
   * whether it still holds the directory lock.
   */
  takeOver(): () => void {
    const former = this.#fs;
    this.#fs = this.#instrument(former.takeOver());
    return () => void former.syncDirectory('/').catch(() => {});
  }

  /** Reduces the capacity so that only `freeBytes` remain free. */
  fill(freeBytes: number): void {
    this.#fs.capacityBytes = freeBytes + this.#fs.files().reduce((sum, { bytes }) => sum + bytes, 0);
    this.fills++;
  }

  get isFull(): boolean {
    return this.#fs.capacityBytes !== Infinity;
  }

  /**
   * Applies a power failure, in which `mode` decides the fate of unsynced writes. With `killed`, only the process dies
   * and no write is lost.
   */
  crash(mode: CrashMode | 'killed'): void {
    this.#crashIn = undefined;
    this.#busyUntilMs = 0;
    this.#fs = this.#instrument(mode === 'killed' ? this.#fs.kill() : this.#fs.crash(mode, this.#random));
  }

  /** Crashes the disk during the `calls`-th mutating operation from now, and then calls `crash`. */
  crashAtChange(calls: number, crash: () => void): void {
    this.#crashIn = { calls, crash };
  }

  /** Replaces the disk, by default with an empty one. */
  replace(disk: MemoryFileSystem = emptyDisk(this.#random)): void {
    this.isCorrupt = false;
    this.wasReplaced = true;
    this.#fs.crash('lost', this.#random);
    this.#fs = this.#instrument(disk);
  }

  /**
   * Gives the next process a file system that the caller controls. Unlike `replace`, this leaves the former one usable,
   * and the hooks of `fs` apply in place of this disk's latency and faults.
   */
  mount(fs: MemoryFileSystem): void {
    this.#fs = fs;
  }

  /** Returns a point-in-time copy of the whole volume. */
  copy(): MemoryFileSystem {
    return this.#fs.copy(seededRandom(this.#random.uint32()));
  }

  heal(): void {
    this.errorInjection = undefined;
    this.#crashIn = undefined;
    this.callMs = 0;
    this.#fs.capacityBytes = Infinity;
    this.#busyUntilMs = 0;
    for (const [timer, end] of this.#waiting) {
      timer.cancel();
      end();
    }
    this.#waiting.clear();
  }

  /**
   * Flips a bit or misdirects a sector in an SSTable, a value file or a Raft log segment. Returns the location, or
   * undefined if no file is eligible.
   *
   * The newest log segment is spared, because corruption in the last records that share an fsync is indistinguishable
   * from a torn write.
   */
  corrupt(random: Random, kind: 'flip' | 'misdirect'): string | undefined {
    const data = this.#fs.files().filter(({ path }) => DATA_FILE.test(path));
    const newest = data.filter(({ path }) => path.endsWith('.raftlog')).at(-1)?.path;
    const files = data.filter(({ path, bytes }) => path !== newest && bytes > 2 * SECTOR_BYTES);
    const { path, bytes: end } = files[random.below(Math.max(1, files.length))] ?? { path: '', bytes: 0 };
    if (path === '') return undefined;
    this.isCorrupt = true;
    const position = random.below(end - SECTOR_BYTES);
    const from = random.below(end - SECTOR_BYTES);
    const mask = 1 << random.below(8);
    this.#fs.damage(path, (contents) => {
      if (kind === 'misdirect') contents.copyWithin(position, from, from + SECTOR_BYTES);
      else if (position < contents.length) contents[position] = (contents[position] ?? 0) ^ mask;
    });
    return `${path} at ${position}`;
  }

  /** Installs the hooks for faults and latency, on behalf of a new process. */
  #instrument(fs: MemoryFileSystem): MemoryFileSystem {
    fs.onOperation = (operation) => this.#injectFault(operation);
    const user: DiskClient = (this.#user = { gate: new EventGate() });
    fs.delayBy((kind) => {
      if (kind !== 'sync' || user.hangsNextSync !== true) return user.hangsUntil ?? this.#delay(kind, user.gate);
      user.hangsNextSync = false;
      return new Promise(() => {});
    });
    return fs;
  }

  #injectFault({ kind, mutation }: FsOperation): FsErrorCode | 'crash' | undefined {
    if (this.#crashIn && mutation !== undefined && --this.#crashIn.calls <= 0) {
      const { crash } = this.#crashIn;
      this.#crashIn = undefined;
      this.faults++;
      // The crash is deferred until the failing call has returned. It still happens at the same simulated instant.
      this.#time.timers.defer(crash);
      return 'crash';
    }
    if (!this.errorInjection || !this.errorInjection.kinds.includes(kind) || !this.#random.chance(this.errorInjection.chance))
      return undefined;
    this.faults++;
    return this.errorInjection.code;
  }

  /**
   * Returns a promise for the operation's latency, or undefined if there is none. Operations are served one at a time
   * in FIFO order.
   */
  #delay(kind: FsOperationKind, gate: EventGate): Promise<void> | undefined {
    const isSync = kind === 'sync' || kind === 'syncDirectory';
    const [low, high] = this.syncMs;
    const ms = this.callMs + (isSync ? low + this.#random.float() * (high - low) : 0);
    const now = this.#time.monotonicMs();
    if (ms === 0 && this.#busyUntilMs <= now) return undefined;
    this.#busyUntilMs = Math.max(now, this.#busyUntilMs) + ms;
    return new Promise((resolve) => {
      const end = (): void => gate.enter(resolve);
      const timer = this.#time.timers.after(this.#busyUntilMs - now, () => {
        this.#waiting.delete(timer);
        end();
      });
      this.#waiting.set(timer, end);
    });
  }
}
