// `sum` and `totals` of an index. The amount is the last part of an ordinary entry's key, so a scan of the entries adds it up without
// reading the records, and the entries of a group are adjacent.
//
// Stored totals would be faster to read. But every write to a group would conflict with the others, and an expiry, a `clear` or an
// import would leave them wrong.
import { is, quote, readTuple, skipTuplePart, tuplePartAt } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import type { TuplePart } from '../../codecs/tuple.ts';
import { KvError } from '../../errors/errors.ts';
import { type OptionNames, checkOptions } from '../../arguments/options.ts';
import { scanRange } from '../../spaces/listing.ts';
import { MAX_TXN_OPS, type Stored } from '../../spaces/reads.ts';
import { isStale } from './count.ts';
import { type DeclaredIndex, occursAt } from '../definition/declared-index.ts';
import { RecordReader } from './reads.ts';
import type { Table } from '../definition/table.ts';
import type { SumOptions, Total } from '../../api/indexes.ts';

type Options = SumOptions<unknown>;
type Sum = number | bigint;

const SUM_OPTIONS: OptionNames<Options> = { prefix: is.selector(), gte: true, lt: true, at: true, signal: true };

export async function sum<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: Options): Promise<Sum> {
  const [all] = await addUp(table, index, checkOptions('sum', options, SUM_OPTIONS), 0);
  return asDeclared(index, all?.sum ?? 0n);
}

export async function totals<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  options: Options & { readonly groupBy: number },
): Promise<Total<TuplePart[], Sum>[]> {
  const { groupBy } = checkOptions('totals', options, { ...SUM_OPTIONS, groupBy: true });
  if (!Number.isInteger(groupBy) || groupBy < 0)
    throw new TypeError(`totals: expected groupBy to be the number of parts that a group's keys share, got ${String(groupBy)}`);
  const groups = await addUp(table, index, options, groupBy);
  return groups.map((group) => ({ key: group.key, count: group.count, sum: asDeclared(index, group.sum) }));
}

function asDeclared<V>({ name, sumType }: DeclaredIndex<V>, exact: bigint): Sum {
  if (sumType === 'bigint') return exact;
  if (Number.isSafeInteger(Number(exact))) return Number(exact);
  throw new KvError('too-large', `index ${name}: the sum ${exact} is not a safe integer; declare the index with sum: 'bigint'`);
}

class Group {
  readonly encodedKey: Uint8Array;
  readonly key: TuplePart[];
  count = 0;
  /** Numbers add faster than bigints, so the sum moves to `#large` only when it would no longer be exact. */
  #small = 0;
  #large = 0n;

  constructor(encodedKey: Uint8Array) {
    this.encodedKey = encodedKey;
    this.key = readTuple(encodedKey);
  }

  get sum(): bigint {
    return this.#large + BigInt(this.#small);
  }

  /** A number must be a safe integer. */
  add(amount: Sum): void {
    this.count++;
    if (typeof amount === 'number' && Number.isSafeInteger(this.#small + amount)) this.#small += amount;
    else this.#large += BigInt(amount);
  }
}

async function addUp<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: Options, groupBy: number): Promise<Group[]> {
  if (index.sumType === undefined)
    throw new TypeError(`index ${index.name}: it has no amounts; if the last part of its key is one, declare it with sum: 'number'`);
  const groups: Group[] = [];
  for await (const entries of liveEntries(table, index, options))
    for (const entry of entries) addEntry(table, index, entry, groupBy, groups);
  return groups;
}

function addEntry<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, entry: Stored, groupBy: number, groups: Group[]): void {
  const { key: bytes, value: id } = entry;
  const start = index.prefix.length;
  const end = index.keyEndIn(bytes, id);
  let parts = 0;
  let groupEnd = start;
  let amountStart = start;
  for (let offset = start; offset < end;) {
    amountStart = offset;
    offset = skipTuplePart(bytes, offset);
    if (++parts === groupBy) groupEnd = offset;
  }
  if (parts <= groupBy)
    throw new TypeError(`index ${index.name}: groupBy is ${groupBy}, but a key has only ${parts} parts, of which the last is the amount`);

  const amount = tuplePartAt(bytes, amountStart);
  if (typeof amount !== 'bigint' && !Number.isSafeInteger(amount)) {
    const key = table.keyOf(id);
    const problem = `the key of ${quote(key)} in the index ${index.name} ends in neither a safe integer nor a bigint`;
    throw new KvError('unreadable', `${problem}, so no sum would be exact; store amounts in their smallest unit, such as cents`, { key });
  }

  let group = groups.at(-1);
  if (group?.encodedKey.length !== groupEnd - start || !occursAt(group.encodedKey, bytes, start)) {
    group = new Group(Uint8Array.from(bytes.subarray(start, groupEnd)));
    groups.push(group);
  }
  group.add(amount as Sum);
}

/** Yields the entries within the bounds that `count` would count. Only one that expires can outlive its record. */
async function* liveEntries<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: Options): AsyncGenerator<readonly Stored[]> {
  const { session } = table;
  const { at, signal } = options;
  const reader = new RecordReader(table, index, options);
  const recordsOf = (entries: readonly Stored[], revision: number): Promise<readonly (mvccpb.KeyValue | undefined)[]> =>
    reader.read(
      entries.map(({ value: id }) => id),
      revision,
    );
  const range = index.range(options);
  if (range === undefined) await index.boundTypes.checkRead(session, options, options);
  let isFirst = true;
  for await (const { pairs, revision } of scanRange(session, range, { at, signal }, {})) {
    if (isFirst) {
      await index.boundTypes.checkRead(session, options, options, pairs[0]?.key);
      // This read also checks that the index is complete.
      const [sample] = await recordsOf(pairs.slice(0, 1), revision);
      if (sample !== undefined && endsInDate(table, index, sample))
        throw new TypeError(`index ${index.name}: its key ends in a date, which is no amount; add an index whose key ends in the amount`);
      isFirst = false;
    }
    const expiring = pairs.filter(({ lease }) => lease !== 0n);
    const stale = new Set<Stored>();
    for (let from = 0; from < expiring.length; from += MAX_TXN_OPS) {
      const some = expiring.slice(from, from + MAX_TXN_OPS);
      const records = await recordsOf(some, revision);
      for (const [i, entry] of some.entries()) if (isStale(table, index, entry, records[i])) stale.add(entry);
    }
    yield stale.size === 0 ? pairs : pairs.filter((entry) => !stale.has(entry));
  }
}

/** An unreadable record is added up, as it is counted. */
function endsInDate<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, record: Stored): boolean {
  try {
    return index.endsInDate(table.decodeValue(record));
  } catch {
    return false;
  }
}
