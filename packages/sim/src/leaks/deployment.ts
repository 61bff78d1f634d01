// The cluster of the leak sweep and its resident processes. None of them is ever restarted, so they keep what they leak.
import { defined, fromUtf8 } from '@distrokv/base';
import { type MemoryFileSystem, SimulatedTime } from '@distrokv/env';
import { type Method, authpb, etcdserverpb as pb } from '@distrokv/proto';
import { APP } from '../sweep/row.ts';
import { Cluster } from '../world/cluster.ts';
import { Application, PASSWORD } from './application.ts';

export const SIZES = { memtableBytes: 1048576, segmentBytes: 262144, keptEntries: 100 } as const;
const NEW_NAME = `${APP}new-`;
const EVERYTHING = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
const TOKEN_TTL_MS = 30_000;
/** Outlasts every timeout, token and lease that the calls leave behind. */
const SETTLE_MS = 150_000;
const ABANDONED_MS = 1000;
/** Longer than the period of the log's truncation. */
const TRUNCATION_MS = 11_000;

/** What the members hold for their clients. */
export type Holdings = Readonly<Record<'leases' | 'watches' | 'calls in progress', number>>;

/** A simulated disk remembers each removed entry until its directory is synced, which a kernel does by itself. */
async function syncDirectories(fs: MemoryFileSystem): Promise<void> {
  const files = new Set(fs.files().map(({ path }) => path));
  const directories = ['/data'];
  for (const directory of directories) {
    await fs.syncDirectory(directory);
    for (const name of await fs.readDirectory(directory)) if (!files.has(`${directory}/${name}`)) directories.push(`${directory}/${name}`);
  }
}

/**
 * A cluster with authentication, and the client processes that call it. The three *residents* live as long as the cluster: one
 * for ordinary calls, one that finds only the etcd API, and an operator that prepares and cleans up. A *visitor* is a further
 * process, which its caller closes or kills.
 */
export class Deployment {
  readonly cluster: Cluster<SimulatedTime>;
  /** Objects that the subjects have abandoned. They stay alive here until the sweep empties the list, and then collects garbage. */
  readonly dropped: unknown[] = [];
  #residents: Readonly<Record<'resident' | 'resident on etcd' | 'operator', Application>> | undefined;
  #endpoints: [string, ...string[]] = ['n1:2379'];
  #names = 0;
  #token = '';

  constructor(seed: number, members: number) {
    this.cluster = new Cluster({ seed, time: new SimulatedTime() });
    while (this.cluster.machines.length < members) this.cluster.addMachine(members, SIZES, { tokenTtlMs: TOKEN_TTL_MS }, { isIdeal: true });
  }

  async start(): Promise<void> {
    const { cluster } = this;
    for (const machine of cluster.machines) machine.start();
    while (cluster.leader === undefined || cluster.machines.some(({ process }) => !process?.isServing)) await this.sleep(1000);
    // A follower comes first, because it also has to forward the calls.
    const ordered = [...cluster.machines].sort((a, b) => Number(a === cluster.leader) - Number(b === cluster.leader));
    this.#endpoints = ordered.map(({ name }) => `${name}:2379`) as [string, ...string[]];
    this.#residents = { resident: this.visitor(), 'resident on etcd': this.visitor(true), operator: this.visitor() };
    const { userAdd, roleAdd, userGrantRole, roleGrantPermission, authEnable } = pb.Auth.methods;
    for (const name of ['root', 'app', 'idle']) {
      await this.#call(userAdd, { name, password: PASSWORD });
      await this.#call(roleAdd, { name });
      await this.#call(userGrantRole, { user: name, role: name });
    }
    await this.#call(roleGrantPermission, { name: 'app', perm: { ...EVERYTHING, permType: authpb.PermissionType.READWRITE } });
    await this.#call(authEnable, {});
  }

  get residents(): Readonly<Record<'resident' | 'resident on etcd' | 'operator', Application>> {
    return defined(this.#residents, 'a started deployment');
  }

  visitor(isEtcd = false): Application {
    return new Application(this.cluster, this.#endpoints, isEtcd);
  }

  sleep(ms: number): Promise<void> {
    return this.cluster.time.timers.sleep(ms);
  }

  newName(): string {
    return `${NEW_NAME}${this.#names++}`;
  }

  /** Returns a new token of root. */
  async logIn(): Promise<string> {
    this.#token = '';
    return (this.#token = (await this.#call(pb.Auth.methods.authenticate, { name: 'root', password: PASSWORD })).token);
  }

  /** Deletes the keys that the subjects have written, and returns the store's revision. */
  async deleteKeys(): Promise<number> {
    return (await this.residents.operator.client.delete(APP, { prefix: true })).header?.revision ?? 0;
  }

  async discardHistory(): Promise<void> {
    const { client } = this.residents.operator;
    await client.put(APP, '');
    await client.compact(await this.deleteKeys(), { physical: true });
  }

  /** Removes the users, roles and quotas that have got new names. */
  async deleteRecords(): Promise<void> {
    const { userList, userDelete, roleList, roleDelete } = pb.Auth.methods;
    const { client } = this.residents.operator;
    const isNew = (name: string): boolean => name.startsWith(NEW_NAME);
    // A deletion that its caller has given up on may still be on its way.
    await this.sleep(ABANDONED_MS);
    await this.logIn();
    for (const name of (await this.#call(userList, {})).users.filter(isNew)) await this.#call(userDelete, { name });
    for (const role of (await this.#call(roleList, {})).roles.filter(isNew)) await this.#call(roleDelete, { role });
    for (const { prefix } of (await client.listQuotas()).quotas) if (isNew(fromUtf8(prefix))) await client.removeQuota(prefix);
  }

  /** Lets everything end that ends by itself, and discards the history and the log. */
  async settle(): Promise<Holdings> {
    const { client } = this.residents.operator;
    await this.sleep(SETTLE_MS);
    await this.discardHistory();
    // On etcd, a key with a long TTL has a lease, which outlives the key by design. Such leases are revoked, and the others
    // counted.
    let leases = 0;
    for (const { id } of (await client.leases()).leases)
      if ((await client.leaseTimeToLive(id)).grantedTTL > SETTLE_MS / 1000) await client.leaseRevoke(id);
      else leases++;
    // The flush lets each member truncate its Raft log.
    for (const endpoint of this.#endpoints) await client.defragment(endpoint);
    await this.sleep(TRUNCATION_MS);
    const { machines } = this.cluster;
    for (const { disk } of machines) await syncDirectories(disk.fs);
    return {
      leases,
      watches: machines.reduce((sum, { store }) => sum + store.watches.size, 0),
      'calls in progress': machines.reduce((sum, { process }) => sum + (process?.openCalls.size ?? 0), 0),
    };
  }

  #call<Q, A>(method: Method<Q, A, 'unary'>, fields: Partial<Q>): Promise<A> {
    const options = this.#token === '' ? {} : { metadata: { token: this.#token } };
    return this.residents.operator.channel.unary(method, method.request.create(fields), options);
  }
}
