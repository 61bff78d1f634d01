// The rows of the sweep in ../sdk/wrong-arguments.test.ts: for each public call, one list of valid arguments.
//
// The sweep takes the calls and their options from the public types, and replaces one argument or option at a time. So a new
// option needs nothing here, and a new method needs one line. All addresses are those of a store that `createWorld` has opened.
import * as distrokv from 'distrokv';
import { DistroKeyv } from 'distrokv/keyv';
import { DistroLevel } from 'distrokv/level';
import * as lsm from 'distrokv/lsm';
import * as testing from 'distrokv/testing';
import { distroDriver } from 'distrokv/unstorage';
import { freePorts } from './cluster.ts';

const { etcdserverpb: pb, text } = distrokv;
const KEY = Uint8Array.of(1);
const noop = (): void => undefined;

export interface Row {
  readonly args: readonly unknown[];
  readonly call: (args: readonly unknown[]) => unknown;
}

export interface World {
  readonly rows: Readonly<Record<string, Row>>;
  /** A valid value for each option that has options of its own, and needs some of them. */
  readonly nested: Readonly<Record<string, object>>;
  /** Returns what changes with every write. */
  readonly state: () => Promise<unknown>;
}

/** The calls without a row, by a pattern of their names, each with the reason. */
export const NOT_SWEPT: readonly (readonly [RegExp, string])[] = [
  [/^(server|s3) /, 'They configure a member and its backup, and the tests of the flags and of backups check those settings.'],
  [/Error\.constructor$| isShortage$|^parseEndpoint$/, 'They only describe their argument.'],
  [/^(Codec|lsm (Env|Logger))\./, 'The application implements them, and the package calls them.'],
  [/^(Job|StepJob)\./, 'A wrong argument fails the job instead of throwing, as the tests of the queue check.'],
  [/^Indexed(Space|Transaction)\.(increment|space)$/, 'They throw whatever their arguments are.'],
  [/^Store\.close$/, 'It serves as a callback, so it takes any argument.'],
  [/^strict$|^(cbor )?(cbor|json)$/, 'They take a schema, and typed-api/wrong-arguments.test.ts crosses the wrong ones with every write.'],
  [/^lsm UnloggedWriter\.put(From|Parts)$/, 'They are fast paths that take offsets into buffers, and trust them.'],
  [/^level DistroLevel\.compactRange$/, 'It ignores its range, as documented.'],
  [/^testing MemoryCluster\./, 'They take the name of a member, and look it up.'],
];

/** Returns the rows of the methods of `target`, or of functions if `type` ends in a space or is empty. */
function on(type: string, target: object, calls: Record<string, readonly unknown[]>): Record<string, Row> {
  return within(type, (use) => use(target), calls);
}

/** Like `on`, for a target that lives only during `enter`. */
function within(
  type: string,
  enter: (use: (target: object) => unknown) => unknown,
  calls: Record<string, readonly unknown[]>,
): Record<string, Row> {
  const rows = Object.entries(calls).map(([method, valid]): [string, Row] => [
    /\w$/.test(type) ? `${type}.${method}` : type + method,
    { args: valid, call: (args) => enter((target) => Reflect.apply(Reflect.get(target, method) as () => unknown, target, args)) },
  ]);
  return Object.fromEntries(rows);
}

/** Relative paths are in the working directory, which the caller must have set to a temporary one. */
export async function createWorld(stack: AsyncDisposableStack): Promise<World> {
  const [port, peerPort] = await freePorts(2);
  const endpoint = `127.0.0.1:${port}`;
  const kv = stack.use(await distrokv.open('store', { listen: `http://${endpoint}` }));
  const engine = stack.adopt(await lsm.open('engine'), (each) => each.close());
  const rows = {
    ...(await typedRows(stack, kv, endpoint)),
    ...(await queueRows(kv)),
    ...(await clientRows(stack, endpoint)),
    ...(await engineRows(stack, engine)),
    ...(await adapterRows(stack, kv)),
  };
  const nested = {
    backup: { to: 'backup' },
    cluster: { name: 'a', members: { a: `http://127.0.0.1:${peerPort}` } },
    rateLimit: { limit: 1, window: '1s' },
    sort: { by: 'key' },
  };
  const state = async (): Promise<unknown> => [(await kv.keys({ limit: 1 }).page()).revision, engine.keyspace('data').count()];
  return { rows, nested, state };
}

