// Keeps expired keys out of a read-only transaction.
//
// A read of the present waits until the server has deleted the overdue keys that it would see, but not for other keys. After
// an outage or in a mass expiry, its revision can therefore hold keys whose TTL ended long ago, and a later read at that
// revision returns them. A commit notices that, because it compares what was read. An attempt that does not commit instead
// checks that the keys with a TTL which it has read in that way still exist.
import { KEY_EXPIRY_LEASE, type mvccpb } from '@distrokv/proto';
import type { Call } from '../call.ts';
import { type Range, mapKeyOf } from '../key-range.ts';
import type { Session } from '../session.ts';
import { scanRange } from './listing.ts';
import { findDeleted } from './reads.ts';

/** A read at the revision of an earlier one. `range` is that of a listing, or of the entries of an index. */
export interface LaterRead {
  readonly pairs: readonly mvccpb.KeyValue[];
  readonly range?: Range;
}

/** One is shared by all attempts of a transaction. What an attempt has checked cannot be overdue at the revision of the next. */
export class OverdueReads {
  readonly #checkedKeys = new Set<string>();
  readonly #checkedRanges = new Set<string>();

  /** Returns a key that may have been overdue when it was read. The attempt must then be repeated. */
  async find(session: Session, reads: readonly LaterRead[], call: Call): Promise<Uint8Array | undefined> {
    const unchecked = reads.filter(({ range }) => range === undefined || !this.#checkedRanges.has(idOf(range)));
    const expiring = unchecked
      .flatMap(({ pairs }) => pairs)
      .filter(({ key, lease }) => lease === KEY_EXPIRY_LEASE && !this.#checkedKeys.has(mapKeyOf(key)));
    const deleted = await findDeleted(session, expiring, call);
    if (deleted === undefined) return undefined;
    for (const { key } of expiring) this.#checkedKeys.add(mapKeyOf(key));
    // A listing with a limit would only meet the next overdue keys. Reading one key waits for all those of its range.
    for (const { range } of unchecked) {
      if (range === undefined) continue;
      await scanRange(session, range, { limit: 1, signal: call.signal }, { keysOnly: true }).next();
      this.#checkedRanges.add(idOf(range));
    }
    return deleted;
  }
}

function idOf({ key, rangeEnd }: Range): string {
  return `${key.length}:${mapKeyOf(key)}${mapKeyOf(rangeEnd)}`;
}
