// Paginated range reads. All pages are read at the revision of the first, so a listing is a consistent snapshot.
import type { etcdserverpb, mvccpb } from '@distrokv/proto';
import { KvError, orRolledBack } from '../errors.ts';
import { successor } from '../key-range.ts';
import { type OptionNames, checkOptions } from '../options.ts';
import type { Session } from '../session.ts';
import type { Call } from '../call.ts';
import type { Bounds, ListOptions, Listing, SkipUnreadable } from '../space.ts';
import { BOUND_OPTIONS, type Namespace, checkRevision } from './namespace.ts';

type CountOptions<K> = Bounds<K> & { readonly at?: number | undefined } & Call;

const LIST_OPTIONS: OptionNames<ListOptions<unknown>> = {
  ...BOUND_OPTIONS,
  limit: true,
  reverse: true,
  at: true,
  onUnreadable: true,
  signal: true,
};
const COUNT_OPTIONS: OptionNames<CountOptions<unknown>> = { ...BOUND_OPTIONS, at: true, signal: true };
const FIRST_PAGE_KEYS = 100;
/** The page size after a timeout, which may have been caused by large values. */
const FALLBACK_PAGE_KEYS = 5;
const MAX_PAGE_KEYS = 10_000;
/** Later pages are sized to about this many bytes. */
const TARGET_PAGE_BYTES = 512 << 10;

/**
 * Wraps `read` as a Listing. Every loop and every `toArray` starts a new read. `readAll` returns the same items, for a
 * source that has a faster way than a promise for each.
 */
export function listing<T>(
  session: Session,
  read: () => AsyncGenerator<T, void, undefined>,
  readAll: () => Promise<T[]> = () => collect(read()),
): Listing<T> {
  // A loop advances at the application's pace, or never, so `close` does not wait for it.
  return { [Symbol.asyncIterator]: read, toArray: () => session.accept(readAll) };
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export function list<V, K>(ns: Namespace<V, K>, options: ListOptions<K>): Listing<[K, V]> {
  return listRange(ns, 'list', options, (pair) => [ns.decodeKey(pair), ns.decodeValue(pair)]);
}

export function keys<V, K>(ns: Namespace<V, K>, options: ListOptions<K>): Listing<K> {
  return listRange(ns, 'keys', options, (pair) => ns.decodeKey(pair));
}

function listRange<V, K, T>(
  ns: Namespace<V, K>,
  method: 'list' | 'keys',
  options: ListOptions<K>,
  decode: (pair: mvccpb.KeyValue) => T,
): Listing<T> {
  /** Skipped rows do not count toward the limit, so with `onUnreadable` it is not known how many to fetch. */
  const fetch = (): ReturnType<typeof pages> =>
    pages(ns, options.onUnreadable === undefined ? options : { ...options, limit: undefined }, method === 'keys');
  async function* read(): AsyncGenerator<T, void, undefined> {
    let remaining = limitOf(checkOptions(method, options, LIST_OPTIONS));
    if (remaining === 0) return;
    for await (const { pairs } of fetch()) {
      for (const pair of pairs) {
        const row = decodeOrSkip(decode, pair, options);
        if (row === SKIPPED) continue;
        yield row;
        if (--remaining === 0) return;
      }
    }
  }
  async function readAll(): Promise<T[]> {
    const limit = limitOf(checkOptions(method, options, LIST_OPTIONS));
    const all: T[] = [];
    if (limit === 0) return all;
    for await (const { pairs } of fetch()) {
      for (const pair of pairs) {
        const row = decodeOrSkip(decode, pair, options);
        if (row !== SKIPPED && all.push(row) === limit) return all;
      }
    }
    return all;
  }
  return listing(ns.session, read, readAll);
}

export const SKIPPED: unique symbol = Symbol('skipped');

/** Returns `SKIPPED` if the row is unreadable and the caller has chosen to skip such rows. */
export function decodeOrSkip<R, T>(decode: (row: R) => T, row: R, { onUnreadable }: SkipUnreadable): T | typeof SKIPPED {
  try {
    return decode(row);
  } catch (error) {
    if (onUnreadable === undefined || !(error instanceof KvError)) throw error;
    onUnreadable(error);
    return SKIPPED;
  }
}

export async function count<V, K>(ns: Namespace<V, K>, options: CountOptions<K>): Promise<number> {
  const { session } = ns;
  const { at } = checkOptions('count', options, COUNT_OPTIONS);
  const range = ns.range(options);
  if (range === undefined) return 0;
  const request = { rangeEnd: range.rangeEnd, countOnly: true, revision: at === undefined ? 0 : checkRevision(at) };
  return (await session.read(options, (signal) => session.client.get(range.key, { ...request, ...signal }))).count;
}

export interface Page {
  readonly pairs: readonly mvccpb.KeyValue[];
  /** The revision at which all pages are read. */
  readonly revision: number;
}

export async function* pages<V, K>(ns: Namespace<V, K>, options: ListOptions<K>, keysOnly: boolean): AsyncGenerator<Page, void, undefined> {
  const { session } = ns;
  const { reverse = false, at } = options;
  let revision = at === undefined ? 0 : checkRevision(at);
  let range = ns.range(options);
  let remaining = limitOf(options);
  let pageSize = FIRST_PAGE_KEYS;
  while (range !== undefined && remaining > 0) {
    const { key, rangeEnd } = range;
    const sort = reverse ? { sort: { by: 'key', descending: true } as const } : {};
    const request = { rangeEnd, limit: Math.min(pageSize, remaining), revision, keysOnly, skipCount: true, ...sort };
    let page: etcdserverpb.RangeResponse;
    try {
      page = await session.readInBulk(options, (signal) => session.client.get(key, { ...request, ...signal }));
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'no-answer' && request.limit > FALLBACK_PAGE_KEYS))
        throw at === undefined ? orRolledBack(error) : error;
      pageSize = FALLBACK_PAGE_KEYS;
      continue;
    }
    const { kvs, more, header } = page;
    if (revision === 0) revision = header?.revision ?? 0;
    yield { pairs: kvs, revision };
    remaining -= kvs.length;
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    range = reverse ? { key, rangeEnd: last.key } : { key: successor(last.key), rangeEnd };
    pageSize = nextPageSize(kvs);
  }
}

export function limitOf({ limit = Infinity }: { readonly limit?: number | undefined }): number {
  if ((!Number.isInteger(limit) && limit !== Infinity) || limit < 0)
    throw new TypeError(`limit: expected a non-negative integer, got ${limit}`);
  return limit;
}

function nextPageSize(pairs: readonly mvccpb.KeyValue[]): number {
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  return Math.max(1, Math.min(MAX_PAGE_KEYS, Math.floor((TARGET_PAGE_BYTES * pairs.length) / bytes)));
}
