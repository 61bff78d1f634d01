// Backpressure for large unary requests, across all connections.
//
// A request is buffered until its last byte arrives. If hundreds of large ones arrived interleaved, all would be in memory
// at once. So only some are received at a time. The others get no credit beyond their stream's initial flow-control window
// and wait in their clients. The connection's other calls are not affected.
//
// Every other turn goes to the connection that has waited longest, so none starves. The rest go to the one that sends
// fastest, so that it does not wait for a whole fleet on slow links.
//
// Invariant: this queue refuses no request, and none keeps others waiting for longer than `UPLOAD_MS` plus `HANDLER_MS`.
import type { Timer, Timers } from '@distrokv/env';
import type { Stream } from '@distrokv/http2';

/** A smaller request fits in the initial window, so it cannot be held back. */
export const LARGE_UPLOAD_BYTES: number = 256 << 10;
/**
 * A large request joins the queue once this many of its bytes have arrived. The time that they took is the estimate of its
 * client's speed. They are too few for the stream to have sent a WINDOW_UPDATE, so the queue can still withhold the first.
 */
export const UPLOAD_SAMPLE_BYTES: number = 96 << 10;
/** A request occupies the queue's capacity for at most this long while it arrives, and while it is handled. Then the next one starts. */
const UPLOAD_MS = 1000;
const HANDLER_MS = 3000;

export interface Upload {
  /** Call this when the last byte has arrived. */
  arrived(): void;
  /** Call this when the call has ended. */
  end(): void;
}

interface Waiter {
  readonly sampleMs: number;
  readonly start: () => void;
}

interface Turn {
  readonly connection: object;
  readonly queue: Set<Waiter>;
  readonly waiter: Waiter;
}

export class UploadQueue {
  readonly #timers: Timers;
  #freeBytes: number;
  /** The waiting requests by connection, starting with the connection that has waited longest. No set is empty. */
  readonly #waiting = new Map<object, Set<Waiter>>();
  #isTurnOfFastest = false;

  /** The last request to start may exceed `capacityBytes`. */
  constructor(timers: Timers, capacityBytes: number) {
    this.#timers = timers;
    this.#freeBytes = capacityBytes;
  }

  /** Adds a request that has declared a length of `bytes`, and whose first `UPLOAD_SAMPLE_BYTES` took `sampleMs`. */
  add(connection: object, stream: Stream, bytes: number, sampleMs: number): Upload {
    /** Set while the request occupies `bytes` of the capacity. It frees them when it fires. */
    let timer: Timer | undefined;
    const countFor = (ms: number): void => {
      if (timer === undefined) this.#freeBytes -= bytes;
      timer?.cancel();
      timer = this.#timers.after(ms, stopCounting);
    };
    const stopCounting = (): void => {
      if (timer === undefined) return;
      timer.cancel();
      timer = undefined;
      this.#freeBytes += bytes;
      this.#startWaiting();
    };
    const returnCredit = stream.withholdCredit?.();
    const waiter: Waiter = {
      sampleMs,
      start: () => {
        countFor(UPLOAD_MS);
        returnCredit?.();
      },
    };
    const leave = (): void => {
      const queue = this.#waiting.get(connection);
      if (queue?.delete(waiter) === true && queue.size === 0) this.#waiting.delete(connection);
    };
    this.#waiting.set(connection, (this.#waiting.get(connection) ?? new Set<Waiter>()).add(waiter));
    this.#startWaiting();
    return {
      arrived: () => {
        leave();
        countFor(HANDLER_MS);
      },
      end: () => {
        leave();
        stopCounting();
      },
    };
  }

  #startWaiting(): void {
    while (this.#freeBytes > 0) {
      const next = this.#next();
      if (next === undefined) return;
      const { connection, queue, waiter } = next;
      this.#isTurnOfFastest = !this.#isTurnOfFastest;
      queue.delete(waiter);
      this.#waiting.delete(connection);
      if (queue.size > 0) this.#waiting.set(connection, queue);
      waiter.start();
    }
  }

  /** Returns the first request of the connection that has waited longest or, on the other turns, of the one with the fastest sample. */
  #next(): Turn | undefined {
    let next: Turn | undefined;
    for (const [connection, queue] of this.#waiting) {
      const [waiter] = queue;
      if (waiter !== undefined && waiter.sampleMs < (next?.waiter.sampleMs ?? Infinity)) next = { connection, queue, waiter };
      if (!this.#isTurnOfFastest) break;
    }
    return next;
  }
}
