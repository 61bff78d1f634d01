// Runs a cluster of replicas in one process, with simulated time, disks and message delivery. Each has a Raft log and a
// store, but no sockets or services.
import { EMPTY, type MemberId, type Random, clusterId, logIndex, memberId, seededRandom, term } from '@distrokv/base';
import { type MemoryEnv, SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { OWN_LEVEL, Store, storeKeyspaces } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import { DiskSpace } from '../data-dir/storage/disk-space.ts';
import { RaftLog } from '../consensus/raft-log/raft-log.ts';
import { Replica } from '../consensus/replica/replica.ts';

const CLUSTER = clusterId(77n);
const HEARTBEAT_MS = 100;
const ELECTION_MS = 1000;

interface Running {
  readonly env: MemoryEnv;
  readonly replica: Replica;
  readonly store: Store;
  readonly log: RaftLog;
  readonly space: DiskSpace;
}

export class Replicas {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly random: Random;
  /** The probability that a message is lost. */
  lossRate = 0;
  /** Members that can neither send nor receive messages. */
  readonly isolated: Set<number> = new Set();
  /** Members that receive messages but have no outbound connection yet. Their messages are returned as unsent. */
  readonly muted: Set<number> = new Set();
  readonly failures: unknown[] = [];
  /** The feature level that each member advertises, if it differs from that of the current version. */
  readonly featureLevels: Map<number, number> = new Map();
  /** The releases of the members that do not run this one. */
  readonly releases: Map<number, string> = new Map();
  /** The feature level that each member has recorded as required for its data directory. */
  readonly requiredLevels: Map<number, number> = new Map();
  /** If true, new disks start like those of a cluster that the first release created, which has no UUID. */
  isLegacy = false;
  holdsFeatureLevel = false;
  readonly #running = new Map<number, Running>();
  readonly #disks = new Map<number, MemoryEnv['fs']>();
  readonly #size: number;

  constructor(size: number, seed: number) {
    this.#size = size;
    this.random = seededRandom(seed);
  }

  get ids(): number[] {
    return Array.from({ length: this.#size }, (_, i) => i + 1);
  }

  member(id: number): Running {
    const running = this.#running.get(id);
    if (!running) throw new Error(`member ${id} is not running`);
    return running;
  }

  isRunning(id: number): boolean {
    return this.#running.has(id);
  }

  /** Starts a member on its existing disk, or on a new one. */
  async start(id: number): Promise<void> {
    const disk = this.#disks.get(id);
    const env = createMemoryEnv({ seed: this.random.uint32(), time: this.time, ...(disk && { fs: disk }) });
    this.#disks.set(id, env.fs);
    const onFatal = (error: unknown): void => {
      if (this.#running.get(id)?.env === env) this.failures.push(error);
    };
    const engine = await openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none', memtableBytes: 32 * 1024, onFatal });
    const store = new Store(engine);
    if (!store.isBootstrapped)
      await store.bootstrap(this.ids.map((each) => pb.Member.create({ id: BigInt(each), peerURLs: [`http://m${each}:1`] })));
    const identity = { clusterId: CLUSTER, memberId: memberId(BigInt(id)) };
    const log = await RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes: 16 * 1024, onFatal });
    if (this.isLegacy && log.lastIndex() === 0) {
      const entries = [{ index: logIndex(1), term: term(1), kind: 'noop', data: EMPTY }] as const;
      const hardState = { term: term(1), vote: undefined, commit: logIndex(0) };
      await new Promise<void>((onDurable) => log.write({ hardState, entries, onDurable }));
    }
    const peers = {
      send: (messages: readonly Message[]): void => this.#deliver(id, messages),
      levelOf: (peer: MemberId): number | undefined => this.#levelOf(id, Number(peer)),
      releaseOf: (peer: MemberId): string | undefined => this.releases.get(Number(peer)),
    };
    const replica = new Replica({
      env,
      logger: silentLogger,
      log,
      store,
      peers,
      heartbeatMs: HEARTBEAT_MS,
      electionMs: ELECTION_MS,
      holdsFeatureLevel: this.holdsFeatureLevel,
      maxCommandBytes: 1 << 20,
      onLevel: (level) => {
        this.requiredLevels.set(id, level);
        return Promise.resolve();
      },
      onFatal,
      onConfiguration: () => {},
      onClusterUuid: () => {},
      onLostEntries: () => {},
      onRemoved: () => {},
      onSnapshotNeeded: () => {},
    });
    const space = new DiskSpace({
      env,
      logger: silentLogger,
      directory: '/',
      log,
      engine,
      isSingleMember: () => false,
      onCritical: () => {},
      onFatal,
    });
    space.onChange((status) => (replica.diskStatus = status));
    this.#running.set(id, { env, replica, store, log, space });
    await space.start();
    replica.start();
    replica.startConsensus();
  }

  /** Passes a read barrier, as a member does at startup once there is a leader. */
  async catchUp(id: number): Promise<void> {
    const done = this.member(id).replica.linearize();
    await this.time.advance(200);
    await done;
  }

  /** Simulates a power loss. Writes that were not synced may be lost. */
  async crash(id: number): Promise<void> {
    const { env, replica, space } = this.member(id);
    space.stop();
    this.#running.delete(id);
    const modes = ['lost', 'kept', 'torn', 'reordered'] as const;
    this.#disks.set(id, env.fs.crash(modes[this.random.below(modes.length)] ?? 'lost', this.random));
    await replica.stop();
  }

  leader(): number | undefined {
    return this.ids.find((id) => !this.isolated.has(id) && this.#running.get(id)?.replica.status.role === 'leader');
  }

  #levelOf(from: number, peer: number): number | undefined {
    const isConnected = this.isRunning(peer) && !this.isolated.has(from) && !this.isolated.has(peer);
    return isConnected ? (this.featureLevels.get(peer) ?? OWN_LEVEL) : undefined;
  }

  #deliver(from: number, messages: readonly Message[]): void {
    if (this.muted.has(from)) return this.member(from).replica.unsent(messages);
    for (const message of messages) {
      const to = Number(message.to);
      if (this.random.chance(this.lossRate)) continue;
      this.time.timers.after(this.random.between(1, 5), () => {
        if (!this.isolated.has(from) && !this.isolated.has(to)) this.#running.get(to)?.replica.receive([message]);
      });
    }
  }
}
