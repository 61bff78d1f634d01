// The storage format of quotas and rate limits, in the `meta` keyspace. packages/mvcc/FORMAT.md specifies the
// bytes.
//
// The usage of a quota changes with nearly every log entry, and one entry may touch many quotas. It is therefore stored
// apart from the limits, in pages that each hold the counters of several quotas, so that an entry writes few records.
import { EMPTY, MAX_VARINT_BYTES, VarintReader, concatBytes, crc32Pure, fromUtf8, utf8, varints, writeVarint } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import type { quotapb } from '@distrokv/proto';
import { hasUser } from '../auth/records.ts';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { type Check, scan } from '../storage/scan.ts';
import { PrefixQuota } from './prefix-quota.ts';

/** Page n holds the usage of the quotas from position `n * QUOTAS_PER_PAGE` on. */
export const QUOTAS_PER_PAGE = 32;

const QUOTA_PREFIX = utf8('quota/');
const PAGE_PREFIX = utf8('quota-usage/');
const RATE_LIMIT_PREFIX = utf8('rate-limit/');

const scratch = new Uint8Array(2 * QUOTAS_PER_PAGE * MAX_VARINT_BYTES);

/** Returns the quotas in prefix order. Throws `StoreError` with code `corrupt` if a record is malformed or missing. */
export function readQuotas(meta: Keyspace, { needsUsage = true }: { readonly needsUsage?: boolean } = {}): PrefixQuota[] {
  let page = new VarintReader(EMPTY);
  return readAll(meta, QUOTA_PREFIX).map(([prefix, record, value], position) => {
    if (position % QUOTAS_PER_PAGE === 0) page = new VarintReader(meta.getSync(pageKey(position / QUOTAS_PER_PAGE)) ?? EMPTY);
    const quota = new PrefixQuota(prefix);
    quota.recordSum = crc32Pure(value, crc32Pure(prefix));
    quota.maxBytes = record.varint();
    quota.maxKeys = record.varint();
    if (!record.done) quota.uncountedFrom = record.take(record.varint());
    quota.bytes = page.varint();
    quota.keys = page.varint();
    if (!record.ok || !record.done || (needsUsage && !page.ok)) throw new StoreError('corrupt', 'failed to decode a stored quota');
    return quota;
  });
}

/** Writes everything but the usage, and updates the checksum of that. */
export function writeQuota({ writer, meta }: StoreKeyspaces, quota: PrefixQuota): void {
  const { prefix, maxBytes, maxKeys, uncountedFrom } = quota;
  const record = uncountedFrom
    ? concatBytes([varints(maxBytes, maxKeys, uncountedFrom.length), uncountedFrom])
    : varints(maxBytes, maxKeys);
  writer.put(meta, concatBytes([QUOTA_PREFIX, prefix]), record);
  quota.recordSum = crc32Pure(record, crc32Pure(prefix));
}

export function deleteQuota({ writer, meta }: StoreKeyspaces, prefix: Uint8Array): void {
  writer.delete(meta, concatBytes([QUOTA_PREFIX, prefix]));
}

/** Encodes one page of the usage of `quotas`. The result is borrowed, and is empty beyond their end. */
export function usagePage(quotas: readonly PrefixQuota[], page: number): Uint8Array {
  const end = Math.min(quotas.length, (page + 1) * QUOTAS_PER_PAGE);
  let at = 0;
  for (let i = page * QUOTAS_PER_PAGE; i < end; i++) {
    const { bytes, keys } = quotas[i] as PrefixQuota;
    at = writeVarint(scratch, writeVarint(scratch, at, bytes), keys);
  }
  return scratch.subarray(0, at);
}

/** Returns the rate limits in the order of their users. Throws `StoreError` with code `corrupt` on a malformed record. */
export function readRateLimits(meta: Keyspace): quotapb.RateLimit[] {
  return readAll(meta, RATE_LIMIT_PREFIX).map(([user, record]) => {
    const [requestsPerSecond, burst] = [record.varint(), record.varint()];
    const limits = record.done
      ? undefined
      : { maxLeases: record.varint(), maxLeaseTtl: record.varint(), maxWatches: record.varint(), maxWriteRate: record.varint() };
    if (!record.ok || !record.done) throw new StoreError('corrupt', 'failed to decode a stored rate limit');
    return { user: fromUtf8(user), requestsPerSecond, burst, limits };
  });
}

export function writeRateLimit({ writer, meta }: StoreKeyspaces, { user, requestsPerSecond, burst, limits }: quotapb.RateLimit): void {
  const others = limits ? [limits.maxLeases, limits.maxLeaseTtl, limits.maxWatches, limits.maxWriteRate] : [];
  writer.put(meta, concatBytes([RATE_LIMIT_PREFIX, utf8(user)]), varints(requestsPerSecond, burst, ...others));
}

export function deleteRateLimit({ writer, meta }: StoreKeyspaces, user: string): void {
  writer.delete(meta, concatBytes([RATE_LIMIT_PREFIX, utf8(user)]));
}

/** Yields the removal of each limit whose user does not exist. */
export function* checkRateLimits({ meta }: StoreKeyspaces): Check {
  for (const { key } of scan(meta, RATE_LIMIT_PREFIX))
    if (!hasUser(meta, fromUtf8(key.subarray(RATE_LIMIT_PREFIX.length)))) yield [meta, key, undefined];
}

const pageKeys: Uint8Array[] = [];

export function pageKey(page: number): Uint8Array {
  return (pageKeys[page] ??= concatBytes([PAGE_PREFIX, varints(page)]));
}

/** Returns the rest of each key that starts with `prefix`, and its value with a reader. */
function readAll(meta: Keyspace, prefix: Uint8Array): [name: Uint8Array, record: VarintReader, value: Uint8Array][] {
  return Array.from(scan(meta, prefix), ({ key, value }) => [new Uint8Array(key.subarray(prefix.length)), new VarintReader(value), value]);
}
