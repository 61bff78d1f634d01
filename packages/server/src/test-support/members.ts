// Conveniences for tests that run complete members on the simulator's `World`, under its Raft safety checker. Hosts are
// addressed by name, and the test holds the handle of each server.
import { seededRandom } from '@distrokv/base';
import { type MemoryFileSystem, type SimulatedTime, silentLogger } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { type Machine, World, hostConfig, httpStatus } from '@distrokv/sim/world';
import type { ServerConfig } from '../common/config/config.ts';
import type { RunningServer } from '../running-server.ts';

/** Tests store little data, and allocating full-size buffers would dominate the startup time. */
const SIZES = { memtableBytes: 1 << 20, segmentBytes: 1 << 20, recentBytes: 1 << 20 };

export class Members {
  readonly world: World;
  readonly time: SimulatedTime;
  /** The warnings that members have logged, as "NAME: MESSAGE". */
  readonly warnings: string[] = [];
  /** The errors that members have logged, in the same format. */
  readonly errors: string[] = [];

  constructor(seed: number) {
    this.world = new World({ seed, usesGrpc: true, socketDelayMs: 5 });
    this.time = this.world.time;
  }

  machine(name: string): Machine {
    return this.world.machineNamed(name, SIZES);
  }

  /** Starts a member on the simulated host of the same name. `cluster` has the format of `--initial-cluster`. */
  start(name: string, peerUrl: string, cluster: string, settings: Partial<ServerConfig> = {}): Promise<RunningServer> {
    const recordIn = (texts: string[]) => (message: string) => void texts.push(`${name}: ${message}`);
    const logger = { ...silentLogger, warn: recordIn(this.warnings), error: recordIn(this.errors) };
    return this.machine(name).embed({ ...hostConfig(name, peerUrl, cluster), ...settings }, logger);
  }

  /** Returns the disk of a host, so that a test can inject faults. */
  diskOf(name: string): MemoryFileSystem {
    return this.machine(name).disk.fs;
  }

  /**
   * Returns a new disk with what would survive a power loss on the member's host now. A member can be started on it.
   */
  diskAfterCrash(name: string): MemoryFileSystem {
    return this.diskOf(name).crash('lost', seededRandom(this.world.random.uint32()));
  }

  /** Replaces the disk of a host whose member is not running. */
  setDisk(name: string, disk: MemoryFileSystem): void {
    this.machine(name).disk.mount(disk);
  }

  /** Resets the Raft safety checker, after a repair or a restore has deliberately discarded committed entries. */
  forgetCommittedLog(): void {
    this.world.raftCheckers.clear();
  }

  /** Returns a channel to a member's client port. The caller must close it. */
  channel(name: string, userAgent?: string): Channel {
    return this.machine(name).connect(userAgent === undefined ? {} : { userAgent });
  }

  /** Partitions two hosts from each other, or heals the partition. Traffic is held back in the meantime. */
  setPartition(one: string, other: string, isPartitioned: boolean): void {
    for (const [from, to] of [[one, other] as const, [other, one] as const])
      this.world.network[isPartitioned ? 'cut' : 'heal'](this.machine(from).index, this.machine(to).index);
  }

  /** Like `setPartition`, for one direction only. */
  partitionOneWay(from: string, to: string): void {
    this.world.cut(this.machine(from), this.machine(to));
  }

  /**
   * Sends an HTTP/1.1 request without a body, such as "GET /health", to a member's client port. Returns the status
   * code.
   */
  httpStatus(name: string, request: string): Promise<number> {
    return this.waitFor(httpStatus(this.world, { name }, request));
  }

  /**
   * Advances simulated time until `work` settles. Throws if that takes more than a simulated minute, or if Raft's safety
   * has been violated at any time.
   */
  async waitFor<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const done = work.finally(() => (isDone = true));
    done.catch(() => {});
    for (let i = 0; i < 600 && !isDone; i++) await this.time.advance(100);
    this.world.observeAll();
    if (this.world.violation) throw this.world.violation;
    if (!isDone) throw new Error('timed out after one minute of simulated time');
    return await done;
  }

  async stop(...servers: readonly RunningServer[]): Promise<void> {
    await this.waitFor(Promise.all(servers.map((server) => server.stop())));
  }
}
