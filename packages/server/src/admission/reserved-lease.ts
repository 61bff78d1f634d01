// Lets an etcd client write a key back with the lease that it has read. A key with an expiry of its own reports a
// reserved lease ID, which the state machine does not accept in a put. Such a put is proposed as a transaction that
// members of every version apply alike:
//
//   if the key has the reserved lease, put it with `ignore_lease`; otherwise fail with "lease not found"
import { type CommandResult, type Unguarded, decodeCommand, encodeCommand, isBorrowed, leasesOf } from '@distrokv/mvcc';
import { KEY_EXPIRY_LEASE, type keyspb, etcdserverpb as pb } from '@distrokv/proto';

export function namesReservedLease(command: Unguarded): boolean {
  const txn = isBorrowed(command.request) ? undefined : asTxn(command);
  return txn !== undefined && leasesOf(txn).includes(KEY_EXPIRY_LEASE);
}

/** Proposes the rewritten command, and returns the result that the original would have. */
export async function proposeWithReservedLease(
  command: Unguarded,
  propose: (command: Unguarded) => Promise<CommandResult>,
): Promise<CommandResult> {
  const original = asTxn(command) as pb.TxnRequest;
  const txn = rewrite(original);
  const rewritten: Unguarded =
    command.kind === 'write'
      ? { kind: 'write', request: { ...command.request, request: { txn, changes: command.request.request?.changes ?? [] } } }
      : { kind: 'txn', request: txn };
  // A trial decoding throws if the added transaction exceeds the nesting limit of protobuf. In the log, it would stop every member.
  decodeCommand(encodeCommand(rewritten));
  const response = restore(original, (await propose(rewritten)) as pb.TxnResponse | keyspb.WriteResponse);
  return command.kind === 'put' ? response.responses[0]?.response?.value : response;
}

/** Returns the transaction of a command, in which a put counts as a transaction of one operation. Undefined if it has none. */
export function asTxn({ kind, request }: Unguarded): pb.TxnRequest | undefined {
  if (kind === 'put') return { compare: [], success: [putOp(request)], failure: [] };
  if (kind === 'write') return request.request?.txn;
  return kind === 'txn' ? request : undefined;
}

const putOp = (put: Partial<pb.PutRequest>): pb.RequestOp => ({ request: { case: 'requestPut', value: pb.PutRequest.create(put) } });
const txnOp = (value: pb.TxnRequest): pb.RequestOp => ({ request: { case: 'requestTxn', value } });

function rewrite({ compare, success, failure }: pb.TxnRequest): pb.TxnRequest {
  return { compare, success: success.map(rewriteOp), failure: failure.map(rewriteOp) };
}

function rewriteOp({ request }: pb.RequestOp): pb.RequestOp {
  if (request?.case === 'requestTxn') return txnOp(rewrite(request.value));
  if (request?.case !== 'requestPut' || request.value.lease !== KEY_EXPIRY_LEASE) return { request };
  const { key, lease } = request.value;
  return txnOp({
    compare: [pb.Compare.create({ key, target: pb.CompareTarget.LEASE, targetUnion: { case: 'lease', value: lease } })],
    success: [putOp({ ...request.value, lease: 0n, ignoreLease: true })],
    // The state machine rejects this put with "lease not found", and with it the whole request.
    failure: [putOp({ key, lease })],
  });
}

/** Replaces the response of each transaction that `rewrite` added with that of its put. */
function restore<T extends pb.TxnResponse>({ success, failure }: pb.TxnRequest, outer: T): T {
  const responses = outer.responses.map(({ response }, i): pb.ResponseOp => {
    const request = (outer.succeeded ? success : failure)[i]?.request;
    if (response?.case !== 'responseTxn') return { response };
    if (request?.case !== 'requestTxn') return response.value.responses[0] as pb.ResponseOp;
    return { response: { case: 'responseTxn', value: restore(request.value, response.value) } };
  });
  return { ...outer, responses };
}
