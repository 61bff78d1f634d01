// The compares of a transaction.
//
// A compare over a range looks at every key in it. Doing so while the log is applied would hold up all other commands, on
// every member. So the proposer scans beforehand, and adds what it found to the command (`scanCompares`). Applying the
// command then takes only the keys that have changed since (`validate`), as in optimistic concurrency control.
//
// Invariant: a compare has the same outcome with and without its `scan`. Older versions ignore it.
import { EMPTY, type Revision, isYieldForced, revision } from '@distrokv/base';
import type { Keyspace, PointReads } from '@distrokv/lsm';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import type { Span } from './auth/allowed-keys.ts';
import { type KeyRange, isEmptyRange, isInRange, keyRange } from './key-range.ts';
import type { Gaps } from './read/gaps.ts';
import { KeyScan } from './read/key-scan.ts';
import { LARGE_VALUE_BYTES, readEntry } from './read/range.ts';
import type { UnleasedRanges } from './read/unleased-ranges.ts';
import { StepWork, type Steps, type Work, isSteps } from './steps.ts';
import type { Change } from './storage/history.ts';
import { type KeyRecord, type RecordHead, decodeRecord } from './storage/record.ts';
import { hasRange, mapCompares, partsOf, rangeOf } from './txn-parts.ts';

/** The state that compares are evaluated against. */
export interface CompareContext {
  readonly kv: Keyspace;
  readonly at: Revision;
  /** Whether a step may yield a promise instead of blocking on disk I/O. */
  readonly nonBlocking: boolean;
  /**
   * Returns the latest header of a key, or undefined if that would take a disk read. Provide it only if `at` is the
   * latest revision or the result is just a prediction.
   */
  readonly headOf?: (key: Uint8Array) => RecordHead | undefined;
  readonly gaps: Gaps;
  readonly unleased?: UnleasedRanges;
  /** Returns the changes after a revision and up to `at`, or undefined if the history no longer has them. */
  readonly changesSince?: (revision: number, nonBlocking: boolean) => Iterable<Change | Promise<unknown>> | undefined;
}

/** See `CompareScan` in keys.proto. */
type Scan = Omit<keyspb.CompareScan, 'position'>;
type ScannedCompare = pb.Compare & { readonly scan?: Scan | undefined };

/** The compares of a command are simply evaluated again if together they visit fewer entries than this. */
const MAX_APPLIED_COST = 256;
/**
 * Scans must not take a command far beyond the size that was admitted. Once its whole keys add up to the first size, the
 * others are cut off at the second, beyond the length of their compare's key.
 */
const WHOLE_KEYS_BYTES = 32 << 10;
const CUT_KEY_BYTES = 16;

const MISSING: ComparedRecord = { createRevision: revision(0), version: 0, lease: 0n };

/** Evaluates one compare. Returns the result directly for a single key that is in memory. */
export function evaluateCompare(context: CompareContext, compare: pb.Compare): Work<boolean> {
  if (compare.rangeEnd.length > 0) return evaluateCompareInSteps(context, compare);
  const head = context.headOf?.(compare.key);
  if (head?.version === 0) return matchesMissingKey(compare);
  if (head && compare.target !== pb.CompareTarget.VALUE) return matches(compare, head, head.modRevision);
  const found = pointReadsFor(compare, context.kv).peek(compare.key, context.at);
  if (found === undefined) return matchesMissingKey(compare);
  if (found === 'unread' || found.end - found.start >= LARGE_VALUE_BYTES) return evaluateCompareInSteps(context, compare);
  return matches(compare, decodeRecord(found.bytes, found.start, found.end), found.version);
}

/** Only a compare of values reads a separated value. */
function pointReadsFor({ target }: pb.Compare, kv: Keyspace): PointReads {
  return target === pb.CompareTarget.VALUE ? kv : kv.prefixes;
}

