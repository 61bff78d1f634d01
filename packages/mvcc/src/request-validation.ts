// Stateless validation of KV requests, which runs before they are proposed. It follows etcd's v3rpc/key.go and adds
// size limits that etcd does not have.
import { areSurelyDistinct } from '@distrokv/base';
import { keyspb, type etcdserverpb as pb, type quotapb } from '@distrokv/proto';
import { ApiError, requestTooLarge } from './api-errors.ts';
import { isBorrowed } from './fast-path/borrowed.ts';
import { type KeyRange, isEmptyRange, isInRange, keyRange, latin1 } from './key-range.ts';
import { MAX_DEADLINE_MS } from './leases/expiries.ts';

/** Slightly below the engine's limit, because the lease index stores each key with a lease ID in front of it. */
export const MAX_KEY_BYTES: number = (1 << 20) - 64;
/** The engine's limit, minus space for the record header. */
const MAX_VALUE_BYTES = (255 << 20) - 64;
const HIGHEST_SORT_ORDER = 2; // NONE, ASCEND, DESCEND
const HIGHEST_SORT_TARGET = 4; // KEY, VERSION, CREATE, MOD, VALUE

export function checkRange(request: pb.RangeRequest): void {
  if (request.key.length === 0) throw new ApiError('empty-key');
  const isKnown = (value: number, highest: number): boolean => value >= 0 && value <= highest;
  if (!isKnown(request.sortOrder, HIGHEST_SORT_ORDER) || !isKnown(request.sortTarget, HIGHEST_SORT_TARGET))
    throw new ApiError('invalid-sort-option');
}

export function checkPut(request: pb.PutRequest): void {
  // The fast path accepts only puts that are valid (fast-path/put.ts).
  if (isBorrowed(request)) return;
  checkSizes(request);
  if (request.ignoreValue && request.value.length > 0) throw new ApiError('value-provided');
  if (request.ignoreLease && request.lease !== 0n) throw new ApiError('lease-provided');
}

function checkSizes({ key, value }: Pick<pb.PutRequest, 'key' | 'value'>): void {
  if (key.length === 0) throw new ApiError('empty-key');
  if (key.length > MAX_KEY_BYTES) throw requestTooLarge(`a key has at most ${MAX_KEY_BYTES} bytes, not ${key.length}`);
  if (value.length > MAX_VALUE_BYTES) throw requestTooLarge(`a value has at most ${MAX_VALUE_BYTES} bytes, not ${value.length}`);
}

export function checkDeleteRange(request: pb.DeleteRangeRequest): void {
  if (request.key.length === 0) throw new ApiError('empty-key');
}

/**
 * The maximum number of compares and operations in a transaction, including nested ones. It keeps validating and
 * applying a transaction from blocking the event loop.
 */
const MAX_PARTS = 4096;

/**
 * Throws `ApiError` if the transaction is invalid. `maxOps` limits the compares and each branch separately. A nested
 * transaction gets what its parent has left unused.
 */
export function checkTxn(request: pb.TxnRequest, maxOps: number): void {
  if (maxOps > 0 && isBorrowed(request)) return;
  checkTxnParts(request, maxOps);
  // A transaction without nesting may always have `maxOps` compares, and as many operations in each branch.
  const maxParts = Math.max(MAX_PARTS, 3 * maxOps);
  if (countParts(request) > maxParts)
    throw new ApiError('too-many-operations', { detail: `at most ${maxParts} compares and operations, nested transactions included` });
  if (hasMultipleWrites(request.success)) checkWrites(request.success);
  if (hasMultipleWrites(request.failure)) checkWrites(request.failure);
}

/** Throws `ApiError` if a request of the Keys service names more keys than it may. */
export function checkKeyCount(count: number): void {
  if (count > MAX_PARTS) throw new ApiError('too-many-operations', { detail: `at most ${MAX_PARTS} keys, not ${count}` });
}

export function checkValues({ keys }: keyspb.ValuesRequest): void {
  checkKeyCount(keys.length);
  if (keys.some((key) => key.length === 0)) throw new ApiError('empty-key');
}

