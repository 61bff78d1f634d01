// Queries what uses a member's memory and storage, and who keeps a cluster busy.
// This is a DistroKV extension that etcd does not implement.
import { usage } from '@distrokv/proto';
import { type BytesLike, toBytes } from './key-range.ts';
import { type CallOptions, Pool, type PoolOptions } from './pool.ts';

/** Returns a breakdown of one member's memory usage, on a temporary connection. */
export async function memoryOf(endpoint: string, options: PoolOptions): Promise<usage.MemoryResponse> {
  using pool = new Pool(options);
  return await pool.callOne(endpoint, usage.Usage.methods.memory, {}, 'read', {});
}

/** Returns an estimate of the live data and the history in one member's store, on a temporary connection. */
export async function storageOf(endpoint: string, options: PoolOptions): Promise<usage.StorageResponse> {
  using pool = new Pool(options);
  return await pool.callOne(endpoint, usage.Usage.methods.storage, {}, 'read', {});
}

/** Returns the digest of one member's state after a log entry, or 0 if the member does not know it. */
export async function digestAt(endpoint: string, entry: usage.DigestRequest, options: PoolOptions): Promise<number> {
  using pool = new Pool(options);
  return (await pool.callOne(endpoint, usage.Usage.methods.digest, entry, 'read', {})).digest;
}

/** Options for {@link UsageReports.prefixUsage}. */
export interface PrefixUsageOptions extends CallOptions {
  /**
   * The separator that ends a folder name.
   *
   * @defaultValue `'/'`
   */
  readonly delimiter?: BytesLike;
  /**
   * The maximum number of rows in each list of the response.
   *
   * @defaultValue `100` folders for `prefixUsage`, and `10` clients and folders for `traffic`
   */
  readonly limit?: number;
}

/** Options for {@link UsageReports.traffic}. */
export interface TrafficOptions extends PrefixUsageOptions {
  /**
   * Report clients without a user by connection instead of by host.
   *
   * @defaultValue `false`
   */
  readonly byConnection?: boolean;
}

/**
 * Reports on who and what uses a cluster. They are DistroKV extensions: against etcd or an older version they reject
 * with a {@link ClientError} whose code is `refused` and whose status is `unimplemented`.
 */
export interface UsageReports {
  /**
   * Returns the keys, live bytes and history bytes of each folder under `prefix`, largest first. Large folders are
   * estimated from a sample, and marked as such. Keys that the user may not read are skipped.
   *
   * @example
   * ```ts
   * const { folders } = await client.prefixUsage('tenants/');
   * for (const { prefix, liveBytes } of folders) console.log(Buffer.from(prefix).toString(), liveBytes);
   * ```
   */
  prefixUsage(prefix: BytesLike, options?: PrefixUsageOptions): Promise<usage.PrefixesResponse>;
  /**
   * Returns the clients and folders with the most requests for keys under `prefix` in the last few seconds, across all
   * members. A user without the root role gets only its own requests.
   */
  traffic(prefix: BytesLike, options?: TrafficOptions): Promise<usage.TrafficResponse>;
}

export function createUsageReports(pool: Pool): UsageReports {
  const { prefixes, traffic } = usage.Usage.methods;
  const levelOf = (prefix: BytesLike, { delimiter = '', limit = 0 }: PrefixUsageOptions): usage.PrefixesRequest => ({
    prefix: toBytes(prefix),
    delimiter: toBytes(delimiter),
    limit,
  });
  return {
    prefixUsage: (prefix, options = {}) => pool.call(prefixes, levelOf(prefix, options), 'read', options),
    traffic: (prefix, options = {}) =>
      pool.call(traffic, { ...levelOf(prefix, options), byConnection: options.byConnection ?? false }, 'read', options),
  };
}
