// What the I/O fault sweep runs: a member from its start to its stop, and each command that builds or reads a data
// directory or a backup.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { defined, messageOf, seededRandom } from '@distrokv/base';
import { verifyStore } from '@distrokv/lsm';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig, SECRET_FILE } from '@distrokv/sim/world';
import { type ServerConfig, parseEndpointUrls } from '../../common/config/config.ts';
import { removeTree } from '../../common/files/files.ts';
import { restoreBackup } from '../../operations/backup/restore/point-in-time-restore.ts';
import { rebuildStore } from '../../operations/backup/restore/rebuild.ts';
import { digestStore, hashStoreKeys, readStoreRange } from '../../operations/backup/restore/rebuilt-store.ts';
import { planRestore } from '../../operations/backup/restore/restore-plan.ts';
import { pruneTimeline } from '../../operations/backup/shipping/retention.ts';
import { promoteStandby } from '../../operations/backup/standby/standby-promotion.ts';
import { followBackup } from '../../operations/backup/standby/standby.ts';
import { listTimelines } from '../../operations/backup/target/timelines.ts';
import { etcdSnapshotHash } from '../../operations/etcd-snapshot/hash.ts';
import { restoreEtcdSnapshot } from '../../operations/etcd-snapshot/restore.ts';
import { etcdSnapshotStatus } from '../../operations/etcd-snapshot/status.ts';
import { writeEtcdSnapshot } from '../../operations/etcd-snapshot/write.ts';
import { migrateFromEtcd } from '../../operations/migration/migrate.ts';
import { prepareRepair } from '../../operations/recovery/offline-repair.ts';
import type { OwnServer } from '../../running-server.ts';
import type { Variant } from '../damage/fixture.ts';
import { DATA } from '../damage/site.ts';
import { migrateOptions, sourceOn } from '../migration-fixture.ts';
import { MEMBER, type Process, contentsOf } from './process.ts';

const ALL_KEYS = Uint8Array.of(0);
const HOUR_MS = 3_600_000;
const SNAPSHOT = '/snapshot.db';
const THREE_MEMBERS = 'n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380';
const SINGLE: Variant = { size: 1, truncatesLog: true, crashes: true, hasAuth: false, compacts: false, hasWitness: true };

export interface Command {
  readonly name: string;
  /** The cluster whose first disk and whose backup the command finds. */
  readonly variant: Variant;
  /** Set if the command starts without the cluster's keys. */
  readonly isEmpty?: true;
  /** Set if the command starts a member. */
  readonly isMember?: true;
  /** Set if the member runs beside its peers. The faults are then those of the network instead of the disks. */
  readonly hasPeers?: true;
  /** Limits the faults to these files, if another command covers the rest. */
  readonly paths?: RegExp;
  /** Prepares the disks, without faults. */
  readonly prepare?: (process: Process) => Promise<unknown>;
  /** A result must be the same with and without a fault. */
  readonly run: (process: Process) => Promise<unknown>;
  /** What the operator does once the disk works again. Returns the keys that the member then serves. */
  readonly recover: (process: Process, hasSucceeded: boolean) => Promise<Map<string, string>>;
}

const onProgress = (): Promise<void> => Promise.resolve();
const read: Command['recover'] = (process) => process.read();
const removeData = ({ env }: Process): Promise<void> => removeTree(env.fs, DATA).then(() => env.fs.syncDirectory('/'));

/** Runs the command again, unless it has succeeded. */
const retrying =
  (run: Command['run']): Command['recover'] =>
  async (process, hasSucceeded) => {
    if (!hasSucceeded) await run(process);
    return process.read();
  };

/** A failed restore leaves a directory that a member refuses, or none. It must never leave a part of the keys. */
const restoring =
  (run: Command['run']): Command['recover'] =>
  async (process, hasSucceeded) => {
    if (hasSucceeded) return process.read();
    const hasFiles = process.disk.files().some(({ path }) => path.startsWith(`${DATA}/`));
    const served = hasFiles ? await process.read().catch(() => undefined) : undefined;
    return served ?? removeData(process).then(() => retrying(run)(process, false));
  };

async function repair({ env }: Process): Promise<void> {
  const prepared = await prepareRepair(env, DATA);
  try {
    assert.deepEqual(prepared.plan.losses, [], 'a failed call is not taken for a loss');
    if (prepared.plan.faults.length > 0) await prepared.carryOut();
  } finally {
    await prepared.close();
  }
}

