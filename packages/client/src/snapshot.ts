// Streams an etcd snapshot (a member's entire state, in etcd's file format) from a server.
import { etcdserverpb as pb } from '@distrokv/proto';
import { LinkedSignal } from './linked-signal.ts';
import { Pool, type PoolOptions } from './pool.ts';

/** Options for {@link snapshot}. */
export interface SnapshotOptions extends PoolOptions {
  /** Cancels the transfer. */
  readonly signal?: AbortSignal;
}

/** Streams an etcd snapshot from one member, without a timeout. */
export async function* snapshot({ signal, ...options }: SnapshotOptions): AsyncGenerator<pb.SnapshotResponse, void, undefined> {
  using pool = new Pool(options);
  yield* streamSnapshot(pool, signal ? { signal } : {}, false);
}

/** See `Client.snapshot`. Among several endpoints, the one that serves it may have to catch up first. */
export async function* linearizableSnapshot(
  pool: Pool,
  signal: AbortSignal | undefined,
  ended: AbortSignal,
): AsyncGenerator<pb.SnapshotResponse, void, undefined> {
  using stop = new LinkedSignal(signal, ended);
  yield* streamSnapshot(pool, { signal: stop.signal }, pool.canFailOver);
}

async function* streamSnapshot(
  pool: Pool,
  call: { readonly signal?: AbortSignal },
  catchesUp: boolean,
): AsyncGenerator<pb.SnapshotResponse, void, undefined> {
  const routed = await pool.openStream(pb.Maintenance.methods.snapshot, call);
  try {
    // A linearizable read returns only once this member has applied all that was committed before it. Its result is not needed.
    if (catchesUp) await pool.callOne(routed.endpoint, pb.Cluster.methods.memberList, { linearizable: true }, 'read', call);
    routed.stream.send({});
    routed.stream.finish();
    yield* routed.stream.responses;
  } catch (error) {
    throw routed.translateError(error);
  } finally {
    routed.end();
  }
}
