// A batch of watch events. All watchers with the same range and options share one batch, and it is encoded only once,
// on first use, even for thousands of watchers.
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';

export class EventBatch {
  /** At least one event. The events are in order and cover whole revisions. */
  readonly events: readonly mvccpb.Event[];
  readonly firstRevision: number;
  #encoded: Uint8Array | undefined;

  constructor(events: readonly mvccpb.Event[]) {
    this.events = events;
    this.firstRevision = events[0]?.kv?.modRevision ?? 0;
  }

  /** The encoded `events` field of a WatchResponse. Concatenating it with the other fields gives a complete message. */
  get encoded(): Uint8Array {
    return (this.#encoded ??= pb.WatchResponse.encode(pb.WatchResponse.create({ events: this.events })));
  }

  /** Returns a batch of the events at or after `revision`, or undefined if there are none. */
  from(revision: number): EventBatch | undefined {
    if (this.firstRevision >= revision) return this;
    const later = this.events.filter(({ kv }) => kv !== undefined && kv.modRevision >= revision);
    return later.length > 0 ? new EventBatch(later) : undefined;
  }
}

/** An upper bound on the encoded size of an event, excluding its keys and values. */
const OVERHEAD_BYTES = 96;

/** Returns an upper bound on the encoded size of an event. */
export function eventBytes({ kv, prevKv }: mvccpb.Event): number {
  const previous = prevKv === undefined ? 0 : prevKv.key.length + prevKv.value.length;
  return OVERHEAD_BYTES + previous + (kv === undefined ? 0 : kv.key.length + kv.value.length);
}
