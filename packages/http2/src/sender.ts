// The send path, including the sending side of flow control (RFC 9113 §6.9.1). See receive-window.ts for an
// introduction to flow control.
//
// Headers are written immediately, except for trailers, which wait for the data before them. Data is written as far as
// the stream's send window, the connection's send window and the output limit allow, and the rest waits in a per-stream
// queue. Streams that are ready to send are served round-robin, one frame at a time, so that a large response does not
// starve the others.
//
// The queues accept any amount of data. Backpressure is advisory, as in Node streams: `sendData` returns false, and the
// application should wait for `onWritable`.
import { INITIAL_WINDOW, MIN_MAX_FRAME_SIZE } from './constants.ts';
import type { HeaderBlock } from './header-block.ts';
import { HpackEncoder } from './hpack-encoder.ts';
import type { Limits } from './options.ts';
import { OutputBuffer } from './output-buffer.ts';
import type { Http2Stream } from './stream.ts';
import type { HeaderList } from './header-list.ts';

export interface SenderEvents<Context> {
  /** Called when the stream's END_STREAM has been written to the output. */
  onLocalEnd(stream: Http2Stream<Context>): void;
  /** Called when the queue of a stream whose `sendData` returned false has drained enough to continue. */
  onWritable(stream: Http2Stream<Context>): void;
  /** Called for each DATA frame written to the output. */
  onDataSent(): void;
  /** Returns `bytes` as prebuilt DATA frames for this stream, if the application has them. */
  framesOf(stream: Http2Stream<Context>, bytes: Uint8Array): Uint8Array | undefined;
  /** Called when all of `bytes`, a buffer larger than one frame, has been written to the output. */
  onDataMoved(bytes: Uint8Array): void;
}

export class Sender<Context> {
  readonly output: OutputBuffer = new OutputBuffer();
  readonly encoder: HpackEncoder;
  readonly #events: SenderEvents<Context>;
  readonly #limits: Limits;
  /**
   * Limits set by the peer: the connection's send window, the initial window of new streams and the maximum frame size.
   */
  window: number = INITIAL_WINDOW;
  initialWindow: number = INITIAL_WINDOW;
  maxFrameSize: number = MIN_MAX_FRAME_SIZE;
  /** Total bytes queued across all streams. */
  queuedBytes = 0;
  /** The DATA that has been written to the output so far. */
  sentBytes = 0;
  /** The part of it that has been taken from the output. */
  #takenBytes = 0;
  /** Streams that have queued data and a positive send window, in round-robin order. */
  readonly #ready = new Set<Http2Stream<Context>>();
  /** The stream that had the longest queue when data was last queued. */
  #longest: Http2Stream<Context> | undefined;
  #isPumping = false;

  constructor(limits: Limits, events: SenderEvents<Context>) {
    this.#limits = limits;
    this.#events = events;
    this.encoder = new HpackEncoder(limits.encoderTableBytes);
  }

  sendHeaders(stream: Http2Stream<Context>, headers: HeaderBlock | HeaderList, endStream: boolean, extra: HeaderList | undefined): void {
    if (endStream) {
      stream.localEnded = true;
      if (stream.queuedBytes > 0) {
        stream.trailers = { headers, extra };
        return;
      }
    }
    this.output.headers(stream.id, this.encoder.encode(headers, extra), endStream, this.maxFrameSize);
    if (endStream) this.#onEndStreamWritten(stream);
  }

