// The table of a connection's open streams (RFC 9113 §5.1, §5.1.1). Stream IDs only increase, so one counter per
// endpoint distinguishes idle streams from closed ones. A server also tracks the streams that it reset most recently,
// because frames for them may still be in flight.
import type { Http2Stream } from './stream.ts';

const MAX_TRACKED_RESETS = 1024;
const MIN_SLOTS = 8;

function emptySlots(count: number): undefined[] {
  return Array.from({ length: count }, () => undefined);
}

export class StreamTable<Context> {
  readonly #isServer: boolean;
  /**
   * An open-addressing hash table keyed by stream ID, with linear probing and a load factor of at most one half. A Map
   * is avoided because the backing tables that it discards keep their entries alive through many garbage collections.
   */
  #slots: (Http2Stream<Context> | undefined)[] = emptySlots(MIN_SLOTS);
  readonly #locallyReset = new Set<number>();
  /** Caches the last lookup, because consecutive frames usually belong to the same stream. */
  #lastUsed: Http2Stream<Context> | undefined;
  /** The highest stream ID that the peer has opened. `nextLocalId` is the ID that a client opens next. */
  lastPeerId = 0;
  nextLocalId: number;
  /** Number of open streams. */
  size = 0;

  constructor(isServer: boolean, firstLocalId: number) {
    this.#isServer = isServer;
    this.nextLocalId = firstLocalId;
  }

  /** Returns the open streams in the order in which they were opened. */
  values(): Http2Stream<Context>[] {
    return this.#slots.filter((stream) => stream !== undefined).sort((a, b) => a.id - b.id);
  }

  get(id: number): Http2Stream<Context> | undefined {
    if (this.#lastUsed?.id === id) return this.#lastUsed;
    const stream = this.#slots[this.#slotOf(id)];
    if (stream !== undefined) this.#lastUsed = stream;
    return stream;
  }

  add(stream: Http2Stream<Context>): void {
    if (2 * ++this.size > this.#slots.length) {
      const oldSlots = this.#slots;
      this.#slots = emptySlots(2 * oldSlots.length);
      for (const existing of oldSlots) if (existing !== undefined) this.#slots[this.#slotOf(existing.id)] = existing;
    }
    this.#slots[this.#slotOf(stream.id)] = stream;
    this.#lastUsed = stream;
  }

  /** Returns the slot that holds `id`, or the empty slot where it would be inserted. */
  #slotOf(id: number): number {
    const mask = this.#slots.length - 1;
    // Only clients open streams, and their IDs are odd. Without the shift, every other slot would be no stream's home slot.
    let slot = (id >>> 1) & mask;
    for (let occupant = this.#slots[slot]; occupant !== undefined && occupant.id !== id; occupant = this.#slots[slot])
      slot = (slot + 1) & mask;
    return slot;
  }

  remove(stream: Http2Stream<Context>): void {
    if (this.#lastUsed === stream) this.#lastUsed = undefined;
    const slots = this.#slots;
    const mask = slots.length - 1;
    let free = this.#slotOf(stream.id);
    if (slots[free] === undefined) return;
    this.size--;
    // Backward-shift deletion: move later entries into the gap, but never to before their home slot.
    for (let slot = (free + 1) & mask, next = slots[slot]; next !== undefined; slot = (slot + 1) & mask, next = slots[slot]) {
      if (((slot - (next.id >>> 1)) & mask) < ((slot - free) & mask)) continue;
      slots[free] = next;
      free = slot;
    }
    slots[free] = undefined;
  }

  /**
   * Records that this endpoint has reset the stream, so that frames still in flight on it are not treated as errors.
   */
  recordReset(id: number): void {
    if (!this.#isServer) return; // A client ignores late frames on every closed stream, so it needs no record.
    this.#locallyReset.add(id);
    if (this.#locallyReset.size <= MAX_TRACKED_RESETS) return;
    for (const oldest of this.#locallyReset) {
      this.#locallyReset.delete(oldest);
      break;
    }
  }

  wasResetLocally(id: number): boolean {
    return this.#locallyReset.has(id);
  }

  /** Whether the stream has never been opened. Only HEADERS and PRIORITY frames are allowed on an idle stream. */
  isIdle(id: number): boolean {
    const isClientInitiated = id % 2 === 1;
    if (this.#isServer) return !isClientInitiated || id > this.lastPeerId;
    return !isClientInitiated || id >= this.nextLocalId;
  }
}
