// Counters of what a store has done since it was opened. They feed metrics and are not replicated state, so they may
// differ between members.
import { Histogram, exponentialBounds } from '@distrokv/base';
import { type PrefixLimit, Rejections, type UserLimit } from './quotas/rejections.ts';

export class StoreCounts {
  /** The TTLs of granted leases, in seconds. */
  readonly leaseTtls: Histogram = new Histogram(exponentialBounds(1, 2, 24));
  /** The revisions that writes have made. Unlike the store's revision, it does not jump after a restore. */
  revisions = 0;
  puts = 0;
  /** The key and value bytes of all puts. */
  putBytes = 0;
  /** The number of delete operations, whether or not they matched a key. */
  deletes = 0;
  ranges = 0;
  txns = 0;
  /** Keys created minus keys deleted. */
  newKeys = 0;
  /** Commands that the quota of a prefix rejected. */
  quotaRejections = 0;
  /** The same by prefix, whose bytes are read as Latin-1. */
  readonly prefixRejections: Rejections<PrefixLimit> = new Rejections();
  /** Requests that a limit of their user rejected, here or on arrival. */
  readonly userRejections: Rejections<UserLimit> = new Rejections();
  leasesGranted = 0;
  leasesRenewed = 0;
  leasesRevoked = 0;
  leasesExpired = 0;

  /** An estimate of the space that all puts have taken, with 32 bytes for each version beyond its key and value. */
  get writtenBytes(): number {
    return this.putBytes + 32 * this.puts;
  }
}
