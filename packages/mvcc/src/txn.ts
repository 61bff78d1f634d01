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
import { type Revision, defined, revision } from '@distrokv/base';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { type CompareContext, evaluateCompare } from './compare.ts';
import { StepWork, type Steps, type Work, after, isSteps } from './steps.ts';
import type { Operation } from './txn-parts.ts';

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

const NO_NESTED_PATHS: readonly TxnPath[] = [];

/**
 * Evaluates the compares. Returns the path directly if the compared keys are in memory and there are no nested
 * transactions.
 */
export function choosePath(context: CompareContext, request: pb.TxnRequest): Work<TxnPath> {
  const { compare, success, failure } = request;
  let outcome: Work<boolean> = true;
  let next = 0;
  while (outcome === true && next < compare.length) outcome = evaluateCompare(context, compare[next++] as pb.Compare);
  const ops = outcome === true ? success : failure;
  if (isSteps(outcome) || ops.some(isTxn)) return choosePathInSteps(context, request, outcome, next);
  return { succeeded: outcome, ops, nested: NO_NESTED_PATHS };
}

/** `soFar` is the outcome of the compares before the position `next`. */
function* choosePathInSteps(context: CompareContext, request: pb.TxnRequest, soFar: Work<boolean>, next: number): Steps<TxnPath> {
  let succeeded = isSteps(soFar) ? yield* soFar : soFar;
  for (let i = next; succeeded && i < request.compare.length; i++) {
    const outcome = evaluateCompare(context, request.compare[i] as pb.Compare);
    succeeded = isSteps(outcome) ? yield* outcome : outcome;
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
export function forEachOp(path: TxnPath, check: (op: Operation) => void): void {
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
