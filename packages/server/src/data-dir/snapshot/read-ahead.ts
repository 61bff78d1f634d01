// Pipelines the reads of a snapshot transfer. The receiver requests chunks before it needs them, so that throughput
// does not depend on the round-trip time. Senders of every version respond in order.
//
// The number of bytes in flight adapts to the link. Too few leave a high-latency link idle. Too many queue up on a slow
// link, where they delay the leader's other traffic. The window is therefore what the link is measured to deliver in its
// shortest round trip plus an allowed queueing delay, which is two more round trips, within limits. With less, the
// window would hardly grow, because TCP's pacing and the slowest connection already make a chunk take almost two round trips.
import { defined } from '@distrokv/base';
import type { Clock } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { MAX_READ_AHEAD_BYTES, type SnapshotSource } from '../../consensus/peers/transport.ts';

const MIN_WINDOW_BYTES = 512 << 10;
const MIN_CHUNK_BYTES = 256 << 10;
/** Senders return no more than this for one request. */
const MAX_CHUNK_BYTES = 1 << 20;
const CHUNKS_PER_WINDOW = 4;
/** Bounds the requests for a run of small files. */
const MAX_CHUNKS = 64;
/** Data may queue for this long even on a short link. A tenth of the default election timeout. */
const MIN_QUEUE_DELAY_MS = 100;
/** Data queues for no longer than this, unless a round trip takes longer. */
const MAX_QUEUE_DELAY_MS = 400;

export interface ReadAheadOptions {
  readonly clock: Clock;
  /** For each file of the source, the offset from which it is needed. */
  readonly offsets: readonly number[];
  readonly maxChunkBytes?: number | undefined;
}

/** Yields the missing bytes of all files, in order. No chunk spans two files. */
export class ReadAhead {
  readonly #source: SnapshotSource;
  readonly #options: ReadAheadOptions;
  /** Requested and not consumed, oldest first. */
  readonly #chunks: Promise<Uint8Array>[] = [];
  /** The total size of `#chunks`, whether they have arrived or not. */
  #chunkBytes = 0;
  /** The bytes that are requested and have not arrived. The window limits them. */
  #inFlightBytes = 0;
  #windowBytes = MIN_WINDOW_BYTES;
  #minLatencyMs = Infinity;
  /** The position of the next request. */
  #file = 0;
  #offset: number;
  #isStopped = false;

  constructor(source: SnapshotSource, options: ReadAheadOptions) {
    this.#source = source;
    this.#options = options;
    this.#offset = options.offsets[0] ?? 0;
  }

  /** The next chunk, which must exist. Rejects as the source does, and with GrpcError if a chunk has the wrong size. */
  async next(): Promise<Uint8Array> {
    this.#fill();
    const chunk = await defined(this.#chunks.shift(), 'a chunk that is still missing');
    this.#chunkBytes -= chunk.length;
    this.#fill();
    return chunk;
  }

  /** Sends no more requests. The outcomes of those in flight are ignored. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Requests chunks until the window is full, or until the limits on unconsumed chunks are reached. */
  #fill(): void {
    const { offsets, maxChunkBytes = MAX_CHUNK_BYTES } = this.#options;
    while (!this.#isStopped && this.#inFlightBytes < this.#windowBytes && this.#chunks.length < MAX_CHUNKS) {
      const file = this.#source.files[this.#file];
      if (file === undefined) return;
      if (this.#offset >= file.bytes) {
        this.#offset = offsets[++this.#file] ?? 0;
        continue;
      }
      const shareBytes = Math.max(MIN_CHUNK_BYTES, Math.floor(this.#windowBytes / CHUNKS_PER_WINDOW));
      const length = Math.min(shareBytes, maxChunkBytes, file.bytes - this.#offset);
      if (this.#chunkBytes + length > MAX_READ_AHEAD_BYTES) return;
      const chunk = this.#read(file.name, length);
      // `next` reports the failure once the earlier chunks are consumed, so that a retry resumes after them.
      chunk.then(
        () => this.#fill(),
        () => {},
      );
      this.#chunks.push(chunk);
      this.#chunkBytes += length;
      this.#offset += length;
    }
  }

  /** Fetches the chunk at the current position, and resizes the window from the time that this took. */
  async #read(name: string, length: number): Promise<Uint8Array> {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    const queuedBytes = (this.#inFlightBytes += length);
    const chunk = await this.#source.read(this.#file, this.#offset, length);
    if (chunk.length !== length)
      throw new GrpcError('invalid-argument', `a chunk of ${name} has ${chunk.length} bytes instead of ${length}`);
    this.#inFlightBytes -= length;
    // Responses arrive in order, so the link has delivered `queuedBytes` since the request.
    const latencyMs = Math.max(1, clock.monotonicMs() - startMs);
    this.#minLatencyMs = Math.min(this.#minLatencyMs, latencyMs);
    // The allowed delay is two round trips, within the two limits above, but never less than one round trip.
    const queueDelayMs = Math.max(MIN_QUEUE_DELAY_MS, this.#minLatencyMs, Math.min(2 * this.#minLatencyMs, MAX_QUEUE_DELAY_MS));
    const targetBytes = (queuedBytes / latencyMs) * (this.#minLatencyMs + queueDelayMs);
    // The window at most doubles per round trip.
    this.#windowBytes = Math.max(MIN_WINDOW_BYTES, Math.min(targetBytes, this.#windowBytes + length, MAX_READ_AHEAD_BYTES));
    return chunk;
  }
}
