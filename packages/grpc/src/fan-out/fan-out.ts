// Watch fan-out: the output side of a stream that multiplexes many receivers.
//
// One write can match thousands of watchers, and each must get its own WatchResponse, although the responses differ
// only in `watch_id`. Encoding and sending them one by one would cost an encoder run, an allocation and a DATA frame
// per watcher. FanOut avoids this in two ways:
//
// - It coalesces the messages of a batch into chunks, sized by the stream's recent output. gRPC messages are
//   length-prefixed, so their boundaries need not match frame boundaries.
// - It takes the common part of a response already encoded, with a list of ids, and has `SharedCopies` replicate it.
//   Large runs of copies are emitted as they are, and shared with other streams that need the same bytes.
//
// Sharing continues one layer down, where wire/shared-frames.ts reuses the HTTP/2 frames across connections.
//
// Messages are emitted in the order in which they were added, and the last of them only on `flush`. FanOut applies no
// backpressure itself: its user must stop adding when the stream is full.
import { Encoded } from '../encoded.ts';
import type { MessageMemory } from '../wire/buffer-pool.ts';
import { PREFIX_BYTES, frame, writePrefix } from '../wire/framing.ts';
import { type MessageTemplate, type SharedCopies, copyLength, idLength } from './shared-copies.ts';

/** The default maximum payload of a DATA frame (RFC 9113 §4.2). */
const FRAME_BYTES = 16 << 10;
/** A run of copies smaller than this is written into the current chunk instead of being shared. */
const MIN_SHARED_BYTES = 4 << 10;
/** A run of copies is emitted as soon as it reaches this size. */
const MAX_SHARED_BYTES = 192 << 10;
/** The smallest allocation that the buffer pool serves, and so the least size of a chunk that comes from it. */
const MIN_POOLED_BYTES = 64 << 10;
const MIN_CHUNK_BYTES = 512;
/** The spare room that a chunk outside the pool gets beyond its estimated size. */
const CHUNK_SLACK_BYTES = 64;

export interface FanOutHost<T> {
  emit(messages: Encoded): void;
  readonly memory: MessageMemory;
  /** The cache of copies, shared by all streams. */
  readonly copies: SharedCopies<T>;
}

export class FanOut<T> {
  readonly #host: FanOutHost<T>;
  #chunk: Uint8Array = EMPTY;
  #chunkBytes = 0;
  /**
   * The bytes of chunks emitted since the last flush and, below, a decaying maximum of that per flush. New chunks are
   * sized from both, so that a quiet stream holds little memory.
   */
  #emittedBytes = 0;
  #recentFlushBytes = 0;
  /** The ids that still need a copy of `#template`. This is usually the very array passed to `addCopies`. */
  #pendingIds: readonly number[] = NO_IDS;
  /** Set to `#pendingIds` when that is a private array that can be appended to. */
  #mutableIds: number[] | undefined;
  #pendingCopyBytes = 0;
  #template: MessageTemplate = { before: EMPTY, after: EMPTY };

  constructor(host: FanOutHost<T>) {
    this.#host = host;
  }

  /** The number of bytes that have been added but not yet emitted. */
  get pendingBytes(): number {
    return this.#chunkBytes + this.#pendingCopyBytes;
  }

