// Range reads. The engine keeps each key's versions under their revisions, so a range at revision r is a scan with an
// iterator at version r. It needs no locks and is unaffected by concurrent writes.
//
// The semantics follow etcd's server/etcdserver/txn/range.go: fetch in key order, filter, sort, then apply the limit.
// Two details shape the code. First, `count` covers the whole range regardless of the limit, so even a small page
// needs a cached summary (range-summaries.ts) or has to count the rest (segment-counts.ts). Second, a request that sorts by anything
// but the key must consider every key, so its candidates are pruned periodically to keep memory proportional to the
// limit. A request in descending key order scans backward.
//
// A range can be arbitrarily large, and it shares the event loop with Raft. It therefore runs in steps (steps.ts) and
// is charged against the response size limit as it grows. `rangeChunks` streams a range in key order without holding
// all of it in memory.
import { ByteSearch, EMPTY, type Revision, assert, copyOut, isYieldForced, revision } from '@distrokv/base';
import type { KeyValue as Entry, Keyspace, PointReads } from '@distrokv/lsm';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { ResponseSizeLimit, MAX_RANGE_BYTES, keyValueBytes, responseTooLarge } from '../response-size-limit.ts';
import { type KeyRange, isEmptyRange, keyRange } from '../key-range.ts';
import type { RangeSummaries, RangeSummary } from './range-summaries.ts';
import type { SegmentCounts } from './segment-counts.ts';
import { type KeyRecord, RecordHead, decodeRecord } from '../storage/record.ts';
import { type Order, sortSteps } from './sort.ts';
import { StepWork, type Steps, type Work, after, isSteps } from '../steps.ts';
import type { Gaps } from './gaps.ts';
import { KeyScan, type KeyScanOptions } from './key-scan.ts';

/** Each time a response grows by this many bytes, the scan prunes its candidates and calls `hasRoom`. */
export const ADMISSION_CHECK_BYTES: number = 256 << 10;
/** It also prunes at this many candidates beyond twice the limit, because a small pair takes ten times its size in the heap. */
const MAX_SPARE_CANDIDATES = 128;

/** A page ends when it has left out this many keys, which bounds the time of one request. */
const MAX_OMITTED_KEYS = 100_000;

/** Reading a value of at least this size takes a step of its own. */
export const LARGE_VALUE_BYTES: number = 64 << 10;

/** A smaller value is always copied to a slab that small copies share. */
const MIN_ARENA_BYTES = 1024;