async function typedRows(stack: AsyncDisposableStack, kv: distrokv.Store, endpoint: string): Promise<Record<string, Row>> {
  const space = kv.space('space/', text);
  const definition = {
    version: 1,
    indexes: {
      value: { key: (value: string) => value },
      size: { key: (value: string): [string, number] => [value, value.length], sum: 'number' as const },
    },
  };
  const table = distrokv.indexed(kv.space('table/', text), definition);
  await table.migrate();
  await Promise.all([space.set('kept', 'a'), table.set('kept', 'kept')]);
  const queue = kv.queue('sent', text, { steps: true, messages: { paid: text } });
  const inTransaction = (use: (tx: object) => unknown): Promise<unknown> => space.transaction(async (tx) => use(tx));
  const memory = stack.use(await testing.memoryStore());
  return {
    ...on('', distrokv, {
      open: ['opened', {}],
      connect: [endpoint, {}],
      indexed: [kv.space('table/', text), definition],
      register: [space, 'a', 'a', {}],
      sessionStore: [{ Store: Object }, kv, {}],
    }),
    ...on('Space', space, {
      get: ['a', {}],
      getMany: [['a'], {}],
      entry: ['a', {}],
      set: ['a', 'a', {}],
      setMany: [[['a', 'a']], {}],
      increment: ['count', 1, {}],
      update: ['a', () => 'a', {}],
      delete: ['a', {}],
      clear: [{ lt: 'b' }, {}],
      touch: ['kept', '1h', {}],
      list: [{}],
      keys: [{}],
      count: [{}],
      folders: [{}],
      search: ['a', {}],
      watch: [{}],
      live: [{}],
      transaction: [async () => undefined, {}],
      space: ['inner/', text, text],
    }),
    ...on('PagedListing', space.list({ limit: 1 }), { page: [undefined, {}] }),
    ...on('Live', stack.use(await space.live()), { sync: [{}], changes: [{}] }),
    ...on('Store', kv, {
      lock: ['lock', {}],
      elect: ['election', 'a', {}],
      observe: ['election', {}],
      semaphore: ['semaphore', 1, {}],
      once: ['once', async () => undefined, { keep: '1h' }],
      rateLimit: ['rate', { limit: 9, window: '1h' }],
      queue: ['queue', text, { steps: true }],
      saveSnapshot: ['snapshot.db', {}],
      purge: [{}],
      sync: [{}],
    }),
    ...on('Lead', stack.use(await kv.elect('led', 'a')), { proclaim: ['a'] }),
    ...on('Registration', stack.use(await distrokv.register(space, 'registered', 'a')), { update: ['a'] }),
    ...within('Transaction', inTransaction, {
      get: ['a'],
      list: [{}],
      set: ['a', 'a', {}],
      increment: ['count', 1, {}],
      delete: ['a'],
      send: [queue, 'a', {}],
      cancel: [queue, 'a'],
      notify: [queue, 'a', 'paid', 'a'],
      in: [space],
    }),
    ...on('IndexedSpace', table, { migrate: [{}], verify: [{}], transaction: [async () => undefined, {}] }),
    ...on('Index', table.by.value, { find: ['a', {}], list: [{}], count: [{}], clear: [{ gte: 'x' }, {}] }),
    ...on('IndexSums', table.by.size, { sum: [{}], totals: [{ groupBy: 1 }] }),
    ...within('TransactionIndex', (use) => table.transaction(async (tx) => use(tx.by.value)), { find: ['a'], list: [{}] }),
    ...on('testing ', testing, { memoryStore: [{}], memoryCluster: [1] }),
    ...on('testing MemoryStore', memory, { untilIdle: [{}] }),
    ...on('testing TestClock', memory.clock, { advance: ['1ms'] }),
  };
}

