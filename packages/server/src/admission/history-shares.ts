// Shares the free space among tenants, so that the history of one cannot fill the store for all.
//
// A tenant is a user that has a rate limit and lacks the root role. Its history is the bytes that it has written at revisions that are
// not compacted yet. It may write only while that is less than the space that is still free (`budget.ts`).
//
// Invariant: the writes of a tenant, through any members, leave about as much space free as its history takes.
import type { ApiError, Store } from '@distrokv/mvcc';
import { tooManyRequests } from '../consensus/replica/errors.ts';
import { roomOf } from './budget.ts';
import type { Sender } from './sender.ts';
import type { Senders } from './senders.ts';

/** A tenant whose history has reached this fraction of the free space is about to be refused. */
const NEARLY_USED = 0.8;

export class HistoryShares {
  readonly #store: Store;
  readonly #freeBytes: () => number;
  readonly #senders: Senders;

  constructor(store: Store, senders: Senders, freeBytes: () => number) {
    this.#senders = senders;
    this.#store = store;
    this.#freeBytes = freeBytes;
  }

  /** Returns whether a write of `bytes` would take the user past its share. */
  isExceededBy(sender: Sender, bytes: number): boolean {
    return sender.isTenant && this.#roomOf(sender.user) < bytes;
  }

  /** Estimates the history at which the user is refused, or returns 0 if it never is. */
  shareOf(user: string): number {
    const bytes = this.#store.historyUsage.bytesOf(user) + this.#roomOf(user);
    return this.#senders.ofUser(user).isTenant && bytes < Infinity ? Math.max(1, Math.floor(bytes)) : 0;
  }

  /** Returns a tenant that has nearly used up its share, and that a compaction at `revision` would relieve. */
  waitingFor(revision: number): string | undefined {
    const { historyUsage } = this.#store;
    const thresholdBytes = NEARLY_USED * this.#freeBytes();
    return historyUsage
      .relievedBy(revision)
      .find((user) => this.#senders.ofUser(user).isTenant && historyUsage.bytesOf(user) >= thresholdBytes);
  }

  /**
   * Rejects if the tenant has no room for `bytes`. Otherwise it calls `write` synchronously, and counts the bytes as in flight until
   * that settles.
   */
  admit<T>(sender: Sender, bytes: number, write: () => Promise<T>): Promise<T> {
    const { historyUsage, members } = this.#store;
    const { user, pendingWriteBytes: pendingBytes } = sender;
    const roomBytes = this.#roomOf(user);
    // Writes in flight are not counted as history yet, and each of the other members may have admitted as many. A write that fails only
    // for that reason gets "too many requests", and the first write in flight is exempt.
    if (bytes > roomBytes || (pendingBytes > 0 && (pendingBytes + bytes) * members.length > roomBytes)) {
      sender.countRejection('history_bytes');
      return Promise.reject(bytes > roomBytes ? shareExceeded(sender, historyUsage.bytesOf(user)) : tooManyRequests());
    }
    const written = write();
    sender.pendingWriteBytes += bytes;
    return written.finally(() => (sender.pendingWriteBytes -= bytes));
  }

  #roomOf(user: string): number {
    return roomOf(this.#store.historyUsage.bytesOf(user), this.#freeBytes());
  }
}

function shareExceeded(sender: Sender, historyBytes: number): ApiError {
  const cause = `has used its share of the free space for ${historyBytes} bytes of history`;
  return sender.exceeded(`${cause}; retry after the next history compaction, or raise the storage quota`);
}