/** Memory that a caller lends for the large values of a response. */
export interface ValueMemory {
  /** Returns a copy of `bytes[start, end)`, or undefined if the read must allocate one. */
  copy(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined;
}

export interface RangeResult {
  readonly kvs: mvccpb.KeyValue[];
  /** Whether `limit` cut off further keys. */
  readonly more: boolean;
  /** The number of keys in the range at the revision, regardless of the limit and filters. */
  readonly count: number;
}

/** The caches that earlier scans have filled. */
export interface RangeCaches {
  readonly summaries: RangeSummaries;
  readonly segments: SegmentCounts;
  readonly gaps: Gaps;
}

export interface RangeReadOptions extends Omit<KeyScanOptions, 'reverse'> {
  readonly summaries?: RangeSummaries;
  readonly segments?: SegmentCounts;
  readonly valueMemory?: ValueMemory | undefined;
  readonly hints?: RangeHints;
}

/** Work that the caller does not need. It must also accept the response that it would get without these. */
export interface RangeHints {
  /** Ends the scan at the limit. `count` is then only a lower bound. */
  readonly skipsCount?: boolean;
  /** With `skipsCount`, a scan in the order of the keys may leave out those that lack these bytes, and may end before the limit. */
  readonly keyContains?: Uint8Array | undefined;
  /** With `skipsCount`, such a scan may also leave out the keys of a queue that belong to other groups of jobs. */
  readonly jobGroup?: JobGroupHint | undefined;
}

export interface JobGroupHint {
  /** The length of the queue's folder, with which the request's key begins. */
  readonly folderBytes: number;
  readonly name: Uint8Array;
}

/**
 * An admission check that is called periodically with the response's current size and number of key-value pairs.
 * Returning false aborts the read, and a promise pauses it.
 */
export type RoomCheck = (bytes: number, count: number) => boolean | Promise<void>;

/** The memory limits of a range read. A read that exceeds them throws `StoreLimitError`. */
export interface RangeLimits {
  readonly sizeLimit: ResponseSizeLimit;
  readonly hasRoom?: RoomCheck | undefined;
}

/**
 * Reads a range in steps. The result reflects revision `at`, regardless of writes and compactions after the first step.
 */
export function* rangeSteps(kv: Keyspace, request: pb.RangeRequest, options: RangeReadOptions & RangeLimits): Steps<RangeResult> {
  const work = readRange(kv, request, options);
  return isSteps(work) ? yield* work : work;
}

/** Like `rangeSteps`, but returns the result directly for a single key that is in memory. */
export function readRange(kv: Keyspace, request: pb.RangeRequest, options: RangeReadOptions & RangeLimits): Work<RangeResult> {
  const range = keyRange(request.key, request.rangeEnd);
  if (isEmptyRange(range)) return { kvs: [], more: false, count: 0 };
  if (!range.single) return scanRange(kv, request, range, options);
  const reads = needsValues(request) ? kv : kv.prefixes;
  const found = options.valueMemory
    ? readEntryInto(options.valueMemory, reads, request.key, options)
    : readEntry(reads, request.key, options);
  return after(found, (entry) => chargeResult(resultOf(request, entry), options.sizeLimit));
}

/** Returns the promise to wait for, if any. Throws `StoreLimitError` if the check aborts the read. */
export function checkRoom(hasRoom: RoomCheck | undefined, { bytes, count }: ResponseSizeLimit): Promise<void> | undefined {
  const verdict = hasRoom?.(bytes, count) ?? true;
  if (verdict === false) throw responseTooLarge(bytes);
  return verdict === true ? undefined : verdict;
}

function chargeResult(result: RangeResult, sizeLimit: ResponseSizeLimit): RangeResult {
  for (const found of result.kvs) sizeLimit.add(keyValueBytes(found));
  if (sizeLimit.isOver) throw responseTooLarge(sizeLimit.mostBytes);
  return result;
}

/**
 * Reads a range of more than one key. The scan collects candidates until it has `fetchLimit` of them, which for a request with a limit
 * is one more than that, so that `more` can be set. It then needs only the count, which it takes from a cached summary, from the
 * segment counts, or by scanning on. Finally it sorts the candidates, applies the limit, and caches the count.
 */
function* scanRange(kv: Keyspace, request: pb.RangeRequest, range: KeyRange, options: RangeReadOptions & RangeLimits): Steps<RangeResult> {
  const { at, segments, gaps, nonBlocking, sizeLimit, hasRoom } = options;
  const skipsCount = options.hints?.skipsCount === true && !request.countOnly;
  const summaries = skipsCount ? undefined : options.summaries;
  const filtered = hasFilters(request);
  const isByKey = request.sortTarget === pb.SortTarget.KEY;
  // As in etcd, a sort target without a sort order sorts only the keys that the limit selects in key order.
  const fetchAll = !isByKey && (filtered || request.sortOrder !== pb.SortOrder.NONE);
  const fetchLimit = request.countOnly ? 0 : fetchAll || request.limit <= 0 ? Infinity : request.limit + 1;
  const reverse = isByKey && request.sortOrder === pb.SortOrder.DESCEND && !request.countOnly;
  const pruneAbove = fetchAll && request.limit > 0 ? 2 * (request.limit + 1) : Infinity;
  let kvs: mvccpb.KeyValue[] = [];
  const cached = summaries && (yield* summaries.get(range, at));
  if (cached !== undefined && (fetchLimit === 0 || cached.count === 0)) return { kvs, more: false, count: cached.count };
  const withValues = needsValues(request);
  // With the hint `keyContains`, the scan omits the keys that lack those bytes. A simulation may force a tiny limit on such omissions.
  const keyContains = skipsCount && isByKey && !filtered ? options.hints.keyContains : undefined;
  const search = keyContains && new ByteSearch(keyContains);
  const maxOmitted = search !== undefined && isYieldForced('step') ? 2 : MAX_OMITTED_KEYS;
  let [count, omitted] = [0, 0];
  // Candidates that are pruned later would keep the lent memory occupied.
  const valueMemory = fetchAll ? undefined : options.valueMemory;
  const { bytes: bytesBefore, count: countBefore } = sizeLimit;
  // Replaces the candidates, and charges the size limit only for those that are kept.
  const keepOnly = (kept: mvccpb.KeyValue[]): void => {
    kvs = kept;
    sizeLimit.goBack(bytesBefore, countBefore);
    for (const found of kept) sizeLimit.add(keyValueBytes(found));
  };
  let nextCheckBytes = bytesBefore + ADMISSION_CHECK_BYTES;
  const work = new StepWork();
  const keys = new KeyScan(kv, range, { at, reverse, nonBlocking, gaps });
  try {
    for (let has = keys.advance(); has !== false; has = keys.advance()) {
      if (has !== true) {
        yield* has;
        continue;
      }
      count++;
      if (search !== undefined && !search.occursIn(keys.key) && ++omitted < maxOmitted) {
        if (work.add(0)) yield;
        continue;
      }
      let valueBytes = 0;
      if (kvs.length < fetchLimit && (!filtered || passesFilters(request, keys.header(), keys.modRevision))) {
        let record = withValues ? keys.readRecord() : undefined;
        for (; record instanceof Promise; record = keys.readRecord()) yield record;
        const found = toKeyValue(keys, record, valueMemory);
        valueBytes = found.value.length;
        sizeLimit.add(keyValueBytes(found));
        kvs.push(found);
      }
      if (kvs.length > pruneAbove + MAX_SPARE_CANDIDATES) keepOnly(yield* pruneToLimit(request, kvs));
      if (sizeLimit.bytes >= nextCheckBytes || isYieldForced('admission')) {
        if (kvs.length > pruneAbove) keepOnly(yield* pruneToLimit(request, kvs));
        const waiting = checkRoom(hasRoom, sizeLimit);
        if (waiting !== undefined) yield waiting;
        nextCheckBytes = sizeLimit.bytes + ADMISSION_CHECK_BYTES;
      }
      if (sizeLimit.isOver) throw responseTooLarge(sizeLimit.mostBytes);
      // Stop at the last key of the range, or when the page is full and the count is either known or not wanted.
      if (count === cached?.count || (kvs.length === fetchLimit && (skipsCount || cached !== undefined))) break;
      // The key that reaches the limit on omissions is returned although it does not match, so that the next page starts after it.
      if (omitted === maxOmitted) return { kvs, more: true, count };
      if (segments !== undefined && kvs.length === fetchLimit && !reverse) {
        count += yield* segments.countRest(keys, range.to, at);
        break;
      }
      if (work.add(valueBytes)) yield;
    }
  } finally {
    keys.close();
  }
  const summary = cached ?? { at, count, scanCost: Math.max(keys.cost, count) };
  summaries?.set(range, summary);
  const limited = yield* sortAndLimit(request, kvs);
  if (limited.more) keepOnly(limited.kvs);
  const last = limited.kvs.at(-1);
  if (summaries && last && limited.more && isByKey && !filtered)
    summarizeNextPage(summaries, range, summary, { lastKey: last.key, count: limited.kvs.length, reverse });
  return { ...limited, count: summary.count };
}

/**
 * Keeps only the candidates that can still be within the limit, plus one so that `more` can be set. Ties keep their
 * order.
 */
function* pruneToLimit({ sortTarget, sortOrder, limit }: pb.RangeRequest, kvs: mvccpb.KeyValue[]): Steps<mvccpb.KeyValue[]> {
  return (yield* sortSteps(kvs, orderOf(sortTarget, sortOrder === pb.SortOrder.DESCEND))).slice(0, limit + 1);
}

/** Caches a summary of the rest of the range, which the client is about to request. */
function summarizeNextPage(
  summaries: RangeSummaries,
  range: KeyRange,
  whole: RangeSummary,
  page: { readonly lastKey: Uint8Array; readonly count: number; readonly reverse: boolean },
): void {
  const count = whole.count - page.count;
  const rest = { ...whole, count, scanCost: (whole.scanCost * count) / whole.count };
  if (page.reverse) return summaries.set({ ...range, to: page.lastKey }, rest);
  summaries.set({ ...range, from: Buffer.concat([page.lastKey, Uint8Array.of(0)]) }, rest);
}

/** The first chunk is small, so that the client receives data quickly. */
const FIRST_CHUNK_KEYS = 10;

/** Yields chunks of key-value pairs, interleaved with ordinary steps (undefined, or a promise to wait for). */
export type RangeChunks = Generator<mvccpb.KeyValue[] | Promise<unknown> | undefined, RangeResult, undefined>;

/** Returns whether the request is in ascending key order and has no filters, as `rangeChunks` requires. */
export function isInKeyOrder(request: pb.RangeRequest): boolean {
  return request.sortTarget === pb.SortTarget.KEY && request.sortOrder !== pb.SortOrder.DESCEND && !hasFilters(request);
}

export interface ChunkOptions {
  /** Holds the values of a chunk. The caller may reuse it once it has the chunk. */
  readonly valueMemory?: ValueMemory | undefined;
  /** If it is given, no value is read, and this is called with each pair and the length of its value instead. */
  readonly measure?: ((pair: mvccpb.KeyValue, valueBytes: number) => void) | undefined;
}

/**
 * Streams a range that satisfies `isInKeyOrder`. Each chunk has at most `maxBytes`, or a single key. The return value
 * holds the last chunk.
 */
export function* rangeChunks(
  kv: Keyspace,
  request: pb.RangeRequest,
  at: Revision,
  maxBytes: number,
  { summaries, segments, gaps }: RangeCaches,
  { valueMemory, measure }: ChunkOptions = {},
): RangeChunks {
  const range = keyRange(request.key, request.rangeEnd);
  if (isEmptyRange(range)) return { kvs: [], more: false, count: 0 };
  assert(!range.single || measure === undefined, 'a single key is never measured');
  if (range.single) return yield* rangeSteps(kv, request, { at, nonBlocking: true, sizeLimit: new ResponseSizeLimit(MAX_RANGE_BYTES) });
  const fetchLimit = request.countOnly ? 0 : request.limit > 0 ? request.limit : Infinity;
  let chunk: mvccpb.KeyValue[] = [];
  let chunkBytes = 0;
  let sent = 0;
  let count = 0;
  let cached: RangeSummary | undefined;
  const work = new StepWork();
  const keys = new KeyScan(kv, range, { at, nonBlocking: true, gaps });
  try {
    yield undefined; // The first step only opens the iterator, which pins the current state of the store.
    cached = yield* summaries.get(range, at);
    if (cached?.count === 0) return { kvs: [], more: false, count: 0 };
    for (let has = keys.advance(); has !== false; has = keys.advance()) {
      if (has !== true) {
        yield* has;
        continue;
      }
      count++;
      let valueBytes = 0;
      if (count <= fetchLimit) {
        const length = request.keysOnly ? 0 : keys.valueBytes;
        if (measure === undefined) valueBytes = length;
        const bytes = keys.key.length + valueBytes;
        if (chunk.length > 0 && (chunkBytes + bytes > maxBytes || (sent === 0 && chunk.length >= FIRST_CHUNK_KEYS))) {
          yield chunk;
          sent += chunk.length;
          chunk = [];
          chunkBytes = 0;
        }
        let record = valueBytes === 0 ? undefined : keys.readRecord();
        for (; record instanceof Promise; record = keys.readRecord()) yield record;
        const found = toKeyValue(keys, record, valueMemory);
        measure?.(found, length);
        chunk.push(found);
        chunkBytes += bytes;
      }
      if (cached !== undefined && count >= Math.min(fetchLimit, cached.count)) break;
      if (count >= fetchLimit) {
        count += yield* segments.countRest(keys, range.to, at);
        break;
      }
      if (work.add(valueBytes)) yield undefined;
    }
  } finally {
    keys.close();
  }
  const summary = cached ?? { at, count, scanCost: Math.max(keys.cost, count) };
  summaries.set(range, summary);
  const more = !request.countOnly && summary.count > fetchLimit;
  const last = chunk.at(-1);
  if (more && last) summarizeNextPage(summaries, range, summary, { lastKey: last.key, count: fetchLimit, reverse: false });
  return { kvs: chunk, more, count: summary.count };
}

/** Looks up one key. Returns it directly, unless that takes a non-blocking disk read or the value is large. */
export function readEntry(
  kv: PointReads,
  key: Uint8Array,
  { at, nonBlocking }: Pick<RangeReadOptions, 'at' | 'nonBlocking'>,
): Work<Entry | undefined> {
  const found = nonBlocking ? kv.getEntry(key, at) : kv.getEntrySync(key, at);
  return found instanceof Promise || (found && found.value.length >= LARGE_VALUE_BYTES) ? entrySteps(found) : found;
}

/** Like `readEntry`, but copies a value that is at hand to `memory`. */
function readEntryInto(memory: ValueMemory, kv: PointReads, key: Uint8Array, options: RangeReadOptions): Work<Entry | undefined> {
  const found = kv.peek(key, options.at);
  if (found === 'unread' || isYieldForced('disk-read')) return readEntry(kv, key, options);
  if (found === undefined) return undefined;
  const entry = { value: copyOf(found.bytes, found.start, found.end, memory), version: found.version };
  return entry.value.length >= LARGE_VALUE_BYTES ? entrySteps(entry) : entry;
}

function* entrySteps(found: Entry | Promise<Entry | undefined>): Steps<Entry | undefined> {
  let entry: Entry | undefined;
  if (found instanceof Promise) yield found.then((read) => (entry = read));
  else entry = found;
  if (entry && entry.value.length >= LARGE_VALUE_BYTES) yield;
  return entry;
}

function resultOf(request: pb.RangeRequest, found: Entry | undefined): RangeResult {
  if (!found) return { kvs: [], more: false, count: 0 };
  const record = decodeRecord(found.value);
  if (request.countOnly || !passesFilters(request, record, found.version)) return { kvs: [], more: false, count: 1 };
  const value = request.keysOnly ? EMPTY : record.value;
  return { kvs: [keyValue(request.key, found.version, record, value)], more: false, count: 1 };
}

function needsValues({ countOnly, keysOnly, sortTarget }: pb.RangeRequest): boolean {
  return !countOnly && (!keysOnly || sortTarget === pb.SortTarget.VALUE);
}

/** Scratch space for the record header that `toKeyValue` parses. */
const head = new RecordHead();

/** Copies the scan's current key, with its value if the encoded `record` is given. */
function toKeyValue(keys: KeyScan, record: Uint8Array | undefined, memory?: ValueMemory): mvccpb.KeyValue {
  const key = copyOut(keys.key, 0, keys.key.length);
  if (record === undefined) return keyValue(key, keys.modRevision, keys.header(), EMPTY);
  const value = copyOf(record, head.read(record, 0, record.length), record.length, memory);
  return { key, createRevision: head.createRevision, modRevision: keys.modRevision, version: head.version, value, lease: head.lease };
}

/** Copies a value into `memory` if that takes it, and otherwise into a new buffer. */
function copyOf(bytes: Uint8Array, start: number, end: number, memory: ValueMemory | undefined): Uint8Array {
  const lent = end - start >= MIN_ARENA_BYTES ? memory?.copy(bytes, start, end) : undefined;
  return lent ?? copyOut(bytes, start, end);
}

export function keyValue(key: Uint8Array, modRevision: number, record: KeyRecord, value: Uint8Array = record.value): mvccpb.KeyValue {
  return {
    key,
    createRevision: record.createRevision,
    modRevision: revision(modRevision),
    version: record.version,
    value,
    lease: record.lease,
  };
}

function hasFilters(r: pb.RangeRequest): boolean {
  return r.minModRevision !== 0 || r.maxModRevision !== 0 || r.minCreateRevision !== 0 || r.maxCreateRevision !== 0;
}

function passesFilters(r: pb.RangeRequest, record: KeyRecord, modRevision: number): boolean {
  const within = (value: number, min: number, max: number): boolean => (min === 0 || value >= min) && (max === 0 || value <= max);
  return within(modRevision, r.minModRevision, r.maxModRevision) && within(record.createRevision, r.minCreateRevision, r.maxCreateRevision);
}

function* sortAndLimit(request: pb.RangeRequest, found: mvccpb.KeyValue[]): Steps<{ kvs: mvccpb.KeyValue[]; more: boolean }> {
  // A sort target other than the key implies sorting even if no order was requested. Keys are already in order.
  const isDescending = request.sortOrder === pb.SortOrder.DESCEND;
  let kvs = found;
  if (request.sortTarget !== pb.SortTarget.KEY) kvs = yield* sortSteps(kvs, orderOf(request.sortTarget, isDescending));
  const more = request.limit > 0 && kvs.length > request.limit;
  if (more) kvs.length = request.limit;
  // Drop the values that were read only for sorting.
  const work = new StepWork();
  if (request.keysOnly && request.sortTarget === pb.SortTarget.VALUE)
    for (const [i, kv] of kvs.entries()) {
      kvs[i] = { ...kv, value: EMPTY };
      if (work.add(0)) yield;
    }
  return { kvs, more };
}

function orderOf(target: number, isDescending: boolean): Order<mvccpb.KeyValue> {
  const compare = comparatorOf(target);
  return {
    compare: isDescending ? (a, b) => compare(b, a) : compare,
    bytesOf: target === pb.SortTarget.VALUE ? ({ value }) => value.length : () => 0,
  };
}

function comparatorOf(target: number): (a: mvccpb.KeyValue, b: mvccpb.KeyValue) => number {
  switch (target) {
    case pb.SortTarget.VERSION:
      return (a, b) => a.version - b.version;
    case pb.SortTarget.CREATE:
      return (a, b) => a.createRevision - b.createRevision;
    case pb.SortTarget.MOD:
      return (a, b) => a.modRevision - b.modRevision;
    default:
      return (a, b) => Buffer.compare(a.value, b.value);
  }
}
