// Paginated range reads. All pages are read at the revision of the first, so a listing is a consistent snapshot.
//
// `scanRange` reads a range in chunks, one for each request. `pagedListing` turns a source of such chunks into what the application
// gets: a loop, `toArray`, and `page` with its cursors. Spaces, indexes and queues each supply their own source.
import { rangePast, readPages } from '@distrokv/base';
import type { etcdserverpb, mvccpb } from '@distrokv/proto';
import { KvError, orRolledBack } from '../errors/errors.ts';
import { type Range, narrow, successor } from '../common/key-range.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { Session } from '../session/session.ts';
import type { Call } from '../api/call.ts';
import { synchronous, warnIfRejected } from '../common/promises.ts';
import type { Bounds, Filter, ListOptions, Listing, Page, PageOptions, PagedListing, SkipUnreadable } from '../api/space.ts';
import { type Position, borderPast, nextCursor, positionOf, previousCursor } from './cursor.ts';
import { BOUND_OPTIONS, type Namespace, checkRevision } from './namespace.ts';
import type { PackedRow } from '../session/short-ranges.ts';

type Row = mvccpb.KeyValue | PackedRow;
type CountOptions<K> = Bounds<K> & { readonly at?: number | undefined } & Call;

export const LIST_OPTIONS: OptionNames<ListOptions<unknown>> = {
  ...BOUND_OPTIONS,
  limit: true,
  reverse: true,
  at: true,
  onUnreadable: true,
  signal: true,
};
const FILTERED_LIST_OPTIONS = { ...LIST_OPTIONS, where: true } as const;
const COUNT_OPTIONS: OptionNames<CountOptions<unknown>> = { ...BOUND_OPTIONS, at: true, signal: true };
const FIRST_PAGE_KEYS = 100;
/** The page size after a timeout, which may have been caused by large values. */
const FALLBACK_PAGE_KEYS = 5;
const MAX_PAGE_KEYS = 10_000;
/** Later pages are sized to about this many bytes. */
const TARGET_PAGE_BYTES = 512 << 10;

