// A simulated machine: a disk and a clock, which persist across restarts, and the server process that currently runs on
// it, if any.
import { type Random, seededRandom, utf8 } from '@distrokv/base';
import {
  type CrashMode,
  type FileSystem,
  type Logger,
  MemoryFileSystem,
  type MemoryNetwork,
  type Timer,
  createMemoryEnv,
} from '@distrokv/env';
import { type Channel, type ChannelOptions, createChannel } from '@distrokv/grpc';
import {
  type BackupSettings,
  type OwnServer,
  type ServerConfig,
  type Storage,
  type StorageSizes,
  parseEndpointUrl,
} from '@distrokv/server';
import type { Trace } from '../trace.ts';
import { Violation } from '../violation.ts';
import { DirectChannel } from './direct-channel.ts';
import { MachineDisk } from './disk.ts';
import { EventGate } from './event-gate.ts';
import { MachineClock, ProcessClock, type TimeSource, processTimers } from './machine-time.ts';
import type { ObjectStore } from './object-store.ts';
import { ProcessNetwork } from './process-network.ts';
import { MemberProcess, type ProcessHost } from './process.ts';

/** Binding a port takes up to this long, so that gRPC clients can observe each phase of a start. */
const LISTEN_MS = 80;

/** The settings of one machine. */
export interface MachineSettings {
  readonly config: ServerConfig;
  readonly sizes: StorageSizes;
  readonly clockRate?: number;
  readonly syncMs?: readonly [low: number, high: number];
  /** An ideal machine syncs and binds ports in no time, and its disk has the default rules instead of random ones. */
  readonly isIdeal?: boolean;
}

export interface MachineOptions extends MachineSettings {
  /** The zero-based index of the machine. */
  readonly index: number;
  readonly time: TimeSource;
  readonly random: Random;
  readonly trace: Trace;
  readonly sockets: MemoryNetwork;
  readonly usesGrpc: boolean;
  /** Draws the duration of an event-loop iteration. */
  readonly iterationMs: (() => number) | undefined;
  readonly canDial: (host: string) => boolean;
  readonly host: ProcessHost;
}

/** A process that uses a machine's data directory in addition to the machine's own process. */
interface Duplicate {
  /** The machines whose messages the direct transport delivers to the duplicate. */
  readonly friends: ReadonlySet<number>;
  /** Whether it runs on a different host, after a takeover. */
  readonly isElsewhere: boolean;
}

/** The program that embeds a server. */
interface Application {
  readonly logger: Logger;
}

export class Machine {
  readonly index: number;
  readonly name: string;
  readonly disk: MachineDisk;
  readonly clock: MachineClock;
  /** Takes effect at the next start. */
  config: ServerConfig;
  /** Takes effect at the next start. */
  backup: (Omit<BackupSettings, 'place'> & { readonly store: ObjectStore }) | undefined;
  /** Configuration files by path. They are not on the data disk, and survive its loss. */
  readonly files: Map<string, string> = new Map();
  /** How long it takes to read one of `files`, as on a busy machine. */
  fileReadMs = 0;
  /** The HTTP/2 limits of the member's ports and of the channels to it. They take effect at the next start. */
  http2: NonNullable<ChannelOptions['http2']> = {};
  readonly duplicates: Map<MemberProcess, Duplicate> = new Map();
  /** Whether the machine waits to be added to the cluster. It does not start until then. */
  isSpare = false;
  /** Whether the machine is permanently out of service: it was destroyed, left dead, or removed from the cluster. */
  isRetired = false;
  /** While set, peers cannot connect to this member. Clients still can, and the member can still dial its peers. */
  isUnreachable = false;
  /**
   * Whether the member joins an existing cluster when it starts: as a new member (`added`), or to replace itself after
   * losing its disk (`again`).
   */
  joins: 'no' | 'added' | 'again' = 'no';
  /** Whether `rejoin` has wiped the disk, and no member has run on it since. */
  isWiped = false;
  /** Whether the data directory was wiped or replaced with a stale copy, without the member being told to rejoin. */
  hasLostState = false;
  /** The probability of preemption. See `ProcessClock`. */
  preemption = 0;
  /** The number of processes that have been started. */
  launches = 0;
  readonly #options: MachineOptions;
  #process: MemberProcess | undefined;
  #processClock: ProcessClock | undefined;
  #stopping: MemberProcess | undefined;
  #channel: Channel | undefined;
  /** The disk's fault count when the current process started. */
  #diskFaultsAtStart = 0;
  #fillsEndedAtStart = 0;
  /** The process that was started by the latest takeover. */
  #successor: object | undefined;

  constructor(options: MachineOptions) {
    const { index, time, random, clockRate = 1, syncMs = [0.5, 2], isIdeal = false, config } = options;
    this.#options = options;
    this.index = index;
    this.name = config.name;
    this.config = config;
    this.clock = new MachineClock(time, clockRate, 1000 * random.below(1000));
    const diskRandom = seededRandom(random.uint32());
    this.disk = isIdeal
      ? new MachineDisk(time, diskRandom, [0, 0], new MemoryFileSystem({ random: diskRandom }))
      : new MachineDisk(time, diskRandom, syncMs);
  }

