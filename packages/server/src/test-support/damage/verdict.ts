// The three ways in which a run of the damage sweep may end. Each function fails unless the run ended in its way.
import assert from 'node:assert/strict';
import { compareBytes, crc32Pure, fromUtf8, hex, utf8 } from '@distrokv/base';
import { MemoryFileSystem } from '@distrokv/env';
import { LOST_EXPIRY_SECONDS, type PartName } from '@distrokv/mvcc';
import { type authpb, type mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import type { Machine } from '@distrokv/sim/world';
import { rebuildStore } from '../../operations/backup/restore/rebuild.ts';
import { readStoreRange } from '../../operations/backup/restore/rebuilt-store.ts';
import { planRestore } from '../../operations/backup/restore/restore-plan.ts';
import { dataFilesWhere, dataPath } from '../../common/files/data-files.ts';
import { ServerError } from '../../common/errors.ts';
import type { Loss } from '../../data-dir/losses.ts';
import { timelineIdOf } from '../../data-dir/timeline-record.ts';
import { type Acknowledged, type Fixture, TTL_SECONDS, stateOf } from './fixture.ts';
import { DATA, ROOT_PASSWORD, type Site } from './site.ts';
import type { Damage } from './units.ts';

export type Outcome = 'served' | 'named' | 'refused';

const ALL_KEYS = Uint8Array.of(0);
const NEXT_STEP = /run "distrokv |--rejoin|restore |replace its contents|start the version|remove \/|remove the directory|choose a new/;

const linesOf = (kvs: readonly mvccpb.KeyValue[]): Map<string, string> =>
  new Map(kvs.map(({ key, value, modRevision, lease }) => [fromUtf8(key), `${crc32Pure(value)} at ${modRevision}, lease ${lease}`]));

/** The member serves everything that was acknowledged. */
export async function expectServed(site: Site, machine: Machine, { acknowledged }: Fixture): Promise<void> {
  const comparable = ({ kvs, auth, limits, quotas, leases }: Acknowledged): unknown => ({
    kvs: linesOf(kvs),
    auth: accessOf(auth),
    limits,
    quotas,
    leases,
  });
  const served = await stateOf(site, machine);
  assert.deepEqual(comparable(served), comparable(acknowledged));
  assert.ok(served.revision >= acknowledged.revision, 'the revision has not gone back');
}

/** Lists what each user may do, and with which password. */
function accessOf({ enabled, users, roles }: Acknowledged['auth']): string[] {
  const rightsOf = (role: string): authpb.Permission[] => [...(roles.find(({ name }) => fromUtf8(name) === role)?.keyPermission ?? [])];
  const grants = users.flatMap(({ name, password, roles: own }) =>
    ['log in', ...own, ...own.flatMap(rightsOf).map(({ key }) => crc32Pure(key))].map(
      (right) => `${fromUtf8(name)} ${hex(password)} ${right}`,
    ),
  );
  return enabled ? grants : ['anybody', ...grants];
}

/** The member serves the rest, and `losses` covers what is missing, which is no more than the damage accounts for. */
export async function expectNamed(
  site: Site,
  machine: Machine,
  fixture: Fixture,
  damages: readonly Damage[],
  losses: readonly Loss[],
): Promise<void> {
  const { acknowledged, variant } = fixture;
  const isLocked = losses.some(({ kind }) => kind === 'access');
  const { auth, rateLimits } = machine.store;
  const allowed = accessOf(acknowledged.auth);
  if (isLocked) await unlock(site, machine, variant.hasAuth || !variant.hasWitness);
  else {
    assert.deepEqual(accessOf(auth.records()), allowed, 'access is as it was');
    assert.deepEqual(rateLimits.list(), acknowledged.limits, 'the limits of users are as they were');
  }
  const served = await stateOf(site, machine);
  const [before, after] = [linesOf(acknowledged.kvs), linesOf(served.kvs)];
  for (const key of new Set([...before.keys(), ...after.keys()])) {
    if (before.get(key) === after.get(key)) continue;
    assert.ok(
      losses.some((loss) => covers(loss, key, fixture)),
      `the loss of ${key} is named`,
    );
    assert.ok(
      damages.some((damage) => mayDestroy(damage, key, fixture)),
      `${key} is served, because it was not damaged`,
    );
  }
  const isNamed = (part: PartName): boolean =>
    losses.some((loss) => (loss.kind === 'part' && loss.part === part) || ['log', 'position'].includes(loss.kind));
  if (served.quotas.join() !== acknowledged.quotas.join()) assert.ok(isNamed('quotas'), 'the loss of a quota is named');
  if (served.leases.join() !== acknowledged.leases.join())
    assert.ok(isNamed('leases') || isNamed('keys') || losses.some(({ kind }) => kind === 'expiry'), 'the change of a lease is named');
  expectNewHistory(machine, fixture);
  await expectBackup(
    site,
    machine,
    losses.some(({ kind }) => kind === 'timeline'),
  );
  expectDeadlines(machine, served.kvs);
  // Waiting is the most expensive part of a run, so it is left to those that may have lost a lease, a deadline or a clock.
  if (losses.some(({ kind }) => kind === 'part')) await expectExpiry(site, machine);
}

function covers(loss: Loss, key: string, { changedAt }: Fixture): boolean {
  const bytes = utf8(key);
  if (loss.kind === 'key') return fromUtf8(loss.key) === key;
  if (loss.kind === 'keys') return compareBytes(loss.first ?? bytes, bytes) <= 0 && compareBytes(bytes, loss.last ?? bytes) <= 0;
  return loss.kind === 'manifest' || ('afterRevision' in loss && (changedAt.get(key) ?? 0) > loss.afterRevision);
}

function mayDestroy({ kind, records }: Damage, key: string, { unflushed, acknowledged }: Fixture): boolean {
  if (records.some((record) => record.keyspace === 'kv' && fromUtf8(record.key) === key)) return true;
  // These keys are replayed from the log, which takes the log and the store's state.
  if (unflushed.has(key)) return kind === 'log' || records.length > 0;
  return kind === 'manifest' && !acknowledged.kvs.some((kv) => fromUtf8(kv.key) === key);
}

/** Nobody gets in, until the operator follows the documented way back in. */
async function unlock(site: Site, machine: Machine, mayBeLocked: boolean): Promise<void> {
  assert.ok(mayBeLocked, 'a store that is known to have been open stays open');
  await assert.rejects(site.call(machine, pb.KV.methods.range, { key: utf8('a/0') }), /user name is empty/);
  for (const name of ['root', 'ada', 'eve'])
    for (const password of ['', ROOT_PASSWORD]) await assert.rejects(site.logIn(machine, name, password), /authentication failed/);
  await site.stop([machine]);
  machine.files.set('/password', ROOT_PASSWORD);
  assert.ok(await site.start([machine], { rootPasswordFile: '/password' }), 'the member starts with --root-password-file');
}

/** No revision that clients have seen is used again, and no watcher resumes. */
export function expectNewHistory({ store }: Machine, { acknowledged }: Fixture): void {
  assert.ok(store.state.compactRevision > acknowledged.revision, 'the revision has risen, and the history counts as compacted');
}

/** A restore of the latest state gives what the member serves, including a new write. */
export async function expectBackup(site: Site, machine: Machine, namesTimeline = false): Promise<void> {
  await site.put(machine, 'after the recovery');
  if (!site.hasBackup) return;
  await site.within(12_000, () => false);
  const env = site.envOn(new MemoryFileSystem());
  const plan = await site.finish(planRestore(site.place, namesTimeline ? { cluster: timelineIdOf(machine.store) } : {}));
  await site.finish(rebuildStore({ env, place: site.place, plan, directory: '/db', onProgress: () => Promise.resolve() }));
  const { kvs } = await site.finish(readStoreRange(env, '/db', ALL_KEYS, ALL_KEYS));
  const values = (all: readonly mvccpb.KeyValue[]): unknown => linesOf(all.map((kv) => ({ ...kv, lease: 0n })));
  assert.deepEqual(values(kvs), values(await site.readAll(machine)), 'the backup restores what the member serves');
}

const mustExpire = ({ key, lease }: mvccpb.KeyValue): boolean => lease !== 0n || /ttl/.test(fromUtf8(key));

function expectDeadlines({ store }: Machine, kvs: readonly mvccpb.KeyValue[]): void {
  for (const { key, lease } of kvs.filter(mustExpire))
    assert.ok(store.leases.get(lease) ?? store.expiries.get(key), `${fromUtf8(key)} expires`);
}

/** Waits for the longest TTL. Only the member's own timers run meanwhile. */
async function expectExpiry(site: Site, machine: Machine): Promise<void> {
  await site.stop([machine]);
  const settings = { backup: undefined, corruptCheckMs: 0, heartbeatMs: 5000, electionMs: 50_000 };
  assert.ok(await site.start([machine], settings), 'the member restarts');
  await site.world.time.advance((Math.max(TTL_SECONDS, LOST_EXPIRY_SECONDS) + 60) * 1000);
  const { kvs, leases } = await stateOf(site, machine);
  const left = kvs.filter(mustExpire).map(({ key }) => fromUtf8(key));
  assert.deepEqual([left, leases], [[], []], 'every lease and TTL ends');
}

/** The error names a file or a directory of the member, and what to do. */
export function expectRefusal(error: unknown): void {
  if (!(error instanceof ServerError)) throw error;
  assert.ok(error.message.includes(DATA), `the refusal names its cause: ${error.message}`);
  assert.match(error.message, NEXT_STEP, 'the refusal names the next step');
}

/** Returns the checksums of the files that match, by path. Scratch files do not count. */
export async function fingerprint(disk: MemoryFileSystem, pattern: RegExp = /./): Promise<Map<string, number>> {
  const scratch = dataFilesWhere(({ kind }) => kind === 'scratch').map((name) => dataPath(DATA, name));
  const files = disk.files().filter(({ path }) => pattern.test(path) && !scratch.some((start) => path.startsWith(start)));
  // A file with an unreadable sector is represented by its size.
  const checksumOf = ({ path, bytes }: (typeof files)[number]): Promise<number> =>
    disk.readFile(path, Infinity).then(crc32Pure, () => bytes);
  return new Map(await Promise.all(files.map(async (file) => [file.path, await checksumOf(file)] as const)));
}
