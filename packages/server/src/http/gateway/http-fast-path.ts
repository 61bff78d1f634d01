// The HTTP/1.1 fast path for simple unary gateway requests. It bypasses node:http, whose cost decision 20
// measures. At the first request that it cannot handle, it hands the connection to node:http permanently.
import type { Clock, Socket, SocketEvents, Timer, Timers } from '@distrokv/env';
import type { Gateway } from './gateway.ts';
import { httpDate } from '../../common/dates.ts';
import { type RequestHead, parseRequestHead } from './request-head.ts';

const TICK_MS = 5000;
/** A connection is closed after this many ticks without a request, or with an incomplete one. */
const IDLE_TICKS = 12;
/** How often `close` checks for requests that are still in flight. */
const CLOSE_POLL_MS = 20;

export interface HttpFastPathOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly gateway: Gateway;
  /**
   * Hands a connection to node:http, along with the unprocessed bytes. `hasEnded` means that the client has closed its
   * side.
   */
  readonly fallBack: (socket: Socket, received: Uint8Array, hasEnded: boolean) => void;
}

export class HttpFastPath {
  readonly options: HttpFastPathOptions;
  readonly connections: Set<FastPathConnection> = new Set();
  #ticks: Timer | undefined;
  /** Once set, each connection is closed after its current response. */
  isClosing = false;
  /** The headers that all responses share, cached for the current second. */
  #cachedHeaders = '';
  #cachedSecond = 0;

  constructor(options: HttpFastPathOptions) {
    this.options = options;
  }

  /** Takes ownership of a connection that has just sent its first bytes. */
  accept(socket: Socket, received: Uint8Array): void {
    if (!isPost(received)) {
      this.options.fallBack(socket, received, false);
      return;
    }
    this.#ticks ??= this.options.timers.every(TICK_MS, () => {
      for (const connection of this.connections) connection.tick();
    });
    const connection = new FastPathConnection(this, socket);
    this.connections.add(connection);
    socket.open(connection);
    connection.onData(received);
  }

  /** Lets requests in flight finish, and destroys the connections that remain after `graceMs`. */
  async close(graceMs: number): Promise<void> {
    const { clock, timers } = this.options;
    this.#ticks?.cancel();
    this.isClosing = true;
    // A connection that has just become idle flushes its response at the end of this event-loop iteration.
    if (graceMs > 0 && this.connections.size > 0) await timers.yield();
    for (const connection of this.connections) connection.destroyIfIdle();
    const deadlineMs = clock.monotonicMs() + graceMs;
    while (this.connections.size > 0 && clock.monotonicMs() < deadlineMs) await timers.sleep(CLOSE_POLL_MS);
    for (const connection of this.connections) connection.destroy();
  }

  get sharedHeaders(): string {
    const second = Math.floor(this.options.clock.wallMs() / 1000);
    if (second !== this.#cachedSecond) {
      this.#cachedSecond = second;
      const keepAlive = `Connection: keep-alive\r\nKeep-Alive: timeout=${(IDLE_TICKS * TICK_MS) / 1000}\r\n`;
      this.#cachedHeaders = `Content-Type: application/json\r\nDate: ${httpDate(second)}\r\n${keepAlive}`;
    }
    return this.#cachedHeaders;
  }
}

class FastPathConnection implements SocketEvents {
  readonly #fastPath: HttpFastPath;
  readonly #socket: Socket;
  /** The previous request's head. Most requests on a connection repeat it exactly, which saves parsing it again. */
  #head: RequestHead | undefined;
  /** Received bytes that have not been processed yet, or an incomplete request. */
  #buffered: Buffer | undefined;
  #isBusy = false;
  /** Whether processing of `#buffered` is scheduled for this event-loop iteration. */
  #isScheduled = false;
  #hasEnded = false;
  #idleTicks = 0;
  #cancel: () => void = () => {};
  #onDrain: () => void = () => {};

  constructor(fastPath: HttpFastPath, socket: Socket) {
    this.#fastPath = fastPath;
    this.#socket = socket;
  }

