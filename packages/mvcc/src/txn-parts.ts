// Walks the compares and operations of a transaction. Both branches count, because the compares are evaluated only later.
import { EMPTY } from '@distrokv/base';
import type { etcdserverpb as pb, keyspb } from '@distrokv/proto';
import { type KeyRange, keyRange } from './key-range.ts';

export type Operation = Exclude<NonNullable<pb.RequestOp['request']>, { readonly case: 'requestTxn' }>;
export type TxnPart = Operation | { readonly case: 'compare'; readonly value: pb.Compare };

/** Returns the parts of a transaction and of those nested in it, depth first. */
export function partsOf({ compare, success, failure }: pb.TxnRequest, parts: TxnPart[] = []): TxnPart[] {
  for (const value of compare) parts.push({ case: 'compare', value });
  for (const ops of [success, failure])
    for (const { request: op } of ops) {
      if (op?.case === 'requestTxn') partsOf(op.value, parts);
      else if (op !== undefined) parts.push(op);
    }
  return parts;
}

export function rangeOf(part: TxnPart): KeyRange {
  return keyRange(part.value.key, part.case === 'requestPut' ? EMPTY : part.value.rangeEnd);
}

export function rangesOfTxn(txn: pb.TxnRequest): KeyRange[] {
  return partsOf(txn).map(rangeOf);
}

export function rangesOfWrite({ txn, changes }: keyspb.WriteRequest): KeyRange[] {
  return [...(txn === undefined ? [] : rangesOfTxn(txn)), ...changes.map(({ key }) => keyRange(key, EMPTY))];
}

/** Returns whether any part names more than one key. It allocates nothing, because it is asked of every transaction. */
export function hasRange({ compare, success, failure }: pb.TxnRequest): boolean {
  return compare.some(isRange) || success.some(isRangeOp) || failure.some(isRangeOp);
}

/** This many single keys of a transaction are read while it is applied, however large their values are. */
export const APPLIED_READS = 4;

function isRange({ rangeEnd }: { readonly rangeEnd: Uint8Array }): boolean {
  return rangeEnd.length > 0;
}

function isRangeOp({ request: op }: pb.RequestOp): boolean {
  return op !== undefined && op.case !== 'requestPut' && (op.case === 'requestTxn' ? hasRange(op.value) : isRange(op.value));
}

/** Returns a copy in which each compare is replaced, in the order of `partsOf`. */
export function mapCompares(txn: pb.TxnRequest, replace: (compare: pb.Compare) => pb.Compare): pb.TxnRequest {
  const inOp = (op: pb.RequestOp): pb.RequestOp =>
    op.request?.case === 'requestTxn' ? { request: { case: 'requestTxn', value: mapCompares(op.request.value, replace) } } : op;
  return { compare: txn.compare.map(replace), success: txn.success.map(inOp), failure: txn.failure.map(inOp) };
}
