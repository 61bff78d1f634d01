// Checks the keys and values of a write that the caller has built. Protobuf would encode a string as zeros, and an object as nothing.
import { holdsBytes, typeNameOf } from '@distrokv/base';
import type { keyspb, etcdserverpb as pb } from '@distrokv/proto';

/** The fields of any write that hold bytes or lead to them. */
type Parts = Partial<Pick<pb.PutRequest, 'key' | 'value'> & Pick<pb.DeleteRangeRequest, 'rangeEnd'> & pb.TxnRequest & keyspb.WriteRequest>;

/** Returns the error for the first key or value that is not a byte array. */
export function findWrongBytes(request: unknown): TypeError | undefined {
  if (typeof request !== 'object' || request === null) return undefined;
  const { key, value, rangeEnd, txn, changes } = request as Parts;
  let error = wrongBytes('key', key) ?? wrongBytes('value', value) ?? wrongBytes('rangeEnd', rangeEnd) ?? findInTxn(request);
  if (Array.isArray(changes)) for (const each of changes as readonly keyspb.KeyChange[]) error ??= findInChange(each);
  return error ?? findWrongBytes(txn);
}

/** A worker's transaction has hundreds of parts. Each kind has its own code, so that V8 sees one shape at each access. */
function findInTxn({ compare, success, failure }: Partial<pb.TxnRequest>): TypeError | undefined {
  let error: TypeError | undefined;
  if (Array.isArray(compare)) for (const each of compare as readonly pb.Compare[]) error ??= findInCompare(each);
  if (Array.isArray(success)) for (const each of success as readonly pb.RequestOp[]) error ??= findInOperation(each);
  if (Array.isArray(failure)) for (const each of failure as readonly pb.RequestOp[]) error ??= findInOperation(each);
  return error;
}

function findInCompare(compare: pb.Compare | undefined): TypeError | undefined {
  const value = compare?.targetUnion?.case === 'value' ? compare.targetUnion.value : undefined;
  return wrongBytes('key', compare?.key) ?? wrongBytes('value', value) ?? wrongBytes('rangeEnd', compare?.rangeEnd);
}

function findInChange(change: keyspb.KeyChange | undefined): TypeError | undefined {
  return wrongBytes('key', change?.key) ?? wrongBytes('value', change?.value);
}

function findInOperation(operation: pb.RequestOp | undefined): TypeError | undefined {
  const request = operation?.request;
  if (!request?.value) return undefined;
  if (request.case === 'requestTxn') return findInTxn(request.value);
  if (request.case === 'requestPut') return wrongBytes('key', request.value.key) ?? wrongBytes('value', request.value.value);
  return wrongBytes('key', request.value.key) ?? wrongBytes('rangeEnd', request.value.rangeEnd);
}

function wrongBytes(name: string, field: unknown): TypeError | undefined {
  if (field instanceof Uint8Array || field === undefined || holdsBytes(field)) return undefined;
  return new TypeError(
    `the ${name} in a request must be a Uint8Array, got ${typeNameOf(field)}; encode a string with text.encode, and other data with json().encode`,
  );
}
