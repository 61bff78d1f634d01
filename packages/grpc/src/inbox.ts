// The receiving half of a streaming call, used by both client and server. Messages are decoded on demand. The bytes of
// unread messages are not returned to the flow-control window, so a slow reader applies backpressure to the sender.
import { GrpcError } from './status.ts';
import type { MessageBuffer } from './wire/framing.ts';

interface Reader<T> {
  readonly resolve: (result: IteratorResult<T, undefined>) => void;
  readonly reject: (error: unknown) => void;
}

export interface InboxOptions<T> {
  readonly buffer: MessageBuffer;
  /** Throws GrpcError if the message is invalid. Unless `isOwned`, `bytes` is borrowed. */
  readonly decode: (bytes: Uint8Array, isOwned: boolean) => T;
  /** Returns `bytes` to the flow-control window. */
  readonly consume: (bytes: number) => void;
  /** Called when a message cannot be parsed or exceeds the size limit. Reads fail with the same error. */
  readonly onInvalidMessage: (error: GrpcError) => void;
}

/**
 * An async iterator over incoming messages. Breaking out of a loop does not cancel the call, and a later loop resumes
 * at the next message.
 */
export class Inbox<T> implements AsyncIterable<T>, AsyncIterator<T, undefined> {
  readonly #options: InboxOptions<T>;
  #readers: Reader<T>[] = [];
  #ended = false;
  #error: GrpcError | undefined;
  /** Received bytes that have not been returned to the flow-control window. */
  #unconsumedBytes = 0;

  constructor(options: InboxOptions<T>) {
    this.#options = options;
  }

  [Symbol.asyncIterator](): AsyncIterator<T, undefined> {
    return this;
  }

  next(): Promise<IteratorResult<T, undefined>> {
    if (this.#readers.length === 0) {
      try {
        const result = this.#read();
        if (result !== undefined) return Promise.resolve(result);
      } catch (error) {
        return Promise.reject(error as GrpcError);
      }
    }
    return new Promise((resolve, reject) => this.#readers.push({ resolve, reject }));
  }

  /** Appends a copy of `bytes`. */
  push(bytes: Uint8Array): void {
    if (this.#ended) {
      this.#options.consume(bytes.length);
      return;
    }
    const whole = this.#readers.length === 1 ? this.#options.buffer.inPlace(bytes) : undefined;
    if (whole !== undefined) return this.#handOver(whole, bytes.length);
    this.#options.buffer.push(bytes);
    this.#unconsumedBytes += bytes.length;
    if (this.#readers.length > 0) this.#serveReaders();
    if (!this.#ended) this.#releaseWindow();
  }

  /**
   * Ends the iteration after the buffered messages, or fails it then with `error`. Only the first call has an effect.
   */
  close(error: GrpcError | undefined): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#error = error;
    this.#serveReaders();
  }

  /** Like `close`, but discards the buffered messages. */
  abort(error: GrpcError): void {
    this.#options.buffer.clear();
    this.close(error);
  }

  /** Decodes a borrowed message for the reader that waits for it, as a unary call does. */
  #handOver(message: Uint8Array, wireBytes: number): void {
    const reader = this.#readers.pop() as Reader<T>;
    try {
      reader.resolve({ done: false, value: this.#options.decode(message, false) });
    } catch (error) {
      this.#fail(error as GrpcError);
      return reader.reject(error);
    }
    this.#options.consume(wireBytes);
  }

  #serveReaders(): void {
    while (this.#readers.length > 0) {
      try {
        const result = this.#read();
        if (result === undefined) return;
        this.#readers.shift()?.resolve(result);
      } catch (error) {
        this.#readers.shift()?.reject(error);
      }
    }
  }

  /**
   * Returns the next message or the end of the stream, or undefined if neither has arrived. Throws if the stream has
   * failed.
   */
  #read(): IteratorResult<T, undefined> | undefined {
    const { buffer, decode } = this.#options;
    let bytes: Uint8Array | undefined;
    let value: T | undefined;
    try {
      bytes = buffer.next();
      if (bytes !== undefined) value = decode(bytes, true);
    } catch (error) {
      this.#fail(error as GrpcError);
      throw error;
    }
    if (bytes !== undefined) {
      this.#releaseWindow();
      return { done: false, value: value as T };
    }
    if (!this.#ended) return undefined;
    if (this.#error !== undefined) throw this.#error;
    if (buffer.hasPartialMessage) throw new GrpcError('internal', 'the stream ended in the middle of a message');
    return { done: true, value: undefined };
  }

  /**
   * Returns bytes to the flow-control window once they have been read. The bytes of an incomplete message are returned
   * too, or a message larger than the window could never arrive.
   */
  #releaseWindow(): void {
    const { buffer, consume } = this.#options;
    let keep = 0;
    try {
      if (this.#unconsumedBytes > 0 && buffer.hasMessage) keep = Math.min(this.#unconsumedBytes, buffer.bytes);
    } catch {
      // The next read throws the same error.
    }
    const free = this.#unconsumedBytes - keep;
    this.#unconsumedBytes = keep;
    if (free > 0) consume(free);
  }

  #fail(error: GrpcError): void {
    const { buffer, onInvalidMessage: onBroken } = this.#options;
    buffer.clear();
    this.#ended = true;
    this.#error = error;
    onBroken(error);
  }
}
