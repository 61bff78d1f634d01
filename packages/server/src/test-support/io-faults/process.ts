// One process of the I/O fault sweep, with its data disk, its backup disk and the other members that it talks to.
import { defined, fromUtf8, hex, seededRandom, utf8 } from '@distrokv/base';
import {
  type Env,
  type FileSystem,
  FileWatch,
  type Logger,
  type MemoryFileSystem,
  MemoryNetwork,
  SimulatedTime,
  createMemoryEnv,
  silentLogger,
} from '@distrokv/env';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { hostConfig, SECRET, SECRET_FILE, withFiles } from '@distrokv/sim/world';
import type { BackupPlace } from '../../common/files/backup-target.ts';
import type { ServerConfig } from '../../common/config/config.ts';
import { DirectoryBackupTarget } from '../../operations/backup/target/directory-target.ts';
import type { OwnServer } from '../../running-server.ts';
import { startServer } from '../../start.ts';
import { type NetworkHook, withNetworkFaults } from './network.ts';
import { mountBackups } from './two-disks.ts';

const ALL_KEYS = Uint8Array.of(0);
const SIZES = { memtableBytes: 256 << 10, recentBytes: 64 << 10, segmentBytes: 2048, keptEntries: 4 };
/** A small disk gets small memtables, whose allocation would otherwise be most of a run. */
const DISK_BYTES = 64 << 20;
const CALL_TIMEOUT_MS = 10_000;

export const MEMBER: ServerConfig = { ...hostConfig('n1', undefined, 'n1=http://n1:2380'), heartbeatMs: 1000, electionMs: 5000 };

/** The clusters of the fixture require the peer secret. */
const withSecret = (fs: FileSystem): FileSystem => withFiles(fs, new Map([[SECRET_FILE, SECRET]]), () => undefined);

export const contentsOf = (kvs: readonly mvccpb.KeyValue[]): Map<string, string> =>
  new Map(kvs.map(({ key, value }) => [fromUtf8(key), hex(value)]));

export class Process {
  readonly time: SimulatedTime;
  readonly disk: MemoryFileSystem;
  readonly backups: MemoryFileSystem;
  /** The disks of other members, which have no faults. */
  readonly peers: Map<string, MemoryFileSystem> = new Map();
  /** How long the member gets to become ready. */
  operatorMs = 20_000;
  onNetwork: NetworkHook = () => undefined;
  readonly #network: MemoryNetwork;
  readonly watch: FileWatch;
  readonly env: Env;
  readonly place: BackupPlace;
  /** The warnings and errors that have been logged. */
  readonly said: string[] = [];
  readonly logger: Logger;
  /** The keys whose puts have been acknowledged. */
  readonly written: string[] = [];

  constructor(disk: MemoryFileSystem, backups: MemoryFileSystem, time: SimulatedTime = new SimulatedTime()) {
    this.time = time;
    this.disk = disk;
    this.backups = backups;
    disk.capacityBytes = backups.capacityBytes = DISK_BYTES;
    this.#network = new MemoryNetwork({ timers: time.timers, seed: 1 });
    const env = createMemoryEnv({ seed: 1, time, host: 'n1', network: this.#network });
    const net = withNetworkFaults(env.net, (kind, address) => this.onNetwork(kind, address));
    this.watch = FileWatch.of({ ...env, net, fs: withSecret(mountBackups(disk, backups)) });
    this.env = this.watch.env;
    this.place = new DirectoryBackupTarget(this.env, '/backup');
    const record = (message: string, fields?: object): void => void this.said.push([message, ...Object.values(fields ?? {})].join(' '));
    this.logger = { ...silentLogger, warn: record, error: record, fatal: record };
  }

  /** Cuts the power, and returns the next process. It has a clock of its own, so this one runs no further. */
  async reboot(): Promise<Process> {
    const [disk, backups] = [this.disk.crash('lost', seededRandom(1)), this.backups.crash('lost', seededRandom(1))];
    const next = new Process(disk, backups);
    for (const [name, peer] of this.peers) next.peers.set(name, peer.crash('lost', seededRandom(1)));
    await next.time.advance(this.time.monotonicMs());
    return next;
  }

  /** Advances time until `work` has settled, and returns false if it has not after `ms`. */
  async settles(work: Promise<unknown>, ms: number, isOver: () => boolean = () => false): Promise<boolean> {
    let isDone = false;
    work.finally(() => (isDone = true)).catch(() => {});
    for (let waitedMs = 0; waitedMs < ms && !isDone && !isOver(); waitedMs += 250) await this.time.advance(250);
    return isDone;
  }

  /** Starts the member that has the disk `host` of `peers`. It runs for as long as this process does. */
  startPeer(host: string, config: ServerConfig): Promise<OwnServer> {
    const fs = defined(this.peers.get(host), 'the disk of a peer');
    fs.capacityBytes = DISK_BYTES;
    const env = createMemoryEnv({ seed: host.charCodeAt(1), time: this.time, host, fs, network: this.#network });
    return startServer({ env: { ...env, fs: withSecret(fs) }, logger: silentLogger, config, sizes: SIZES });
  }

  /** Starts the member, runs `use` once it is ready, and stops it. Throws the error with which it fails. */
  async serve<T>(settings: Partial<ServerConfig>, use: (server: OwnServer) => Promise<T>): Promise<T> {
    const server = await startServer({ env: this.env, logger: this.logger, config: { ...MEMBER, ...settings }, sizes: SIZES });
    // A member waits for disk space, until the operator reads its log and stops it.
    const waited = this.env.timers.sleep(this.operatorMs).then(() => Promise.reject(new Error(this.said.join('\n'))));
    const used = Promise.race([server.ready, waited]).then(() => use(server));
    await Promise.race([used.catch(() => {}), server.stopped]);
    await server.stop();
    const failure = await server.stopped;
    if (failure) throw failure;
    return await used;
  }

  /** A put may be refused, because the disk is full. */
  async write(server: OwnServer): Promise<void> {
    for (const key of ['new/1', 'new/2', 'new/3']) {
      const request = pb.PutRequest.create({ key: utf8(key), value: new Uint8Array(1200) });
      await server
        .connect('n1')
        .unary(pb.KV.methods.put, request, { timeoutMs: CALL_TIMEOUT_MS })
        .then(
          () => this.written.push(key),
          () => {},
        );
    }
  }

  /** Starts the member, and returns what it serves. */
  read(settings: Partial<ServerConfig> = {}): Promise<Map<string, string>> {
    const all = pb.RangeRequest.create({ key: ALL_KEYS, rangeEnd: ALL_KEYS });
    return this.serve(settings, async (server) => contentsOf((await server.connect('n1').unary(pb.KV.methods.range, all)).kvs));
  }
}
