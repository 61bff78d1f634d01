// Decides whether a transaction goes through the Raft log or is served as a read.
//
// A transaction that executes only ranges needs no log entry, and takes effect at the moment of its read. This covers
// read-only transactions, and also those whose compares select a branch without writes, such as a failed
// compare-and-swap. The member predicts the branch from its local state. If the prediction is a read, it evaluates the
// compares again after a read barrier. A wrong prediction therefore costs time but never changes the result.
//
// A `BorrowedTxn` is a compare-and-swap that has not been decoded. It is a view of the receive buffer, so `owned` must copy it
// before any wait.
import type { ServerCall } from '@distrokv/grpc';
import { BorrowedTxn, hasRange, isReadOnlyTxn, isSteps, leasesOf, owned } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Principal } from '../auth/principal.ts';
import { type Read, type ReadKind, type ReadMemory, growIn } from '../../admission/read-queue.ts';
import type { ServiceContext } from './context.ts';
import { kvRows } from '../pipeline/methods.ts';
import { type NumberedCall, waitsOutOutage } from '../../common/network/clients.ts';
import { authorize } from '../pipeline/policy.ts';
import { txnEncodingCost } from './read/encode.ts';

/** The store's response, whose header has only the revision. */
type TxnResult = pb.TxnResponse | Promise<pb.TxnResponse>;

/** A short transaction has at most this many operations in each branch. */
const MAX_SHORT_OPS = 4;

interface PendingTxn {
  readonly request: pb.TxnRequest;
  readonly call: ServerCall;
  readonly principal: Principal | undefined;
}

export class Transactions {
  readonly #context: ServiceContext;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** `request` may be borrowed. If it is read-only, the chain has passed the read barrier. */
  run(request: pb.TxnRequest, call: NumberedCall, principal: Principal | undefined): TxnResult {
    const { admission, store } = this.#context;
    if (isReadOnlyTxn(request))
      return admission.reads.admit(
        this.#kindOf(request, call),
        request,
        call,
        this.#read,
        this.#readLater,
        store.reads.waitForTxn(request),
      );
    const txn = { request, call, principal };
    // A call with a `place` is part of its client's pipeline of writes, and a read would not see the earlier ones.
    if (call.place !== undefined || !this.#mayUseLeases(request, principal)) return this.#propose(txn);
    return request instanceof BorrowedTxn ? this.#compareAndSwap(txn, request) : this.#predictBranch(txn);
  }

  readonly #read: Read<pb.TxnRequest, pb.TxnResponse> = (request, call, memory) => {
    const { admission, store } = this.#context;
    return held(admission.run(store.reads.readOnlyTxn(request, growIn(memory)), call), memory);
  };

  readonly #readLater: Read<pb.TxnRequest, pb.TxnResponse> = (request, call, memory) => {
    authorize(this.#context, kvRows.txn, request, call);
    return this.#read(request, call, memory);
  };

