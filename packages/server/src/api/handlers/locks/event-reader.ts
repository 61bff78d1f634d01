// A watch for use inside the server. It returns the first event of each revision in a key or range, one at a time. A watch
// of a single key thus misses no event, and a watch of a range never holds a large revision in memory.
import {
  ApiError,
  type EventBatch,
  type KeyRange,
  type Store,
  type StreamableRevision,
  type WatchSink,
  type Watcher,
  eventBytes,
} from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';

/** Signals that end a wait, typically because the client has canceled the call or the server is stopping. */
export type AbortSignals = readonly AbortSignal[];

/** Beyond this size of unread events, the watcher is parked. It catches up from the history once they have been read. */
const MAX_BUFFERED_BYTES = 64 << 10;

export class EventReader implements WatchSink, Disposable {
  readonly #store: Store;
  readonly #watcher: Watcher;
  readonly #buffer: mvccpb.Event[] = [];
  #bufferedBytes = 0;
  #isParked = false;
  #wake: PromiseWithResolvers<void> | undefined;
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
   * Returns the next event. Throws the reason of an aborted signal, or ApiError `compacted` if the next revision has been
   * compacted.
   */
  async next(): Promise<mvccpb.Event> {
    for (;;) {
      const event = this.#buffer.shift();
      if (event) {
        this.#bufferedBytes -= eventBytes(event);
        return event;
      }
      if (this.#isParked) {
        this.#isParked = false;
        this.#store.watches.resume([this.#watcher]);
      }
      for (const signal of this.#signals) signal.throwIfAborted();
      if (this.#failure !== undefined) throw this.#failure;
      this.#wake = Promise.withResolvers();
      await this.#wake.promise;
    }
  }

  [Symbol.dispose](): void {
    for (const signal of this.#signals) signal.removeEventListener('abort', this.#onAbort);
    this.#store.watches.remove(this.#watcher);
  }

  // --- WatchSink: called by the store. ---

  get hasRoom(): boolean {
    return this.#bufferedBytes < MAX_BUFFERED_BYTES;
  }

  park(): void {
    this.#isParked = true;
  }

  /** Returns the number of watchers that have accepted the batch. This sink has only one. */
  events(_tags: readonly number[], _maxWatchers: number, { events }: EventBatch): number {
    this.#add(events);
    return 1;
  }

  /** Receives a revision that is too large for a batch. Its first part contains the only event that is needed. */
  stream(_watcher: Watcher, revision: StreamableRevision): void {
    const [part] = revision.parts;
    if (part !== undefined) this.#add(pb.WatchResponse.decode(revision.read(part)).events);
    revision.release();
  }

  compacted(): void {
    this.#failure = new ApiError('compacted');
    this.#wake?.resolve();
  }

  #add(events: readonly mvccpb.Event[]): void {
    for (const [i, event] of events.entries()) {
      if (event.kv?.modRevision === events[i - 1]?.kv?.modRevision) continue;
      this.#buffer.push(event);
      this.#bufferedBytes += eventBytes(event);
    }
    this.#wake?.resolve();
  }
}
