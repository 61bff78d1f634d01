// Transactions. An etcd transaction is a single if/then/else request: a list of compares selects one of two lists of
// operations. It is not interactive, so it needs no locks. It is atomic and isolated because the state machine applies
// one command at a time.
//
// As in etcd's server/etcdserver/txn/txn.go, a transaction runs in three phases:
//
// 1. `choosePath` evaluates the compares, including those of nested transactions on the chosen branch. No compare sees
//    a write of its own transaction.
// 2. `forEachOp` lets the caller validate every chosen operation. The store has no rollback, so anything that can
//    reject the transaction must do so before the first write.
// 3. `runPath` executes the operations in order. All writes share one revision, and each operation sees the writes
//    before it.
//
// The same code serves reads and writes through `TxnView`. A transaction whose chosen operations are all ranges can
// bypass the log (read/reads.ts), and any other is applied from the log (apply/write-txn.ts).
import { EMPTY, type Revision, defined, revision } from '@distrokv/base';
import type { Keyspace, PointReads } from '@distrokv/lsm';
import { etcdserverpb as pb } from '@distrokv/proto';
import { isEmptyRange, keyRange } from './key-range.ts';
import { LARGE_VALUE_BYTES, readEntry } from './read/range.ts';
import { type KeyRecord, type RecordHead, decodeRecord } from './storage/record.ts';
import { StepWork, type Steps, type Work, after, isSteps } from './steps.ts';
import { KeyScan } from './read/key-scan.ts';

/**
 * The operations that the compares selected. `nested` has one path for each nested transaction among them, in order.
 */
export interface TxnPath {
  readonly succeeded: boolean;
  readonly ops: readonly pb.RequestOp[];
  readonly nested: readonly TxnPath[];
}

/** The store as a transaction sees it. Reads see earlier writes made through the same view. */
export interface TxnView {
  range(request: pb.RangeRequest): Work<pb.RangeResponse>;
  put(request: pb.PutRequest): Work<pb.PutResponse>;
  deleteRange(request: pb.DeleteRangeRequest): Work<pb.DeleteRangeResponse>;
}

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
}

const NO_NESTED_PATHS: readonly TxnPath[] = [];

/**
 * Evaluates the compares. Returns the path directly if the compared keys are in memory and there are no nested
 * transactions.
 */
export function choosePath(context: CompareContext, request: pb.TxnRequest): Work<TxnPath> {
  const { compare, success, failure } = request;
  let outcome: Work<boolean> = true;
  for (let i = 0; outcome === true && i < compare.length; i++) outcome = evaluateCompare(context, compare[i] as pb.Compare);
  const ops = outcome === true ? success : failure;
  if (isSteps(outcome) || ops.some(isTxn)) return choosePathInSteps(context, request);
  return { succeeded: outcome, ops, nested: NO_NESTED_PATHS };
}

function* choosePathInSteps(context: CompareContext, request: pb.TxnRequest): Steps<TxnPath> {
  let succeeded = true;
  for (const compare of request.compare) {
    const outcome = evaluateCompare(context, compare);
    succeeded = isSteps(outcome) ? yield* outcome : outcome;
    if (!succeeded) break;
  }
  const ops = succeeded ? request.success : request.failure;
  const nested: TxnPath[] = [];
  for (const { request: op } of ops) {
    if (op?.case !== 'requestTxn') continue;
    const path = choosePath(context, op.value);
    nested.push(isSteps(path) ? yield* path : path);
  }
  return { succeeded, ops, nested };
}

/** Returns whether either branch contains a put. Such a transaction is rejected while a NOSPACE alarm is active. */
export function hasPut(request: pb.TxnRequest): boolean {
  const puts = (ops: readonly pb.RequestOp[]): boolean =>
    ops.some(({ request: op }) => op?.case === 'requestPut' || (op?.case === 'requestTxn' && hasPut(op.value)));
  return puts(request.success) || puts(request.failure);
}

function isTxn({ request }: pb.RequestOp): boolean {
  return request?.case === 'requestTxn';
}

/** Calls `check` for each operation on the path, in execution order, so that the first error is the same as in etcd. */
export function forEachOp(path: TxnPath, check: (op: NonNullable<pb.RequestOp['request']>) => void): void {
  let nested = 0;
  for (const { request } of path.ops) {
    if (request?.case === 'requestTxn') forEachOp(path.nested[nested++] as TxnPath, check);
    else if (request) check(request);
  }
}

/** Returns whether the path, including its nested paths, contains no put or delete. */
export function onlyReads(path: TxnPath): boolean {
  for (const { request } of path.ops) if (request?.case === 'requestPut' || request?.case === 'requestDeleteRange') return false;
  return path.nested.every(onlyReads);
}

/**
 * Executes the path and returns the responses. Most transactions have a single operation, which runs without a
 * generator unless it needs steps itself.
 */
export function runPath(path: TxnPath, view: TxnView): Work<readonly pb.ResponseOp[]> {
  if (path.ops.length !== 1) return runInSteps(path, view);
  const { request } = path.ops[0] as pb.RequestOp;
  return request ? after(runOp(request, path.nested[0], view), (response) => [response]) : [];
}

