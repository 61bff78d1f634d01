// Reads records for the command `distrokv records`. It has the stored definition of a space, but neither the application's codecs
// nor the functions of its indexes.
import { fromUtf8Strict, quote, readTuple, tupleTypeOf, tupleTypesIn } from '@distrokv/base';
import { bytes } from '../../codecs/bytes.ts';
import type { Codec } from '../../codecs/codec.ts';
import { text } from '../../codecs/text.ts';
import { type TuplePart, tuple } from '../../codecs/tuple.ts';
import { KvError } from '../../errors/errors.ts';
import { prefixRange } from '../../common/key-range.ts';
import type { Session } from '../../session/session.ts';
import { scanRange } from '../../spaces/listing.ts';
import { namespaceOf } from '../../spaces/namespace.ts';
import { readKeys } from '../../spaces/reads.ts';
import type { Store } from '../../api/store.ts';
import { DeclaredIndex } from '../definition/declared-index.ts';
import { tableOf } from './operate.ts';
import { chunkSizes } from '../calls/reads.ts';
import type { State, StoredIndex } from '../definition/state.ts';

type Key = TuplePart | readonly TuplePart[];

export interface RecordQuery {
  /** The index to whose keys the bounds and the order apply. Without it, they apply to the keys of the space. */
  readonly index: string | undefined;
  readonly bounds: { readonly prefix?: Key; readonly gte?: Key; readonly lt?: Key };
  readonly reverse: boolean;
  readonly limit: number;
}

export interface StoredRecord {
  /** The key without the prefix of the space. It is bytes if it is neither text nor a tuple. */
  readonly key: string | TuplePart[] | Uint8Array;
  readonly indexKey?: TuplePart[];
  readonly value: Uint8Array;
}

/** Yields batches of records, all at one revision. Throws a TypeError if a bound has another type than the keys. */
export function readRecords(store: Store, prefix: Uint8Array, query: RecordQuery): AsyncGenerator<StoredRecord[]> {
  return query.index === undefined ? readSpace(store, prefix, query) : readIndex(store, prefix, query.index, query);
}

async function* readSpace(store: Store, prefix: Uint8Array, { bounds, reverse, limit }: RecordQuery): AsyncGenerator<StoredRecord[]> {
  const { session } = namespaceOf(store);
  const space = namespaceOf(store.space(prefix, bytes, await keyCodecFor(session, prefix, bounds)));
  const range = space.range(bounds);
  await space.boundTypes?.checkRead(session, bounds, {});
  let isEmpty = true;
  for await (const { pairs } of scanRange(session, range, { reverse, limit }, {})) {
    isEmpty &&= pairs.length === 0;
    yield pairs.map(({ key, value }) => ({ key: guessKey(key.subarray(prefix.length)), value }));
  }
  if (isEmpty && space.boundTypes !== undefined) await refuseOtherTypes(session, prefix, bounds);
}

/** Nothing records the codec of a space's keys, so its first key decides which bounds fit. */
async function keyCodecFor(session: Session, prefix: Uint8Array, bounds: RecordQuery['bounds']): Promise<Codec<unknown>> {
  const given = Object.entries(bounds);
  const first = given.length === 0 ? undefined : await firstKeyUnder(session, prefix);
  const sample = first === undefined ? given[0]?.[1] : guessKey(first);
  const kind = kindOf(sample);
  for (const [name, bound] of given)
    if (kindOf(bound) !== kind) throw new TypeError(`the bound ${name} is ${kindOf(bound)}, but the first key of the space is ${kind}`);
  return (Array.isArray(sample) ? tuple() : typeof sample === 'string' ? text : bytes) as Codec<unknown>;
}

function kindOf(key: unknown): string {
  return Array.isArray(key) ? 'an array' : key instanceof Uint8Array ? 'bytes' : `a ${typeof key}`;
}

async function* readIndex(store: Store, prefix: Uint8Array, name: string, query: RecordQuery): AsyncGenerator<StoredRecord[]> {
  const table = tableOf(store, prefix);
  if (table === undefined) throw new KvError('refused', `${quote(prefix)} is not an indexed space`);
  const { session } = table;
  const { unique, since } = completeIndex(prefix, (await table.load({})).state, name);
  const index = new DeclaredIndex(name, { key: () => undefined, unique }, table.allEntries);
  const range = index.range(query.bounds);
  await index.boundTypes.checkRead(session, query.bounds, {});

  let remaining = query.limit;
  let isEmpty = true;
  for await (const { pairs, revision } of scanRange(session, range, { reverse: query.reverse }, chunkSizes(remaining))) {
    const records = await readKeys(session, [...pairs.map(({ value: id }) => table.keyOf(id)), table.stateKey], revision, {});
    if (completeIndex(prefix, table.see(records.pop()).state, name).since !== since)
      throw new KvError('conflict', `the index ${name} of ${quote(prefix)} has just been replaced; try again`);
    const found = pairs.flatMap((entry, i): StoredRecord[] => {
      const record = records[i];
      // An entry outlives a record that has expired, and another record may have taken its key.
      if (record === undefined || (entry.lease !== 0n && record.createRevision > entry.modRevision)) return [];
      const indexKey = readTuple(entry.key.subarray(index.prefix.length, index.keyEndIn(entry.key, entry.value)));
      return [{ key: guessKey(entry.value), indexKey, value: record.value }];
    });
    yield found.slice(0, remaining);
    remaining -= found.length;
    if (remaining <= 0) return;
    isEmpty &&= pairs.length === 0;
  }
  if (isEmpty) await refuseOtherTypes(session, index.prefix, query.bounds);
}

function completeIndex(prefix: Uint8Array, state: State | undefined, name: string): StoredIndex {
  const indexes = state?.indexes ?? [];
  const index = indexes.find((each) => each.name === name);
  if (index?.complete === true) return index;
  if (index !== undefined)
    throw new KvError(
      'refused',
      `the index ${name} of ${quote(prefix)} is not complete; read it after the application's migrate has finished`,
    );
  throw new KvError('refused', `${quote(prefix)} has no index ${name}; it has ${indexes.map((each) => each.name).join(', ') || 'none'}`);
}

/**
 * `BoundTypes` lets a bound of another type pass if it merely selects nothing, because an application's compiler has checked it.
 * On a command line that is a mistake too, so an empty result is explained by the first key under `prefix`.
 */
async function refuseOtherTypes(session: Session, prefix: Uint8Array, bounds: RecordQuery['bounds']): Promise<void> {
  const first = await firstKeyUnder(session, prefix);
  const types = first === undefined ? [] : tupleTypesIn(first, 0);
  for (const [name, bound] of Object.entries(bounds))
    for (const [i, given] of [bound].flat().map(tupleTypeOf).entries()) {
      const stored = types[i] ?? given;
      if (stored !== given)
        throw new TypeError(`part ${i + 1} of the bound ${name} is ${given.name}, but the first key has ${stored.name} there`);
    }
}

/** Returns it without the prefix. */
async function firstKeyUnder(session: Session, prefix: Uint8Array): Promise<Uint8Array | undefined> {
  const [first] = await Array.fromAsync(scanRange(session, prefixRange(prefix), { limit: 1 }, { keysOnly: true }));
  return first?.pairs[0]?.key.subarray(prefix.length);
}

/** Nearly every tuple has a control character, or is not UTF-8. */
function guessKey(id: Uint8Array): StoredRecord['key'] {
  const asText = attempt(() => fromUtf8Strict(id));
  if (asText !== undefined && !/\p{Cc}/u.test(asText)) return asText;
  return attempt(() => readTuple(id)) ?? asText ?? id;
}

function attempt<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}
