// Keeps expired keys out of a transaction that does not commit, because it only reads or because its function throws.
//
// A key is *overdue* if its TTL has ended but the server has not deleted it yet. A read at the latest revision waits until the
// server has deleted the overdue keys that it would return, but not for other keys. After an outage or in a mass expiry, the
// revision of a transaction's first read can therefore still hold overdue keys, and its later reads at that revision return them.
// A commit notices that, because it compares what was read.
//
// A transaction that only reads, or whose commit has met a conflict, checks instead whether a key with a TTL that it has read is
// gone by now. If so, it reads the same keys and ranges at the latest revision, which leaves none of their keys overdue, and runs
// again. It need not check those keys and ranges a second time, so a transaction whose keys keep being deleted cannot starve.
import { EMPTY, compareBytes, equalBytes } from '@distrokv/base';
import type { BrowseOptions, browse } from '@distrokv/client';
import type { mvccpb } from '@distrokv/proto';
import type { Call } from '../api/call.ts';
import { type Range, ZERO, isWithin, mapKeyOf } from '../common/key-range.ts';
import type { Session } from '../session/session.ts';
import { browsePages } from '../spaces/browse-pages.ts';
import { scanRange } from '../spaces/listing.ts';
import { isAnyDeleted } from '../spaces/reads.ts';

/**
 * Limits how often a transaction runs again for this reason, since its function may read other keys at each attempt. The last
 * repeat waits for the overdue keys of the whole store.
 */
const MAX_REPEATS = 4;

/** A read at the revision of an earlier one. */
export interface LaterRead {
  /** The pairs with a TTL that it has returned. */
  readonly expiring: readonly mvccpb.KeyValue[];
  /** The range of keys or of index entries that it has listed. It is undefined for a read by key. */
  readonly range: Range | undefined;
}

/** Remembers, for the attempts of one transaction, which keys and ranges are known to have nothing overdue. */
export class OverdueReads {
  readonly #session: Session;
  readonly #call: Call;
  readonly #keys = new Set<string>();
  readonly #ranges: Range[] = [];
  #repeats = 0;

  constructor(session: Session, { signal }: Call) {
    this.#session = session;
    this.#call = { signal };
  }

  /**
   * Resolves to true if one of the reads may have returned an overdue key, so that the transaction must run again. By then, the
   * server has deleted the overdue keys of those reads.
   */
  async includeAny(reads: readonly LaterRead[]): Promise<boolean> {
    if (this.#repeats === MAX_REPEATS) return false;
    const unchecked = reads.filter(({ range }) => range === undefined || !this.#covers(range));
    const pairs = unchecked.flatMap(({ expiring }) => expiring).filter(({ key }) => !this.#has(key));
    if (pairs.length === 0 || !(await isAnyDeleted(this.#session, pairs, this.#call))) return false;

    for (const { key } of pairs) this.#keys.add(mapKeyOf(key));
    if (++this.#repeats === MAX_REPEATS) await this.#awaitEverything();
    else for (const { range } of unchecked) if (range !== undefined && !this.#covers(range)) await this.#awaitRange(range);
    return true;
  }

  /** Whether the key is known not to be overdue. */
  #has(key: Uint8Array): boolean {
    return this.#keys.has(mapKeyOf(key)) || this.#ranges.some((range) => isWithin(range, key));
  }

  /** Whether the range lies within one that is known to have no overdue key. A range end of `ZERO` means no upper bound. */
  #covers({ key, rangeEnd }: Range): boolean {
    const endsWithin = ({ rangeEnd: end }: Range): boolean =>
      equalBytes(end, ZERO) || (!equalBytes(rangeEnd, ZERO) && compareBytes(rangeEnd, end) <= 0);
    return this.#ranges.some((range) => isWithin(range, key) && endsWithin(range));
  }

  /** Waits until the range has no overdue key. The result of the read does not matter. */
  async #awaitRange(range: Range): Promise<void> {
    await Array.fromAsync(scanRange(this.#session, range, { limit: 1, ...this.#call }, { keysOnly: true }));
    this.#ranges.push(range);
  }

  /** Waits until the store has no overdue key. It uses a listing, which unlike a range read needs no permission for the whole store. */
  async #awaitEverything(): Promise<void> {
    const request = (from: BrowseOptions): Promise<browse.ListResponse> => this.#session.client.list(EMPTY, { ...from, limit: 1 });
    await browsePages(this.#session, this.#call, request, () => [undefined]).next();
  }
}