function* runInSteps(path: TxnPath, view: TxnView): Steps<readonly pb.ResponseOp[]> {
  const responses: pb.ResponseOp[] = [];
  const work = new StepWork();
  let nested = 0;
  for (const { request } of path.ops) {
    if (!request) continue; // Validation rejects empty operations before they are proposed.
    const response = runOp(request, request.case === 'requestTxn' ? path.nested[nested++] : undefined, view);
    responses.push(isSteps(response) ? yield* response : response);
    if (work.add(OP_BYTES + valueBytes(responses.at(-1)))) yield;
  }
  return responses;
}

/** `nested` is the operation's own path if the operation is a transaction. */
function runOp(op: NonNullable<pb.RequestOp['request']>, nested: TxnPath | undefined, view: TxnView): Work<pb.ResponseOp> {
  switch (op.case) {
    case 'requestRange':
      return after(view.range(op.value), (value) => ({ response: { case: 'responseRange', value } }));
    case 'requestPut':
      return after(view.put(op.value), (value) => ({ response: { case: 'responsePut', value } }));
    case 'requestDeleteRange':
      return after(view.deleteRange(op.value), (value) => ({ response: { case: 'responseDeleteRange', value } }));
    case 'requestTxn': {
      const path = defined(nested, 'the path of a nested transaction');
      return after(runPath(path, view), (responses) => {
        const value = { header: revisionHeader(revision(0)), succeeded: path.succeeded, responses };
        return { response: { case: 'responseTxn', value } };
      });
    }
  }
}

/**
 * Every operation is charged like a value of this size, even if it returns none, because the record that it replaces
 * may have to be read from disk.
 */
const OP_BYTES = 64 << 10;

/**
 * Returns the size of the first value in a response. Responses with more values were already metered in their own
 * steps.
 */
function valueBytes(op: pb.ResponseOp | undefined): number {
  const response = op?.response;
  if (response?.case === 'responsePut') return response.value.prevKv?.value.length ?? 0;
  if (response?.case === 'responseRange') return response.value.kvs[0]?.value.length ?? 0;
  return response?.case === 'responseDeleteRange' ? (response.value.prevKvs[0]?.value.length ?? 0) : 0;
}

/** Returns a header that has only the revision set, as the responses inside a transaction do. */
export function revisionHeader(revision: Revision): pb.ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 };
}

const MISSING: ComparedRecord = { createRevision: revision(0), version: 0, lease: 0n };

/** Evaluates one compare. Returns the result directly for a single key that is in memory. */
function evaluateCompare(context: CompareContext, compare: pb.Compare): Work<boolean> {
  if (compare.rangeEnd.length > 0) return evaluateCompareInSteps(context, compare);
  const head = context.headOf?.(compare.key);
  if (head?.version === 0) return matchesMissingKey(compare);
  if (head && needsOnlyMetadata(compare)) return matches(compare, head, 0);
  const found = pointReadsFor(compare, context.kv).peek(compare.key, context.at);
  if (found === undefined) return matchesMissingKey(compare);
  if (found === 'unread' || found.end - found.start >= LARGE_VALUE_BYTES) return evaluateCompareInSteps(context, compare);
  return matches(compare, decodeRecord(found.bytes, found.start, found.end), found.version);
}

/** Only a compare of values reads a separated value. */
function pointReadsFor({ target }: pb.Compare, kv: Keyspace): PointReads {
  return target === pb.CompareTarget.VALUE ? kv : kv.prefixes;
}

/** Returns whether the record header suffices, because the compare needs neither the value nor the mod revision. */
function needsOnlyMetadata({ target }: pb.Compare): boolean {
  return target === pb.CompareTarget.VERSION || target === pb.CompareTarget.CREATE || target === pb.CompareTarget.LEASE;
}

/** A compare over a range must hold for every key in it. An empty range compares like a missing key. */
function* evaluateCompareInSteps({ kv, at, nonBlocking }: CompareContext, compare: pb.Compare): Steps<boolean> {
  const range = keyRange(compare.key, compare.rangeEnd);
  let hasKeys = false;
  if (range.single) {
    const work = readEntry(pointReadsFor(compare, kv), compare.key, { at, nonBlocking });
    const found = isSteps(work) ? yield* work : work;
    if (found) return matches(compare, decodeRecord(found.value), found.version);
  } else if (!isEmptyRange(range)) {
    const work = new StepWork();
    const keys = new KeyScan(kv, range, { at, nonBlocking });
    try {
      for (let has = keys.advance(); has !== false; has = keys.advance()) {
        if (has !== true) {
          yield* has;
          continue;
        }
        hasKeys = true;
        const read = compare.target === pb.CompareTarget.VALUE ? keys.record() : keys.header();
        const record = isSteps(read) ? yield* read : read;
        if (!matches(compare, record, keys.modRevision)) return false;
        if (work.add(record.value.length)) yield;
      }
    } finally {
      keys.close();
    }
  }
  return hasKeys || matchesMissingKey(compare);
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