async function queueRows(kv: distrokv.Store): Promise<Record<string, Row>> {
  const queue = kv.queue('queue', text, { steps: true, messages: { paid: text } });
  await queue.send('a', { id: 'kept' });
  return {
    ...on('QueueMethods', queue, {
      send: ['a', {}],
      get: ['a', {}],
      wait: ['a', {}],
      counts: [{}],
      oldestWaitingMs: [{}],
      cancel: ['a', {}],
      retry: ['a', {}],
      runNow: ['a', {}],
      pause: [{}],
      resume: [{}],
      schedule: ['never', 'a', { cron: '0 0 29 2 *' }],
      unschedule: ['never', {}],
      schedules: [{}],
    }),
    ...on('QueueMethods', kv.queue('idle', text), { work: [noop, {}] }),
    ...on('Queue', kv.queue('idle', text), { work: [noop, {}], list: ['waiting', {}] }),
    ...on('StepQueue', kv.queue('idle', text, { steps: true }), { work: [noop, {}] }),
    ...on('StepQueue', queue, { notify: ['a', 'paid', 'a', {}] }),
  };
}

/** The server refuses some of these calls, such as those for a member that does not exist, but only after they were sent. */
async function clientRows(stack: AsyncDisposableStack, endpoint: string): Promise<Record<string, Row>> {
  const pool = { endpoints: [endpoint] };
  const client = stack.use(distrokv.createClient(pool));
  const auth = stack.use(distrokv.createAuthClient(pool));
  return {
    ...on('', distrokv, {
      createClient: [pool],
      createAuthClient: [pool],
      createKvServiceClient: [pool],
      downgrade: [{ ...pool, action: 'validate' }],
      moveLeader: [{ ...pool, to: 1n }],
      snapshot: [pool],
      memoryOf: [endpoint, pool],
      storageOf: [endpoint, pool],
      keyRange: ['a', {}],
    }),
    ...on('Client', client, {
      put: ['raw', 'a', {}],
      get: ['raw', {}],
      delete: ['raw', {}],
      txn: [{}, {}],
      status: [endpoint, {}],
      memberList: [{}],
      compact: [1, {}],
      watch: ['raw', {}],
      lease: [{}],
      leaseGrant: [3600, {}],
      leaseRevoke: [1n, {}],
      leaseRenew: [1n, {}],
      leaseTimeToLive: [1n, {}],
      leases: [{}],
      lock: ['raw-lock', {}],
      elect: ['raw-election', 'a', {}],
      observe: ['raw-election', {}],
      monitorKey: ['raw', 1, noop],
      alarms: [{}],
      disarm: [pb.AlarmMember.create({ alarm: pb.AlarmType.NOSPACE }), {}],
      defragment: [endpoint, {}],
      hashKv: [endpoint, {}],
      memberAdd: [['no URL'], {}],
      memberRemove: [1n, {}],
      memberUpdate: [1n, ['no URL'], {}],
      memberPromote: [1n, {}],
    }),
    ...on('Leadership', stack.use(await client.elect('raw-led', 'a')), { proclaim: ['a'] }),
    ...on('Browsing', client, { list: ['a', {}], count: ['a', {}], search: ['a', {}] }),
    ...on('UsageReports', client, { prefixUsage: ['a', {}], traffic: ['a', {}] }),
    ...on('KeyChanges', client, { write: [{}, {}], expiries: [['a'], {}] }),
    ...on('QuotaCalls', client, {
      setQuota: ['limited/', { maxKeys: 1 }],
      removeQuota: ['limited/', {}],
      setRateLimit: ['ada', { requestsPerSecond: 1 }],
      removeRateLimit: ['ada', {}],
      listQuotas: [{}],
    }),
    ...on('AuthClient', auth, {
      addUser: ['ada', undefined],
      user: ['ada'],
      deleteUser: ['bob'],
      changePassword: ['bob', 'a'],
      grantRole: ['ada', 'a'],
      revokeRole: ['ada', 'a'],
      addRole: ['a'],
      role: ['a'],
      deleteRole: ['b'],
      grant: ['a', 'read', 'a', {}],
      revoke: ['a', 'a', {}],
    }),
    ...on('KvServiceClient', stack.use(distrokv.createKvServiceClient(pool)), { put: ['raw', 'a'], get: ['raw'], delete: ['raw'] }),
  };
}

