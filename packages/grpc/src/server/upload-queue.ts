// Backpressure for large unary requests, across all connections.
//
// A request is buffered until its last byte arrives. If hundreds of large ones arrived interleaved, all would be in memory
// at once. So only some are received at a time. The others get no credit beyond their stream's initial flow-control window
// and wait in their clients, round-robin by connection. The connection's other calls are not affected.
//
// Invariant: no request is refused, and none keeps others waiting for longer than `UPLOAD_MS` plus `HANDLER_MS`.
import type { Timer, Timers } from '@distrokv/env';
import type { Stream } from '@distrokv/http2';

/** A smaller request fits in the initial window, so it cannot be held back. */
export const LARGE_UPLOAD_BYTES: number = 256 << 10;
/** How long a request counts while it arrives, and how long while it is handled. A slow one then makes way for the next. */
const UPLOAD_MS = 1000;
const HANDLER_MS = 3000;

export interface Upload {
  /** Call this when the last byte has arrived. */
  arrived(): void;
  /** Call this when the call has ended. */
  end(): void;
}

export class UploadQueue {
  readonly #timers: Timers;
  #freeBytes: number;
  /** The functions that start the waiting requests, by connection, in the order of the connections' turns. */
  readonly #waiting = new Map<object, Set<() => void>>();

  /** The last request to start may exceed `capacityBytes`. */
  constructor(timers: Timers, capacityBytes: number) {
    this.#timers = timers;
    this.#freeBytes = capacityBytes;
  }

  /** Adds a request that has begun to arrive, and has declared a length of `bytes`. */
  add(connection: object, stream: Stream, bytes: number): Upload {
    /** Set while the request counts. */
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
    const start = (): void => (countFor(UPLOAD_MS), returnCredit?.());
    const leave = (): void => {
      const queue = this.#waiting.get(connection);
      if (queue?.delete(start) === true && queue.size === 0) this.#waiting.delete(connection);
    };
    this.#waiting.set(connection, (this.#waiting.get(connection) ?? new Set<() => void>()).add(start));
    this.#startWaiting();
    return { arrived: () => (leave(), countFor(HANDLER_MS)), end: () => (leave(), stopCounting()) };
  }

  /** A connection with further requests moves to the end of the map, where this loop visits it again. */
  #startWaiting(): void {
    for (const [connection, queue] of this.#waiting) {
      if (this.#freeBytes <= 0) return;
      const [start] = queue;
      this.#waiting.delete(connection);
      if (start === undefined) continue;
      queue.delete(start);
      if (queue.size > 0) this.#waiting.set(connection, queue);
      start();
    }
  }
}
