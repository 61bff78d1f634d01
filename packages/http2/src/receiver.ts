// Dispatches received frames (RFC 9113 §6). HEADERS, CONTINUATION and DATA are handled here, and the other types in
// control-frames.ts. A connection error is thrown as Http2Error `protocol`, whereas a stream error resets only its
// stream.
//
// `chargeFor` counts a frame that causes work without advancing a request against the peer's abuse limit (abuse-limiter.ts). It throws
// a connection error if the peer has exceeded that limit.
import { ErrorCode, Flag, FrameType, MIN_MAX_FRAME_SIZE } from './constants.ts';
import type { ConnectionCore } from './connection-core.ts';
import { Http2Error } from './errors.ts';
import { FieldBlockReader } from './field-block-reader.ts';
import type { FrameSink } from './frame-reader.ts';
import type { ControlFrames } from './control-frames.ts';
import type { Http2Stream } from './stream.ts';

export class Receiver<Context> implements FrameSink {
  readonly #core: ConnectionCore<Context>;
  readonly #control: ControlFrames<Context>;
  readonly blocks: FieldBlockReader;

  // The field block that is waiting for CONTINUATION frames. The stream ID is 0 if there is none.
  #blockStreamId = 0;
  #blockEndsStream = false;

  // The state of the DATA frame being received.
  #dataStream: Http2Stream<Context> | undefined;
  #dataEndsStream = false;
  /** Data bytes left in the frame, excluding padding, or -1 until the Pad Length field has arrived. */
  #bodyRemaining = 0;
  #payloadRemaining = 0;
  #isBodyDone = false;

  constructor(core: ConnectionCore<Context>, control: ControlFrames<Context>) {
    this.#core = core;
    this.#control = control;
    this.blocks = new FieldBlockReader(core.limits);
  }

  get closed(): boolean {
    return this.#core.closed;
  }

  /** Whether a field block has started and is not complete yet. */
  get isInFieldBlock(): boolean {
    return this.#blockStreamId !== 0;
  }

  onFrame(type: number, flags: number, id: number, bytes: Uint8Array, from: number, to: number): void {
    if (this.#blockStreamId !== 0 && (type !== FrameType.continuation || id !== this.#blockStreamId)) {
      throw protocolError('expected a CONTINUATION frame for the incomplete field block');
    }
    if (!this.#control.settingsReceived && (type !== FrameType.settings || (flags & Flag.ack) !== 0)) {
      throw protocolError('expected SETTINGS as the first frame');
    }
    switch (type) {
      case FrameType.headers:
        this.#onHeaders(flags, id, bytes, from, to);
        break;
      case FrameType.continuation:
        this.#onContinuation(flags, bytes, from, to);
        break;
      case FrameType.pushPromise:
        throw protocolError(
          this.#core.isServer ? 'PUSH_PROMISE received from a client' : 'PUSH_PROMISE received although server push is disabled',
        );
      case FrameType.settings:
        this.#control.onSettings(flags, id, bytes, from, to, this.blocks.decoder);
        break;
      default:
        this.#control.onFrame(type, flags, id, bytes, from, to);
    }
  }

  // HEADERS and CONTINUATION (§6.2, §6.10)

  #onHeaders(flags: number, id: number, bytes: Uint8Array, from: number, to: number): void {
    if (id === 0) throw protocolError('HEADERS on stream 0');
    let padding = 0;
    if ((flags & Flag.padded) !== 0) {
      if (from === to) throw frameSizeError('HEADERS frame too short for its Pad Length field');
      padding = bytes[from++] as number;
    }
    if ((flags & Flag.priority) !== 0) from += 5; // Skip the deprecated priority fields (§5.3.2).
    if (from > to && padding === 0) throw frameSizeError('HEADERS frame too short for its priority fields');
    if (from + padding > to) throw protocolError('padding exceeds the frame payload');
    to -= padding;
    if (this.#core.isServer ? id % 2 === 0 : this.#core.streams.isIdle(id)) throw protocolError(`HEADERS on idle stream ${id}`);
    this.#blockEndsStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) this.#finishBlock(id, bytes, from, to);
    else {
      this.#blockStreamId = id;
      this.blocks.append(bytes, from, to);
    }
  }

