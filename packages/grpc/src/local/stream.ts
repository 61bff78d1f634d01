// The two ends of an in-process stream, which implement the HTTP/2 `Stream` interface. Data is delivered synchronously.
// Bytes that the receiver has not consumed count against the sender's window.
import type { ErrorCode, HeaderBlock, HeaderList, Stream } from '@distrokv/http2';
import type { Call as ClientCall } from '../client/call.ts';
import type { Call } from '../server/call.ts';
import type { BufferPool } from '../wire/buffer-pool.ts';

/** Matches the default high-water mark of an HTTP/2 stream's send queue. */
const HIGH_WATER_MARK_BYTES = 1 << 20;
/** As on a real stream, sending a buffer larger than this releases it to the pool (see `MessageMemory`). */
const FRAME_BYTES = 16 << 10;

/** Call it once the client has copied whatever it keeps of `bytes`. */
export function releaseSent(memory: BufferPool, bytes: Uint8Array): void {
  if (bytes.length > FRAME_BYTES) memory.giveBack(bytes);
}

/** Tracks the unconsumed bytes in one direction, for backpressure. */
class SendWindow {
  bytes = 0;
  releasedBytes = 0;
  #isFull = false;

  acquire(bytes: number): boolean {
    this.bytes += bytes;
    if (this.bytes >= HIGH_WATER_MARK_BYTES) this.#isFull = true;
    return !this.#isFull;
  }

  /** Returns true if the window was full and the sender may now resume. */
  release(bytes: number): boolean {
    this.bytes -= bytes;
    this.releasedBytes += bytes;
    if (!this.#isFull || this.bytes >= HIGH_WATER_MARK_BYTES / 2) return false;
    this.#isFull = false;
    return true;
  }
}

/** The end on which the server sends its responses. */
export class ServerEnd implements Stream {
  readonly id = 0;
  context: unknown = undefined;
  closed = false;
  readonly responses: SendWindow = new SendWindow();
  readonly requests: SendWindow = new SendWindow();
  readonly #caller: ClientCall;
  readonly #memory: BufferPool;
  #headersSent = false;

  constructor(caller: ClientCall, memory: BufferPool) {
    this.#caller = caller;
    this.#memory = memory;
  }

  get queuedBytes(): number {
    return this.responses.bytes;
  }

  get progress(): number {
    return this.responses.releasedBytes;
  }

  sendHeaders(headers: HeaderBlock | HeaderList, endStream = false, extra?: HeaderList): boolean {
    if (this.closed) return false;
    this.closed = endStream;
    const list = 'list' in headers ? headers.list : headers;
    const all = extra === undefined ? list : [...list, ...extra];
    if (this.#headersSent) this.#caller.onTrailers(all);
    else this.#caller.onHeaders(all, endStream);
    this.#headersSent = true;
    return true;
  }

  sendData(bytes: Uint8Array): boolean {
    if (this.closed) return false;
    const isWritable = this.responses.acquire(bytes.length);
    this.#caller.onData(bytes);
    releaseSent(this.#memory, bytes);
    return isWritable;
  }

  consume(bytes: number): void {
    if (this.requests.release(bytes) && !this.closed) this.#caller.onWritable();
  }

  reset(code: ErrorCode): void {
    if (this.closed) return;
    this.closed = true;
    this.#caller.onReset({ code, by: 'peer', unprocessed: false, message: '' });
  }
}

/** The end on which the client sends its requests. */
export class ClientEnd implements Stream<ClientCall> {
  readonly id = 0;
  context: ClientCall | undefined = undefined;
  /** Undefined if the method has no handler. */
  serverCall: Call | undefined = undefined;
  readonly #serverEnd: ServerEnd;

  constructor(serverEnd: ServerEnd) {
    this.#serverEnd = serverEnd;
  }

  get closed(): boolean {
    return this.#serverEnd.closed;
  }

  get queuedBytes(): number {
    return this.#serverEnd.requests.bytes;
  }

  get progress(): number {
    return this.#serverEnd.requests.releasedBytes;
  }

  sendHeaders(): boolean {
    return false; // The request headers were passed when the stream was opened.
  }

  sendData(bytes: Uint8Array, endStream = false): boolean {
    if (this.closed) return false;
    const isWritable = this.#serverEnd.requests.acquire(bytes.length);
    this.serverCall?.onData(bytes, endStream);
    return isWritable;
  }

  consume(bytes: number): void {
    if (this.#serverEnd.responses.release(bytes) && !this.closed) this.serverCall?.onWritable();
  }

  reset(): void {
    if (this.closed) return;
    this.#serverEnd.closed = true;
    this.serverCall?.cancel();
  }
}
