// Checks the keys and values of a write that the caller has built. Protobuf would encode a string as zeros, and an object as nothing.
import { holdsBytes, typeNameOf } from '@distrokv/base';
import type { keyspb, etcdserverpb as pb } from '@distrokv/proto';

/** The fields of any write, or of a part of one, that hold bytes or lead to them. */
type Parts = Partial<
  Pick<pb.PutRequest, 'key' | 'value'> & Pick<pb.Compare, 'rangeEnd' | 'targetUnion'> & pb.TxnRequest & keyspb.WriteRequest
>;

/** Returns the error for the first key or value that is not a byte array. */
export function findWrongBytes(request: unknown): TypeError | undefined {
  if (typeof request !== 'object' || request === null) return undefined;
  const { key, value, rangeEnd, targetUnion, compare, success, failure, txn, changes } = request as Parts;
  return (
    wrongBytes('key', key) ??
    wrongBytes('value', targetUnion?.case === 'value' ? targetUnion.value : value) ??
    wrongBytes('rangeEnd', rangeEnd) ??
    findIn(compare, findWrongBytes) ??
    findIn(success, findInOperation) ??
    findIn(failure, findInOperation) ??
    findIn(changes, findWrongBytes) ??
    findWrongBytes(txn)
  );
}

const findInOperation = (operation: pb.RequestOp | undefined): TypeError | undefined => findWrongBytes(operation?.request?.value);

function findIn<T>(parts: readonly T[] | undefined, find: (part: T) => TypeError | undefined): TypeError | undefined {
  if (!Array.isArray(parts)) return undefined;
  for (const part of parts as readonly T[]) {
    const error = find(part);
    if (error !== undefined) return error;
  }
  return undefined;
}

function wrongBytes(name: string, field: unknown): TypeError | undefined {
  if (field === undefined || holdsBytes(field)) return undefined;
  return new TypeError(`the ${name} in a request must be a Uint8Array, got ${typeNameOf(field)}; encode a string with text.encode`);
}
