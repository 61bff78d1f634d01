// A plain HTTP/2 request that is not a gRPC call. Browsers, curl and Prometheus send these to the same port when ALPN
// selects "h2".
import { concatBytes } from '@distrokv/base';
import { ErrorCode, type HeaderList, type Stream } from '@distrokv/http2';
import { REFUSAL_MARKERS } from '@distrokv/proto';
import { Outbox } from '../outbox.ts';
import type { HttpExchange } from '../types/server.ts';
import { CANCELLED } from './call.ts';

export class Http2Exchange implements HttpExchange {
  readonly peer: string;
  readonly headers: HeaderList;
  readonly #stream: Stream;
  readonly #outbox = new Outbox();
  readonly #controller = new AbortController();
  /** Body chunks that have not been read yet. The stream's flow-control window bounds their size. */
  #chunks: Uint8Array[] = [];
  #ended: boolean;
  /**
   * Set once the handler has stopped reading the request body. The rest of the body is still received and discarded,
   * because some clients read the response only after they have sent the whole request.
   */
  #isDiscarding = false;
  /** Resumes a reader that waits for data. */
  #wake: () => void = () => {};

  constructor(peer: string, headers: HeaderList, stream: Stream, endStream: boolean) {
    this.peer = peer;
    this.headers = headers;
    this.#stream = stream;
    this.#ended = endStream;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  async body(maxBytes: number): Promise<Uint8Array> {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of this.chunks()) {
      bytes += chunk.length;
      if (bytes > maxBytes) throw new RangeError(`${REFUSAL_MARKERS['body-too-large']} ${maxBytes} bytes`);
      chunks.push(chunk);
    }
    return concatBytes(chunks);
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    try {
      for (;;) {
        if (this.#outbox.isClosed) throw CANCELLED;
        if (this.#chunks.length > 0) yield concatBytes(this.#take());
        else if (this.#ended) return;
        else await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    } finally {
      this.#isDiscarding = true;
      this.#take();
    }
  }

  respond(headers: HeaderList, endStream: boolean): void {
    this.#stream.sendHeaders(headers, endStream);
  }

  send(bytes: Uint8Array, endStream: boolean): boolean {
    return this.#outbox.sent(this.#stream.sendData(bytes, endStream));
  }

  writable(): Promise<void> {
    return this.#outbox.writable();
  }

  abort(): void {
    this.#stream.reset(ErrorCode.internalError);
    this.cancel();
  }

  // Events from the connection.

  onData(bytes: Uint8Array, endStream: boolean): void {
    if (bytes.length > 0) this.#chunks.push(bytes.slice());
    this.#ended = endStream;
    if (this.#isDiscarding) this.#take();
    this.#wake();
  }

  onWritable(): void {
    this.#outbox.drained();
  }

  cancel(): void {
    this.#chunks = [];
    this.#outbox.close(CANCELLED);
    this.#wake();
    this.#controller.abort(CANCELLED);
  }

  /** Removes the buffered chunks and returns their space to the flow-control window. */
  #take(): Uint8Array[] {
    const chunks = this.#chunks.splice(0);
    if (chunks.length > 0) this.#stream.consume(chunks.reduce((bytes, chunk) => bytes + chunk.length, 0));
    return chunks;
  }
}
