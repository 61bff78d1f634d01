// Connects an HTTP/2 connection, which does no I/O itself, to a socket. Output is batched: everything that one event
// produces is flushed together.
//
// Backpressure works in both directions. While the socket is full, no output is taken from the connection, so its
// stream queues fill and senders wait. While the connection reports congestion, the socket is not read.
import { type Env, type Socket, type SocketEvents, beforeNextEvent } from '@distrokv/env';
import { concatBytes } from '@distrokv/base';
import { ErrorCode, type Connection } from '@distrokv/http2';
import type { ReadThrottle } from '../types/server.ts';
import type { BufferPool } from './buffer-pool.ts';

/** The resources that the transports of one server or channel share. */
export interface TransportHost {
  readonly env: Env;
  readonly buffers: BufferPool;
}

/**
 * Reads up to this size are not throttled. They hold few frames, and may come from a well-behaved client at the same
 * address.
 */
const MAX_UNTHROTTLED_BYTES = 2048;

/**
 * After the connection ends, how long to wait for the remaining output to be written and for the peer to close its
 * side.
 */
const LINGER_MS = 5000;
/**
 * How much input to read and discard while lingering. Closing a socket with unread input sends a TCP reset, which can
 * discard output that the peer has not read yet.
 */
const LINGER_BYTES = 256 << 10;
/** Recent output up to this size counts as delivered. It crosses a link of 500 kbit/s in a quarter of a second. */
const PROMPT_BYTES = 16 << 10;

/**
 * Requests that leave together are answered together, and their callers then call again together. Client and server
 * would take turns, each idle while the other works. Several batches in flight keep both busy.
 */
const BATCHES_IN_FLIGHT = 2;
/** A smaller batch is not worth a system call of its own. */
const MIN_BATCH_REQUESTS = 16;

export class Transport implements SocketEvents {
  readonly socket: Socket;
  readonly connection: Connection;
  /** The error that closed the socket, if any. It is set before the connection is notified. */
  socketError: Error | undefined = undefined;
  readonly #host: TransportHost;
  readonly #onSocketClosed: () => void;
  /** Defers input when a peer has sent too many unproductive frames in the current event-loop iteration. */
  readonly #throttle: ReadThrottle | undefined;
  /** Throttled input that is waiting for a later iteration. The socket is paused while this is set. */
  #deferredInput: Uint8Array | undefined;
  /** True during `onData`, which flushes when it is done. */
  #receiving = false;
  #flushScheduled = false;
  #unflushedRequests = 0;
  #socketFull = false;
  /**
   * Whether reading has stopped because the connection is congested. `#deferredInput` and `#pauses` are the other two reasons to
   * stop.
   */
  #paused = false;
  /** The calls of `pause` that have not been undone. */
  #pauses = 0;
  #ending = false;
  /** The bytes written to the socket. Each tick halves this. */
  #recentBytes = 0;
  /** The bytes received since the connection ended. */
  #discardedBytes = 0;
  /** The time of the first tick after the connection ended. */
  #endingSinceMs: number | undefined;
  /**
   * Large buffers that cannot return to the pool yet: those that the connection's output may still refer to and, below,
   * those that were passed to the socket but may not have been written.
   */
  #buffersInOutput: Uint8Array[] = [];
  #buffersInSocket: Uint8Array[] = [];

  /** `onSocketClosed` is called exactly once. */
  constructor(socket: Socket, connection: Connection, host: TransportHost, onSocketClosed: () => void, throttle?: ReadThrottle) {
    this.socket = socket;
    this.connection = connection;
    this.#host = host;
    this.#onSocketClosed = onSocketClosed;
    this.#throttle = throttle;
  }

  /** The bytes queued at any level that have not been passed to the operating system. */
  get unsentBytes(): number {
    return this.connection.queuedBytes + this.connection.outputBytes + this.socket.waitingBytes;
  }

  /** Whether output may still be on its way over a slow link. The operating system does not say what it has delivered. */
  get mayBeDelivering(): boolean {
    return this.#recentBytes > PROMPT_BYTES || this.socket.waitingBytes > 0;
  }

