// The writer of an engine without a WAL. The caller has a log of its own, such as the Raft log, and replays whatever was not flushed.
// The engine only has to guarantee that each *unit*, the writes between two commits, becomes durable entirely or not at all. It does so
// by freezing memtables between units.
//
// A unit that is too large for that may *spill*: when the caller allows it with `spill`, the memtable is frozen in the middle of the
// unit. tree/staged-changes.ts keeps such a unit atomic.
import { holdsBytes } from '@distrokv/base';
import type { FreezeRequest } from './write-group.ts';
import type { Keyspace, PutParts, UnloggedWriter } from '../engine.ts';
import { LsmError } from '../errors.ts';
import type { Health } from '../fail-stop.ts';
import type { Flusher } from '../compaction/flusher.ts';
import type { Memtables } from '../memtable/memtable-list.ts';
import { PendingEntry } from '../memtable/pending-entry.ts';
import { checkBytes } from '../keys/key-range.ts';
import { type KeyspaceState, checkKey, checkValue, checkVersion, rangeOf, stateOf } from '../keys/keyspace-state.ts';
import { MAX_RANGE_TOMBSTONES } from '../keys/range-tombstones.ts';
import type { WriteController } from '../compaction/write-stall.ts';

export interface UnloggedOptions {
  readonly owner: object;
  readonly health: Health;
  readonly memtables: Memtables;
  readonly flusher: Flusher;
  readonly writeController: WriteController;
  /**
   * The number that the next WAL segment would have. Segments left by an earlier WAL mode are obsolete after a flush.
   */
  readonly walFrom: number;
}

const ignore = (): void => {};

export class EngineUnloggedWriter implements UnloggedWriter {
  readonly #options: UnloggedOptions;
  readonly #entry = new PendingEntry();
  /** Whether a unit is open, which it is from its first write until `commit`. */
  #isOpen = false;
  /** The key and value bytes that the open unit has written since it began or last spilled. */
  #unitBytes = 0;
  /** The number of range deletes in the open unit. */
  #unitRanges = 0;
  /** The size of the active memtable without the open unit. */
  #bytesBeforeUnit = 0;
  /**
   * Set by `spill`, which leaves the freeze to the next write. That write then goes to the new memtable, so the unit's last memtable is
   * never empty, and its flush can end the unit.
   */
  #isSpillDue = false;
  #hasSpilled = false;
  /** Freeze requests that wait for the open unit to be committed. */
  readonly #freezeRequests: FreezeRequest[] = [];

