// Collects the events for a watch group into batches of whole revisions. Revisions share a batch only while it is
// small, because gRPC clients accept messages of at most 4 MiB by default and a single revision may come close to that.
import { assert } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import { ResponseSizeLimit } from '../response-size-limit.ts';
import { EventBatch, eventBytes } from './event-batch.ts';

/** A batch with several revisions is split when it exceeds this size. */
const MAX_MULTI_REVISION_BYTES = 1 << 20;

export class EventCollector {
  readonly batches: EventBatch[] = [];
  /** The first revision that was not fully collected, or Infinity if nothing is missing. */
  missedFrom: number = Infinity;
  /**
   * The revision whose events exceed a size limit, or Infinity if there is none. Nothing is collected from that
   * revision on.
   */
  tooLargeAt: number = Infinity;
  #events: mvccpb.Event[] = [];
  #bytes = 0;
  /** The current revision, and the number and size of the pending events before it. */
  #revision = 0;
  #countBefore = 0;
  #bytesBefore = 0;
  /** Tracks the size of the current revision. */
  readonly #revisionLimit: ResponseSizeLimit;
  readonly #streamedBytes: number;

  /**
   * A revision is not collected if it exceeds `revisionBytes`, which a single event never does, or `streamedBytes`.
   */
  constructor(revisionBytes: number, streamedBytes: number = Infinity) {
    this.#revisionLimit = new ResponseSizeLimit(revisionBytes);
    this.#streamedBytes = streamedBytes;
  }

  /** The revision of the last event that was added. */
  get revision(): number {
    return this.#revision;
  }

  /** Adds the next event and returns its size. Events must be added in revision order. */
  add(event: mvccpb.Event): number {
    const revision = event.kv?.modRevision ?? 0;
    const bytes = eventBytes(event);
    if (revision >= this.missedFrom) return bytes;
    if (revision !== this.#revision) {
      this.#revision = revision;
      this.#countBefore = this.#events.length;
      this.#bytesBefore = this.#bytes;
      this.#revisionLimit.goBack(0, 0);
    }
    this.#events.push(event);
    this.#bytes += bytes;
    if (this.#bytes > MAX_MULTI_REVISION_BYTES && this.#countBefore > 0) this.#splitBatch();
    this.#revisionLimit.add(bytes);
    if (this.#revisionLimit.isOver || this.#bytes - this.#bytesBefore > this.#streamedBytes) {
      this.miss(revision);
      this.tooLargeAt = revision;
    }
    return bytes;
  }

  /**
   * Marks `revision` as incomplete and discards any events already collected for it. It must not precede the current
   * revision.
   */
  miss(revision: number): void {
    if (revision >= this.missedFrom) return;
    assert(revision >= this.#revision, 'events must be collected in revision order');
    this.missedFrom = revision;
    if (revision > this.#revision) return;
    this.#events.length = this.#countBefore;
    this.#bytes = this.#bytesBefore;
  }

  /** Finishes the last batch. No events may be added afterward. */
  end(): void {
    if (this.#events.length > 0) this.batches.push(new EventBatch(this.#events));
  }

  /** Moves the events before the current revision into their own batch. */
  #splitBatch(): void {
    const before = this.#events.slice(0, this.#countBefore);
    this.batches.push(new EventBatch(before));
    this.#events = this.#events.slice(this.#countBefore);
    this.#bytes -= this.#bytesBefore;
    this.#countBefore = 0;
    this.#bytesBefore = 0;
  }
}