/** Wraps `read` as a Listing. Every loop and every `toArray` starts a new read. */
export function listing<T>(session: Session, read: () => AsyncGenerator<T, void, undefined>): Listing<T> {
  // A loop advances at the application's pace, or never, so `close` does not wait for it.
  return { [Symbol.asyncIterator]: read, toArray: () => session.accept(() => collect(read())) };
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export function list<V, K>(ns: Namespace<V, K>, options: ListOptions<K> & Filter<V, K>): PagedListing<[K, V]> {
  const decode = (row: Row): [K, V] =>
    'bytes' in row ? [ns.decodePackedKey(row), ns.decodePackedValue(row)] : [ns.decodeKey(row), ns.decodeValue(row)];
  return listRange(ns, 'list', options, decode, matcherOf(options));
}

/** The options are validated only when the listing is read, so they can be anything here. */
export function matcherOf<V, K>(options: Filter<V, K> | null): ((item: [K, V]) => boolean) | undefined {
  const where = options?.where;
  if (where === undefined) return undefined;
  // A promise would match every record.
  return ([key, value]) => synchronous(where(value, key), 'where: the function returned a promise, but must be synchronous');
}

export function keys<V, K>(ns: Namespace<V, K>, options: ListOptions<K>): PagedListing<K> {
  return listRange(ns, 'keys', options, (row) => ('bytes' in row ? ns.decodePackedKey(row) : ns.decodeKey(row)));
}

function listRange<V, K, T>(
  ns: Namespace<V, K>,
  method: 'list' | 'keys',
  options: ListOptions<K>,
  decode: (row: Row) => T,
  matches?: (item: T) => boolean,
): PagedListing<T> {
  return pagedListing(ns.session, options, {
    prefix: ns.prefix,
    range() {
      checkOptions(method, options, method === 'list' ? FILTERED_LIST_OPTIONS : LIST_OPTIONS);
      return ns.range(options);
    },
    // Skipped rows do not count toward the limit, so with `onUnreadable` or `where` it is not known how many to fetch.
    scan(range, reverse, scanLimit) {
      const { at, signal, onUnreadable } = options;
      const maySkip = onUnreadable !== undefined || matches !== undefined;
      const limit = maySkip ? scanLimit : Math.min(limitOf(options), scanLimit);
      return scanRows(ns.session, range, { limit, reverse, at, signal }, method === 'keys');
    },
    checkBounds: ns.boundTypes && ((found) => ns.boundTypes?.checkRead(ns.session, options, options, found)),
    decode,
    matches,
  });
}

/** The rows of a listing, in the order of their `key`. */
export interface Source<R extends { readonly key: Uint8Array }, T> {
  /** The start of every key, which a cursor leaves out. */
  readonly prefix: Uint8Array;
  /** Validates the options, and returns their range, or undefined if it is empty. */
  range(): Range | undefined;
  /** No more than `scanLimit` rows will be used. */
  scan(range: Range, isDescending: boolean, scanLimit: number): AsyncIterable<Chunk<R>>;
  /** Checks the types of the bounds after a chunk was read, whose first key is `found`, or for an empty range. */
  readonly checkBounds?: ((found: Uint8Array | undefined) => Promise<void> | undefined) | undefined;
  readonly decode: (row: R) => T | typeof SKIPPED;
  /** It is apart from `decode`, so that `onUnreadable` does not swallow its errors. */
  readonly matches?: ((item: T) => boolean) | undefined;
}

/**
 * The results of one scan for a page, in the order of that scan. The keys become cursors, which a user can read, so they are
 * those of items unless the scan has a `scanLimit`.
 */
interface Taken<T> {
  readonly items: T[];
  /** It is 0 if no request was needed. */
  revision: number;
  /** The key of the first item. A scan that has a `scanLimit` and no item gives that of its first row. */
  first?: Uint8Array;
  /** The key of the row that has ended the page, unless nothing follows it. */
  last?: Uint8Array;
}

/**
 * Builds a listing on `source`. It decodes and filters the rows, and applies the limit. `read` serves loops, and `take` the two other
 * forms.
 */
export function pagedListing<R extends { readonly key: Uint8Array }, T>(
  session: Session,
  options: ScanOptions & SkipUnreadable,
  source: Source<R, T>,
): PagedListing<T> {
  const { prefix, decode, matches } = source;
  function resultOf(pair: R): T | typeof SKIPPED {
    const row = decodeOrSkip(session, decode, pair, options);
    return row === SKIPPED || matches === undefined || matches(row) ? row : SKIPPED;
  }
  async function* read(): AsyncGenerator<T, void, undefined> {
    const range = source.range();
    let remaining = limitOf(options);
    if (range === undefined) return await source.checkBounds?.(undefined);
    if (remaining === 0) return;
    for await (const { pairs } of source.scan(range, options.reverse ?? false, Infinity)) {
      const checking = source.checkBounds?.(pairs[0]?.key);
      if (checking !== undefined) await checking;
      for (const pair of pairs) {
        const row = resultOf(pair);
        if (row === SKIPPED) continue;
        yield row;
        if (--remaining === 0) return;
      }
    }
  }
  /**
   * Scans until it has `limit` results or has used `scanLimit` rows. With `looksAhead`, a full page has a `last` only if another result
   * follows it.
   */
  async function take(range: Range | undefined, isDescending: boolean, scanLimit = Infinity, looksAhead = false): Promise<Taken<T>> {
    const limit = limitOf(options);
    const taken: Taken<T> = { items: [], revision: 0 };
    if (range === undefined) await source.checkBounds?.(undefined);
    if (range === undefined || limit === 0) return taken;
    const { items } = taken;
    let scanned = 0;
    let lastOfPage: Uint8Array | undefined;
    for await (const { pairs, revision, more } of source.scan(range, isDescending, scanLimit)) {
      const checking = source.checkBounds?.(pairs[0]?.key);
      if (checking !== undefined) await checking;
      taken.revision = revision;
      for (const pair of pairs) {
        if (++scanned === 1 && scanLimit !== Infinity) taken.first = pair.key;
        const row = resultOf(pair);
        if (row !== SKIPPED) {
          if (lastOfPage !== undefined) return { ...taken, last: lastOfPage };
          if (items.push(row) === 1) taken.first = pair.key;
        }
        if (items.length < limit && scanned < scanLimit) continue;
        if (!looksAhead) return more || pair !== pairs.at(-1) ? { ...taken, last: pair.key } : taken;
        lastOfPage ??= pair.key;
      }
    }
    return taken;
  }
  /**
   * Reads the page on one side of a cursor's border. A previous page is scanned backward from the border, and then reversed. If it
   * turns out to be empty, the result is the first page.
   */
  async function pageAt(whole: Range | undefined, position: Position | undefined, scanLimit: number): Promise<Page<T>> {
    const { reverse = false, at } = options;
    const { border, isPrevious = false } = position ?? {};
    const isDescending = isPrevious ? !reverse : reverse;
    const range = isDescending ? narrow(whole, undefined, border) : narrow(whole, border);
    // If only records that do not match came before the first page, its `previous` would lead to the same page again.
    const looksAhead = isPrevious && matches !== undefined && scanLimit === Infinity;
    const { items, revision, first, last } = await take(range, isDescending, scanLimit, looksAhead);
    if (isPrevious && first === undefined) return pageAt(whole, undefined, scanLimit);
    // An empty range needs no request, but its page has a revision too.
    const readAt = revision || (at === undefined ? await currentRevision(session, prefix, options) : checkRevision(at));
    const [start, end] = isPrevious ? [last && borderPast(last, isDescending), first] : [border, last];
    const page = { items: isPrevious ? items.reverse() : items, revision: readAt, cursor: end && nextCursor(end, prefix, reverse) };
    return start === undefined ? page : { ...page, previous: previousCursor(start, prefix, reverse) };
  }
  async function page(cursor: string | null | undefined, pageOptions: PageOptions): Promise<Page<T>> {
    const scanLimit = scanLimitOf(pageOptions);
    const whole = source.range();
    if (limitOf(options) === 0) throw new TypeError('page: the limit of the listing must be at least 1');
    return pageAt(whole, positionOf(cursor, prefix, options.reverse ?? false), scanLimit);
  }
  return {
    [Symbol.asyncIterator]: read,
    toArray: () => session.accept(async () => (await take(source.range(), options.reverse ?? false)).items),
    page: (cursor, pageOptions = {}) => session.accept(() => page(cursor, pageOptions)),
  };
}

function scanLimitOf(options: PageOptions): number {
  const { scanLimit = Infinity } = checkOptions('page', options, { scanLimit: true });
  if (scanLimit !== Infinity && !(Number.isInteger(scanLimit) && scanLimit > 0))
    throw new TypeError(`scanLimit: expected a positive integer, got ${String(scanLimit)}`);
  return scanLimit;
}

async function currentRevision(session: Session, prefix: Uint8Array, call: Call): Promise<number> {
  const { header } = await session.read(call, (signal) => session.client.get(successor(prefix), { countOnly: true, ...signal }));
  return header?.revision ?? 0;
}

export const SKIPPED: unique symbol = Symbol('skipped');

/** Returns `SKIPPED` if the row is unreadable and the caller has chosen to skip such rows. */
export function decodeOrSkip<R, T>({ env }: Session, decode: (row: R) => T, row: R, { onUnreadable }: SkipUnreadable): T | typeof SKIPPED {
  try {
    return decode(row);
  } catch (error) {
    if (onUnreadable === undefined || !(error instanceof KvError)) throw error;
    warnIfRejected(env, 'onUnreadable', onUnreadable(error));
    return SKIPPED;
  }
}

export async function count<V, K>(ns: Namespace<V, K>, options: CountOptions<K>): Promise<number> {
  const { session } = ns;
  const { at } = checkOptions('count', options, COUNT_OPTIONS);
  const range = ns.range(options);
  if (range === undefined) {
    await ns.boundTypes?.checkRead(session, options, options);
    return 0;
  }
  const request = { rangeEnd: range.rangeEnd, countOnly: true, revision: at === undefined ? 0 : checkRevision(at) };
  const response = await session.read(options, (signal) => session.client.get(range.key, { ...request, ...signal }));
  await ns.boundTypes?.checkRead(session, options, options);
  return response.count;
}

/** The result of one request of a scan. */
export interface Chunk<R = mvccpb.KeyValue> {
  readonly pairs: readonly R[];
  /** The revision at which it was read. */
  readonly revision: number;
  /** Whether the range has further keys. */
  readonly more: boolean;
  /** The number of keys that the server has counted. etcd counts the rest of the range, and DistroKV stops at the limit. */
  readonly counted?: number;
}

type ScanOptions = Pick<ListOptions<unknown>, 'limit' | 'reverse' | 'at' | 'signal'>;

interface ScanStyle {
  readonly keysOnly?: boolean;
  /** The number of keys in the first chunk, and the most in a later one. */
  readonly firstKeys?: number;
  readonly mostKeys?: number;
  /** Reads each chunk at the current revision, so that a long scan survives history compaction. */
  readonly isLatest?: boolean;
  /** The revision of the earlier chunks, if the scan continues one that had no `at`. */
  readonly continuesAt?: number;
}

export async function* pages<V, K>(
  ns: Namespace<V, K>,
  options: ListOptions<K>,
  keysOnly: boolean,
): AsyncGenerator<Chunk, void, undefined> {
  yield* scanRange(ns.session, ns.range(options), options, { keysOnly });
}

/** Like `scanRange`, with the same chunks. An embedded store may read the first one without a request. */
async function* scanRows(
  session: Session,
  range: Range,
  options: ScanOptions,
  keysOnly: boolean,
): AsyncGenerator<Chunk<Row>, void, undefined> {
  const { reverse = false, at } = options;
  const limit = limitOf(options);
  const short = { key: range.key, rangeEnd: range.rangeEnd, limit: Math.min(limit, FIRST_PAGE_KEYS), keysOnly, reverse };
  const peeking = at === undefined ? session.shortRanges?.read(short) : undefined;
  if (peeking === undefined) return yield* scanRange(session, range, options, { keysOnly });
  // It rejects if the store is closed or the call is cancelled, and keeps the process alive while the read yields.
  const first = await session.read(options, () => peeking);
  yield first;
  const { pairs, revision, more } = first;
  const last = pairs.at(-1);
  if (!more || last === undefined) return;
  const style = { keysOnly, continuesAt: revision, firstKeys: Math.min(MAX_PAGE_KEYS, nextPageSize(pairs)) };
  yield* scanRange(session, rangePast(range, last.key, reverse), { ...options, limit: limit - pairs.length }, style);
}

/**
 * Yields the range in chunks, one for each request. The size of each request follows from the sizes of the previous pairs. After a
 * timeout, the request is repeated with a few keys.
 */
export async function* scanRange(
  session: Session,
  whole: Range | undefined,
  options: ScanOptions,
  { keysOnly = false, firstKeys = FIRST_PAGE_KEYS, mostKeys = MAX_PAGE_KEYS, isLatest = false, continuesAt = 0 }: ScanStyle,
): AsyncGenerator<Chunk, void, undefined> {
  const { reverse = false, at } = options;
  let revision = at === undefined ? continuesAt : checkRevision(at);
  let remaining = limitOf(options);
  let pageSize = firstKeys;
  let hasTimedOut = false;
  if (whole === undefined || remaining === 0) return;
  const sort = reverse ? { sort: { by: 'key', descending: true } as const } : {};
  const read = async (range: Range): Promise<etcdserverpb.RangeResponse> => {
    const request = { rangeEnd: range.rangeEnd, limit: Math.min(pageSize, remaining), revision, keysOnly, skipCount: true, ...sort };
    try {
      return await session.readInBulk(options, (signal) => session.client.get(range.key, { ...request, ...signal }));
    } catch (error) {
      if (!(error instanceof KvError && error.code === 'no-answer' && request.limit > FALLBACK_PAGE_KEYS))
        throw at === undefined ? orRolledBack(error) : error;
      pageSize = FALLBACK_PAGE_KEYS;
      hasTimedOut = true;
      return read(range);
    }
  };
  for await (const { kvs, more, header, count: counted } of readPages(whole, read, (range, last) => rangePast(range, last, reverse))) {
    if (revision === 0) revision = header?.revision ?? 0;
    yield { pairs: kvs, revision, more, counted };
    if (isLatest) revision = 0;
    remaining -= kvs.length;
    if (remaining <= 0 || !more) return;
    // The next page aims at `TARGET_PAGE_BYTES`, within the caller's maximum. After a timeout, it also at most doubles: if the server
    // is slow, and not the values large, a return to the full size would time out on every other page.
    pageSize = Math.min(mostKeys, nextPageSize(kvs), hasTimedOut ? 2 * pageSize : Infinity);
  }
}

export function limitOf({ limit = Infinity }: { readonly limit?: number | undefined }): number {
  if ((!Number.isInteger(limit) && limit !== Infinity) || limit < 0)
    throw new TypeError(`limit: expected a non-negative integer, got ${limit}`);
  return limit;
}

/** Returns how many pairs like these make a page. */
export function nextPageSize(pairs: readonly Pick<mvccpb.KeyValue, 'key' | 'value'>[]): number {
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  return Math.max(1, Math.floor((TARGET_PAGE_BYTES * pairs.length) / bytes));
}
