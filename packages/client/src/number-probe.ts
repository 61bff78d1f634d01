// Asks a connection whether the number of a write would reach a member.
//
// The number of a write is its identity: a write session, a slot in that session, and a sequence number. The client sends it in a
// protobuf field that etcd's messages lack, and the members record the write's outcome under it. After a lost response, the client
// asks for that outcome instead of repeating the write (writer.ts).
//
// A proxy that decodes requests, such as etcd's, drops the field. The member would then apply the write without a record, and later
// report that it was not applied. So the client sends a probe, which is an empty transaction with that field. It succeeds as any empty
// transaction does if the field was dropped, and a member that sees the field answers that it has failed.
import { type Channel, GrpcError } from '@distrokv/grpc';
import { NUMBER_PROBE, etcdserverpb as pb, withNumbers } from '@distrokv/proto';
import { isRejection } from './outcome.ts';

const TXN = withNumbers(pb.KV.methods.txn);
const TIMEOUT_MS = 5000;

/** Rejects like `Channel.ready` if there is no conclusive answer. */
export async function probeNumbers(channel: Channel): Promise<boolean> {
  try {
    return !(await channel.unary(TXN, NUMBER_PROBE, { timeoutMs: TIMEOUT_MS })).succeeded;
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    // A member answers the probe before it checks anything, so this rejects a transaction that has lost the field.
    if (isRejection(error, 'read') && error.code !== 'resource-exhausted') return false;
    throw new GrpcError('unavailable', error.message, { neverSent: true, cause: error, connectionFailure: error.connectionFailure });
  }
}