function* evaluateKey({ kv, at, nonBlocking }: CompareContext, compare: pb.Compare, key: Uint8Array): Steps<boolean | undefined> {
  const work = readEntry(pointReadsFor(compare, kv), key, { at, nonBlocking });
  const found = isSteps(work) ? yield* work : work;
  return found && matches(compare, decodeRecord(found.value), found.version);
}

/** A compare over a range must hold for every key in it. An empty range compares like a missing key. */
function* evaluateCompareInSteps(context: CompareContext, compare: ScannedCompare): Steps<boolean> {
  const range = keyRange(compare.key, compare.rangeEnd);
  if (range.single) return (yield* evaluateKey(context, compare, compare.key)) ?? matchesMissingKey(compare);
  const validated = compare.scan && (yield* validate(context, compare, range, compare.scan));
  if (validated !== undefined) return validated;
  const unleased = requiresNoLease(compare) ? context.unleased : undefined;
  if (unleased !== undefined && (yield* unleased.has(range, context.at))) return true;
  const { holds, key, cost } = yield* scan(context, compare, range);
  if (holds) unleased?.add(range, context.at, cost);
  return holds && (key.length > 0 || matchesMissingKey(compare));
}

function requiresNoLease(compare: pb.Compare): boolean {
  return compare.target === pb.CompareTarget.LEASE && compare.result === pb.CompareResult.EQUAL && matchesMissingKey(compare);
}

/** Scans until a key does not match. */
function* scan({ kv, at, nonBlocking, gaps }: CompareContext, compare: pb.Compare, range: KeyRange): Steps<Scan & { cost: number }> {
  const found = { revision: at, holds: true, key: EMPTY, cost: 0 };
  if (isEmptyRange(range)) return found;
  const work = new StepWork();
  const keys = new KeyScan(kv, range, { at, nonBlocking, gaps });
  try {
    for (let has = keys.advance(); has !== false; has = keys.advance()) {
      if (has !== true) {
        yield* has;
        continue;
      }
      const read = compare.target === pb.CompareTarget.VALUE ? keys.record() : keys.header();
      const record = isSteps(read) ? yield* read : read;
      found.holds = matches(compare, record, keys.modRevision);
      found.cost += 1 + (record.value.length >>> 12);
      if (!found.holds || found.key.length === 0) found.key = Buffer.from(keys.key);
      if (!found.holds) break;
      if (work.add(record.value.length)) yield;
    }
    return { ...found, cost: Math.max(found.cost, keys.cost) };
  } finally {
    keys.close();
  }
}

/** Returns the outcome of a compare from an earlier scan, or undefined if that no longer decides it. */
function* validate(context: CompareContext, compare: pb.Compare, range: KeyRange, earlier: Scan): Steps<boolean | undefined> {
  if (!earlier.holds) {
    const holds =
      (yield* evaluateKey(context, compare, earlier.key)) ?? (yield* scan(context, compare, { ...range, from: earlier.key })).holds;
    return holds ? undefined : false;
  }
  const changes = context.changesSince?.(earlier.revision, context.nonBlocking);
  if (changes === undefined) return undefined;
  let hasKeys = false;
  const work = new StepWork();
  for (const change of changes) {
    if (change instanceof Promise) {
      yield change;
      continue;
    }
    const holds = isInRange(range, change.key) ? yield* evaluateKey(context, compare, change.key) : undefined;
    if (holds === false) return false;
    hasKeys ||= holds === true;
    if (work.add(0)) yield;
  }
  if (hasKeys || matchesMissingKey(compare)) return true;
  return earlier.key.length > 0 && (yield* hasKey(context, { from: earlier.key, to: range.to }));
}

function* hasKey({ kv, at, nonBlocking, gaps }: CompareContext, span: Span): Steps<boolean> {
  const keys = new KeyScan(kv, span, { at, nonBlocking, gaps });
  try {
    let has = keys.advance();
    for (; typeof has !== 'boolean'; has = keys.advance()) yield* has;
    return has;
  } finally {
    keys.close();
  }
}

