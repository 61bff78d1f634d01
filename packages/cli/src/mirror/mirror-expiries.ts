// Copies the expiry of keys that have one of their own, for `mirror --switch`. Like leases, expiries are copied only at
// the cutover: changing only a key's expiry (a "touch") creates no revision, so a mirror that follows the source cannot see it.
import { EMPTY } from '@distrokv/base';
import { type Client, KEY_EXPIRY_LEASE, keyspb } from '@distrokv/client';
import { bytes, connect } from '@distrokv/kv';
import { hasKeysService } from '../indexes/index-gate.ts';
import { pairsWithPrefix } from './mirror-pages.ts';

const KEYS_PER_BATCH = 1000;

/** A key that has expired at the source since `revision` is left to the caller, which replays that deletion. */
export async function copyExpiries(source: Client, target: Client, revision: number, signal: AbortSignal): Promise<void> {
  // Only DistroKV has such keys. It marks them with the lease ID `KEY_EXPIRY_LEASE`.
  if (!(await hasKeysService(source))) return;
  // The typed store falls back to leases if the target is etcd.
  await using store = await connect(target);
  const targetKeys = store.space(EMPTY, bytes, bytes);
  // An expiry is either an absolute time or a remaining duration. No time remains for a key that has already expired.
  const touch = (key: Uint8Array, { remainingMs, expiresAtMs }: keyspb.KeyExpiry): Promise<boolean> | undefined =>
    remainingMs === 0 ? undefined : targetKeys.touch(key, expiresAtMs > 0 ? new Date(expiresAtMs) : `${remainingMs}ms`, { signal });
  const copy = async (keys: readonly Uint8Array[]): Promise<void> => {
    const { expiries } = await source.expiries(keys, { signal });
    await Promise.all(keys.flatMap((key, i) => touch(key, expiries[i] ?? keyspb.KeyExpiry.create()) ?? []));
  };
  const batch: Uint8Array[] = [];
  for await (const { key, lease } of pairsWithPrefix(EMPTY, (from, page) =>
    source.get(from, { ...page, keysOnly: true, revision, signal }),
  ))
    if (lease === KEY_EXPIRY_LEASE && batch.push(key) === KEYS_PER_BATCH) await copy(batch.splice(0));
  await copy(batch);
}