  onData(bytes: Uint8Array): void {
    if (this.#ending) {
      this.#discardedBytes += bytes.length;
      if (this.#discardedBytes > LINGER_BYTES) this.socket.destroy();
      return;
    }
    // The socket may deliver more data after it was paused.
    if (this.#deferredInput !== undefined) return void (this.#deferredInput = concatBytes([this.#deferredInput, bytes]));
    if (bytes.length > MAX_UNTHROTTLED_BYTES && this.#throttle?.mustWait === true) return this.#deferInput(this.#throttle, bytes);
    this.#receiving = true;
    this.connection.receive(bytes);
    this.#receiving = false;
    this.flush(true);
    if (this.connection.congested && !this.#paused) {
      this.#paused = true;
      this.socket.pause();
    }
  }

  #deferInput(throttle: ReadThrottle, bytes: Uint8Array): void {
    this.#deferredInput = bytes;
    this.socket.pause();
    throttle.defer(() => {
      const input = this.#deferredInput;
      this.#deferredInput = undefined;
      if (input !== undefined) this.onData(input);
      this.#resumeIfFree();
    });
  }

  /** Stops reading until the result is called. */
  pause(): () => void {
    if (this.#pauses++ === 0) this.socket.pause();
    return () => {
      this.#pauses--;
      this.#resumeIfFree();
    };
  }

  #resumeIfFree(): void {
    if (this.#deferredInput === undefined && !this.#paused && this.#pauses === 0) this.socket.resume();
  }

  onDrain(): void {
    this.#socketFull = false;
    this.flush();
  }

  /** HTTP/2 has no half-closed connections, so the end of input means that the peer has disconnected. */
  onEnd(): void {
    this.connection.disconnected(undefined);
    this.socket.end();
  }

  onClose(error: Error | undefined): void {
    this.socketError = error;
    this.connection.disconnected(error?.message);
    // The socket may still refer to buffers that it could not write, so they are not returned to the pool.
    this.#buffersInOutput = [];
    this.#buffersInSocket = [];
    this.#onSocketClosed();
  }

  /** Schedules a flush for the end of the current event, so that all of its output is written together. */
  scheduleFlush(): void {
    if (this.#receiving || this.#flushScheduled || this.#socketFull) return;
    this.#flushScheduled = true;
    beforeNextEvent(() => this.flush(true));
  }

  /** Records that the output has another complete request, and writes it if that makes a full batch. */
  onRequest(): void {
    const batchRequests = Math.max(MIN_BATCH_REQUESTS, this.connection.openStreams / BATCHES_IN_FLIGHT);
    if (++this.#unflushedRequests >= batchRequests && !this.#receiving) this.flush(true);
  }

  /** Records that all of `bytes` has moved from its stream's queue into the connection's output. */
  onDataMoved(bytes: Uint8Array): void {
    this.#buffersInOutput.push(bytes);
  }

  /** Writes pending output until the socket is full. `isLast` means that no more output is expected from this event. */
  flush(isLast: boolean = false): void {
    this.#flushScheduled = false;
    this.#unflushedRequests = 0;
    if (this.#buffersInSocket.length > 0 && this.socket.waitingBytes === 0) this.#recycle();
    while (!this.#socketFull) {
      // Buffers that move during `takeOutput` belong to the next batch of output, so collect the list first.
      if (this.#buffersInOutput.length > 0) {
        this.#buffersInSocket.push(...this.#buffersInOutput);
        this.#buffersInOutput = [];
      }
      const output = this.connection.takeOutput();
      if (output.length === 0) break;
      for (let i = 0; i < output.length; i++) {
        const bytes = output[i] as Uint8Array;
        this.#recentBytes += bytes.length;
        if (!this.socket.write(bytes, isLast && i === output.length - 1)) this.#socketFull = true;
      }
    }
    if (this.#paused && !this.connection.congested) {
      this.#paused = false;
      this.#resumeIfFree();
    }
    if (this.#ending && !this.#socketFull) this.socket.end();
  }

  /** Returns buffers to the pool once the socket has written everything. */
  #recycle(): void {
    for (const bytes of this.#buffersInSocket) this.#host.buffers.giveBack(bytes);
    this.#buffersInSocket = [];
  }

  /** Flushes the remaining output of a finished connection, and then ends the socket. */
  end(): void {
    this.#ending = true;
    this.scheduleFlush();
  }

  /** Enforces the connection's timeouts. Call this about once a second. */
  tick(nowMs: number, afterStall: boolean): void {
    this.#recentBytes = Math.floor(this.#recentBytes / 2);
    this.connection.tick(nowMs, afterStall);
    this.flush();
    if (!this.#ending) return;
    this.#endingSinceMs ??= nowMs;
    if (nowMs - this.#endingSinceMs > LINGER_MS) this.socket.destroy();
  }

  /** Closes the connection immediately. GOAWAY is sent only if the socket accepts it right away. */
  destroy(reason: string): void {
    this.connection.close(ErrorCode.noError, reason);
    this.flush();
    this.#host.env.timers.defer(() => this.socket.destroy());
  }
}
