// A batch of watch events. All watchers with the same range and options share one batch, and it is encoded only once,
// on first use, even for thousands of watchers.
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import type { Steps } from '../steps.ts';

/** The approximate number of bytes that are encoded in one step. */
const PART_BYTES = 1 << 20;
/** A small batch ends with the revision that takes it to this size. */
export const SMALL_BATCH_BYTES: number = 16 << 10;

export class EventBatch {
  /** At least one event. The events are in order and cover whole revisions. */
  readonly events: readonly mvccpb.Event[];
  readonly firstRevision: number;
  /** The parts of a large batch, which are encoded in separate steps. A batch of ordinary size has none. */
  readonly parts: readonly EventBatch[];
  #encoded: Uint8Array | undefined;

  constructor(events: readonly mvccpb.Event[], parts: readonly EventBatch[] = []) {
    this.events = events;
    this.firstRevision = events[0]?.kv?.modRevision ?? 0;
    this.parts = parts;
  }

  /** The encoded `events` field of a WatchResponse. Concatenating it with the other fields gives a complete message. */
  get encoded(): Uint8Array {
    return (this.#encoded ??= pb.WatchResponse.encode(pb.WatchResponse.create({ events: this.events })));
  }

  /** Whether a watcher that prefers small batches could get these same events in one. */
  get isSmallest(): boolean {
    const last = this.events.at(-1)?.kv?.modRevision;
    let bytes = 0;
    for (const event of this.events) if (event.kv?.modRevision === last || (bytes += eventBytes(event)) >= SMALL_BATCH_BYTES) break;
    return bytes < SMALL_BATCH_BYTES;
  }

  /** Returns a batch of the events at or after `revision`, or undefined if there are none. */
  from(revision: number): EventBatch | undefined {
    if (this.firstRevision >= revision) return this;
    const later = this.events.filter(({ kv }) => kv !== undefined && kv.modRevision >= revision);
    return later.length > 0 ? new EventBatch(later) : undefined;
  }

  /** Encodes and caches the parts, one per step. */
  *encodeParts(): Steps<void> {
    for (const part of this.parts) if (part.encoded.length > 0) yield;
  }
}

/** Creates a batch, split into parts if it is large. `bytes` is the total size of the events. */
export function batchOf(events: readonly mvccpb.Event[], bytes: number): EventBatch {
  if (bytes <= PART_BYTES || events.length === 1) return new EventBatch(events);
  const parts: EventBatch[] = [];
  for (let from = 0; from < events.length;) {
    let to = from;
    for (let partBytes = 0; to < events.length && partBytes < PART_BYTES; to++) partBytes += eventBytes(events[to] as mvccpb.Event);
    parts.push(new EventBatch(events.slice(from, to)));
    from = to;
  }
  return new EventBatch(events, parts);
}

/** An upper bound on the encoded size of an event, excluding its keys and values. */
const OVERHEAD_BYTES = 96;

/** Returns an upper bound on the encoded size of an event. */
export function eventBytes({ kv, prevKv }: mvccpb.Event): number {
  const previous = prevKv === undefined ? 0 : prevKv.key.length + prevKv.value.length;
  return OVERHEAD_BYTES + previous + (kv === undefined ? 0 : kv.key.length + kv.value.length);
}
