// The small stores that the damage sweep damages. Each has a record of every state part, in several SSTables, and older
// versions that would be harmful if they came back: a deleted user, a revoked permission, authentication still off.
import assert from 'node:assert/strict';
import { defined, fromUtf8, hex, seededRandom, utf8 } from '@distrokv/base';
import type { MemoryFileSystem } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { type AuthRecords, ReplicatedState } from '@distrokv/mvcc';
import { type Method, authpb, keyspb, type mvccpb, etcdserverpb as pb, quotapb } from '@distrokv/proto';
import type { Machine } from '@distrokv/sim/world';
import { followBackup } from '../../operations/backup/standby/standby.ts';
import { removeMarkers } from '../../common/files/data-files.ts';
import { withEngine } from '../../data-dir/offline-engine.ts';
import { readWitness } from '../../data-dir/witness.ts';
import { DATA, ROOT_PASSWORD, Site } from './site.ts';

/** Longer than any run, except for its last step, which waits for the expiry. */
export const TTL_SECONDS = 500;

export interface Variant {
  readonly size: 1 | 3;
  readonly truncatesLog: boolean;
  /** Whether the members lost power with writes that were only in the log, or were stopped. */
  readonly crashes: boolean;
  readonly hasAuth: boolean;
  /** After a history compaction, the history names few keys, and the member merges its SSTables into one. */
  readonly compacts: boolean;
  /** An earlier release leaves no witness. */
  readonly hasWitness: boolean;
  /** The member has no backup, and a log that is large for its segments. A start after a stop then skips most of it. */
  readonly startsQuickly?: boolean;
}

/** The state that the members have acknowledged. */
export interface Acknowledged {
  readonly kvs: readonly mvccpb.KeyValue[];
  readonly revision: number;
  readonly auth: AuthRecords;
  readonly limits: readonly quotapb.RateLimit[];
  readonly quotas: readonly string[];
  readonly leases: readonly bigint[];
}

export interface Fixture {
  readonly variant: Variant;
  readonly disks: readonly MemoryFileSystem[];
  /** The names in each member's store. Its disk can have more, because it has lost the unsynced removals of obsolete files. */
  readonly storeFiles: readonly (readonly string[])[];
  readonly backups: MemoryFileSystem;
  readonly endMs: number;
  readonly acknowledged: Acknowledged;
  /** The revision of each key's last change, which may be a delete. */
  readonly changedAt: ReadonlyMap<string, number>;
  /** The keys whose last change is in no SSTable. */
  readonly unflushed: ReadonlySet<string>;
}

export function nameOf({ size, truncatesLog, crashes, hasAuth, compacts, hasWitness, startsQuickly }: Variant): string {
  const words = [truncatesLog ? 'short log' : 'whole log', crashes ? 'crashed' : 'stopped', hasAuth ? 'auth' : 'open'];
  if (startsQuickly === true) words.push('quick start');
  return [size === 1 ? 'single' : 'three', ...words, ...(compacts ? ['compacted'] : []), ...(hasWitness ? [] : ['no witness'])].join(', ');
}

export async function stateOf(site: Site, machine: Machine): Promise<Acknowledged> {
  const kvs = await site.readAll(machine);
  const { state, auth, rateLimits, quotas, leases } = machine.store;
  return {
    kvs,
    revision: state.revision,
    auth: auth.records(),
    limits: rateLimits.list(),
    quotas: quotas.list().map(({ prefix, maxKeys }) => `${fromUtf8(prefix)} ${maxKeys}`),
    leases: Array.from(leases.all(), ({ id }) => id).sort((a, b) => Number(a - b)),
  };
}

