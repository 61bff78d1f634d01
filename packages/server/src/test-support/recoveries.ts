// Every documented way to bring a cluster back, on the remains of one that is lost.
import { type Env, type FileSystem, type Logger, MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
import type { BackupPlace } from '../common/backup-target.ts';
import { isDirectory, listDirectory, removeIfExists, removeTree } from '../common/files.ts';
import { clockRevision } from '../data-dir/new-history.ts';
import { DirectoryBackupTarget } from '../operations/backup/directory-target.ts';
import { previewRevision, restoreBackup } from '../operations/backup/point-in-time-restore.ts';
import { planRestore } from '../operations/backup/restore-plan.ts';
import { promoteStandby } from '../operations/backup/standby-promotion.ts';
import { followBackup } from '../operations/backup/standby.ts';
import { listTimelines } from '../operations/backup/timelines.ts';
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

interface Attempt {
  readonly remains: Remains;
  readonly place: BackupPlace;
  readonly bumpRevision: number;
  readonly logger: Logger;
  /** Returns the environment of the command, on a copy of `disk` or on an empty disk. */
  readonly envOn: (disk?: MemoryFileSystem) => Promise<Env>;
}

/** Returns the revision at which the cluster continues. */
type Run = (attempt: Attempt) => Promise<number>;

interface Recovery {
  readonly run: Run;
  readonly takesBump?: true;
  /** Whether it reads a target to which every cluster has backed up. */
  readonly knowsSuccessor?: true;
}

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

const restore: Run = async ({ remains, envOn, ...options }) => {
  const plan = await planRestore(options.place, { cluster: remains.timeline });
  return (await restoreBackup({ ...options, env: await envOn(), member, plan, onProgress })).revision;
};

async function follow(options: Pick<Attempt, 'place' | 'bumpRevision' | 'logger'>, env: Env, timeline: string): Promise<number> {
  const stop = new AbortController();
  const onStatus = (): void => stop.abort();
  return (await followBackup({ ...options, env, member, timeline, signal: stop.signal, onProgress() {}, onStatus })).revision;
}

type Name = 'repair' | 'force' | 'restore' | 'restore from a copy of the target' | 'dry run' | 'snapshot restore' | 'follow' | 'promote';

export const RECOVERIES: Readonly<Record<Name, Recovery>> = {
  repair: {
    async run({ remains, envOn, logger }) {
      const env = await envOn(remains.loneDisk);
      await removeTree(env.fs, '/data/raft');
      const repair = await prepareRepair(env, '/data');
      if (repair.plan.revisionWarning !== undefined) logger.warn(repair.plan.revisionWarning);
      await repair.carryOut();
      await repair.close();
      return repair.plan.raisedRevision ?? 0;
    },
  },
  force: {
    async run({ remains, envOn, logger: outer }) {
      let revision = 0;
      const warn: Logger['warn'] = (message, fields) => {
        outer.warn(message);
        revision = Number(fields?.['new_revision'] ?? revision);
      };
      const logger = { ...silentLogger, warn };
      const env = await envOn(remains.survivorDisk);
      // A second loss of quorum requires this.
      await removeIfExists(env.fs, '/data/FORCED');
      await forceNewCluster({ env, logger, config: member });
      return revision;
    },
  },
  restore: { takesBump: true, knowsSuccessor: true, run: restore },
  'restore from a copy of the target': { takesBump: true, run: (attempt) => restore({ ...attempt, place: attempt.remains.targetCopy }) },
  'dry run': {
    takesBump: true,
    knowsSuccessor: true,
    async run({ remains, envOn, ...options }) {
      const plan = await planRestore(options.place, { cluster: remains.timeline });
      await previewRevision({ ...options, env: await envOn(), plan });
      return plan.end.revision + options.bumpRevision;
    },
  },
  'snapshot restore': {
    takesBump: true,
    async run({ remains, envOn, ...options }) {
      const env = await envOn();
      await writeFile(env.fs, '/snapshot.db', remains.snapshot);
      return (await restoreEtcdSnapshot({ ...options, env, member, path: '/snapshot.db', onProgress })).revision;
    },
  },
  follow: {
    takesBump: true,
    knowsSuccessor: true,
    run: async ({ remains, envOn, ...options }) => follow(options, await envOn(remains.standbyDisk), remains.timeline),
  },
  promote: {
    takesBump: true,
    async run({ remains, envOn, bumpRevision, logger }) {
      const options = { env: await envOn(remains.standbyDisk), dataDirectory: '/data', logger };
      return (await promoteStandby({ ...options, settingsOf: () => ({ member, bumpRevision }) })).revision;
    },
  },
};

export class Scene {
  readonly #fixture = new BackupFixture();
  #seed = 0;

  get clockRevision(): number {
    return clockRevision(this.#fixture.env);
  }

  async sleepUntil(wallMs: number): Promise<void> {
    const { members, env } = this.#fixture;
    await members.time.advance(Math.max(0, wallMs - env.clock.wallMs()));
  }

  /** Runs a cluster, new or on `disk`, until it is lost. `seen` is the last revision that its clients have seen. */
  async live(disk?: MemoryFileSystem): Promise<{ readonly remains: Remains; readonly seen: number }> {
    const t = this.#fixture;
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
    await t.waitFor(follow({ place: t.target, bumpRevision: 0, logger: silentLogger }, this.#envOn(standbyDisk), timeline));

    await t.start();
    const snapshot = await t.waitFor(this.#saveSnapshot());
    const { member: peer } = await t.waitFor(t.send(pb.Cluster.methods.memberAdd, { peerURLs: ['http://n2:2380'], isLearner: true }));
    const survivorDisk = await copyOf(t.members.diskOf('n1'));
    await t.waitFor(t.send(pb.Cluster.methods.memberRemove, { id: peer?.id ?? 0n }));
    const seen = await t.put('late');
    await t.stop();
    return { remains: { timeline, loneDisk, survivorDisk, standbyDisk, snapshot, targetCopy }, seen };
  }

  /** Leaves the remains unchanged. `warning` is the last one about revisions. */
  async recover(
    run: Run,
    remains: Remains,
    bumpRevision: number,
  ): Promise<{
    readonly revision: number;
    readonly warning: string | undefined;
    readonly warnings: readonly string[];
    readonly disk: MemoryFileSystem;
  }> {
    const warnings: string[] = [];
    let disk = new MemoryFileSystem();
    const envOn = async (from?: MemoryFileSystem): Promise<Env> => this.#envOn((disk = from ? await copyOf(from) : disk));
    const revision = await this.#fixture.waitFor(
      run({ remains, place: this.#fixture.target, bumpRevision, logger: loggerTo(warnings), envOn }),
    );
    return { revision, warning: warnings.findLast((warning) => warning.includes('--bump-revision')), warnings, disk };
  }

  #envOn(fs: MemoryFileSystem): Env {
    return createMemoryEnv({ seed: ++this.#seed, fs, time: this.#fixture.members.time });
  }

  async #saveSnapshot(): Promise<Uint8Array> {
    const channel = this.#fixture.members.channel('n1');
    const stream = channel.stream(pb.Maintenance.methods.snapshot);
    stream.send({});
    stream.finish();
    const blobs: Uint8Array[] = [];
    for await (const { blob } of stream.responses) blobs.push(Uint8Array.from(blob));
    channel.close();
    return Buffer.concat(blobs);
  }
}

function loggerTo(warnings: string[]): Logger {
  return { ...silentLogger, warn: (message) => void warnings.push(message) };
}
