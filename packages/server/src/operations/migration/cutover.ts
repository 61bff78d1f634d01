// The last step of a migration: completes the leases, and confirms that no client has changed etcd meanwhile.
//
// The "fence" is a CORRUPT alarm that `distrokv migrate --fence` raises, under which etcd applies no writes. A fenced etcd is
// frozen, so every member of the new cluster reads the same final state without talking to the others. A member of etcd can
// list the alarm and still apply writes, so the fence is tested before and after that state is read.
//
// Without a fence, leases go on expiring. Their deletions are applied, and any other change fails the cutover.
import { quote } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { FollowedStore } from '@distrokv/mvcc';
import type { mvccpb } from '@distrokv/proto';
import type { ChangeFeed } from './change-feed.ts';
import { copyCompaction } from './compare.ts';
import { type EtcdSource, type EtcdStatus, MigrationError, differs } from './etcd-source.ts';
import { finalTtls, readTtls } from './leases.ts';

/** How long an etcd without a fence must go without a client's write. */
const QUIET_MS = 1000;

/** etcd counts every change to a user, a password or a role in its auth revision. */
export function hasSameAuth(store: FollowedStore, { auth }: EtcdStatus): boolean {
  return store.auth.revision === auth.authRevision && store.auth.isOn === auth.enabled;
}

/**
 * Completes a store that has caught up with a fenced etcd. Returns false if it has to catch up again first. Throws
 * `MigrationError` with code `differs`.
 */
export async function cutOverFenced(source: EtcdSource, store: FollowedStore): Promise<boolean> {
  const before = await source.testFence();
  const ttls = await finalTtls(store, source);
  await copyCompaction(store, source);
  const status = await source.status();
  const after = await source.testFence();
  const { revision } = store.state;
  if (!status.isFenced || status.revision !== revision || !hasSameAuth(store, status)) return false;
  if ([...after].some(([member, reached]) => before.get(member) !== reached)) return false;
  for (const [member, reached] of after)
    if (reached !== revision) throw differs(`its member ${member} is at revision ${reached}, and the copy at ${revision}`);
  await store.setLeases(ttls);
  return true;
}

/** Like `cutOverFenced`, for an etcd whose clients should be gone. Throws `MigrationError` with code `modified`. */
export async function cutOverUnfenced(env: Env, source: EtcdSource, feed: ChangeFeed, store: FollowedStore): Promise<boolean> {
  const ttls = await finalTtls(store, source);
  await env.timers.sleep(QUIET_MS);
  // The leases are listed before the revision is read, so that the keys of each ended lease are deleted by that revision.
  const ids = await source.leaseIds();
  const after = await source.status();
  /** Maps each lease to the first change that its expiry would explain. The changes under 0 cannot be an expiry. */
  const changes = new Map<bigint, mvccpb.KeyValue>();
  const outcome = await feed.advance(store, after.revision, (kv, lease) => changes.set(lease, changes.get(lease) ?? kv));
  if (after.isFenced) return false;
  // A change was a client's write unless its lease has really ended.
  const surviving = await readTtls(source, [...changes.keys()]);
  for (const [lease, { key, modRevision }] of changes)
    if (lease === 0n || surviving.has(lease)) throw modified(`key ${quote(key)}, revision ${modRevision}`);
  for (const id of ids) if (!ttls.has(id)) throw modified(`lease ${id.toString(16)} was granted`);
  if (!hasSameAuth(store, after)) throw modified('users or roles');
  if (outcome !== 'reached') return false;
  const remaining = new Set(ids.filter((id) => !changes.has(id)));
  await copyCompaction(store, source);
  await store.setLeases(new Map([...ttls].filter(([id]) => remaining.has(id))));
  return true;
}

function modified(change: string): MigrationError {
  return new MigrationError(
    'modified',
    `etcd was modified during the cutover (${change}): disconnect its clients and run this command again`,
  );
}