  constructor(options: UnloggedOptions) {
    this.#options = options;
    const { health } = options;
    // The unit that these requests wait for will never be committed.
    health.onStop(() => {
      for (const request of this.#freezeRequests.splice(0)) request.reject(health.notWritableError());
    });
  }

  put(keyspace: Keyspace, key: Uint8Array, value: Uint8Array, version?: number): void {
    if (!holdsBytes(key)) checkBytes(key);
    if (!holdsBytes(value)) checkBytes(value);
    this.#entry.set(key, value);
    this.#write(keyspace, version);
  }

  putFrom(keyspace: Keyspace, parts: PutParts, version?: number): void {
    this.#entry.setParts(parts);
    this.#write(keyspace, version);
  }

  putParts(...args: Parameters<UnloggedWriter['putParts']>): void {
    const [keyspace, key, keyStart, keyEnd, head, headEnd, rest, restStart, restEnd, version] = args;
    this.putFrom(keyspace, { key, keyStart, keyEnd, head, headEnd, rest, restStart, restEnd }, version);
  }

  delete(keyspace: Keyspace, key: Uint8Array, version?: number, isLate = false): void {
    if (!holdsBytes(key)) checkBytes(key);
    this.#entry.set(key, undefined);
    this.#write(keyspace, version, !isLate);
  }

  deleteRange(keyspace: Keyspace, from: Uint8Array, to: Uint8Array | undefined, version?: number): void {
    const { memtables, flusher } = this.#options;
    const state = this.#checkedState(keyspace, version);
    flusher.checkRangeTombstoneLimit();
    const { start, end } = rangeOf(state, from, to);
    if (this.#unitRanges >= MAX_RANGE_TOMBSTONES)
      throw new LsmError('invalid', `too many range deletes in one unit: the limit is ${MAX_RANGE_TOMBSTONES}`);
    const assignedVersion = version ?? memtables.sequence + 1;
    memtables.sequence++;
    memtables.active.deleteRange(start, end, assignedVersion);
    this.#unitRanges++;
    this.#afterWrite(state, assignedVersion, start.length + end.length);
  }

  spill(): Promise<void> | undefined {
    const { memtables, flusher } = this.#options;
    // An ordinary unit that happens to fill the memtable stays in it.
    if (!memtables.isFull || memtables.active.byteLength - this.#bytesBeforeUnit < memtables.limitBytes / 2) return undefined;
    if (!this.#isOpen || !flusher.canFlush) return undefined;
    this.#isSpillDue = true;
    return flusher.stallIfFull('spill');
  }

  #spillNow(): void {
    const { memtables, flusher, walFrom } = this.#options;
    this.#isSpillDue = false;
    if (!flusher.hasCapacity || !flusher.canFlush) return;
    flusher.anticipateFlush();
    memtables.freeze(walFrom, true);
    flusher.wake();
    this.#hasSpilled = true;
    this.#bytesBeforeUnit = 0;
    this.#unitBytes = 0;
  }

  commit(): Promise<void> | undefined {
    const { health, memtables, flusher, writeController } = this.#options;
    health.checkWritable();
    const bytes = this.#unitBytes;
    this.#entry.clear();
    this.#isOpen = false;
    this.#unitBytes = 0;
    this.#unitRanges = 0;
    flusher.anticipateFlush();
    // While flushes are blocked and the queue is full, the memtable keeps growing instead of being frozen.
    const isFull = memtables.isFull && (flusher.hasCapacity || !flusher.isBlocked);
    // Nothing becomes durable until the rest of a spilled unit is flushed.
    const isDue = isFull || this.#hasSpilled;
    this.#isSpillDue = this.#hasSpilled = false;
    if (isDue || this.#freezeRequests.length > 0) this.#freezeNow(isDue);
    this.#bytesBeforeUnit = memtables.active.byteLength;
    return flusher.stallIfFull('unlogged') ?? (flusher.isBlocked ? undefined : writeController.admit(bytes));
  }

  /**
   * Freezes the memtable, at the end of the open unit if there is one, and calls `callback` synchronously at that
   * point. If `shouldFreeze` is false, only the callback runs.
   */
  async freeze(callback: FreezeRequest['onFreeze'] = ignore, shouldFreeze: boolean = true): Promise<void> {
    const { health, flusher } = this.#options;
    health.checkWritable();
    if (shouldFreeze) await flusher.stallIfFull('writer');
    // The engine may have stopped during the stall, and a request queued after that would never be settled.
    health.checkWritable();
    const request = Promise.withResolvers<void>();
    this.#freezeRequests.push({ ...request, onFreeze: callback, shouldFreeze });
    if (!this.#isOpen) this.#freezeNow(false);
    return request.promise;
  }

  /** Settles the waiting freeze requests. It first freezes a memtable that has entries, if `isDue` is set or a request asks for that. */
  #freezeNow(isDue: boolean): void {
    const { memtables, flusher, walFrom } = this.#options;
    if (memtables.active.entries > 0 && (isDue || this.#freezeRequests.some((request) => request.shouldFreeze))) {
      memtables.freeze(walFrom);
      this.#bytesBeforeUnit = 0;
      flusher.wake();
    }
    for (const request of this.#freezeRequests.splice(0)) {
      request.onFreeze(walFrom);
      request.resolve();
    }
  }

  /** Inserts `#entry` into the memtable. */
  #write(keyspace: Keyspace, version: number | undefined, isInOrder = true): void {
    const { memtables } = this.#options;
    const entry = this.#entry;
    const state = this.#checkedState(keyspace, version, isInOrder);
    const { keyLength, valueLength } = entry;
    checkKey(keyLength);
    checkValue(valueLength);
    if (this.#isSpillDue) this.#spillNow();
    entry.id = state.id;
    entry.version = version ?? memtables.sequence + 1;
    memtables.sequence++;
    memtables.active.insert(entry);
    this.#afterWrite(state, entry.version, keyLength + valueLength);
  }

  #checkedState(keyspace: Keyspace, version: number | undefined, isInOrder = true): KeyspaceState {
    const { owner, health } = this.#options;
    health.checkWritable();
    const state = stateOf(keyspace, owner);
    checkVersion(state, version);
    if (version !== undefined && isInOrder) state.checkVersionOrder(version);
    return state;
  }

  #afterWrite(state: KeyspaceState, version: number, bytes: number): void {
    this.#options.memtables.active.publish();
    state.recordWrite(version);
    this.#isOpen = true;
    this.#unitBytes += bytes;
  }
}