async function restore({ env, place }: Process): Promise<void> {
  await restoreBackup({ env, place, plan: await planRestore(place, {}), member: MEMBER, onProgress });
}

async function rebuild({ env, place }: Process): Promise<void> {
  await rebuildStore({ env, place, plan: await planRestore(place, {}), directory: '/rebuilt', onProgress });
}

async function readBackup(process: Process): Promise<Map<string, string>> {
  await removeTree(process.env.fs, '/rebuilt');
  await rebuild(process);
  return contentsOf((await readStoreRange(process.env, '/rebuilt', ALL_KEYS, ALL_KEYS)).kvs);
}

/** Follows the backup until the standby has reported twice without an error, or for 20 s. */
async function follow({ env, place, logger, said }: Process): Promise<void> {
  const stop = new AbortController();
  let [reports, problem] = [0, 'the standby has not reported'];
  const timer = env.timers.after(20_000, () => stop.abort());
  const onStatus = ({ error }: { readonly error?: string | undefined }): void => {
    if (error !== undefined) said.push((problem = error));
    else if (++reports === 2) stop.abort();
  };
  await followBackup({ env, place, logger, member: MEMBER, signal: stop.signal, onProgress: () => {}, onStatus });
  timer.cancel();
  if (reports === 0) throw new Error(problem);
}

async function promote({ env }: Process): Promise<void> {
  await promoteStandby({ env, dataDirectory: DATA, settingsOf: () => ({ member: MEMBER }) });
}

async function saveSnapshot(process: Process): Promise<void> {
  await process.read();
  await writeEtcdSnapshot({ env: process.env, checkpoint: `${DATA}/db`, path: SNAPSHOT, pause: () => undefined });
  const file = await process.env.fs.open(SNAPSHOT, 'write');
  await file.sync();
  await file.close();
  await removeData(process);
}

async function restoreSnapshot({ env }: Process): Promise<void> {
  await restoreEtcdSnapshot({ env, path: SNAPSHOT, member: MEMBER, onProgress });
}

async function sendSnapshot(server: OwnServer): Promise<void> {
  const blobs: Uint8Array[] = [];
  // A client sees only the text of an error.
  try {
    for await (const { blob } of sourceOn(server.connect('n1')).snapshot()) blobs.push(Buffer.from(blob));
  } catch (error) {
    throw new Error(messageOf(error));
  }
  const hash = blobs.pop();
  assert.deepEqual(createHash('sha256').update(Buffer.concat(blobs)).digest(), hash, 'the snapshot is intact');
}

/** etcd has none. */
async function removeKeyTtls(server: OwnServer): Promise<void> {
  const channel = server.connect('n1');
  const { kvs } = await channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: ALL_KEYS, rangeEnd: ALL_KEYS }));
  for (const { key, value, lease } of kvs) if (lease < 0n) await channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key, value }));
}

/** The member that had the disk stands in for etcd. */
async function migrate(process: Process): Promise<void> {
  const etcd = await process.startPeer('etcd', { ...MEMBER, listenClientUrls: [], listenPeerUrls: [] });
  await etcd.ready;
  const options = migrateOptions(process.env, sourceOn(etcd.connect('etcd')));
  await migrateFromEtcd({ ...options, member: MEMBER, cutsOverNow: true, logger: process.logger });
}

/** Returns the settings of n1. */
async function startPeers(process: Process): Promise<Partial<ServerConfig>> {
  const configOf = (name: string): ServerConfig => ({
    ...hostConfig(name, undefined, THREE_MEMBERS),
    heartbeatMs: 400,
    electionMs: 2000,
    peerSecretFile: SECRET_FILE,
  });
  await Promise.all([...process.peers.keys()].map((name) => process.startPeer(name, configOf(name))));
  return configOf('n1');
}

const REJOIN = {
  initialClusterState: 'existing',
  rejoin: true,
  initialAdvertisePeerUrls: parseEndpointUrls('http://alias:2380', 'peer'),
} as const;