export async function buildFixture(variant: Variant): Promise<Fixture> {
  const site = new Site(variant);
  const writer = new Writer(site, variant.hasAuth);
  for (const phase of [() => writer.create(), () => writer.merge(), () => writer.change()]) {
    await site.start(site.machines, { strictReconfigCheck: false });
    await phase();
    await site.stop();
    for (const { disk } of site.machines) await site.finish(withEngine(site.envOn(disk.fs), `${DATA}/db`, addSkip));
  }
  await site.start(site.machines);
  if (variant.startsQuickly === true) assert.ok(writer.machine.process?.running?.storage.log.hasUnread, 'the start has skipped segments');
  const flushedRevision = writer.machine.store.state.revision;
  await writer.finish();
  if (variant.compacts) await writer.compact();
  const acknowledged = await stateOf(site, writer.machine);
  // The log is truncated, the backup catches up, and the witness is rewritten. Only ticks of the clocks follow it.
  await site.within(11_000, () => false);
  if (variant.size > 1 && variant.hasAuth) await writer.updateWitnesses();
  if (!variant.crashes) await site.stop();
  const disks = site.machines.map(({ disk }) => disk.fs.crash('lost', seededRandom(1)).kill());
  const storeFiles = await Promise.all(site.machines.map(({ disk }) => disk.fs.copy(seededRandom(1)).readDirectory(`${DATA}/db`)));
  const backups = site.backups.copy(seededRandom(1));
  await site.stop().catch(() => {});
  if (!variant.hasWitness) for (const disk of disks) await removeMarkers(disk, DATA, 'WITNESS');
  const { changedAt } = writer;
  const unflushed = new Set([...changedAt].flatMap(([key, at]) => (variant.crashes && at > flushedRevision ? key : [])));
  return { variant, disks, storeFiles, backups, endMs: site.world.time.monotonicMs(), acknowledged, changedAt, unflushed };
}

/** Only a restore makes this record, and a restored member never has the whole log. This one skips no revision. */
async function addSkip(engine: Engine): Promise<void> {
  const { skipped, spaces } = new ReplicatedState(engine);
  if (skipped.sum !== 0) return;
  skipped.set([{ from: 1, to: 2 }]);
  await spaces.writer.commit();
  await engine.flush();
}

/** Returns a site on which the fixture's disks are mounted. No member is running. */
export async function siteOf({ variant, disks, backups, endMs }: Fixture): Promise<Site> {
  const site = new Site({ ...variant, backups: backups.copy(seededRandom(1)) });
  await site.world.time.advance(endMs);
  for (const [i, machine] of site.machines.entries()) site.mount(machine, defined(disks[i], 'a disk'));
  return site;
}

/** Returns the fixture with the disk of a standby that has followed its backup, and was stopped. */
export async function standbyOf(fixture: Fixture, empty: MemoryFileSystem): Promise<Fixture> {
  const site = await siteOf(fixture);
  const stop = new AbortController();
  const member = defined(site.machines[0], 'a machine').config;
  const options = { member, place: site.place, signal: stop.signal, onProgress: () => {}, onStatus: () => stop.abort() };
  await site.finish(followBackup({ ...options, env: site.envOn(empty) }));
  return { ...fixture, disks: [empty], unflushed: new Set() };
}

const { KV, Lease, Auth, Cluster, Maintenance } = pb;

class Writer {
  readonly changedAt: Map<string, number> = new Map();
  readonly #site: Site;
  readonly #hasAuth: boolean;
  readonly #random = seededRandom(1);

  constructor(site: Site, hasAuth: boolean) {
    this.#site = site;
    this.#hasAuth = hasAuth;
  }