  get process(): MemberProcess | undefined {
    return this.#process;
  }

  /** The store of a member that must be running. */
  get store(): Storage['store'] {
    const running = this.#process?.running;
    if (!running) throw new Violation('liveness', `${this.name} is not running`);
    return running.storage.store;
  }

  /** The URLs on which the member listens from its next start. The first is the advertised one. */
  get peerUrls(): readonly string[] {
    return this.config.listenPeerUrls.map(({ text }) => text);
  }

  set peerUrls(urls: readonly string[]) {
    const listenPeerUrls = urls.map((url) => parseEndpointUrl(url, 'peer'));
    const peerUrls = listenPeerUrls.slice(0, 1);
    const initialCluster = this.config.initialCluster.map((member) =>
      member.name === this.config.name ? { ...member, peerUrls } : member,
    );
    this.config = { ...this.config, listenPeerUrls, initialAdvertisePeerUrls: peerUrls, initialCluster };
  }

  /**
   * The channel that all clients of this member share. It reconnects almost immediately, so that requests reach the
   * member while it is still starting.
   */
  get channel(): Channel {
    return (this.#channel ??= this.connect({ maxReconnectMs: 20 }));
  }

  /** Opens a separate channel to the client port. The caller must close it. */
  connect(options: { readonly maxReconnectMs?: number; readonly userAgent?: string } = {}): Channel {
    const { random, time, sockets, usesGrpc } = this.#options;
    const target = `${this.name}:2379`;
    if (!usesGrpc) return new DirectChannel(target, time.timers, () => this.#process);
    const env = { ...createMemoryEnv({ seed: random.uint32(), network: sockets, host: 'client' }), clock: time, timers: time.timers };
    return createChannel(target, { ...options, env, http2: this.http2 });
  }

  /** Closes the channel, which cancels its calls. */
  disconnect(): void {
    this.#channel?.close();
    this.#channel = undefined;
  }

  /** How far the process's clock is ahead of simulated time. A message that it sends now departs after this delay. */
  get leadMs(): number {
    return (this.#processClock?.leadMs() ?? 0) / this.clock.rate;
  }

  /**
   * Whether the disk justifies a fail-stop: an operation failed under the current process, data is corrupt, or there is
   * no space to initialize a new member or to copy the logs after a takeover.
   */
  get hasDiskFault(): boolean {
    const mayBeNew = this.joins !== 'no' || this.hasLostState;
    const isInitializing = (mayBeNew && this.#process?.isEmpty === true) || this.config.autoMembership !== undefined;
    // A process may report a failed write only after the space is back.
    const wasFull = this.disk.fills > this.#fillsEndedAtStart;
    const isFencing = this.#process !== undefined && this.#process === this.#successor && this.#process.running === undefined;
    return ((isInitializing || isFencing) && wasFull) || this.disk.isCorrupt || this.disk.faults > this.#diskFaultsAtStart;
  }

  /** Whether a graceful shutdown is in progress. */
  get isStopping(): boolean {
    return this.#process !== undefined && this.#stopping === this.#process;
  }

  /** Starts a process, unless one is already running or the machine is out of service. */
  start(): void {
    if (!this.#process && !this.isRetired && !this.isSpare) this.#launch();
  }

  /**
   * Starts a server as an application does with `startServer`: the caller stops it and handles its failures. No process
   * exits when the server ends, so `disk.fs` stays valid, and a lock or a port that the server leaks stays taken.
   */
  async embed(config: ServerConfig, logger: Logger): Promise<OwnServer> {
    // If a server is still running, the new one fails to start, and the machine keeps the former.
    const former = this.#process?.running ? ([this.#process, this.#processClock] as const) : undefined;
    this.config = config;
    const process = this.#launch({ logger });
    const release = (): void => {
      if (this.#process === process) [this.#process, this.#processClock] = former?.[0].running ? former : [];
    };
    void process.started.then(({ stopped }) => stopped.then(release), release);
    return await process.started;
  }

  #launch(application?: Application): MemberProcess {
    this.#note('starts');
    const gate = new EventGate();
    this.disk.gate = gate;
    this.#fillsEndedAtStart = this.disk.fills - (this.disk.isFull ? 1 : 0);
    this.#diskFaultsAtStart = this.disk.faults;
    this.launches++;
    [this.#process, this.#processClock] = this.#spawn(gate, application);
    return this.#process;
  }

  /** Starts a second server in the data directory of the running one. */
  startSecond(friends: ReadonlySet<number>): void {
    if (!this.#process?.running) return;
    this.#note('a second server starts in the same data directory');
    const [second] = this.#spawn(new EventGate());
    this.duplicates.set(second, { friends, isElsewhere: false });
  }

  /**
   * Lets another machine that shares the disk take over the data directory and the address. The former process keeps
   * running. Returns a function that makes it check whether it still holds the directory lock.
   */
  takeOver(friends: ReadonlySet<number>): (() => void) | undefined {
    const former = this.#process;
    if (!former) return undefined;
    this.#note('another machine takes over its data directory');
    this.#process = undefined;
    const renew = this.disk.takeOver();
    former.options.net.closeListeners();
    this.#killLocalDuplicates();
    this.duplicates.set(former, { friends, isElsewhere: true });
    this.start();
    this.#successor = this.#process;
    return renew;
  }

  /** Wipes the disk. At its next start, the member rejoins the cluster and replaces its former self. */
  rejoin(): void {
    this.disk.replace();
    this.joins = 'again';
    this.isWiped = true;
  }

  /** Ends the process. With `killed`, the machine and its page cache survive; any other mode is a power failure. */
  crash(mode: CrashMode | 'killed'): void {
    this.#end(mode, mode === 'killed' ? 'is killed' : `loses power (unsynced: ${mode})`);
  }

  /** Shuts the process down as SIGTERM does, and resolves when it has exited. One that is not listening yet exits at once. */
  async stop(graceMs?: number): Promise<void> {
    const process = this.#process;
    if (!process || this.isStopping) return;
    this.#stopping = process;
    await process.server?.stop(graceMs === undefined ? {} : { graceMs });
    if (this.#process === process) this.#end('killed', 'has stopped');
  }

  /** Freezes the process for `ms`. */
  async pause(ms: number): Promise<void> {
    const gate = this.#process?.gate;
    this.#note(`is paused for ${ms.toFixed(0)} ms`);
    gate?.pause();
    await this.#options.time.timers.sleep(ms);
    gate?.resume();
  }

  /** Lets the current process run for only `runMs` between stops of `stopMs`, until the returned function is called. */
  starve(runMs: number, stopMs: number): () => void {
    const { timers } = this.#options.time;
    const gate = this.#process?.gate;
    let timer: Timer;
    const stop = (): void => {
      gate?.pause();
      timer = timers.after(stopMs, () => {
        gate?.resume();
        timer = timers.after(runMs, stop);
      });
    };
    stop();
    return () => {
      timer.cancel();
      gate?.resume();
    };
  }

  silencePeerConnections(): void {
    this.#note('peer connections go silent');
    this.#process?.options.net.silenceDialed();
  }

  #spawn(gate: EventGate, application?: Application): [MemberProcess, ProcessClock] {
    const { time, random, sizes, sockets, usesGrpc, isIdeal = false, host, iterationMs, canDial } = this.#options;
    const clock = new ProcessClock(this.clock, seededRandom(random.uint32()), () => this.preemption);
    const timers = processTimers(time, this.clock, gate, () => clock.leadMs(), iterationMs);
    const onListen = (): Promise<void> => (usesGrpc && !isIdeal ? timers.sleep(LISTEN_MS * random.float()) : Promise.resolve());
    const net = new ProcessNetwork(sockets.at(this.name), gate, { canDial, onListen });
    const onRead = (): Promise<void> | undefined => (this.fileReadMs > 0 ? timers.sleep(this.fileReadMs) : undefined);
    const fs = this.files.size > 0 ? withFiles(this.disk.fs, this.files, onRead) : this.disk.fs;
    const env = { random: seededRandom(random.uint32()), fs, clock, timers, net };
    const note = (message: string): void => void (gate.isDead || this.#note(`“${message}”`));
    const logger: Logger = application?.logger ?? { debug: () => {}, info: note, warn: note, error: note, fatal: note };
    const process = new MemberProcess({
      config: this.#configFor(gate),
      env,
      logger,
      sizes,
      machineIndex: this.index,
      gate,
      net,
      host,
      isEmbedded: application !== undefined,
    });
    gate.onDeath(() => this.duplicates.delete(process));
    return [process, clock];
  }

  #configFor(gate: EventGate): ServerConfig {
    const { config, joins, backup } = this;
    return {
      ...config,
      ...(joins !== 'no' && !config.autoMembership && { initialClusterState: 'existing', rejoin: joins === 'again' }),
      ...(backup && { backup: { ...backup, place: backup.store.client(gate) } }),
    };
  }

  #end(mode: CrashMode | 'killed', description: string): void {
    if (!this.#process) return;
    this.#process.gate.kill();
    this.#process = undefined;
    this.disk.crash(mode);
    this.#killLocalDuplicates();
    this.#note(description);
  }

  /** The disk operations of duplicates on the same host are lost along with those of the main process. */
  #killLocalDuplicates(): void {
    for (const [{ gate }, { isElsewhere }] of this.duplicates) if (!isElsewhere) gate.kill();
  }

  #note(text: string): void {
    this.#options.trace.note(this.name, text);
  }
}

/** Returns a file system that serves `files` in addition to the contents of `disk`. `onRead` may delay a read of one. */
export function withFiles(disk: FileSystem, files: ReadonlyMap<string, string>, onRead: () => Promise<void> | undefined): FileSystem {
  const readFile: FileSystem['readFile'] = (path, maxBytes) => {
    const text = files.get(path);
    if (text === undefined) return disk.readFile(path, maxBytes);
    return onRead()?.then(() => utf8(text)) ?? Promise.resolve(utf8(text));
  };
  return new Proxy(disk, {
    get(target, property) {
      const value: unknown = Reflect.get(target, property);
      return property === 'readFile' ? readFile : typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}