  sendData(stream: Http2Stream<Context>, bytes: Uint8Array, endStream: boolean): boolean {
    if (endStream) stream.localEnded = true;
    const n = bytes.length;
    if (stream.queuedBytes === 0) {
      const fits = n <= this.maxFrameSize && n <= this.window && n <= stream.sendWindow && this.hasOutputCapacity && this.#ready.size === 0;
      if (n === 0 || fits) {
        if (n > 0 || endStream) this.#writeDataFrame(stream, n, endStream, bytes);
        return true;
      }
      if (n > this.maxFrameSize && !endStream && this.#trySendPrebuiltFrames(stream, bytes)) return true;
    }
    if (n > 0) {
      stream.queue.push(bytes);
      stream.queuedBytes += n;
      this.queuedBytes += n;
      if (stream.queuedBytes > (this.#longest?.queuedBytes ?? 0)) this.#longest = stream;
    }
    this.schedule(stream);
    this.pump();
    // Apply backpressure early when the connection is half full. Otherwise many streams, each below its own limit,
    // could fill it.
    const isConnectionBacklogged = stream.queuedBytes > 0 && this.queuedBytes * 2 > this.#limits.connectionQueueBytes;
    if (stream.queuedBytes < this.#limits.streamQueueBytes && !isConnectionBacklogged) return true;
    stream.needsDrain = true;
    return false;
  }

  /**
   * Sends `bytes` as prebuilt frames if all of it can be sent now and the application has them. Returns whether it did.
   */
  #trySendPrebuiltFrames(stream: Http2Stream<Context>, bytes: Uint8Array): boolean {
    const n = bytes.length;
    if (n > this.window || n > stream.sendWindow || !this.hasOutputCapacity || this.#ready.size > 0) return false;
    const frames = this.#events.framesOf(stream, bytes);
    if (frames === undefined) return false;
    this.#debitWindows(stream, n);
    this.output.body(frames);
    for (let sent = 0; sent < n; sent += this.maxFrameSize) this.#events.onDataSent();
    this.#events.onDataMoved(frames);
    return true;
  }

  get hasOutputCapacity(): boolean {
    return this.output.length < this.#limits.outputBytes;
  }

  /**
   * Whether the peer should not be read. DATA counts only beyond `connectionQueueBytes`, because a peer on a slow link must
   * be able to make short calls while it receives long responses.
   */
  get isCongested(): boolean {
    if (this.hasOutputCapacity) return false;
    return this.#isOverLimit || this.output.length - (this.sentBytes - this.#takenBytes) >= this.#limits.outputBytes;
  }

  /** Whether new streams should be refused. If the data waits for credit, the peer must be read, and cannot be paused instead. */
  get isOverloaded(): boolean {
    return this.#isOverLimit && this.hasOutputCapacity;
  }

  /** One response does not count, so that even the largest leaves the connection usable. */
  get #isOverLimit(): boolean {
    return this.queuedBytes - (this.#longest?.queuedBytes ?? 0) > this.#limits.connectionQueueBytes;
  }

  takeOutput(): readonly Uint8Array[] {
    this.#takenBytes = this.sentBytes;
    return this.output.take();
  }

  /** Adds the stream to the ready set if it has queued data and a positive send window. */
  schedule(stream: Http2Stream<Context>): void {
    if (stream.queuedBytes > 0 && stream.sendWindow > 0) this.#ready.add(stream);
  }

  /**
   * Sends as much queued data as the windows and the output limit allow. A reentrant call returns immediately, because
   * the outer call continues the work.
   */
  pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    // A stream with more to send is reinserted at the end of the set, where this iteration visits it again.
    for (const stream of this.#ready) {
      if (this.window <= 0 || !this.hasOutputCapacity) break;
      this.#ready.delete(stream);
      if (stream.sendWindow > 0) this.#sendQueuedFrame(stream);
    }
    this.#isPumping = false;
  }

  /** Discards the queued data and trailers of a closed stream. */
  drop(stream: Http2Stream<Context>): void {
    if (this.#longest === stream) this.#longest = undefined;
    if (stream.queuedBytes === 0) return;
    this.#ready.delete(stream);
    this.queuedBytes -= stream.queuedBytes;
    stream.queuedBytes = 0;
    stream.queue = [];
    stream.trailers = undefined;
  }

  /** Sends one DATA frame from the stream's queue, coalescing small chunks. */
  #sendQueuedFrame(stream: Http2Stream<Context>): void {
    const n = Math.min(stream.queuedBytes, this.maxFrameSize, this.window, stream.sendWindow);
    const isLast = n === stream.queuedBytes;
    this.#debitWindows(stream, n);
    this.output.dataHeader(stream.id, n, isLast && stream.localEnded && stream.trailers === undefined);
    this.#moveBody(stream, n);
    stream.queuedBytes -= n;
    this.queuedBytes -= n;
    this.schedule(stream);
    this.#events.onDataSent();
    if (isLast && stream.localEnded) {
      const { trailers } = stream;
      if (trailers !== undefined) {
        this.output.headers(stream.id, this.encoder.encode(trailers.headers, trailers.extra), true, this.maxFrameSize);
      }
      this.#onEndStreamWritten(stream);
    } else if (stream.needsDrain && stream.queuedBytes * 2 <= this.#limits.streamQueueBytes) {
      stream.needsDrain = false;
      this.#events.onWritable(stream);
    }
  }

  #moveBody(stream: Http2Stream<Context>, n: number): void {
    let chunksSent = 0;
    for (let remaining = n; remaining > 0;) {
      const chunk = stream.queue[chunksSent] as Uint8Array;
      const size = Math.min(chunk.length - stream.headOffset, remaining);
      this.output.body(size === chunk.length ? chunk : chunk.subarray(stream.headOffset, stream.headOffset + size));
      remaining -= size;
      stream.headOffset += size;
      if (stream.headOffset === chunk.length) {
        stream.headOffset = 0;
        chunksSent++;
        if (chunk.length > MIN_MAX_FRAME_SIZE) this.#events.onDataMoved(chunk);
      }
    }
    if (chunksSent > 0) stream.queue.splice(0, chunksSent);
  }

  #writeDataFrame(stream: Http2Stream<Context>, n: number, endStream: boolean, bytes: Uint8Array): void {
    this.#debitWindows(stream, n);
    this.output.dataHeader(stream.id, n, endStream);
    this.output.body(bytes);
    this.#events.onDataSent();
    if (endStream) this.#onEndStreamWritten(stream);
  }

  #debitWindows(stream: Http2Stream<Context>, n: number): void {
    this.window -= n;
    stream.sendWindow -= n;
    this.sentBytes += n;
    stream.sentBytes += n;
  }

  #onEndStreamWritten(stream: Http2Stream<Context>): void {
    stream.localFlushed = true;
    this.#events.onLocalEnd(stream);
  }
}