/** Throws `ApiError` if a write of the Keys service is invalid. `maxOps` applies to its transaction. */
export function checkWrite({ txn, changes }: keyspb.WriteRequest, maxOps: number): void {
  if (txn !== undefined) checkTxn(txn, maxOps);
  checkKeyCount(changes.length);
  for (const change of changes) checkChange(change);
  // The rest rejects a key that is changed twice, by the changes or by the success branch that is applied with them. Most requests
  // plainly have none.
  if ((txn === undefined || txn.success.length === 0) && (changes.length === 1 || areSurelyDistinct(changes))) return;
  const { puts, deletedKeys, deletedRanges } = checkWrites(txn?.success ?? []);
  for (const change of changes) {
    const key = latin1(change.key);
    if (puts.has(key) || deletedKeys.has(key) || isDeleted(deletedRanges, key)) throw new ApiError('duplicate-key');
    puts.add(key);
  }
}

function checkChange(change: keyspb.KeyChange): void {
  checkSizes(change);
  const detail = problemOf(change);
  if (detail !== undefined) throw new ApiError('invalid-key-change', { detail });
}

function problemOf({ kind, value, by, ttlMs, expiresAtMs }: keyspb.KeyChange): string | undefined {
  const { PUT, INCREMENT, TOUCH } = keyspb.KeyChangeKind;
  if (kind !== PUT && kind !== INCREMENT && kind !== TOUCH) return `unknown kind ${kind}`;
  if (kind !== PUT && value.length > 0) return 'only a put has a value';
  if (!Number.isSafeInteger(by)) return `by must lie within ±${Number.MAX_SAFE_INTEGER}`;
  if (!isTime(ttlMs) || !isTime(expiresAtMs)) return `ttl_ms and expires_at_ms must lie between 0 and ${MAX_DEADLINE_MS}`;
  if (ttlMs > 0 && expiresAtMs > 0) return 'set either ttl_ms or expires_at_ms, not both';
  return kind === TOUCH && ttlMs + expiresAtMs === 0 ? 'a touch needs ttl_ms or expires_at_ms' : undefined;
}

const isTime = (ms: number): boolean => Number.isInteger(ms) && ms >= 0 && ms <= MAX_DEADLINE_MS;

/** Every member keeps the prefixes of all quotas in memory. */
const MAX_PREFIX_BYTES = 1024;

/** Throws `ApiError` if a change to a quota or a rate limit is invalid. */
export function checkQuotaChange(change: NonNullable<quotapb.QuotaCommand['change']>): void {
  const check = (field: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER): void => {
    if (value < min || value > max) throw new ApiError('invalid-quota', { detail: `${field} must lie between ${min} and ${max}` });
  };
  if (change.case === 'setQuota') {
    check('the length of the prefix', change.value.prefix.length, 0, MAX_PREFIX_BYTES);
    check('max_bytes', change.value.maxBytes, 0);
    check('max_keys', change.value.maxKeys, 0);
  } else if (change.case === 'setRateLimit') {
    check('requests_per_second', change.value.requestsPerSecond, 1);
    check('burst', change.value.burst, 0);
    check('max_leases', change.value.limits?.maxLeases ?? 0, 0);
    check('max_lease_ttl', change.value.limits?.maxLeaseTtl ?? 0, 0);
    check('max_watches', change.value.limits?.maxWatches ?? 0, 0);
    check('max_write_rate', change.value.limits?.maxWriteRate ?? 0, 0);
  }
}

/** Returns whether the operations may contain two writes, and so need the duplicate key check. A nested transaction alone may have two. */
function hasMultipleWrites(ops: readonly pb.RequestOp[]): boolean {
  let writes = 0;
  for (const { request } of ops) if (request?.case !== 'requestRange') writes += request?.case === 'requestTxn' ? 2 : 1;
  return writes > 1;
}

function countParts({ compare, success, failure }: pb.TxnRequest): number {
  let parts = compare.length + success.length + failure.length;
  for (const ops of [success, failure])
    for (const { request } of ops) if (request?.case === 'requestTxn') parts += countParts(request.value);
  return parts;
}

