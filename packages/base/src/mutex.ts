// Mutual exclusion between asynchronous operations.

/** Runs operations one at a time, in the order of their calls. It is not reentrant: an operation must not await a later one. */
export class Mutex {
  /** Resolves when the last operation has settled. */
  #tail: Promise<unknown> = Promise.resolve();

  /** Settles as `operation` does. A failure does not affect later operations. */
  run<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(operation);
    // The caller gets the error through `result`.
    this.#tail = result.catch(() => {});
    return result;
  }

  /** Resolves when no operation is running or waiting. */
  async idle(): Promise<void> {
    for (let last; last !== this.#tail;) {
      last = this.#tail;
      await last;
    }
  }
}
