// A fixture for backup tests: members that back up to an in-memory directory, in simulated time.
import { assert, defined, fromUtf8, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
import { Archive, type ArchiveOptions } from '../operations/backup/target/archive.ts';
import { DirectoryBackupTarget } from '../operations/backup/target/directory-target.ts';
import type { BackupPlace, BackupSettings } from '../common/files/backup-target.ts';
import { restoreBackup } from '../operations/backup/restore/point-in-time-restore.ts';
import { planRestore } from '../operations/backup/restore/restore-plan.ts';
import { type RebuiltPoint, rebuildStore } from '../operations/backup/restore/rebuild.ts';
import { readStoreRange } from '../operations/backup/restore/rebuilt-store.ts';
import type { RestorePoint } from '../operations/backup/restore/restore-point.ts';
import type { ServerConfig } from '../common/config/config.ts';
import type { RevisionOptions } from '../data-dir/new-history.ts';
import type { OwnServer, RunningServer } from '../running-server.ts';
import { Members } from './members.ts';

const HOUR_MS = 3_600_000;
const ALL_KEYS = Uint8Array.of(0);

export class BackupFixture {
  readonly members: Members = new Members(1);
  readonly env: MemoryEnv = createMemoryEnv({ seed: 9, time: this.members.time });
  readonly target: BackupPlace = new DirectoryBackupTarget(this.env, '/backup');
  readonly #running = new Map<string, { readonly server: RunningServer; readonly channel: Channel }>();
  #metadata: Record<string, string> = {};

  /** Starts the member `name` as a cluster of its own, and waits for its first base backup. */
  async start(...args: Parameters<BackupFixture['launch']>): Promise<void> {
    await this.launch(...args);
    await this.advance(2000);
  }

  /** Like `start`, but resolves as soon as the member is ready. */
  async launch(backup: Partial<BackupSettings> = {}, name = 'n1', settings: Partial<ServerConfig> = {}): Promise<void> {
    await this.#launch([name], backup, settings);
  }

  /** Like `start`, for the members of one cluster. */
  async startCluster(names: readonly string[], backup: Partial<BackupSettings>, settings: Partial<ServerConfig> = {}): Promise<void> {
    await this.#launch(names, backup, settings);
    await this.advance(2000);
  }

  async #launch(names: readonly string[], backup: Partial<BackupSettings>, settings: Partial<ServerConfig>): Promise<void> {
    const all = {
      backup: { place: this.target, everyMs: HOUR_MS, keepMs: HOUR_MS, ...backup },
      heartbeatMs: 1000,
      electionMs: 5000,
      bcryptCost: 4,
    };
    const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
    const servers = new Map<string, RunningServer>();
    for (const name of names)
      servers.set(name, await this.waitFor(this.members.start(name, `http://${name}:2380`, cluster, { ...all, ...settings })));
    for (const [name, server] of servers) {
      await this.waitFor(server.ready.catch((error: Error) => server.stopped.then(() => Promise.reject(error))));
      this.#running.set(name, { server, channel: this.members.channel(name) });
    }
  }

  /** With `graceMs` 0, the tail of the log is not shipped. */
  async stop(name = 'n1', graceMs = 2000): Promise<void> {
    const running = this.#running.get(name);
    running?.channel.close();
    await this.waitFor(Promise.resolve(running?.server.stop({ graceMs })));
  }

  waitFor<T>(work: Promise<T>): Promise<T> {
    return this.members.waitFor(work);
  }

  advance(ms: number): Promise<void> {
    return this.members.time.advance(ms);
  }

  /** Sends a request without advancing simulated time. */
  send<Request, Response>(method: Method<Request, Response, 'unary'>, request: Partial<Request>, name = 'n1'): Promise<Response> {
    const running = this.#running.get(name);
    assert(running !== undefined, `${name} is not running`);
    return running.channel.unary(method, method.request.create(request), { metadata: this.#metadata });
  }

  /** Enables authentication, and sends all later requests as root. */
  async logInAsRoot(): Promise<void> {
    const root = { name: 'root', password: 'pw' };
    await this.waitFor(this.send(pb.Auth.methods.userAdd, root));
    await this.waitFor(this.send(pb.Auth.methods.userGrantRole, { user: 'root', role: 'root' }));
    await this.waitFor(this.send(pb.Auth.methods.authEnable, {}));
    this.#metadata = { token: (await this.waitFor(this.send(pb.Auth.methods.authenticate, root))).token };
  }

  async put(key: string, value = '', name = 'n1'): Promise<number> {
    return (await this.waitFor(this.send(pb.KV.methods.put, { key: utf8(key), value: utf8(value) }, name))).header?.revision ?? 0;
  }

  /** Creates the store of `name` without a backup, so that a later start does not need the target. */
  async create(name = 'n1'): Promise<void> {
    await this.launch({}, name, { backup: undefined });
    await this.stop(name);
  }

  /** Restores a state onto the disk of `name`, as an operator does. */
  async restoreInto(name: string, restorePoint: RestorePoint = {}, revisions: RevisionOptions = {}): Promise<void> {
    const env = { ...this.env, fs: this.members.diskOf(name) };
    const plan = await planRestore(this.target, restorePoint);
    await this.waitFor(
      restoreBackup({ ...revisions, env, place: this.target, plan, member: hostConfig(name), onProgress: () => Promise.resolve() }),
    );
  }

  /** Returns the target as an object store, which awaits `before` ahead of each call. */
  intercepted(before: (call: 'put' | 'get' | 'list' | 'remove', name: string, bytes: number) => unknown): BackupPlace {
    const { target } = this;
    const after = async <T>(work: unknown, call: () => Promise<T>): Promise<T> => Promise.resolve(await work).then(call);
    return {
      title: 's3://bucket',
      put: async (name, bytes) => after(before('put', name, bytes.length), () => target.put(name, bytes)),
      get: async (name) => after(before('get', name, 0), () => target.get(name)),
      list: async (prefix) => after(before('list', prefix, 0), () => target.list(prefix)),
      remove: async (name) => after(before('remove', name, 0), () => target.remove(name)),
    };
  }

  server(name = 'n1'): OwnServer {
    return defined(this.#running.get(name), name).server as OwnServer;
  }

  /** Returns the keys of a running member, separated by commas. */
  async keys(name = 'n1'): Promise<string> {
    const { kvs } = await this.waitFor(this.send(pb.KV.methods.range, { key: ALL_KEYS, rangeEnd: ALL_KEYS }, name));
    return kvs.map(({ key }) => fromUtf8(key)).join();
  }

  async names(pattern: RegExp = /./): Promise<string[]> {
    return (await this.target.list('')).map(({ name }) => name).filter((name) => pattern.test(name));
  }

  /** Rebuilds the store at a restore point in the directory /rebuilt. `keys` lists all keys, separated by commas. */
  async rebuild(restorePoint: RestorePoint = {}, options: ArchiveOptions = {}): Promise<RebuiltPoint & { readonly keys: string }> {
    const { env } = this;
    const archive = new Archive(this.target, options);
    const plan = await planRestore(archive, restorePoint);
    const point = await this.waitFor(
      rebuildStore({ env, place: archive, plan, directory: '/rebuilt', onProgress: () => Promise.resolve() }),
    );
    const { kvs } = await this.waitFor(readStoreRange(env, '/rebuilt', ALL_KEYS, ALL_KEYS));
    return { ...point, keys: kvs.map(({ key }) => fromUtf8(key)).join() };
  }
}