function checkTxnParts(request: pb.TxnRequest, maxOps: number): void {
  const used = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (used > maxOps) throw new ApiError('too-many-operations');
  for (const compare of request.compare) if (compare.key.length === 0) throw new ApiError('empty-key');
  for (const op of request.success) checkOp(op, maxOps - used);
  for (const op of request.failure) checkOp(op, maxOps - used);
}

function checkOp(op: pb.RequestOp, opsLeft: number): void {
  switch (op.request?.case) {
    case 'requestRange':
      return checkRange(op.request.value);
    case 'requestPut':
      return checkPut(op.request.value);
    case 'requestDeleteRange':
      return checkDeleteRange(op.request.value);
    case 'requestTxn':
      return checkTxnParts(op.request.value, opsLeft);
    case undefined:
      throw new ApiError('key-not-found'); // This is the error that etcd returns for an empty operation.
  }
}

interface Writes {
  /** Keys as Latin-1 strings, with one character per byte. */
  readonly puts: Set<string>;
  /** Deletes of single keys. They are looked up by hash, so that a large batch is checked in linear time. */
  readonly deletedKeys: Set<string>;
  readonly deletedRanges: KeyRange[];
}

/**
 * A revision holds at most one change per key, so one branch must not put a key twice, or both put and delete it.
 * Deletes may overlap. The two branches of a nested transaction are mutually exclusive, so both may put the same key.
 */
function checkWrites(ops: readonly pb.RequestOp[]): Writes {
  const writes: Writes = { puts: new Set(), deletedKeys: new Set(), deletedRanges: [] };
  const { puts, deletedKeys, deletedRanges } = writes;
  for (const { request } of ops) {
    if (request?.case !== 'requestDeleteRange') continue;
    const range = keyRange(request.value.key, request.value.rangeEnd);
    if (range.single) deletedKeys.add(latin1(range.from));
    else if (!isEmptyRange(range)) deletedRanges.push(range);
  }
  const addPut = (key: string, allowed?: ReadonlySet<string>): void => {
    if ((puts.has(key) && !allowed?.has(key)) || deletedKeys.has(key) || isDeleted(deletedRanges, key)) throw new ApiError('duplicate-key');
    puts.add(key);
  };
  for (const { request } of ops) {
    if (request?.case !== 'requestTxn') continue;
    const success = checkWrites(request.value.success);
    const failure = checkWrites(request.value.failure);
    const keys = [...success.deletedKeys, ...failure.deletedKeys];
    const ranges = [...success.deletedRanges, ...failure.deletedRanges];
    // etcd misses a delete in a later nested transaction that follows the put, and changes the key twice.
    if (keys.some((key) => puts.has(key)) || (ranges.length > 0 && [...puts].some((key) => isDeleted(ranges, key))))
      throw new ApiError('duplicate-key');
    for (const key of success.puts) addPut(key);
    for (const key of failure.puts) addPut(key, success.puts);
    for (const key of keys) deletedKeys.add(key);
    deletedRanges.push(...ranges);
  }
  for (const { request } of ops) if (request?.case === 'requestPut') addPut(latin1(request.value.key));
  return writes;
}

function isDeleted(deletes: readonly KeyRange[], key: string): boolean {
  if (deletes.length === 0) return false;
  const bytes = Buffer.from(key, 'latin1');
  return deletes.some((range) => isInRange(range, bytes));
}

/**
 * Returns whether a transaction contains only ranges, and so can be served without the log. As in etcd, a nested
 * transaction counts as a write.
 */
export function isReadOnlyTxn(request: pb.TxnRequest): boolean {
  const ranges = (ops: readonly pb.RequestOp[]): boolean => ops.every((op) => op.request?.case === 'requestRange');
  return ranges(request.success) && ranges(request.failure);
}

/**
 * Returns whether a transaction may be served from local state without a read barrier: it has at least one operation,
 * and all are serializable ranges. A transaction with only compares is linearizable here, whereas etcd may serve it
 * from stale state.
 */
export function isSerializableTxn(request: pb.TxnRequest): boolean {
  if (!isReadOnlyTxn(request)) return false;
  const ops = [...request.success, ...request.failure];
  return ops.length > 0 && ops.every((op) => op.request?.case === 'requestRange' && op.request.value.serializable);
}
