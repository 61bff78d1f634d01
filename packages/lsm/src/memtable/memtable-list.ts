// The list of memtables: the active one, which takes writes, and the frozen (immutable) ones that are waiting to be
// flushed. All keyspaces share them, so a flush makes one consistent point in time durable for the whole engine. The
// list also recycles the buffers of flushed memtables.
import { assert, defined } from '@distrokv/base';
import type { KeyspaceState } from '../keys/keyspace-state.ts';
import { Memtable, type MemtableMemory, allocateMemtableMemory } from './memtable.ts';
import { MAX_RANGE_TOMBSTONES } from '../keys/range-tombstones.ts';
import { MAX_FROZEN } from '../options.ts';

/** A memtable at a point in time, with the values to record in the manifest once it is flushed up to that point. */
export interface FlushPoint {
  readonly memtable: Memtable;
  readonly sequence: number;
  readonly lastVersions: Map<number, number>;
  /** The non-zero retention watermarks, by keyspace id. */
  readonly retentions: ReadonlyMap<number, number>;
  /** The first WAL segment that is still needed after this flush. */
  readonly walFrom: number;
  /** True if an atomic unit of writes continues in the next memtable, so this one must not become durable by itself. */
  readonly isMidUnit: boolean;
}

/** An immutable memtable that is waiting to be flushed. */
export interface FrozenMemtable extends FlushPoint {
  /** Numbers the freezes since the engine was opened, starting at 1. */
  readonly generation: number;
}

/** Buffers that are kept for reuse. */
interface Spare {
  readonly memory: MemtableMemory;
  /** The most that any user has written to them. The OS has committed that much. */
  readonly usedBytes: number;
}

/**
 * Buffers that were never filled beyond this size are *lightly used*, and even an idle engine keeps one such set. Under a trickle
 * of writes, idle-reclaimer.ts flushes the memtable early and often, and discarded buffers would pile up as garbage. The size at
 * which it flushes does not depend on the memtable's limit, so neither does this one.
 */
const LIGHT_BYTES = 8 << 20;
/** A negligible amount by which recycled buffers may exceed their size limit. */
const SLACK_BYTES = 64 << 10;

export class Memtables {
  active: Memtable;
  /** Oldest first. */
  readonly frozen: FrozenMemtable[] = [];
  /** The engine's sequence number. Each write takes the next one. */
  sequence: number;
  readonly #memtableBytes: number;
  readonly #keyspaces: readonly (KeyspaceState | undefined)[];
  /**
   * Buffers of flushed memtables, kept for reuse. Neither thread's garbage collector would notice their size soon
   * enough to free them promptly.
   */
  readonly #spares: Spare[] = [];
  /** The number of buffer sets on loan (see `lend`). */
  #lent = 0;
  #onFreeze: () => void = () => {};
  /** Flushed memtables that only readers still reference. */
  readonly #pinnedByReaders = new Set<Memtable>();
  #generation = 0;
  /** Set while the write rate is low. Only lightly used buffers are then kept for reuse. */
  #isIdle = false;
  /** The bytes that earlier users have written to the active memtable's buffers. */
  #inheritedBytes = 0;

  constructor(memtableBytes: number, sequence: number, keyspaces: readonly (KeyspaceState | undefined)[]) {
    this.#memtableBytes = memtableBytes;
    this.sequence = sequence;
    this.#keyspaces = keyspaces;
    this.active = this.#newMemtable();
  }

  /** The size at which the active memtable is full. */
  get limitBytes(): number {
    return this.#memtableBytes;
  }

  get isFull(): boolean {
    return this.#isFilled(1);
  }

  /**
   * While flushes are impossible, the active memtable is not frozen, and deletes may fill it to twice its normal limit.
   */
  get canAcceptDeletes(): boolean {
    return !this.#isFilled(2);
  }

