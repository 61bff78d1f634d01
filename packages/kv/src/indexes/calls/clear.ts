// `Index.clear`: deletes the records that an index lists, in as many transactions as that takes.
//
// An index entry may be stale, so it only makes its record a candidate. Each such record is read, and deleted on the condition that
// it still has an index key within the bounds.
// `KeyOrder.deleteGradually` keeps the call in order with the other writes of this store, without making them wait for all of it.
import type { Call, Guard } from '../../api/call.ts';
import { KvError } from '../../errors/errors.ts';
import { type Range, isWithin, mapKeyOf, prefixRange, singleKeyRange } from '../../common/key-range.ts';
import { checkClaim, claimConditions } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import { MAX_TXN_OPS, readLatest } from '../../spaces/reads.ts';
import { checkClear } from '../../spaces/writes.ts';
import { inSteps } from '../entries/backfill.ts';
import { type DeclaredIndex, INDEX_BOUND_OPTIONS, type IndexBounds } from '../definition/declared-index.ts';
import { RecordReader, checkingRecord } from './reads.ts';
import type { Table } from '../definition/table.ts';
import { type Draft, attempt, persist } from './writes.ts';

const CHUNK = { mostKeys: 2000, isLatest: true } as const;

export async function clearByIndex<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  bounds: IndexBounds,
  options: Guard,
): Promise<number> {
  checkClear(bounds, options, INDEX_BOUND_OPTIONS);
  const { session } = table;
  const range = index.range(bounds);
  let checking: Promise<void> | undefined;
  const checkBounds = (): Promise<void> | undefined => (checking ??= index.boundTypes.checkDeletion(session, bounds, options));
  if (range === undefined) await checkBounds();
  const deleted =
    range === undefined
      ? 0
      : await inSteps(async (onCommit) => {
          const clearing = new Clearing(table, index, range, options, onCommit, checkBounds);
          await session.order.deleteGradually(prefixRange(table.prefix), options, clearing);
          return clearing.deleted;
        });
  // No commit has checked `holding` in this case.
  if (deleted === 0) await checkClaim(session, options);
  return deleted;
}

/**
 * One call of `clear`, as the `GradualDeletion` that `KeyOrder` drives. `deleteRest` scans the index and deletes records in groups. A
 * key that this store writes meanwhile is exempt from that scan, and goes to `deleteKey` instead, in its turn among those writes.
 */
class Clearing<V, K> {
  deleted = 0;
  readonly #table: Table<V, K>;
  readonly #index: DeclaredIndex<V>;
  readonly #range: Range;
  readonly #options: Guard;
  readonly #call: Call;
  readonly #onCommit: () => void;
  /** Checks that the bounds have the types of the stored keys. The first deletion starts the check, and all wait for it. */
  readonly #checkBounds: () => Promise<void> | undefined;
  /**
   * The records in one transaction. It starts at what fits if a record has one entry in each index, and shrinks to what the server
   * accepts.
   */
  #groupSize: number;

  constructor(
    table: Table<V, K>,
    index: DeclaredIndex<V>,
    range: Range,
    options: Guard,
    onCommit: () => void,
    checkBounds: () => Promise<void> | undefined,
  ) {
    this.#table = table;
    this.#index = index;
    this.#range = range;
    this.#options = options;
    this.#call = { signal: options.signal };
    this.#onCommit = onCommit;
    this.#checkBounds = checkBounds;
    this.#groupSize = Math.max(1, Math.floor((MAX_TXN_OPS - 2) / (1 + table.indexes.length)));
  }

  async deleteKey(key: Uint8Array): Promise<void> {
    // No entry has named this record, so it is no concern of the call if it is unreadable.
    const draft = await this.#draft([key], () => false).catch((error: unknown) => {
      if (!(error instanceof KvError && error.code === 'unreadable')) throw error;
    });
    if (draft === undefined || draft.changes.length === 0) return;
    // A read of no records only checks that the index is complete. If it is not, the call must reject before it deletes anything.
    await new RecordReader(this.#table, this.#index, this.#call).read([], 0);
    await this.#checkBounds();
    await this.#deleteAlone(key, () => false);
  }

  async deleteRest(isExempt: (key: Uint8Array) => boolean): Promise<void> {
    const table = this.#table;
    await this.#checkBounds();
    for await (const { pairs, revision } of scanRange(table.session, this.#range, this.#call, CHUNK)) {
      // This checks that the index is still complete. One that is being dropped would seem to have no further records.
      await new RecordReader(table, this.#index, this.#call).read([], revision);
      const keys = [...new Map(pairs.map(({ value: id }) => [mapKeyOf(id), table.keyOf(id)])).values()];
      for (let next = 0; next < keys.length;) await this.#deleteGroup(keys.slice(next, (next += this.#groupSize)), isExempt);
    }
  }

  /** A group that fails is split, so a busy record delays only itself. */
  async #deleteGroup(keys: readonly Uint8Array[], isExempt: (key: Uint8Array) => boolean): Promise<void> {
    if (keys.length === 1) return this.#deleteAlone(keys[0] as Uint8Array, isExempt);
    const half = Math.ceil(keys.length / 2);
    const draft = await this.#draft(keys, isExempt);
    if (draft.changes.length === 0) return;
    try {
      const { conflict } = await attempt(this.#table, draft, this.#call, { required: claimConditions(this.#options.holding) });
      if (conflict === undefined) return this.#count(draft);
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'too-large') || error.maybeApplied) throw error;
      this.#groupSize = Math.min(this.#groupSize, half);
    }
    await this.#deleteGroup(keys.slice(0, half), isExempt);
    await this.#deleteGroup(keys.slice(half), isExempt);
  }

  async #deleteAlone(key: Uint8Array, isExempt: (key: Uint8Array) => boolean): Promise<void> {
    let draft: Draft = { changes: [] };
    const read = async (): Promise<Draft> => (draft = await this.#draft([key], isExempt));
    await persist(this.#table, read, this.#call, { required: claimConditions(this.#options.holding) });
    this.#count(draft);
  }

  #count({ changes }: Draft): void {
    this.deleted += changes.length;
    if (changes.length > 0) this.#onCommit();
  }

  /**
   * Reads the records, and returns the deletions of those that have an index key within the bounds. It asks `isExempt` only after the
   * read, so that it cannot take the result of a later write for a record to delete.
   */
  async #draft(keys: readonly Uint8Array[], isExempt: (key: Uint8Array) => boolean): Promise<Draft> {
    const table = this.#table;
    const records = (await readLatest(table.session, keys, this.#call)).filter((old) => old !== undefined);
    const matches = records.filter((old) => {
      if (isExempt(old.key)) return false;
      const value = table.decodeValue(old);
      return checkingRecord(old, () => this.#index.entriesOf(value, table.idOf(old.key))).some((entry) => isWithin(this.#range, entry));
    });
    return { changes: matches.map((old) => ({ key: old.key, old, write: { deleteRange: singleKeyRange(old.key) } })) };
  }
}
