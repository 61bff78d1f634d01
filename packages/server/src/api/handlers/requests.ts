// The requests of a bidirectional stream, for a handler that may be interrupted (`pipeline/handover.ts`). A `for await`
// loop would take the next request even after its handler has ended.

export class Requests<T> {
  readonly #source: AsyncIterator<T>;
  #head: IteratorResult<T, unknown> | undefined;
  /** Set while a request is being read from the source. */
  #reader: PromiseWithResolvers<T | undefined> | undefined;

  constructor(source: AsyncIterable<T>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /**
   * Resolves with the next request, or with undefined after the last. The request remains the next one until `shift`.
   * If this is called again before it has settled, the earlier promise never does.
   */
  peek(): Promise<T | undefined> {
    if (this.#head !== undefined) return Promise.resolve(this.#head.done === true ? undefined : this.#head.value);
    if (this.#reader === undefined) this.#source.next().then(this.#onResult, this.#onError);
    return (this.#reader = Promise.withResolvers()).promise;
  }

  shift(): void {
    this.#head = undefined;
  }

  readonly #onResult = (result: IteratorResult<T, unknown>): void => {
    this.#head = result;
    this.#reader?.resolve(result.done === true ? undefined : result.value);
    this.#reader = undefined;
  };

  readonly #onError = (error: unknown): void => {
    this.#reader?.reject(error);
    this.#reader = undefined;
  };
}
