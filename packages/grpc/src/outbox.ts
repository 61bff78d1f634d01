// The sending half of a streaming call, used by both client and server. The messages themselves are queued in the
// HTTP/2 stream, and this class tracks only its backpressure. The queue limit is advisory: `send` returns false when it
// is reached, and the sender must then await `writable`.
import type { GrpcError } from './status.ts';

export interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: GrpcError) => void;
}

export class Outbox {
  #isWritable = true;
  #waiters: Waiter[] = [];
  /** Set once the call has ended. */
  #closeReason: GrpcError | undefined;

  get isClosed(): boolean {
    return this.#closeReason !== undefined;
  }

  /** Records and returns the result of `Stream.sendData`, which is false when the queue is full. */
  sent(isWritable: boolean): boolean {
    this.#isWritable = isWritable;
    return isWritable;
  }

  /** Wakes the waiting senders after the stream's queue has drained. */
  drained(): void {
    this.#isWritable = true;
    for (const waiter of this.#waiters.splice(0)) waiter.resolve();
  }

  /**
   * Resolves when the stream can accept more data, and rejects if the call has ended. The rejection need not be
   * handled.
   */
  writable(): Promise<void> {
    if (this.#closeReason === undefined && this.#isWritable) return Promise.resolve();
    const promise = new Promise<void>((resolve, reject) => {
      if (this.#closeReason === undefined) this.#waiters.push({ resolve, reject });
      else reject(this.#closeReason);
    });
    promise.catch(() => undefined);
    return promise;
  }

  /** Rejects current and future waiters with `reason`. Only the first call has an effect. */
  close(reason: GrpcError): void {
    if (this.#closeReason !== undefined) return;
    this.#closeReason = reason;
    for (const waiter of this.#waiters.splice(0)) waiter.reject(reason);
  }
}
