// The calls of DistroKV's Keys service: counters, and keys that expire without a lease.
import { keyspb } from '@distrokv/proto';
import { type BytesLike, toBytes } from './key-range.ts';
import type { CallOptions, Pool } from './pool.ts';
import { CHANGES, type Writer } from './writer.ts';

/**
 * Calls for counters and per-key expiry. They are DistroKV extensions: against etcd they reject with a
 * {@link ClientError} whose code is `refused` and whose status is `unimplemented`.
 */
export interface KeyChanges {
  /**
   * Atomically puts, increments and touches keys, optionally under the conditions of a transaction.
   *
   * @throws {@link ClientError} with the same codes as {@link Client.put}. The status is `failed-precondition` while a
   * member may run a version without this call.
   */
  write(request: Partial<keyspb.WriteRequest>, options?: CallOptions): Promise<keyspb.WriteResponse>;
  /** Returns the expiry that {@link KeyChanges.write} has given to each of up to 4096 keys. */
  expiries(keys: readonly BytesLike[], options?: CallOptions): Promise<keyspb.ExpiriesResponse>;
  /**
   * Reads the values of up to 4096 keys at one revision. If they exceed a few MiB, the response covers only the first keys, at
   * least one, and the caller must ask for the rest at the same revision.
   *
   * @internal
   */
  values(request: keyspb.ValuesRequest, options?: CallOptions): Promise<keyspb.ValuesResponse>;
}

export function createKeyChanges(pool: Pool, writer: Writer): KeyChanges {
  const { expiries, values } = keyspb.Keys.methods;
  return {
    write: ({ txn, changes = [] }, options = {}) => writer.write(CHANGES, { txn, changes }, options),
    expiries: (keys, options = {}) => pool.call(expiries, { keys: keys.map(toBytes) }, 'read', options),
    values: (request, options = {}) => pool.call(values, request, 'read', options),
  };
}
