// The state of one stream (RFC 9113 §5.1) and its send queue. `localEnded`, `remoteEnded` and `closed` together encode
// the RFC's open, half-closed and closed states; an idle stream has no object. The application sees only the `Stream`
// interface.
import type { ErrorCode } from './constants.ts';
import type { HeaderBlock } from './header-block.ts';
import type { ReceiveWindow } from './receive-window.ts';
import type { HeaderList } from './header-list.ts';
import type { Stream } from './types.ts';

/** The connection operations that a stream delegates to. */
export interface StreamHost<Context> {
  readonly sender: { readonly sentBytes: number };
  sendHeaders(stream: Http2Stream<Context>, headers: HeaderBlock | HeaderList, endStream: boolean, extra?: HeaderList): boolean;
  sendData(stream: Http2Stream<Context>, bytes: Uint8Array, endStream: boolean): boolean;
  consume(stream: Http2Stream<Context>, bytes: number): void;
  withholdCredit(stream: Http2Stream<Context>): () => void;
  resetStream(stream: Http2Stream<Context>, code: ErrorCode): void;
}

export interface Trailers {
  readonly headers: HeaderBlock | HeaderList;
  readonly extra: HeaderList | undefined;
}

export class Http2Stream<Context> implements Stream<Context> {
  readonly id: number;
  readonly #host: StreamHost<Context>;
  context: Context | undefined = undefined;
  closed = false;
  /** The value of `ConnectionCore.ticks` when the stream was opened. */
  readonly openedAtTick: number;

  // Receive state
  /** Whether the peer has sent END_STREAM. */
  remoteEnded = false;
  /**
   * Whether the request (on a server) or the final response (on a client) has arrived. Any later headers are trailers.
   */
  headersReceived = false;
  readonly window: ReceiveWindow;
  /** The credit that the peer has yet to be told of, while `withholdCredit` is in effect. */
  withheldCredit: number | undefined = undefined;
  /** The value of content-length, or -1 if there is no length to check. */
  expectedBytes = -1;
  receivedBytes = 0;
  /** Whether this client sent a HEAD request, whose response has no body whatever its content-length. */
  isHead = false;

  // Send state
  /** Whether the application has ended the stream. Data or trailers may still be queued. */
  localEnded = false;
  /** Whether END_STREAM has been written to the output. */
  localFlushed = false;
  /** The send credit in bytes. It can be negative after the peer reduces SETTINGS_INITIAL_WINDOW_SIZE (§6.9.2). */
  sendWindow: number;
  queuedBytes = 0;
  sentBytes = 0;
  /** Chunks waiting to be sent. The first `headOffset` bytes of the first chunk have already been sent. */
  queue: Uint8Array[] = [];
  headOffset = 0;
  trailers: Trailers | undefined = undefined;
  /** Whether `sendData` has returned false, so that an `onWritable` call is due. */
  needsDrain = false;

  constructor(host: StreamHost<Context>, id: number, sendWindow: number, window: ReceiveWindow, openedAtTick: number) {
    this.#host = host;
    this.id = id;
    this.sendWindow = sendWindow;
    this.window = window;
    this.openedAtTick = openedAtTick;
  }

  get progress(): number {
    return this.sendWindow > 0 ? this.#host.sender.sentBytes : this.sentBytes;
  }

  sendHeaders(headers: HeaderBlock | HeaderList, endStream = false, extra?: HeaderList): boolean {
    return this.#host.sendHeaders(this, headers, endStream, extra);
  }

  sendData(bytes: Uint8Array, endStream = false): boolean {
    return this.#host.sendData(this, bytes, endStream);
  }

  stopWindowGrowth(): void {
    this.window.stopGrowing();
  }

  withholdCredit(): () => void {
    return this.#host.withholdCredit(this);
  }

  consume(bytes: number): void {
    this.#host.consume(this, bytes);
  }

  reset(code: ErrorCode): void {
    this.#host.resetStream(this, code);
  }
}