  /**
   * Adds a copy of `message` for each id in the range [from, to) of `ids`, which is retained and must not be modified.
   * Returns the index at which it stopped. It stops early after about 192 KiB, so that the caller can check for
   * backpressure before more is built.
   */
  addCopies(message: MessageTemplate, ids: readonly number[], from: number, to: number): number {
    const { before, after } = message;
    if (before !== this.#template.before || after !== this.#template.after) {
      this.#writeCopies();
      this.#template = { before, after };
    }
    const bytesWithoutId = copyLength(message, 0);
    let [at, bytes] = [from, this.#pendingCopyBytes];
    while (at < to && bytes < MAX_SHARED_BYTES) bytes += bytesWithoutId + idLength(ids[at++] as number);
    this.#pendingCopyBytes = bytes;
    // Usually the pending ids are exactly the caller's array, which is then kept as it is. Otherwise they are collected in a private
    // array, which is made at the first need, because the caller's must not be modified.
    if (this.#pendingIds.length === 0 && at - from === ids.length) this.#pendingIds = ids;
    else {
      this.#pendingIds = this.#mutableIds ??= [...this.#pendingIds];
      for (let i = from; i < at; i++) this.#mutableIds.push(ids[i] as number);
    }
    if (this.#pendingCopyBytes >= MAX_SHARED_BYTES) this.#writeCopies();
    return at;
  }

  /** Adds one large message. `head` is copied, and the chunks in `rest` are emitted without copying. */
  addLarge(head: Uint8Array, rest: readonly Uint8Array[]): void {
    const front = Buffer.allocUnsafeSlow(PREFIX_BYTES + head.length);
    writePrefix(
      front,
      0,
      rest.reduce((sum, chunk) => sum + chunk.length, head.length),
    );
    front.set(head, PREFIX_BYTES);
    this.#writeCopies();
    this.#emit();
    this.#host.emit(new Encoded(front));
    for (const chunk of rest) this.#host.emit(new Encoded(chunk));
  }

  add(response: T): void {
    this.#writeCopies();
    const message = frame(this.#host.copies.type, response);
    this.#reserve(message.length);
    this.#chunk.set(message, this.#chunkBytes);
    this.#chunkBytes += message.length;
  }

  /** Emits everything that has been added. Call this at the end of a batch. */
  flush(): void {
    this.#writeCopies();
    this.#emit();
    this.#recentFlushBytes = Math.max(this.#recentFlushBytes >> 1, this.#emittedBytes);
    this.#emittedBytes = 0;
    this.#template = { before: EMPTY, after: EMPTY };
  }

  /** Builds the copies for `#pendingIds`. */
  #writeCopies(): void {
    const bytes = this.#pendingCopyBytes;
    if (bytes === 0) return;
    this.#pendingCopyBytes = 0;
    const ids = this.#pendingIds;
    this.#pendingIds = NO_IDS;
    this.#mutableIds = undefined;
    if (bytes < MIN_SHARED_BYTES) {
      this.#reserve(bytes);
      this.#host.copies.write(this.#chunk, this.#chunkBytes, this.#template, ids);
      this.#chunkBytes += bytes;
      return;
    }
    this.#emit();
    const { copies, memory } = this.#host;
    this.#host.emit(new Encoded(copies.get(this.#template, ids, bytes, memory)));
  }

  #emit(): void {
    if (this.#chunkBytes === 0) return;
    const chunk = this.#chunk.subarray(0, this.#chunkBytes);
    this.#emittedBytes += this.#chunkBytes;
    this.#chunk = EMPTY;
    this.#chunkBytes = 0;
    this.#host.emit(new Encoded(chunk));
  }

  /** Ensures that the current chunk has `bytes` of free space, emitting it and starting another if necessary. */
  #reserve(bytes: number): void {
    if (this.#chunkBytes + bytes <= this.#chunk.length) return;
    this.#emit();
    // The new chunk must hold these bytes. It should also hold the rest of the batch, if that is as large as recent ones were. If
    // the batch has outgrown those, the chunk matches what the batch has emitted so far, so that chunks grow with it.
    const wanted = Math.max(bytes, this.#recentFlushBytes - this.#emittedBytes, this.#emittedBytes);
    // Use the pool for large chunks, because the garbage collector frees off-heap memory only after much has
    // accumulated.
    const large = wanted > FRAME_BYTES ? this.#host.memory.allocate(Math.max(bytes, MIN_POOLED_BYTES)) : undefined;
    this.#chunk = large ?? Buffer.allocUnsafeSlow(Math.max(bytes, MIN_CHUNK_BYTES, Math.min(wanted + CHUNK_SLACK_BYTES, FRAME_BYTES)));
  }
}

const EMPTY = new Uint8Array(0);
const NO_IDS: readonly number[] = [];
