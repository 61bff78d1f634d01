// Streams an etcd snapshot (a member's entire state, in etcd's file format) from a server.
import { etcdserverpb as pb } from '@distrokv/proto';
import { LinkedSignal } from './linked-signal.ts';
import { Pool, type PoolOptions } from './pool.ts';

/** Options for {@link snapshot}. */
export interface SnapshotOptions extends PoolOptions {
  /** Cancels the transfer. */
  readonly signal?: AbortSignal;
}

/**
 * Streams an etcd snapshot from one member, like `etcdctl snapshot save`. Concatenate the `blob` of each chunk to get
 * the file.
 *
 * `remainingBytes` counts the bytes after a chunk, excluding the hash in the final chunk. The first chunk can take a
 * long time, and the transfer has no timeout.
 *
 * @throws {@link ClientError} if the transfer fails. It cannot be resumed, so discard the partial file.
 * @example
 * ```ts
 * import { open } from 'node:fs/promises';
 * import { snapshot } from 'distrokv';
 *
 * const file = await open('backup.db', 'w');
 * for await (const { blob } of snapshot({ endpoints: ['127.0.0.1:2379'] })) await file.appendFile(blob);
 * await file.close();
 * ```
 */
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
