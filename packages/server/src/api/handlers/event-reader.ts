// A watch for use inside the server. It returns the events of a key or range one at a time.
import { type Deferred, deferred } from '@distrokv/base';
import { ApiError, type EventBatch, type KeyRange, type Store, StoreLimitError, type WatchSink, type Watcher } from '@distrokv/mvcc';
import type { mvccpb } from '@distrokv/proto';

/** Signals that end a wait, typically because the client has canceled the call or the server is stopping. */
export type AbortSignals = readonly AbortSignal[];

/**
 * Beyond this many unread events, the watcher is parked. It catches up from the history once the buffer has been read.
 */
const MAX_BUFFERED_EVENTS = 1000;

export class EventReader implements WatchSink, Disposable {
  readonly #store: Store;
  readonly #watcher: Watcher;
  #buffer: mvccpb.Event[] = [];
  #isParked = false;
  #wake: Deferred<void> | undefined;
  #failure: Error | undefined;
  readonly #signals: AbortSignals;
  readonly #onAbort = (): void => this.#wake?.resolve();

  constructor(store: Store, range: KeyRange, startRevision: number, signals: AbortSignals) {
    this.#store = store;
    this.#signals = signals;
    // `AbortSignal.any` would leak: the server's long-lived signal would retain some memory for every call.
    for (const signal of signals) signal.addEventListener('abort', this.#onAbort);
    this.#watcher = store.watches.create({ range, startRevision, prevKv: false, noPut: false, noDelete: false }, this);
  }

  /**
   * Returns the next event. Throws the reason of an aborted signal, ApiError `compacted` if the next revision has been
   * compacted, or StoreLimitError if its events exceed the size limit.
   */
  async next(): Promise<mvccpb.Event> {
    for (;;) {
      const event = this.#buffer.shift();
      if (event) return event;
      if (this.#isParked) {
        this.#isParked = false;
        this.#store.watches.resume([this.#watcher]);
      }
      for (const signal of this.#signals) signal.throwIfAborted();
      if (this.#failure !== undefined) throw this.#failure;
      this.#wake = deferred();
      await this.#wake.promise;
    }
  }

  [Symbol.dispose](): void {
    for (const signal of this.#signals) signal.removeEventListener('abort', this.#onAbort);
    this.#store.watches.remove(this.#watcher);
  }

  get hasRoom(): boolean {
    return this.#buffer.length < MAX_BUFFERED_EVENTS;
  }

  park(): void {
    this.#isParked = true;
  }

  events(_tags: readonly number[], _maxWatchers: number, { events }: EventBatch): number {
    this.#buffer = [...this.#buffer, ...events];
    this.#wake?.resolve();
    return 1;
  }

  tooLarge(_watcher: Watcher, revision: number): void {
    this.#fail(new StoreLimitError(`the events of revision ${revision} are too large to be read: retry the request`));
  }

  compacted(): void {
    this.#fail(new ApiError('compacted'));
  }

  #fail(error: Error): void {
    this.#failure = error;
    this.#wake?.resolve();
  }
}
