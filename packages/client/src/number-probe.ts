// Asks a connection whether the number of a write would reach a member. A proxy that decodes requests, such as etcd's,
// drops the field. The member would then apply the write without a record, and later report that it was not applied.
import { type Channel, GrpcError } from '@distrokv/grpc';
import { NUMBER_PROBE, etcdserverpb as pb, withNumbers } from '@distrokv/proto';
import { isRejection } from './outcome.ts';

const TXN = withNumbers(pb.KV.methods.txn);
const TIMEOUT_MS = 5000;
/** How members of feature levels 5 and 6 answer the probe. They have seen the field too. */
const MALFORMED = 'the number of the write is malformed';

/** Rejects like `Channel.ready` if there is no conclusive answer. */
export async function probeNumbers(channel: Channel): Promise<boolean> {
  try {
    return !(await channel.unary(TXN, NUMBER_PROBE, { timeoutMs: TIMEOUT_MS })).succeeded;
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    if (error.message.includes(MALFORMED)) return true;
    // A member answers the probe before it checks anything, so this rejects a transaction that has lost the field.
    if (isRejection(error, 'read') && error.code !== 'resource-exhausted') return false;
    throw new GrpcError('unavailable', error.message, { neverSent: true, cause: error, connectionFailure: error.connectionFailure });
  }
}
