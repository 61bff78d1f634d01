// Fans the status stream out to its subscribers. They share one timer, each event is encoded once, and nothing runs
// while there are no subscribers. A slow subscriber skips status updates but receives every other event.
import type { Env, Timer } from '@distrokv/env';
import type { StatusEvent } from '@distrokv/pictures';

export const MAX_SUBSCRIBERS = 32;
const STATUS_INTERVAL_MS = 250;
/** A subscriber with more unread lines than this is disconnected. It can reconnect. */
const MAX_QUEUED_LINES = 256;

/** The source of status updates. It is called only while there are subscribers. */
export interface StatusSource {
  /** Starts collecting the data for the next call of `status`. */
  prepare(): void;
  status(): StatusEvent;
}

export class Broadcaster {
  readonly #env: Env;
  readonly #source: StatusSource;
  readonly #subscribers = new Set<Subscriber>();
  #timer: Timer | undefined;

  constructor(env: Env, source: StatusSource) {
    this.#env = env;
    this.#source = source;
  }

  get isFull(): boolean {
    return this.#subscribers.size >= MAX_SUBSCRIBERS;
  }

  /**
   * Returns a stream of JSON lines that starts with `initialEvents`. The caller must end it when the client
   * disconnects. `onEnd` is called once, however the stream ends.
   */
  subscribe(initialEvents: readonly StatusEvent[], onEnd?: () => void): AsyncIterable<string> & { end(): void } {
    const subscriber = new Subscriber(() => {
      this.#unsubscribe(subscriber);
      onEnd?.();
    });
    for (const event of initialEvents) subscriber.enqueue(encodeLine(event));
    this.#subscribers.add(subscriber);
    if (this.#timer === undefined) {
      this.#source.prepare();
      this.#timer = this.#env.timers.every(STATUS_INTERVAL_MS, () => this.#publishStatus());
    }
    return subscriber;
  }

  publish(event: StatusEvent): void {
    if (this.#subscribers.size === 0) return;
    const line = encodeLine(event);
    for (const subscriber of this.#subscribers) subscriber.enqueue(line);
  }

  endAll(): void {
    for (const subscriber of this.#subscribers) subscriber.end();
  }

  #publishStatus(): void {
    const line = encodeLine(this.#source.status());
    for (const subscriber of this.#subscribers) subscriber.setStatus(line);
    this.#source.prepare();
  }

  #unsubscribe(subscriber: Subscriber): void {
    this.#subscribers.delete(subscriber);
    if (this.#subscribers.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}

function encodeLine(event: StatusEvent): string {
  return `${JSON.stringify(event)}\n`;
}

class Subscriber implements AsyncIterableIterator<string> {
  readonly #onEnd: () => void;
  #lines: string[] = [];
  /** Only the latest status is kept. */
  #statusLine = '';
  #waiting: PromiseWithResolvers<void> | undefined;
  #isEnded = false;

  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  enqueue(line: string): void {
    this.#lines.push(line);
    if (this.#lines.length > MAX_QUEUED_LINES) this.end();
    this.#waiting?.resolve();
  }

  setStatus(line: string): void {
    this.#statusLine = line;
    this.#waiting?.resolve();
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#waiting?.resolve();
    this.#onEnd();
  }

  async next(): Promise<IteratorResult<string, undefined>> {
    if (!this.#isEnded && this.#lines.length === 0 && this.#statusLine === '') {
      this.#waiting = Promise.withResolvers();
      await this.#waiting.promise;
      this.#waiting = undefined;
    }
    if (this.#isEnded) return { done: true, value: undefined };
    const value = this.#lines.join('') + this.#statusLine;
    this.#lines = [];
    this.#statusLine = '';
    return { done: false, value };
  }

  return(): Promise<IteratorResult<string, undefined>> {
    this.end();
    return Promise.resolve({ done: true, value: undefined });
  }
}
