// Combines several abort signals into one.

/**
 * A signal that aborts when any of its sources does, until it is disposed of. Unlike one of `AbortSignal.any`,
 * it can gain sources, and its sources let go of it without waiting for the garbage collector.
 */
export class LinkedSignal implements Disposable {
  readonly signal: AbortSignal;
  readonly #sources: AbortSignal[] = [];
  readonly #controller = new AbortController();
  readonly #onAbort = (): void => this.abort(this.#sources.find(({ aborted }) => aborted)?.reason);

  constructor(...sources: readonly (AbortSignal | undefined)[]) {
    this.signal = this.#controller.signal;
    for (const source of sources) if (source !== undefined) this.add(source);
  }

  /** Adds a source. Do not call it after disposing of the link. */
  add(source: AbortSignal): void {
    if (this.signal.aborted) return;
    this.#sources.push(source);
    subscribe(source, this.#onAbort);
    if (source.aborted) this.#onAbort();
  }

  /** Aborts the signal, and leaves its sources alone. */
  abort(reason?: unknown): void {
    // An aborted link needs its sources no more, and a generator that was abandoned at a `yield` never disposes of its own.
    this[Symbol.dispose]();
    this.#controller.abort(reason);
  }

  [Symbol.dispose](): void {
    for (const source of this.#sources) unsubscribe(source, this.#onAbort);
  }
}

/**
 * All links to one source share one event listener. Node searches a signal's listeners whenever one is added or
 * removed, so a listener for each of a client's 50,000 leases would take seconds.
 */
const subscribers = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const callback of subscribers.get(this) ?? []) callback();
}

function subscribe(source: AbortSignal, callback: () => void): void {
  const callbacks = subscribers.get(source) ?? new Set();
  if (callbacks.size === 0) source.addEventListener('abort', notify);
  subscribers.set(source, callbacks.add(callback));
}

function unsubscribe(source: AbortSignal, callback: () => void): void {
  const callbacks = subscribers.get(source);
  if (callbacks?.delete(callback) === true && callbacks.size === 0) source.removeEventListener('abort', notify);
}
