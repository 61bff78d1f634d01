// The machines of one run of the damage sweep, and what an operator can do with them.
import { messageOf, seededRandom, utf8 } from '@distrokv/base';
import { type Env, MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import { type Method, etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { type Machine, World, hostConfig, withPeerSecret } from '@distrokv/sim/world';
import { DirectoryBackupTarget } from '../../operations/backup/target/directory-target.ts';
import type { BackupPlace } from '../../common/files/backup-target.ts';
import type { ServerConfig } from '../../common/config/config.ts';
import type { RunningServer } from '../../running-server.ts';

export const DATA = '/data';
export const ROOT_PASSWORD = 'root password';
const HOUR_MS = 3_600_000;
const STEP_MS = 200;
const ALL_KEYS = Uint8Array.of(0);

export interface SiteOptions {
  readonly size: number;
  /** Whether the Raft log is truncated as soon as possible, or never. */
  readonly truncatesLog: boolean;
  /** See `Variant.startsQuickly`. */
  readonly startsQuickly?: boolean;
  /** The contents of the backup target. */
  readonly backups?: MemoryFileSystem;
}

export class Site {
  readonly world: World = new World({ seed: 1, usesGrpc: true, socketDelayMs: 1 });
  readonly machines: readonly Machine[];
  readonly backups: MemoryFileSystem;
  readonly place: BackupPlace;
  readonly hasBackup: boolean;
  /** What members have logged as a warning or an error, and the errors with which they stopped. */
  readonly said: string[] = [];
  readonly #starting = new Map<Machine, Promise<unknown>>();
  readonly #servers = new Map<Machine, RunningServer>();
  readonly #failures = new Map<Machine, Error>();
  readonly #ready = new Set<Machine>();

  constructor({ size, truncatesLog, startsQuickly = false, backups = new MemoryFileSystem() }: SiteOptions) {
    const sizes = {
      memtableBytes: 4 << 20,
      recentBytes: 1 << 20,
      ...(truncatesLog ? { segmentBytes: 2048, keptEntries: 4 } : { segmentBytes: startsQuickly ? 16 << 10 : 2 << 20 }),
    };
    this.machines = Array.from({ length: size }, () => this.world.addMachine(size, sizes, {}, { isIdeal: true }));
    this.backups = backups;
    this.hasBackup = !startsQuickly;
    this.place = new DirectoryBackupTarget(this.envOn(backups), '/backup');
  }

  /** The environment of a command that runs next to a disk. */
  envOn(fs: MemoryFileSystem): Env {
    return createMemoryEnv({ seed: this.world.random.uint32(), fs, time: this.world.time });
  }

  /** Advances time until `isDone`, and returns whether that happened within `ms`. */
  async within(ms: number, isDone: () => boolean): Promise<boolean> {
    for (let waitedMs = 0, stepMs = 10; waitedMs < ms && !isDone(); waitedMs += stepMs, stepMs = Math.min(2 * stepMs, STEP_MS))
      await this.world.time.advance(stepMs);
    this.world.observeAll();
    return isDone();
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    work.finally(() => (isDone = true)).catch(() => {});
    if (!(await this.within(300_000, () => isDone))) throw new Error('timed out after five minutes of simulated time');
    return await work;
  }

  /** Starts a member without waiting for it. */
  launch(machine: Machine, settings: Partial<ServerConfig> = {}): void {
    const cluster = this.machines.map(({ name }) => `${name}=http://${name}:2380`).join();
    const backup = this.hasBackup ? { place: this.place, everyMs: HOUR_MS, keepMs: HOUR_MS } : undefined;
    // With authentication, only a member that has the peer secret may rejoin.
    const peerSecretFile = this.machines.length > 1 ? withPeerSecret(machine).config.peerSecretFile : undefined;
    // Heartbeats dominate the cost of a run, so they are infrequent.
    const timing = { heartbeatMs: 400, electionMs: 2000 };
    const config = { ...hostConfig(machine.name, undefined, cluster), ...timing, backup, peerSecretFile, ...settings };
    const record = (message: string, fields?: object): void =>
      void this.said.push(
        `${machine.name}: ${message} ${Object.values(fields ?? {})
          .map(messageOf)
          .join(' ')}`,
      );
    const fail = (error: unknown): void => {
      this.#ready.delete(machine);
      if (!(error instanceof Error)) return;
      this.#failures.set(machine, error);
      record(error.message);
    };
    this.#failures.delete(machine);
    const started = machine.embed(config, { ...silentLogger, warn: record, error: record });
    this.#starting.set(machine, Promise.allSettled([started]));
    started
      .then((server) => {
        this.#servers.set(machine, server);
        server.ready.then(() => this.#servers.get(machine) === server && this.#ready.add(machine)).catch(() => {});
        return server.stopped;
      })
      .then(fail, fail);
  }

  /** Starts members, and waits until each serves or has failed, or for a minute. Returns whether all serve. */
  async start(machines: readonly Machine[], settings: Partial<ServerConfig> = {}): Promise<boolean> {
    for (const machine of machines) this.launch(machine, settings);
    await this.within(60_000, () => machines.every((machine) => this.isServing(machine) || this.#failures.has(machine)));
    return machines.every((machine) => this.isServing(machine));
  }

  isServing(machine: Machine): boolean {
    return this.#ready.has(machine) && !this.#failures.has(machine);
  }

  /** The error with which the member has stopped, or has refused to start. */
  failureOf(machine: Machine): Error | undefined {
    return this.#failures.get(machine);
  }

  async stop(machines: readonly Machine[] = this.machines): Promise<void> {
    await this.finish(
      Promise.all(
        machines.map(async (machine) => {
          await this.#starting.get(machine);
          const server = this.#servers.get(machine);
          this.#servers.delete(machine);
          this.#ready.delete(machine);
          await server?.stop();
        }),
      ),
    );
  }

  /** Gives a stopped member a copy of a disk. */
  mount(machine: Machine, disk: MemoryFileSystem): MemoryFileSystem {
    const copy = disk.copy(seededRandom(1));
    machine.disk.mount(copy);
    return copy;
  }

  async call<Request, Response>(
    machine: Machine,
    method: Method<Request, Response, 'unary'>,
    request: Partial<Request>,
    token?: string,
  ): Promise<Response> {
    const options = { timeoutMs: 10_000, ...(token !== undefined && { metadata: { token } }) };
    return await this.finish(machine.channel.unary(method, method.request.create(request), options));
  }

  /** Returns the token of a user, or undefined if authentication is disabled. */
  async logIn(machine: Machine, name = 'root', password: string = ROOT_PASSWORD): Promise<string | undefined> {
    return machine.store.auth.isOn ? (await this.call(machine, pb.Auth.methods.authenticate, { name, password })).token : undefined;
  }

  async readAll(machine: Machine): Promise<readonly mvccpb.KeyValue[]> {
    return (await this.call(machine, pb.KV.methods.range, { key: ALL_KEYS, rangeEnd: ALL_KEYS }, await this.logIn(machine))).kvs;
  }

  async put(machine: Machine, key: string): Promise<void> {
    await this.call(machine, pb.KV.methods.put, { key: utf8(key) }, await this.logIn(machine));
  }
}