  /** Returns whether the active memtable has reached `memtables` times its limit on bytes or on range tombstones. */
  #isFilled(memtables: number): boolean {
    const { byteLength, ranges } = this.active;
    return byteLength >= memtables * this.#memtableBytes || ranges.length >= memtables * MAX_RANGE_TOMBSTONES;
  }

  /** The generation of the latest freeze. */
  get generation(): number {
    return this.#generation;
  }

  /** The current non-zero retention watermarks, by keyspace id. */
  get retentions(): ReadonlyMap<number, number> {
    const kept = this.#keyspaces.filter((keyspace) => keyspace !== undefined && !keyspace.isDropped && keyspace.retention > 0);
    return new Map((kept as KeyspaceState[]).map(({ id, retention }) => [id, retention]));
  }

  /**
   * Freezes the active memtable and starts a new one. `walFrom` is the first WAL segment that holds none of the frozen
   * memtable's entries.
   */
  freeze(walFrom: number, isMidUnit = false): void {
    const point = this.flushPoint(walFrom);
    if (this.isFull) this.#isIdle = false;
    this.#generation++;
    this.#onFreeze();
    this.frozen.push({ ...point, isMidUnit, generation: this.#generation });
    this.active = this.#newMemtable();
  }

  /** Returns the flush point for the current contents of the active memtable, all of which must be published. */
  flushPoint(walFrom: number): FlushPoint {
    assert(this.active.published === this.active.end, 'a memtable must be fully published before it is flushed');
    const lastVersions = new Map<number, number>();
    for (const keyspace of this.#keyspaces) {
      if (keyspace === undefined || keyspace.isDropped || keyspace.versions === 'latest') continue;
      lastVersions.set(keyspace.id, keyspace.lastWritten);
    }
    return { memtable: this.active, sequence: this.sequence, lastVersions, retentions: this.retentions, walFrom, isMidUnit: false };
  }

  /** Removes the oldest frozen memtable after it has been flushed. */
  removeFlushed(): FrozenMemtable {
    const first = defined(this.frozen.shift(), 'the frozen memtable that was flushed');
    this.#pinnedByReaders.add(first.memtable);
    first.memtable.release();
    return first;
  }

  /** The size of the flushed memtables that snapshots and iterators still keep in memory. */
  get heldBytes(): number {
    let sum = 0;
    for (const { byteLength } of this.#pinnedByReaders) sum += byteLength;
    return sum;
  }

  /** The size of the active memtable, or the resident memory of its buffers if an idle engine would not keep them. */
  get activeBytes(): number {
    return Math.max(this.active.byteLength, this.#inheritedBytes <= LIGHT_BYTES ? 0 : this.#inheritedBytes);
  }

  /** The resident memory of all buffers that are in use by memtables, or kept for reuse. */
  get residentBytes(): number {
    let sum = Math.max(this.active.byteLength, this.#inheritedBytes) + this.heldBytes;
    for (const { memtable } of this.frozen) sum += memtable.byteLength;
    for (const { usedBytes } of this.#spares) sum += usedBytes;
    return sum;
  }

  #newMemtable(): Memtable {
    const spare = this.#spares.pop();
    const inheritedBytes = (this.#inheritedBytes = spare?.usedBytes ?? 0);
    const memtable: Memtable = new Memtable(spare?.memory ?? this.#memtableBytes, (free) => {
      this.#pinnedByReaders.delete(memtable);
      this.#recycle(free, Math.max(memtable.byteLength, inheritedBytes));
    });
    return memtable;
  }

  /** Keeps unused buffers as a spare if they are worth keeping, and otherwise leaves them to the garbage collector. */
  #recycle(memory: MemtableMemory, usedBytes: number): void {
    if (memory.arena.byteLength < this.#memtableBytes) return;
    if (this.#isIdle && (this.#spares.length > 0 || usedBytes > LIGHT_BYTES)) return;
    // Do not keep buffers that grew much too large, or more of them than can be in use at once.
    const isInBounds = memory.arena.byteLength + memory.nodes.byteLength <= 2 * this.#memtableBytes + SLACK_BYTES;
    if (isInBounds && this.#spares.length + this.#lent + this.frozen.length < MAX_FROZEN) this.#spares.push({ memory, usedBytes });
  }

  /** Frees the spare buffers except one lightly used set, and keeps no more than that until a memtable fills up again. */
  releaseIdleMemory(): void {
    this.#isIdle = true;
    for (const { memory, usedBytes } of this.#spares.splice(0)) this.#recycle(memory, usedBytes);
  }

  /** Sets a listener that is called before each freeze, which may need the buffers that are on loan. */
  onFreeze(listener: () => void): void {
    this.#onFreeze = listener;
  }

  /**
   * Lends the row cache buffers from the memory budget of the frozen memtables. Returns undefined if any memtable is
   * frozen or the whole budget is on loan.
   */
  lend(): MemtableMemory | undefined {
    if (this.frozen.length > 0 || this.#lent === MAX_FROZEN) return undefined;
    this.#lent++;
    return this.#spares.pop()?.memory ?? allocateMemtableMemory(this.#memtableBytes);
  }

  takeBack(memory: MemtableMemory): void {
    this.#lent--;
    this.#recycle(memory, this.#memtableBytes);
  }

  /** Returns all memtables, newest first. */
  newestFirst(): Memtable[] {
    const all = [this.active];
    for (let i = this.frozen.length - 1; i >= 0; i--) all.push((this.frozen[i] as FrozenMemtable).memtable);
    return all;
  }
}
