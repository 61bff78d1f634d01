// The cluster of one cell of a sweep, and the stores and clients that use it.
import { defined, fromUtf8 } from '@distrokv/base';
import { type Client, type ClientOptions, ClientError, createClient, mvccpb } from '@distrokv/client';
import { type Env, createMemoryEnv } from '@distrokv/env';
import { type Store, type StoreParts, storeOn } from '@distrokv/kv';
import type { Method } from '@distrokv/proto';
import { USER, enableAuthentication } from '../features/auth.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { Link } from './link.ts';
import { APP, type Change } from './row.ts';

/** The timeout of the store's requests, which is the default. */
export const TIMEOUT_MS = 5000;
const SIZES = { memtableBytes: 1 << 20, segmentBytes: 256 << 10 };
const END_KEY = `${APP}~end`;

/**
 * Clients reach the cluster through a `Link`, which counts their requests and lets a failure strike at one of them. The
 * constructor adds the machines, and `start` starts them and opens the store under test.
 */
export class Site {
  readonly world: World;
  /** The link of the store under test, on which the failures strike. */
  readonly link: Link;
  /** The link of all other clients, which never fails by itself. */
  readonly bypass: Link;
  /** Cancels the calls under test. */
  readonly cancellation: AbortController = new AbortController();
  readonly #clients: Client[] = [];
  #lastLeaseId = 1n << 62n;
  #started: { readonly kv: Store; readonly root: Client } | undefined;

  /** Adds the machines without starting them. */
  constructor(world: World, members: number) {
    this.world = world;
    this.link = new Link(world);
    this.bypass = new Link(world);
    while (world.machines.length < members) world.addMachine(members, SIZES, {}, { isIdeal: true });
  }

  async start(user: typeof USER | 'root' = USER, hasAuthentication = true): Promise<void> {
    for (const machine of this.world.machines) machine.start();
    await untilHealthy(this.world);
    if (hasAuthentication) await enableAuthentication(this.world);
    // This is what `connect` does.
    const client = this.client(this.link, user);
    await client.memberList({ serializable: true });
    this.#started = { kv: this.storeOn(client, this.link.embeddedIn), root: this.client(this.bypass, 'root') };
  }

  /** The store under test. */
  get kv(): Store {
    return defined(this.#started, 'a started site').kv;
  }

  get root(): Client {
    return defined(this.#started, 'a started site').root;
  }

  /** Creates a client, which `close` closes. On a link to an embedded member, it gets the options of an embedded store's client. */
  client(link: Link, user: typeof USER | 'root'): Client {
    const { machines, operator } = this.world;
    const { embeddedIn } = link;
    const { credentials } = user === USER ? this.world.user : operator;
    const options: ClientOptions = {
      endpoints: (embeddedIn ? [embeddedIn] : machines).map(({ name }) => `${name}:2379`),
      env: this.#env(),
      ...(embeddedIn ? { sharesBuffers: true } : { waitsOutOutages: true }),
      ...(embeddedIn &&
        machines.length === 1 && { requestTimeoutMs: Infinity, canLoseResponses: false, leaseId: () => ++this.#lastLeaseId }),
      ...(!embeddedIn && credentials && { username: credentials.name, password: credentials.password }),
    };
    const client = createClient({ ...options, channelTo: (target) => link.channelTo(target) });
    this.#clients.push(client);
    return client;
  }

  /** A store that is embedded in a machine's member reads from it directly when it can. */
  storeOn(client: Client, embeddedIn?: Machine): Store {
    const fastPaths: Partial<StoreParts> | undefined = embeddedIn && {
      peek: (key, end) => embeddedIn.process?.server?.peek(key, end),
      peekRange: (range) => embeddedIn.process?.server?.peekRange?.(range),
      peekExpiry: (key) => embeddedIn.process?.server?.peekExpiry?.(key),
    };
    return storeOn(client, { ...fastPaths, env: this.#env(), close: () => client.close() });
  }

  /** Makes a call as root for which the client has no method. */
  async call<Q, A>(method: Method<Q, A, 'unary'>, request: Q): Promise<A> {
    const { cluster } = this.bypass;
    return cluster.operator.unary(cluster.leader ?? (await untilLeader(cluster)), method, request);
  }

  get leader(): Machine {
    return this.world.leader ?? (this.world.machines[0] as Machine);
  }

  /** Returns the changes under `APP` that a cluster has made after `revision`. */
  async changesAfter(revision: number, cluster: World): Promise<Change[]> {
    const client = this.client(new Link(cluster), 'root');
    await client.put(END_KEY, '');
    return readChanges(client, revision).catch((error: unknown) => {
      // A restored cluster has skipped the revisions that it has lost, and refuses a watch that starts among them.
      if (cluster === this.world || !(error instanceof ClientError) || error.compactRevision === undefined) throw error;
      return readChanges(client, error.compactRevision - 1);
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  #env(): Env {
    return createMemoryEnv({ seed: this.world.random.uint32(), time: this.world.time });
  }
}

/** Reads the changes under `APP` after `revision`, up to `END_KEY`. */
async function readChanges(client: Client, revision: number): Promise<Change[]> {
  const changes: Change[] = [];
  for await (const { events } of client.watch(APP, { prefix: true, afterRevision: revision }))
    for (const { type, kv } of events) {
      const { key, value, lease } = kv as mvccpb.KeyValue;
      if (fromUtf8(key) === END_KEY) return changes;
      changes.push({ key: fromUtf8(key), value: type === mvccpb.EventType.PUT ? fromUtf8(value) : undefined, lease });
    }
  return changes;
}