  onData(bytes: Uint8Array): void {
    const data = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (this.#buffered === undefined) this.#idleTicks = 0;
    const all = this.#buffered === undefined ? data : Buffer.concat([this.#buffered, data]);
    if (this.#isBusy) {
      this.#buffered = all;
      this.#socket.pause();
    } else this.#process(all);
  }

  onDrain(): void {
    this.#onDrain();
  }

  onEnd(): void {
    this.#hasEnded = true;
    if (!this.#isBusy && !this.#isScheduled) this.#socket.end();
  }

  onClose(): void {
    this.#fastPath.connections.delete(this);
    this.#buffered = undefined;
    this.#cancel();
    this.#onDrain();
  }

  tick(): void {
    if (this.#isBusy) return;
    this.#idleTicks++;
    if (this.#idleTicks > IDLE_TICKS) this.destroy();
  }

  destroyIfIdle(): void {
    if (!this.#isBusy) this.destroy();
  }

  destroy(): void {
    this.#fastPath.connections.delete(this);
    this.#socket.destroy();
  }

  #process(data: Buffer): void {
    this.#buffered = undefined;
    const previous = this.#head;
    const isSame =
      previous !== undefined && data.length >= previous.bytes.length && previous.bytes.compare(data, 0, previous.bytes.length) === 0;
    const head = isSame ? previous : parseRequestHead(data);
    if (head === undefined) {
      this.#fastPath.connections.delete(this);
      this.#fastPath.options.fallBack(this.#socket, data, this.#hasEnded);
      return;
    }
    this.#head = head;
    const end = head.bytes.length + head.contentLength;
    if (data.length < end) {
      this.#buffered = data;
      if (this.#hasEnded) this.destroy();
      return;
    }
    this.#isBusy = true;
    if (data.length > end) {
      this.#buffered = data.subarray(end);
      this.#socket.pause();
    }
    const caller = { peer: this.#socket.remote, metadata: head.metadata };
    const cancel = this.#fastPath.options.gateway.call(head.method, data.subarray(head.bytes.length, end), caller, (...response) =>
      this.#respond(...response),
    );
    if (this.#isBusy) this.#cancel = cancel;
  }

  #respond(status: number, json: string | AsyncIterable<string>, wwwAuthenticate?: string): void {
    const grpcHeader = status === 200 ? 'Grpc-Metadata-Content-Type: application/grpc\r\n' : '';
    // Control characters are replaced, so that a gRPC status message cannot inject a header.
    const challenge = wwwAuthenticate === undefined ? '' : `WWW-Authenticate: ${wwwAuthenticate.replace(/[^\x20-\x7e]/g, ' ')}\r\n`;
    const head = `HTTP/1.1 ${status} ${reasonPhrases[status] ?? 'Error'}\r\n${this.#fastPath.sharedHeaders}${grpcHeader}${challenge}`;
    if (typeof json !== 'string') {
      this.#stream(head, json).catch(() => this.destroy());
      return;
    }
    const text = `${head}Content-Length: ${Buffer.byteLength(json)}\r\n\r\n${json}`;
    if (this.#socket.write(Buffer.from(text))) this.#finishResponse();
    else this.#onDrain = () => this.#finishResponse();
  }

  async #stream(head: string, parts: AsyncIterable<string>): Promise<void> {
    this.#socket.write(Buffer.from(`${head}Transfer-Encoding: chunked\r\n\r\n`));
    for await (const part of parts) {
      if (!this.#fastPath.connections.has(this)) return;
      if (part === '') continue;
      const bytes = Buffer.from(part);
      const chunk = Buffer.concat([Buffer.from(`${bytes.length.toString(16)}\r\n`), bytes, Buffer.from('\r\n')]);
      if (!this.#socket.write(chunk)) await new Promise<void>((resolve) => (this.#onDrain = resolve));
    }
    this.#socket.write(Buffer.from('0\r\n\r\n'));
    this.#finishResponse();
  }

  /** Finishes a response and schedules the next request, if one has been pipelined. */
  #finishResponse(): void {
    this.#isBusy = false;
    this.#cancel = () => {};
    this.#onDrain = () => {};
    this.#idleTicks = 0;
    if (this.#fastPath.isClosing) {
      this.#fastPath.connections.delete(this);
      this.#socket.end();
      return;
    }
    if (this.#buffered === undefined) {
      if (this.#hasEnded) this.#socket.end();
      return;
    }
    // Deferred, because a client can pipeline a thousand requests at once and serving them directly would recurse.
    this.#isScheduled = true;
    this.#fastPath.options.timers.defer(() => {
      this.#isScheduled = false;
      this.#socket.resume();
      if (!this.#isBusy && this.#buffered !== undefined) this.#process(this.#buffered);
    });
  }
}

const reasonPhrases: Readonly<Record<number, string>> = {
  200: 'OK',
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  409: 'Conflict',
  429: 'Too Many Requests',
  500: 'Internal Server Error',
  501: 'Not Implemented',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
};

function isPost(bytes: Uint8Array): boolean {
  return bytes[0] === 0x50 && bytes[1] === 0x4f && bytes[2] === 0x53 && bytes[3] === 0x54;
}