async function engineRows(stack: AsyncDisposableStack, engine: lsm.Engine): Promise<Record<string, Row>> {
  const env = lsm.createNodeEnv();
  const keyspaces = [{ name: 'data', versions: 'caller' }] as const;
  const unlogged = stack.adopt(await lsm.open('unlogged', { wal: 'none', keyspaces }), (each) => each.close());
  const [data, versioned] = [engine.keyspace('data'), unlogged.keyspace('data')];
  for (const directory of ['closed', 'destroyed']) await (await lsm.open(directory)).close();
  const table = stack.adopt(await lsm.TableFileWriter.create({ env, path: '000001.sst' }), (each) => each.abandon());
  const toIngest = await lsm.TableFileWriter.create({ env, path: '000003.sst' });
  await toIngest.put(KEY, KEY);
  const ingested = await toIngest.finish();
  const writes = (keyspace: lsm.Keyspace, version?: number): Record<string, unknown[]> => ({
    put: [keyspace, KEY, KEY, version],
    delete: [keyspace, KEY, version],
    deleteRange: [keyspace, KEY, Uint8Array.of(2), version],
  });
  return {
    ...on('lsm ', lsm, {
      open: ['other-engine', {}],
      openEngine: [{ env, directory: 'third-engine', keyspaces, wal: 'none' }],
      createNodeEnv: [{}],
      destroyStore: [env, 'destroyed'],
      dumpFile: [env, 'closed/manifest'],
      inspectStore: [env, 'closed'],
      repairStore: [env, 'closed', {}],
      verifyStore: [env, 'closed', {}],
    }),
    ...on('lsm Engine', engine, {
      keyspace: ['data'],
      createKeyspace: [{ name: 'more', versions: 'latest' }],
      dropKeyspace: ['more'],
      write: [engine.batch()],
      onDiskFull: [noop],
      compact: [{}],
      setBackgroundBudget: [1 << 30],
      growBlockCache: [0],
      ingest: [data, [ingested.path]],
      ingestSorted: [data, [], async () => undefined],
      checkpoint: ['checkpoint'],
      verify: [{}],
      onFlush: [noop],
    }),
    ...on('lsm Keyspace', versioned, {
      ...Object.fromEntries(['getSync', 'getEntrySync', 'peekSync', 'peek', 'get', 'getEntry', 'getFlushed'].map((name) => [name, [KEY]])),
      getMany: [[KEY]],
      iterator: [{}],
      allVersions: [{}],
      count: [{}],
      approximateBytes: [{}],
      sampleVersions: [{ maxBlocks: 1 }, noop],
      setRetention: [0],
    }),
    ...on('lsm KeyIterator', stack.adopt(data.iterator(), (each) => each.close()), { nextMany: [1], seek: [KEY] }), // prettier-ignore
    ...within('lsm WriteBatch', (use) => use(engine.batch()), writes(data)),
    ...on('lsm UnloggedWriter', unlogged.unlogged(), writes(versioned, 1)),
    ...on('lsm TableFileWriter', lsm.TableFileWriter, { create: [{ env, path: '000002.sst' }] }),
    ...on('lsm TableFileWriter', table, { put: [KEY, KEY], delete: [Uint8Array.of(2)] }),
  };
}

async function adapterRows(stack: AsyncDisposableStack, kv: distrokv.Store): Promise<Record<string, Row>> {
  const driver = stack.adopt(distroDriver({ store: kv }), (each) => each.dispose());
  const level = stack.adopt(new DistroLevel('level'), (each) => each.close());
  const constructing = (type: new (...args: never[]) => object): object => ({
    constructor: (...args: never[]) => new type(...args),
  });
  return {
    ...on('keyv DistroKeyv', constructing(DistroKeyv), { constructor: [kv, {}] }),
    ...on('keyv DistroKeyv', new DistroKeyv(kv), { get: ['a'], set: ['a', 'a', 60_000], delete: ['a'], iterator: ['a'] }),
    ...on('unstorage ', { distroDriver }, { distroDriver: [{ store: kv }] }),
    ...on('unstorage DistroDriver', driver, {
      ...Object.fromEntries(['hasItem', 'getItem', 'getItemRaw', 'removeItem', 'getMeta', 'getKeys', 'clear'].map((name) => [name, ['a']])),
      setItem: ['a', 'a', {}],
      setItemRaw: ['a', 'a', {}],
      watch: [noop],
    }),
    ...on('level DistroLevel', constructing(DistroLevel), { constructor: ['other-level', {}] }),
    ...on('level DistroLevel', DistroLevel, { destroy: ['no-level', {}], repair: ['closed', {}] }),
    ...on('level DistroLevel', level, { approximateSize: ['a', 'b'] }),
  };
}
