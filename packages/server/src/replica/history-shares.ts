// Shares the free space among tenants, so that the history of one cannot fill the store for all. A tenant is a user that
// has a rate limit, but not the root role.
//
// The rule is the dynamic threshold that switches use for a shared packet buffer: a tenant may write only while its
// uncompacted history is smaller than the space that is still free. One greedy tenant thus stops at half of the space,
// and n of them leave 1/(n + 1) to those that write less. It needs no setting, and never discards history early.
//
// Invariant: the writes of a tenant, through any members, leave about as much space free as its history takes.
import { quote, utf8 } from '@distrokv/base';
import { ApiError, type Store } from '@distrokv/mvcc';
import { tooManyRequests } from './errors.ts';

/** From this fraction of the free space, a tenant is about to be refused. */
const NEARLY_USED = 0.8;

export class HistoryShares {
  readonly #store: Store;
  readonly #freeBytes: () => number;
  /** The bytes of each tenant's writes that this member has admitted, and not answered yet. */
  readonly #pending = new Map<string, number>();

  constructor(store: Store, freeBytes: () => number) {
    this.#store = store;
    this.#freeBytes = freeBytes;
  }

  isTenant(user: string): boolean {
    const { auth, rateLimits } = this.#store;
    return rateLimits.of(user) !== undefined && auth.rightsOf(user)?.isRoot !== true;
  }

  /** Returns whether a write of `bytes` would take the user past its share. */
  isExceededBy(user: string, bytes: number): boolean {
    return this.isTenant(user) && this.#roomOf(user) < bytes;
  }

  /** Estimates the history at which the user is refused, or returns 0 if it never is. */
  shareOf(user: string): number {
    const bytes = this.#store.historyUsage.bytesOf(user) + this.#roomOf(user);
    return this.isTenant(user) && bytes < Infinity ? Math.max(1, Math.floor(bytes)) : 0;
  }

  /** Returns a tenant that has nearly used up its share, and that a compaction at `revision` would relieve. */
  waitingFor(revision: number): string | undefined {
    const { historyUsage } = this.#store;
    const thresholdBytes = NEARLY_USED * this.#freeBytes();
    return historyUsage.relievedBy(revision).find((user) => this.isTenant(user) && historyUsage.bytesOf(user) >= thresholdBytes);
  }

  /** Calls `write` before it returns, or rejects if the tenant has no room for `bytes`. */
  admit<T>(user: string, bytes: number, write: () => Promise<T>): Promise<T> {
    const { counts, historyUsage, members } = this.#store;
    const [roomBytes, pendingBytes] = [this.#roomOf(user), this.#pending.get(user) ?? 0];
    // Writes in flight are not counted as history yet, and each of the other members may have admitted as many.
    if (bytes > roomBytes || (pendingBytes > 0 && (pendingBytes + bytes) * members.length > roomBytes)) {
      counts.userRejections.add(user, 'history_bytes');
      return Promise.reject(bytes > roomBytes ? shareExceeded(user, historyUsage.bytesOf(user)) : tooManyRequests());
    }
    const written = write();
    this.#addPending(user, bytes);
    return written.finally(() => this.#addPending(user, -bytes));
  }

  /** A write both adds to the user's history and takes from the free space, so it counts twice. */
  #roomOf(user: string): number {
    return (this.#freeBytes() - this.#store.historyUsage.bytesOf(user)) / 2;
  }

  #addPending(user: string, bytes: number): void {
    const total = (this.#pending.get(user) ?? 0) + bytes;
    if (total === 0) this.#pending.delete(user);
    else this.#pending.set(user, total);
  }
}

function shareExceeded(user: string, historyBytes: number): ApiError {
  const cause = `user ${quote(utf8(user))} has used its share of the free space for ${historyBytes} bytes of history`;
  return new ApiError('quota-exceeded', { detail: `${cause}; retry after the next history compaction, or raise the storage quota` });
}
