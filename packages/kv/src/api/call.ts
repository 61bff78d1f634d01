// The types that calls throughout the typed API share: cancellation, claims and fencing.

/** Options that every asynchronous call of a store accepts. */
export interface Call {
  /**
   * Cancels the call, which then rejects with a {@link KvError} `cancelled`. For a write, `maybeApplied` says whether
   * it had already been sent.
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Ownership of a lock, a leadership, a semaphore slot or a job. Pass it as `holding` to make a write conditional on
 * it.
 */
export interface Claim {
  /**
   * The fencing token, which increases with each holder. Send it with requests to external systems, and have them
   * reject any token lower than the highest they have seen.
   */
  readonly fence: number;
  /**
   * Aborts when the claim is no longer held: it was released, its lease expired, or its key was deleted. A deleted key
   * is noticed within about a second, and the next holder can start before then.
   */
  readonly signal: AbortSignal;
}

/** Options that fence a write with a claim. */
export interface Guard extends Call {
  /**
   * Apply the write only if this claim is still held, and otherwise reject with `lost`. The server checks the claim
   * atomically with the write.
   */
  readonly holding?: Claim | undefined;
}
