// Wraps a `Socket` of `@distrokv/env` in a Node.js Duplex stream, which node:http accepts as a connection.
import { Duplex } from 'node:stream';
import type { Socket, SocketEvents, Timer, Timers } from '@distrokv/env';

/** After the server has ended its side, a client has this long to read the rest and close its own. */
const LINGER_MS = 60_000;
/** The socket is not read while this many pipelined requests wait for their turn. */
const MAX_QUEUED_REQUESTS = 32;

export class SocketStream extends Duplex implements SocketEvents {
  /** node:http exposes this field and `encrypted` to handlers through `request.socket`. */
  readonly remoteAddress: string;
  readonly encrypted: boolean;
  readonly #socket: Socket;
  readonly #timers: Timers;
  #timeout: Timer | undefined;
  #linger: Timer | undefined;
  #onDrain: (() => void) | undefined;
  #closed = false;
  #queuedRequests = 0;
  #hasInputEnded = false;
  /** While it is not aborted, a request is waiting whose client must not close its side. */
  #waiting: AbortSignal | undefined;

  /** Takes ownership of the socket. `received` holds the bytes that were already read from it. */
  constructor(socket: Socket, received: Uint8Array, timers: Timers) {
    // Destroying the stream as soon as both sides have ended would drop the bytes that the socket has yet to send.
    super({ allowHalfOpen: true, autoDestroy: false });
    this.#socket = socket;
    this.#timers = timers;
    this.remoteAddress = socket.remote;
    this.encrypted = socket.tls !== undefined;
    socket.open(this);
    if (received.length > 0) this.onData(received);
  }

  /**
   * node:http calls this with its keep-alive timeout after a response, and with 0 when the next request has arrived. It
   * destroys the stream on 'timeout'. Without this method it would keep idle connections forever.
   */
  setTimeout(ms: number): this {
    this.#timeout?.cancel();
    this.#timeout = ms > 0 && !this.destroyed ? this.#timers.after(ms, () => this.emit('timeout')) : undefined;
    return this;
  }

  get hasQueuedRequests(): boolean {
    return this.#queuedRequests > 0;
  }

  /** Counts a request that waits for those before it. node:http itself would parse any number of them. */
  enqueueRequest(): void {
    if (++this.#queuedRequests === MAX_QUEUED_REQUESTS) this.#socket.pause();
  }

  dequeueRequest(): void {
    if (this.#queuedRequests-- === MAX_QUEUED_REQUESTS) this.#socket.resume();
  }

  /**
   * Ends the connection if the client closes its side before `responseClosed` aborts. The requests that are pipelined behind an
   * abandoned wait then do not run either. The stream's 'end' event would not do, because unread input delays it.
   */
  endWithInput(responseClosed: AbortSignal): void {
    this.#waiting = responseClosed;
    if (this.#hasInputEnded) this.end();
  }

  onData(bytes: Uint8Array): void {
    if (!this.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength))) this.#socket.pause();
  }

  onDrain(): void {
    const done = this.#onDrain;
    this.#onDrain = undefined;
    done?.();
  }

  onEnd(): void {
    this.#hasInputEnded = true;
    this.push(null);
    if (this.#waiting?.aborted === false) this.end();
  }

  onClose(error: Error | undefined): void {
    this.#closed = true;
    this.destroy(error);
  }

  override _read(): void {
    if (this.#queuedRequests < MAX_QUEUED_REQUESTS) this.#socket.resume();
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    if (this.#socket.write(bytes)) done();
    else if (this.#closed) done();
    else this.#onDrain = done;
  }

  override _final(done: () => void): void {
    this.#socket.end();
    this.#linger = this.#timers.after(LINGER_MS, () => this.destroy());
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#timeout?.cancel();
    this.#linger?.cancel();
    if (!this.#closed) this.#socket.destroy();
    this.onDrain();
    done(error);
  }
}
