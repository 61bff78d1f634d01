// Every documented way to bring a cluster back, on the remains of one that is lost.
import { type Env, type FileSystem, MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
import type { BackupPlace } from '../common/files/backup-target.ts';
import type { ServerConfig } from '../common/config/config.ts';
import { isDirectory, listDirectory, removeIfExists, removeTree } from '../common/files/files.ts';
import type { RevisionOptions } from '../data-dir/new-history.ts';
import { DirectoryBackupTarget } from '../operations/backup/target/directory-target.ts';
import { restoreBackup } from '../operations/backup/restore/point-in-time-restore.ts';
import { planRestore } from '../operations/backup/restore/restore-plan.ts';
import { promoteStandby } from '../operations/backup/standby/standby-promotion.ts';
import { followBackup } from '../operations/backup/standby/standby.ts';
import { listTimelines } from '../operations/backup/target/timelines.ts';
import { restoreEtcdSnapshot } from '../operations/etcd-snapshot/restore.ts';
import { forceNewCluster } from '../operations/recovery/force-new-cluster.ts';
import { prepareRepair } from '../operations/recovery/offline-repair.ts';
import { BackupFixture } from './backup-fixture.ts';

/** What is left of a cluster. Only the shared backup target has its last writes. */
export interface Remains {
  readonly timeline: string;
  /** The disk of its only member, and of a member that had a peer. */
  readonly loneDisk: MemoryFileSystem;
  readonly survivorDisk: MemoryFileSystem;
  /** The disk of a standby. */
  readonly standbyDisk: MemoryFileSystem;
  readonly snapshot: Uint8Array;
  readonly targetCopy: BackupPlace;
}

interface Attempt extends RevisionOptions {
  readonly remains: Remains;
  readonly place: BackupPlace;
  /** Returns the environment of the command, on a copy of `disk` or on an empty disk. */
  readonly envOn: (disk?: MemoryFileSystem) => Promise<Env>;
}

type Recovery = (attempt: Attempt) => Promise<unknown>;

const member = hostConfig('n1');
const onProgress = async (): Promise<void> => {};

async function writeFile(fs: FileSystem, path: string, bytes: Uint8Array): Promise<void> {
  const file = await fs.open(path, 'create');
  await file.write(bytes, 0);
  await file.close();
}

async function copyOf(from: MemoryFileSystem, path = '/data', to = new MemoryFileSystem()): Promise<MemoryFileSystem> {
  if (!(await isDirectory(from, path))) await writeFile(to, path, await from.readFile(path, 1 << 30));
  else {
    await to.makeDirectory(path);
    for (const name of await listDirectory(from, path)) await copyOf(from, `${path}/${name}`, to);
  }
  return to;
}

const restore: Recovery = async ({ remains, envOn, ...options }) => {
  const plan = await planRestore(options.place, { cluster: remains.timeline });
  await restoreBackup({ ...options, env: await envOn(), member, plan, onProgress });
};

function follow(options: Omit<Attempt, 'remains' | 'envOn'>, env: Env, timeline: string): Promise<unknown> {
  const stop = new AbortController();
  return followBackup({ ...options, env, member, timeline, signal: stop.signal, onProgress() {}, onStatus: () => stop.abort() });
}

/** The recoveries that keep the history. */
export const RESTORES: Readonly<Record<string, Recovery>> = {
  restore,
  'restore from a copy of the target': (attempt) => restore({ ...attempt, place: attempt.remains.targetCopy }),
  async 'snapshot restore'({ remains, envOn, ...options }) {
    const env = await envOn();
    await writeFile(env.fs, '/snapshot.db', remains.snapshot);
    await restoreEtcdSnapshot({ ...options, env, member, path: '/snapshot.db', onProgress });
  },
  follow: async ({ remains, envOn, ...options }) => follow(options, await envOn(remains.standbyDisk), remains.timeline),
  promote: async ({ remains, envOn, ...options }) =>
    promoteStandby({ env: await envOn(remains.standbyDisk), dataDirectory: '/data', settingsOf: () => ({ ...options, member }) }),
};

export const RECOVERIES: Readonly<Record<string, Recovery>> = {
  ...RESTORES,
  async repair({ remains, envOn }) {
    const env = await envOn(remains.loneDisk);
    await removeTree(env.fs, '/data/raft');
    const repair = await prepareRepair(env, '/data');
    await repair.carryOut();
    await repair.close();
  },
  async force({ remains, envOn }) {
    const env = await envOn(remains.survivorDisk);
    // A second loss of quorum requires this.
    await removeIfExists(env.fs, '/data/FORCED');
    await forceNewCluster({ env, logger: silentLogger, config: member });
  },
};

export class Scene {
  readonly fixture: BackupFixture = new BackupFixture();
  #seed = 0;

  /** Runs a cluster, new or on `disk`, until it is lost. `seen` is the last revision that its clients have seen. */
  async live(disk?: MemoryFileSystem): Promise<{ readonly remains: Remains; readonly seen: number }> {
    const t = this.fixture;
    const known = (await listTimelines(t.target)).map(({ id }) => id);
    if (disk) t.members.setDisk('n1', disk);
    t.members.forgetCommittedLog();
    await t.start();
    await t.put('early');
    await t.stop();
    const loneDisk = await copyOf(t.members.diskOf('n1'));
    const timeline = (await listTimelines(t.target)).find(({ id }) => !known.includes(id))?.id ?? '';
    const targetCopy = new DirectoryBackupTarget(this.#envOn(await copyOf(t.env.fs, '/backup')), '/backup');
    const standbyDisk = new MemoryFileSystem();
    await t.waitFor(follow({ place: t.target }, this.#envOn(standbyDisk), timeline));

    await t.start();
    const snapshot = await t.waitFor(this.#saveSnapshot());
    const { member: peer } = await t.waitFor(t.send(pb.Cluster.methods.memberAdd, { peerURLs: ['http://n2:2380'], isLearner: true }));
    const survivorDisk = await copyOf(t.members.diskOf('n1'));
    await t.waitFor(t.send(pb.Cluster.methods.memberRemove, { id: peer?.id ?? 0n }));
    const seen = await t.put('late');
    await t.stop();
    return { remains: { timeline, loneDisk, survivorDisk, standbyDisk, snapshot, targetCopy }, seen };
  }

  /** Returns the disk of the recovered member, and leaves the remains unchanged. */
  async recover(run: Recovery, remains: Remains, options: RevisionOptions = {}): Promise<MemoryFileSystem> {
    let disk = new MemoryFileSystem();
    const envOn = async (from?: MemoryFileSystem): Promise<Env> => this.#envOn((disk = from ? await copyOf(from) : disk));
    await this.fixture.waitFor(run({ ...options, remains, place: this.fixture.target, envOn }));
    return disk;
  }

  /** Runs a member on `disk`, without a backup, for the duration of `use`. */
  async serve<T>(disk: MemoryFileSystem, use: () => Promise<T>, settings: Partial<ServerConfig> = {}): Promise<T> {
    const t = this.fixture;
    t.members.setDisk('n1', disk);
    t.members.forgetCommittedLog();
    await t.launch({}, 'n1', { backup: undefined, ...settings });
    try {
      return await use();
    } finally {
      await t.stop();
    }
  }

  #envOn(fs: MemoryFileSystem): Env {
    return createMemoryEnv({ seed: ++this.#seed, fs, time: this.fixture.members.time });
  }

  async #saveSnapshot(): Promise<Uint8Array> {
    const channel = this.fixture.members.channel('n1');
    const stream = channel.stream(pb.Maintenance.methods.snapshot);
    stream.send({});
    stream.finish();
    const blobs: Uint8Array[] = [];
    for await (const { blob } of stream.responses) blobs.push(Uint8Array.from(blob));
    channel.close();
    return Buffer.concat(blobs);
  }
}