export const COMMANDS: readonly Command[] = [
  {
    name: 'a first start, writes and a stop',
    isMember: true,
    variant: SINGLE,
    isEmpty: true,
    prepare: removeData,
    run: (process) => process.serve({}, (server) => process.write(server)),
    recover: read,
  },
  {
    name: 'a start after a crash, writes, a backup and a stop',
    isMember: true,
    variant: SINGLE,
    run: (process) =>
      process.serve({ backup: { place: process.place, everyMs: HOUR_MS, keepMs: HOUR_MS } }, (server) => process.write(server)),
    recover: read,
  },
  {
    name: '--force-new-cluster',
    isMember: true,
    variant: { ...SINGLE, size: 3 },
    run: (process) => process.serve({ forceNewCluster: true }, onProgress),
    recover: (process) => process.read({ forceNewCluster: true }),
  },
  {
    name: 'a start in a cluster, writes and a stop',
    isMember: true,
    hasPeers: true,
    variant: { ...SINGLE, size: 3 },
    run: async (process) => process.serve(await startPeers(process), (server) => process.write(server)),
    recover: async (process) => process.read(await startPeers(process)),
  },
  {
    name: '--rejoin, a Raft snapshot and a stop',
    isMember: true,
    hasPeers: true,
    variant: { ...SINGLE, size: 3 },
    prepare: removeData,
    run: async (process) => process.serve({ ...(await startPeers(process)), ...REJOIN }, onProgress),
    recover: async (process) => process.read({ ...(await startPeers(process)), ...REJOIN }),
  },
  {
    name: 'a member that serves snapshot save',
    isMember: true,
    paths: /snapshot\.out/,
    variant: SINGLE,
    run: (process) => process.serve({}, sendSnapshot),
    recover: read,
  },
  {
    name: 'migrate',
    variant: SINGLE,
    async prepare(process) {
      await process.serve({}, removeKeyTtls);
      process.peers.set('etcd', process.disk.copy(seededRandom(1)));
      await removeData(process);
    },
    run: migrate,
    recover: retrying(migrate),
  },
  { name: 'a repair of intact files', variant: SINGLE, run: repair, recover: read },
  {
    name: 'a repair from the log',
    variant: { ...SINGLE, truncatesLog: false },
    prepare: async ({ disk }) => {
      const table = disk.files().findLast(({ path }) => /^\/data\/db\/.*\.sst$/.test(path));
      disk.damage(defined(table, 'an SSTable').path, (bytes) => void bytes.fill(0, 0, 8));
    },
    run: repair,
    recover: retrying(repair),
  },
  {
    name: 'lsm verify',
    variant: SINGLE,
    run: async ({ env }) => {
      const [fault] = (await verifyStore(env, `${DATA}/db`)).faults;
      if (fault) throw new Error(`${fault.what}; ${fault.advice}`);
    },
    recover: read,
  },
  { name: 'restore', variant: SINGLE, prepare: removeData, run: restore, recover: restoring(restore) },
  { name: 'restore --follow', variant: SINGLE, prepare: removeData, run: follow, recover: retrying(follow) },
  {
    name: 'backup promote',
    variant: SINGLE,
    prepare: (process) => removeData(process).then(() => follow(process)),
    run: promote,
    recover: retrying((process) => promote(process).catch((error: unknown) => assert.match(messageOf(error), /start a server in it/))),
  },
  {
    name: 'backup verify',
    variant: SINGLE,
    run: (process) =>
      rebuild(process).then(async () => [await hashStoreKeys(process.env, '/rebuilt'), await digestStore(process.env, '/rebuilt')]),
    recover: readBackup,
  },
  {
    name: 'backup list and prune',
    variant: SINGLE,
    run: async ({ place }) => {
      const timelines = await listTimelines(place);
      for (const { id } of timelines) await pruneTimeline(place, id, { keepMs: 0 });
      return timelines.map(({ id, end }) => `${id} ${end.revision}`);
    },
    recover: readBackup,
  },
  { name: 'snapshot restore', variant: SINGLE, prepare: saveSnapshot, run: restoreSnapshot, recover: restoring(restoreSnapshot) },
  {
    name: 'snapshot status and hashkv',
    variant: SINGLE,
    prepare: saveSnapshot,
    run: async ({ env }) => [await etcdSnapshotStatus(env, SNAPSHOT, onProgress), await etcdSnapshotHash(env, SNAPSHOT, 0, onProgress)],
    recover: (process) => retrying(restoreSnapshot)(process, false),
  },
];