  get machine(): Machine {
    return defined(this.#site.machines[0], 'a machine');
  }

  async create(): Promise<void> {
    for (const id of [1n, 2n, 3n]) await this.#call(Lease.methods.leaseGrant, { id, ttl: TTL_SECONDS });
    for (let i = 0; i < 14; i++) await this.#put(`a/${i}`, 600, i % 5 === 0 ? 1n : 0n);
    await this.#put('ended', 10, 3n);
    await this.#expiring('ttl/running', false);
    await this.#call(quotapb.Quotas.methods.setQuota, { prefix: utf8('a/'), maxKeys: 100 });
    const { member } = await this.#call(Cluster.methods.memberAdd, { peerURLs: ['http://gone:2380'], isLearner: true });
    await this.#call(Cluster.methods.memberRemove, { id: member?.id ?? 0n });
    await this.#alarm(pb.AlarmAction.ACTIVATE);
    if (!this.#hasAuth) return;
    for (const name of ['root', 'ada', 'eve']) await this.#call(Auth.methods.userAdd, { name, password: ROOT_PASSWORD });
    await this.#call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
    // The long keys spread the records of access over several blocks, and put one role in a value file.
    for (const [i, name] of ['writer', 'r1', 'r2', 'r3', 'r4', 'r5', 'large'].entries()) {
      await this.#call(Auth.methods.roleAdd, { name });
      await this.#permit(name, this.#text(i === 6 ? 1500 : 900));
    }
    for (const key of ['tenant', 'secret', 'other secret']) await this.#permit('writer', key);
    for (const user of ['ada', 'eve']) await this.#call(Auth.methods.userGrantRole, { user, role: 'writer' });
  }

  async change(): Promise<void> {
    await this.#alarm(pb.AlarmAction.DEACTIVATE);
    for (const i of [1, 5, 12]) await this.#put(`a/${i}`, 600);
    await this.#delete('a/2');
    for (const i of [0, 1]) await this.#put(`large/${i}`, 1500, i === 0 ? 2n : 0n);
    await this.#delete('a/9');
    await this.#call(Lease.methods.leaseRevoke, { id: 3n });
    this.changedAt.set('ended', this.machine.store.state.revision);
    await this.#expiring('ttl/wall', true);
    await this.#call(quotapb.Quotas.methods.setQuota, { prefix: utf8('a/'), maxKeys: 50 });
    await this.#call(keyspb.Keys.methods.openSession, {});
    if (!this.#hasAuth) return;
    await this.#call(Auth.methods.userDelete, { name: 'eve' });
    await this.#call(Auth.methods.roleRevokePermission, { role: 'writer', key: utf8('secret') });
    await this.#permit('large', 'more');
    await this.#call(quotapb.Quotas.methods.setRateLimit, { user: 'ada', requestsPerSecond: 100 });
    await this.#call(Auth.methods.authEnable, {});
    // Only a megabyte of writes gives a user a record of its history usage.
    const token = await this.#site.logIn(this.machine, 'ada');
    await this.#site.call(this.machine, KV.methods.put, { key: utf8('tenant'), value: new Uint8Array(1 << 20) }, token);
    // The log can then be truncated past that entry.
    for (let i = 0; i < 3; i++) await this.#put('tenant', 10);
  }

  async finish(): Promise<void> {
    await this.#put('a/3', 600);
    await this.#put('late/leased', 10, 2n);
    await this.#delete('a/4');
    if (this.#hasAuth) await this.#call(Auth.methods.roleRevokePermission, { role: 'writer', key: utf8('other secret') });
    await this.#expiring('late/ttl', false);
    await this.#put('large/1', 1500);
  }

  /** Leaves one SSTable, so that the next ones do not trigger an LSM compaction. */
  async merge(): Promise<void> {
    await this.#site.within(2000, () => false);
    for (const machine of this.#site.machines) await this.#site.call(machine, Maintenance.methods.defragment, {});
  }

  /**
   * Leaves no entry after the witnesses. If a majority lost such entries from the ends of their logs, nothing could tell
   * that from torn writes (docs/reference/guarantees.md#durability).
   */
  async updateWitnesses(): Promise<void> {
    const isCurrent = async ({ disk, process }: Machine): Promise<boolean> =>
      (await readWitness(disk.fs, DATA, undefined))?.index === process?.running?.storage.log.lastIndex();
    for (let attempt = 0; attempt < 20; attempt++) {
      await this.#permit('writer', 'tenant');
      await this.#site.within(20, () => false);
      if ((await Promise.all(this.#site.machines.map(isCurrent))).every(Boolean)) return;
    }
    throw new Error('the witnesses do not catch up with the logs');
  }

  async compact(): Promise<void> {
    await this.#call(KV.methods.compact, { revision: this.machine.store.state.revision });
  }

  async #call<Request, Response>(method: Method<Request, Response, 'unary'>, request: Partial<Request>): Promise<Response> {
    return this.#site.call(this.machine, method, request, await this.#site.logIn(this.machine));
  }

  #text(bytes: number): string {
    return hex(this.#random.bytes(bytes / 2));
  }

  async #alarm(action: pb.AlarmAction): Promise<void> {
    await this.#call(Maintenance.methods.alarm, { action, memberID: 7n, alarm: pb.AlarmType.NOSPACE });
  }

  async #permit(name: string, key: string): Promise<void> {
    await this.#call(Auth.methods.roleGrantPermission, { name, perm: authpb.Permission.create({ permType: 2, key: utf8(key) }) });
  }

  async #put(key: string, bytes: number, lease = 0n): Promise<void> {
    const { header } = await this.#call(KV.methods.put, { key: utf8(key), value: utf8(this.#text(bytes)), lease });
    this.changedAt.set(key, header?.revision ?? 0);
  }

  async #delete(key: string): Promise<void> {
    this.changedAt.set(key, (await this.#call(KV.methods.deleteRange, { key: utf8(key) })).header?.revision ?? 0);
  }

  async #expiring(key: string, wallClock: boolean): Promise<void> {
    const change = keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.PUT, key: utf8(key), ttlMs: TTL_SECONDS * 1000, wallClock });
    await this.#call(keyspb.Keys.methods.write, { changes: [change] });
    this.changedAt.set(key, this.machine.store.state.revision);
  }
}