  /** A transaction on a few single keys is admitted as a point read, if it would otherwise wait for its sender's other transactions. */
  #kindOf(request: pb.TxnRequest, call: ServerCall): ReadKind {
    return this.#context.admission.reads.isBehindTransactions(call) && isShort(request) ? 'point' : 'txn';
  }

  /** Permission to use a lease is required even if the selected branch does not use it. If in doubt, the log decides. */
  #mayUseLeases(request: pb.TxnRequest, principal: Principal | undefined): boolean {
    return principal === undefined || this.#context.store.access.isKnownToCover(principal.rights, leasesOf(request));
  }

  /** The compare can usually be evaluated at once, and then the request need not be decoded. */
  #compareAndSwap(txn: PendingTxn, swap: BorrowedTxn): TxnResult {
    const { admission, replica, store } = this.#context;
    const holds = store.holds(swap);
    if (holds === true) return this.#propose(txn);
    if (holds === undefined || !replica.isCurrent) return this.#predictBranch({ ...txn, request: owned(txn.request) });
    const readNow: Read<BorrowedTxn, pb.TxnResponse | undefined> = ({ put, readsElse }, call, memory) => {
      const read = store.reads.failedTxn(put.key, readsElse);
      return held(isSteps(read) ? admission.run(read, call) : read, memory);
    };
    // The compare has failed. If the read has to wait for its turn, the compare may hold by then, so such a read returns undefined.
    const reply = admission.reads.admit('point', swap, txn.call, readNow, () => undefined);
    if (!(reply instanceof Promise)) return reply as pb.TxnResponse;
    const kept = { ...txn, request: owned(txn.request) };
    return reply.then((response) => response ?? this.#predictBranch(kept));
  }

  #predictBranch(txn: PendingTxn): TxnResult {
    const { replica, store } = this.#context;
    const { request } = txn;
    const first = firstOfBatch(request);
    // A single member needs no read barrier, so it tries the read directly. Predicting the branch first would double
    // the cost. With more compares, a prediction is cheaper, because applying them then finds their keys in the cache.
    if (first === undefined && replica.isCurrent && request.compare.length < 2 && hasOnlyPointCompares(request))
      return this.#readOrPropose(txn);
    const prediction = store.reads.wouldOnlyRead(first ?? request);
    return typeof prediction === 'boolean'
      ? this.#dispatch(txn, prediction)
      : prediction.then((onlyReads) => this.#dispatch(txn, onlyReads));
  }

  #dispatch(txn: PendingTxn, onlyReads: boolean): TxnResult {
    return onlyReads ? this.#context.replica.linearize(waitsOutOutage(txn.call)).then(() => this.#readOrPropose(txn)) : this.#propose(txn);
  }

  /** The caller must have established that the local state is current. */
  #readOrPropose(txn: PendingTxn): TxnResult {
    const { admission, store } = this.#context;
    const read = admission.reads.admit(
      this.#kindOf(txn.request, txn.call),
      txn.request,
      txn.call,
      this.#tryRead,
      this.#tryRead,
      store.reads.waitForTxn(txn.request),
    );
    return read instanceof Promise ? read.then((response) => response ?? this.#propose(txn)) : (read ?? this.#propose(txn));
  }

  /** Returns undefined if the transaction must go through the log. */
  readonly #tryRead: Read<pb.TxnRequest, pb.TxnResponse | undefined> = (request, call, memory) => {
    const { admission, store } = this.#context;
    if (!this.#mayUseLeases(request, authorize(this.#context, kvRows.txn, request, call))) return held(undefined, memory);
    return held(admission.run(store.reads.txnIfItOnlyReads(request, growIn(memory)), call), memory);
  };

  #propose({ request, call, principal }: PendingTxn): TxnResult {
    return this.#context.admission.propose({ kind: 'txn', request }, principal, call);
  }
}

function isShort(request: pb.TxnRequest): boolean {
  const areFew = (ops: readonly pb.RequestOp[]): boolean =>
    ops.length <= MAX_SHORT_OPS && ops.every((op) => op.request?.case !== 'requestTxn');
  return areFew(request.success) && areFew(request.failure) && !hasRange(request);
}

/** Reserves memory for a finished response. The cost is Infinity for very many pairs, which have reserved theirs while being read. */
function held<T extends pb.TxnResponse | undefined>(read: T | Promise<T>, memory: ReadMemory): T | Promise<T> {
  if (read instanceof Promise) return read.then((response) => held(response, memory));
  const cost = read === undefined ? 0 : txnEncodingCost(read);
  if (cost !== Infinity) memory.reserve(cost);
  return read;
}

/**
 * If the request is an unconditional batch that starts with a nested transaction, returns that transaction. The
 * prediction considers only that one, because evaluating every compare twice would be a large part of a batch's cost.
 */
function firstOfBatch({ compare, success }: pb.TxnRequest): pb.TxnRequest | undefined {
  const first = compare.length === 0 && success.length > 1 ? success[0]?.request : undefined;
  return first?.case === 'requestTxn' ? first.value : undefined;
}

/** Returns whether all compares are on single keys, which makes them cheap to evaluate. */
function hasOnlyPointCompares({ compare }: pb.TxnRequest): boolean {
  return compare.every(({ rangeEnd }) => rangeEnd.length === 0);
}
