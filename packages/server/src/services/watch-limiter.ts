// Counts the watches of each user on this member, and enforces the user's limit on them. Lowering a limit ends no watch.
import { assert, quote, utf8 } from '@distrokv/base';
import { ApiError, type Store } from '@distrokv/mvcc';

export class WatchLimiter {
  readonly #store: Store;
  /** Only users that have watches. */
  readonly #counts = new Map<string, number>();

  constructor(store: Store) {
    this.#store = store;
  }

  countOf(user: string): number {
    return this.#counts.get(user) ?? 0;
  }

  /**
   * Counts a new watch until the result is disposed of, which must happen once. `user` is empty while authentication is
   * disabled. Returns the error `quota-exceeded` instead if the user is at its limit.
   */
  take(user: string): Disposable | ApiError {
    const max = this.#store.rateLimits.of(user)?.limits?.maxWatches ?? 0;
    if (max > 0 && this.countOf(user) >= max) {
      this.#store.counts.userRejections.add(user, 'watches');
      const limit = `user ${quote(utf8(user))} is limited to ${max} watch${max === 1 ? '' : 'es'} on each member`;
      return new ApiError('quota-exceeded', { detail: `${limit}; cancel watches, or raise its limit` });
    }
    this.#add(user, 1);
    return { [Symbol.dispose]: () => this.#add(user, -1) };
  }

  #add(user: string, change: 1 | -1): void {
    const count = this.countOf(user) + change;
    assert(count >= 0, 'a watch must be released only once');
    if (count === 0) this.#counts.delete(user);
    else this.#counts.set(user, count);
  }
}