/** Returns the transaction with a `scan` on each compare that is worth one, or the same object if there is none. */
export function* scanCompares(context: CompareContext, txn: pb.TxnRequest): Steps<pb.TxnRequest> {
  const scans = new Map<pb.Compare, Scan>();
  let [cost, keyBytes] = [0, 0];
  for (const part of partsOf(txn)) {
    const range = rangeOf(part);
    if (part.case !== 'compare' || range.single) continue;
    const found = yield* scan(context, part.value, range);
    cost += found.cost;
    if (cost <= MAX_APPLIED_COST && !isYieldForced('step')) continue;
    keyBytes += found.key.length;
    // A prefix of the key that is longer than the start of the range still lies in the range, and not after the key.
    const key = keyBytes <= WHOLE_KEYS_BYTES ? found.key : Buffer.from(found.key.subarray(0, range.from.length + CUT_KEY_BYTES));
    scans.set(part.value, { ...found, key });
  }
  return scans.size === 0 ? txn : mapCompares(txn, (compare): ScannedCompare => ({ ...compare, scan: scans.get(compare) }));
}

/** Returns the scans of a transaction's compares as a field that can follow its encoding. */
export function encodeScans(txn: pb.TxnRequest | undefined): Uint8Array {
  if (txn === undefined || !hasRange(txn)) return EMPTY;
  const compares = partsOf(txn).flatMap((part): ScannedCompare[] => (part.case === 'compare' ? [part.value] : []));
  return keyspb.CompareScans.encode({ scans: compares.flatMap(({ scan: found }, position) => (found ? { ...found, position } : [])) });
}

/** Puts the scans that `encodeScans` has appended to `body` back on the compares. */
export function decodeScans(txn: pb.TxnRequest, body: Uint8Array): pb.TxnRequest {
  const scans = hasRange(txn) ? keyspb.CompareScans.decode(body).scans : [];
  if (scans.length === 0) return txn;
  const byPosition = new Map(scans.map((found) => [found.position, found]));
  let position = 0;
  return mapCompares(txn, (compare): ScannedCompare => ({ ...compare, scan: byPosition.get(position++) }));
}

/** On a missing key, a value compare is always false, even for NOT_EQUAL. All other targets compare as 0. */
function matchesMissingKey(compare: pb.Compare): boolean {
  return compare.target !== pb.CompareTarget.VALUE && matches(compare, MISSING, 0);
}

/** A record whose value may be omitted if the compare does not need it. */
type ComparedRecord = Omit<KeyRecord, 'value'> & Partial<Pick<KeyRecord, 'value'>>;

function matches(compare: pb.Compare, record: ComparedRecord, modRevision: number): boolean {
  const order = orderOf(compare, record, modRevision);
  switch (compare.result) {
    case pb.CompareResult.EQUAL:
      return order === 0;
    case pb.CompareResult.NOT_EQUAL:
      return order !== 0;
    case pb.CompareResult.GREATER:
      return order > 0;
    case pb.CompareResult.LESS:
      return order < 0;
    default:
      return true; // etcd also treats an unknown operator as true.
  }
}

/**
 * Compares the stored field with the operand and returns a negative, zero or positive number. An operand that does not
 * match the target counts as 0 or as empty.
 */
function orderOf(compare: pb.Compare, record: ComparedRecord, modRevision: number): number {
  const operand = compare.targetUnion;
  switch (compare.target) {
    case pb.CompareTarget.VERSION:
      return record.version - (operand?.case === 'version' ? operand.value : 0);
    case pb.CompareTarget.CREATE:
      return record.createRevision - (operand?.case === 'createRevision' ? operand.value : 0);
    case pb.CompareTarget.MOD:
      return modRevision - (operand?.case === 'modRevision' ? operand.value : 0);
    case pb.CompareTarget.LEASE: {
      const lease = operand?.case === 'lease' ? operand.value : 0n;
      return record.lease < lease ? -1 : record.lease > lease ? 1 : 0;
    }
    case pb.CompareTarget.VALUE:
      return Buffer.compare(record.value ?? EMPTY, operand?.case === 'value' ? operand.value : EMPTY);
    default:
      return 0;
  }
}