  #onContinuation(flags: number, bytes: Uint8Array, from: number, to: number): void {
    const id = this.#blockStreamId;
    if (id === 0) throw protocolError('CONTINUATION frame without a preceding HEADERS frame');
    if ((flags & Flag.endHeaders) === 0) {
      // Full-sized frames and the final frame are free, because a large header list needs them and its size limit
      // bounds their number.
      if (to - from < MIN_MAX_FRAME_SIZE) this.#core.chargeFor('CONTINUATION frames');
      this.blocks.append(bytes, from, to);
      return;
    }
    this.#blockStreamId = 0;
    this.#finishBlock(id, bytes, from, to);
  }

  #finishBlock(id: number, bytes: Uint8Array, from: number, to: number): void {
    const core = this.#core;
    const stream = core.streams.get(id);
    if (stream !== undefined) this.#onResponseOrTrailers(stream, bytes, from, to);
    else if (core.isServer && id > core.streams.lastPeerId) this.#onRequest(id, bytes, from, to);
    else {
      // The stream is closed, but the block must still be decoded to keep the dynamic table in sync (§4.3).
      this.blocks.finish(bytes, from, to, 'trailers');
      if (core.ignoresLateFrames(id)) return;
      throw protocolError(`HEADERS on closed stream ${id}`);
    }
  }

  #onRequest(id: number, bytes: Uint8Array, from: number, to: number): void {
    const core = this.#core;
    const endsStream = this.#blockEndsStream;
    const { list, tooLarge, check } = this.blocks.finish(bytes, from, to, 'request');
    core.streams.lastPeerId = id;
    if (id > core.lastAcceptedId) return; // Streams above the last stream ID of the GOAWAY are ignored (§6.8).
    const isFull = core.streams.size >= core.limits.maxConcurrentStreams || core.sender.isOverloaded;
    if (isFull) core.refuse(id, ErrorCode.refusedStream);
    else if (tooLarge) core.refuse(id, ErrorCode.enhanceYourCalm);
    else if (check.malformed !== undefined || (endsStream && check.contentLength > 0)) core.refuse(id, ErrorCode.protocolError);
    else {
      const stream = core.newStream(id);
      stream.headersReceived = true;
      stream.expectedBytes = check.contentLength;
      stream.remoteEnded = endsStream;
      core.handler.onHeaders(stream, list, endsStream);
      if (endsStream) core.onRemoteEnd(stream);
    }
  }

  /** Handles a field block on an existing stream, which is an interim response, a final response or trailers. */
  #onResponseOrTrailers(stream: Http2Stream<Context>, bytes: Uint8Array, from: number, to: number): void {
    const core = this.#core;
    const endsStream = this.#blockEndsStream;
    const isTrailers = stream.headersReceived;
    const { list, tooLarge, check } = this.blocks.finish(bytes, from, to, isTrailers ? 'trailers' : 'response');
    if (stream.remoteEnded) core.streamError(stream, ErrorCode.streamClosed, 'HEADERS received after END_STREAM');
    else if (tooLarge) core.streamError(stream, ErrorCode.enhanceYourCalm, 'header list exceeds the size or field count limit');
    else if (check.malformed !== undefined) core.streamError(stream, ErrorCode.protocolError, `malformed message: ${check.malformed}`);
    else if (isTrailers) {
      if (!endsStream) core.streamError(stream, ErrorCode.protocolError, 'malformed message: trailers without END_STREAM');
      else if (this.#checkContentLength(stream)) {
        stream.remoteEnded = true;
        core.handler.onTrailers(stream, list);
        core.onRemoteEnd(stream);
      }
    } else if (check.status < 200) {
      if (endsStream)
        core.streamError(stream, ErrorCode.protocolError, `malformed message: informational status ${check.status} with END_STREAM`);
      else {
        core.handler.onInformational?.(stream, list);
        core.chargeFor('informational responses');
      }
    } else {
      stream.headersReceived = true;
      const hasBody = !stream.isHead && check.status !== 204 && check.status !== 304;
      if (hasBody) stream.expectedBytes = check.contentLength;
      if (endsStream && !this.#checkContentLength(stream)) return;
      stream.remoteEnded = endsStream;
      core.handler.onHeaders(stream, list, endsStream);
      if (endsStream) core.onRemoteEnd(stream);
    }
  }

  /** Checks the received length against content-length (§8.1.1). On a mismatch, resets the stream and returns false. */
  #checkContentLength(stream: Http2Stream<Context>): boolean {
    if (stream.expectedBytes < 0 || stream.receivedBytes === stream.expectedBytes) return true;
    const message = `malformed message: received ${stream.receivedBytes} bytes of data, but content-length is ${stream.expectedBytes}`;
    this.#core.streamError(stream, ErrorCode.protocolError, message);
    return false;
  }

  // DATA (§6.1)

  /** Handles the header of a DATA frame. The payload is not buffered: it follows in calls of `onDataChunk`, as it arrives. */
  onDataFrame(flags: number, id: number, length: number): void {
    const core = this.#core;
    if (this.#blockStreamId !== 0) throw protocolError('expected a CONTINUATION frame for the incomplete field block');
    if (!this.#control.settingsReceived) throw protocolError('expected SETTINGS as the first frame');
    if (id === 0) throw protocolError('DATA on stream 0');
    core.receiveConnection(length);
    const padded = (flags & Flag.padded) !== 0;
    if (padded && length === 0) throw frameSizeError('DATA frame too short for its Pad Length field');
    this.#dataEndsStream = (flags & Flag.endStream) !== 0;
    this.#payloadRemaining = length;
    this.#bodyRemaining = padded ? -1 : length;
    this.#isBodyDone = false;
    this.#dataStream = this.#streamForData(id, length);
    if (length > 0) core.abuseLimiter.expectUpdates(1); // See `ConnectionCore.newStream`.
    else if (!this.#dataEndsStream) core.chargeFor('empty DATA frames');
  }

  /** Returns the stream that receives a DATA frame's payload, or undefined if the payload must be discarded. */
  #streamForData(id: number, length: number): Http2Stream<Context> | undefined {
    const core = this.#core;
    const stream = core.streams.get(id);
    if (stream === undefined) {
      if (core.streams.isIdle(id)) throw protocolError(`DATA on idle stream ${id}`);
      if (!core.ignoresLateFrames(id)) core.refuse(id, ErrorCode.streamClosed);
      return undefined;
    }
    if (stream.remoteEnded) core.streamError(stream, ErrorCode.streamClosed, 'DATA received after END_STREAM');
    else if (!stream.headersReceived) core.streamError(stream, ErrorCode.protocolError, 'malformed message: DATA before HEADERS');
    else if (!stream.window.tryReceive(length))
      core.streamError(stream, ErrorCode.flowControlError, 'DATA exceeds the stream flow-control window');
    else return stream;
    return undefined;
  }

  /**
   * Handles the next part of the payload. Padding counts against flow control but never reaches the application, so its credit is
   * returned here, as is that of a discarded payload.
   */
  onDataChunk(bytes: Uint8Array, from: number, to: number, isLast: boolean): void {
    this.#payloadRemaining -= to - from;
    let overhead = 0;
    if (this.#bodyRemaining < 0) {
      const padding = bytes[from++] as number;
      overhead = 1 + padding;
      this.#bodyRemaining = this.#payloadRemaining + (to - from) - padding;
      if (this.#bodyRemaining < 0) throw protocolError('padding exceeds the frame payload');
      if (this.#bodyRemaining === 0 && !this.#dataEndsStream) this.#core.chargeFor('empty DATA frames');
    }
    const n = Math.min(to - from, this.#bodyRemaining);
    this.#bodyRemaining -= n;
    const stream = this.#dataStream;
    if (stream === undefined) this.#core.consumeConnection(n + overhead);
    else if (!stream.closed) {
      // A stream that closed partway through the frame has already returned the whole frame's credit, so it is skipped.
      if (overhead > 0) stream.consume(overhead);
      if (n > 0 || !this.#isBodyDone) this.#deliver(stream, bytes, from, from + n);
    }
    if (isLast) this.#dataStream = undefined;
  }

  #deliver(stream: Http2Stream<Context>, bytes: Uint8Array, from: number, to: number): void {
    const core = this.#core;
    this.#isBodyDone = this.#bodyRemaining === 0;
    const endsStream = this.#isBodyDone && this.#dataEndsStream;
    stream.receivedBytes += to - from;
    if (stream.expectedBytes >= 0 && stream.receivedBytes > stream.expectedBytes) {
      this.#checkContentLength(stream);
      return;
    }
    if (endsStream && !this.#checkContentLength(stream)) return;
    if (from === to && !endsStream) return;
    stream.remoteEnded = endsStream;
    core.handler.onData(stream, bytes.subarray(from, to), endsStream);
    if (endsStream) core.onRemoteEnd(stream);
  }
}

export function protocolError(message: string): Http2Error {
  return Http2Error.protocol(ErrorCode.protocolError, message);
}

export function frameSizeError(message: string): Http2Error {
  return Http2Error.protocol(ErrorCode.frameSizeError, message);
}
