// Once the engine has noticed a slow disk, nothing may read it on the event loop. Each case starts with empty caches on a
// copy of one data directory. The cases come from the command table and the method table, so a new row is tested too.
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { hex, logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { type Channel, GrpcError } from '@distrokv/grpc';
import { type Command, Store, type Unguarded, commands, encodeCommand, isSteps, openStoreEngine } from '@distrokv/mvcc';
import { type Method, browse, keyspb, etcdserverpb as pb, quotapb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
// Loaded now, because simulated time does not wait for an import.
import './api/auth/bcrypt.ts';
import { clientServices } from './api/pipeline/methods.ts';
import { Members } from './test-support/members.ts';
import { SlowDisk } from './test-support/slow-disk.ts';

const [PEER_URL, CLUSTER] = ['http://a:2380', 'a=http://a:2380'];
const DIRECTORY = `${hostConfig('a', PEER_URL, CLUSTER).dataDirectory}/db`;
const SETTINGS = { bcryptCost: 4 };
const { INCREMENT, TOUCH } = keyspb.KeyChangeKind;
const KEYS = 768;
const LEASE = 1n;

/** Keys under `k/` have large values, those under `l/` a lease and a quota, and those under `e/` a deadline. */
type Folder = 'k' | 'l' | 'e';

/** The keys are long and do not compress, so that every keyspace takes many blocks. */
function keyOf(folder: Folder, i: number): Uint8Array {
  const random = seededRandom(i);
  return utf8(`${folder}/${String(i).padStart(4, '0')}/${hex(Uint8Array.from({ length: 64 }, () => random.below(256)))}`);
}

const all = (folder: Folder): Pick<pb.RangeRequest, 'key' | 'rangeEnd'> => ({ key: utf8(`${folder}/`), rangeEnd: utf8(`${folder}0`) });
const put = (key: Uint8Array, fields: Partial<pb.PutRequest> = {}): pb.PutRequest => pb.PutRequest.create({ key, ...fields });
const putOp = (value: pb.PutRequest): pb.RequestOp => ({ request: { case: 'requestPut', value } });
const change = (key: Uint8Array, fields: Partial<keyspb.KeyChange>): keyspb.KeyChange => keyspb.KeyChange.create({ key, ...fields });
const [KEY, LEASED, EXPIRING] = [keyOf('k', 400), keyOf('l', 400), keyOf('e', 400)];
/** The engine needs four slow reads to notice a slow disk. */
const PROBES = [700, 720, 740, 760].map((i) => keyOf('k', i));

function deleteOp(fields: Partial<pb.DeleteRangeRequest>): pb.RequestOp {
  return { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create(fields) } };
}

/** A member that runs alone in simulated time. */
class Member {
  readonly members = new Members(1);
  channel!: Channel;
  stop!: () => Promise<void>;

  async start(): Promise<void> {
    const server = await this.members.start('a', PEER_URL, CLUSTER, SETTINGS);
    await this.members.waitFor(server.ready);
    this.channel = this.members.channel('a');
    this.stop = async () => {
      this.channel.close();
      await this.members.stop(server);
      assert.deepEqual(this.members.errors, []);
    };
  }

  call<Request, Response>(method: Method<Request, Response, 'unary'>, fields: Partial<Request>): Promise<Response> {
    return this.members.waitFor(this.channel.unary(method, method.request.create(fields)));
  }

  /** Starts a watch, and returns a function that waits for a number of events. */
  async watch(fields: Partial<pb.WatchCreateRequest>): Promise<(count: number) => Promise<pb.WatchResponse['events']>> {
    const stream = this.channel.stream(pb.Watch.methods.watch, {});
    stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ prevKv: true, ...fields }) } });
    const responses = stream.responses[Symbol.asyncIterator]();
    await this.members.waitFor(responses.next());
    return async (count) => {
      const events = [];
      while (events.length < count) events.push(...((await this.members.waitFor(responses.next())).value as pb.WatchResponse).events);
      return events;
    };
  }
}

let image: MemoryFileSystem;
let lastRevision = 0;
const copyOfImage = (): MemoryFileSystem => image.crash('lost', seededRandom(1));

before(async () => {
  const member = new Member();
  await member.start();
  await member.call(pb.Lease.methods.leaseGrant, { id: LEASE, ttl: 3600 });
  await member.call(quotapb.Quotas.methods.setQuota, { prefix: utf8('l/'), maxKeys: KEYS });
  for (let first = 0; first < KEYS; first += 64) {
    const numbers = Array.from({ length: 64 }, (_, i) => first + i);
    await member.call(pb.KV.methods.txn, { success: numbers.map((i) => putOp(put(keyOf('k', i), { value: utf8(`${i} `.repeat(500)) }))) });
    await member.call(pb.KV.methods.txn, { success: numbers.map((i) => putOp(put(keyOf('l', i), { lease: LEASE }))) });
    const changes = numbers.map((i) => change(keyOf('e', i), { value: utf8('1'), ttlMs: 3_600_000 }));
    lastRevision = (await member.call(keyspb.Keys.methods.write, { changes })).header?.revision ?? 0;
    // Meanwhile the member starts to write value files.
    await member.members.time.advance(1000);
  }
  await member.stop();
  image = member.members.diskAfterCrash('a');
  assert.ok((await copyOfImage().readDirectory(DIRECTORY)).some((name) => name.endsWith('.val')));
});

function assertNoBlockingRead({ blockingReads }: SlowDisk): void {
  assert.equal(blockingReads.length, 0, blockingReads[0]);
}

// --- Commands, applied to a bare store. As on a follower, no proposer has read their keys before. ---

type RequestOf<K> = Extract<Unguarded, { kind: K }>['request'];
const writes = (...changes: keyspb.KeyChange[]): keyspb.WriteCommand =>
  keyspb.WriteCommand.create({ request: { txn: undefined, changes } });
const isUnchanged = pb.Compare.create({ key: KEY, target: pb.CompareTarget.MOD, result: pb.CompareResult.GREATER });
const scanned = { ...isUnchanged, ...all('k'), scan: { revision: 10, holds: true, key: KEY } };
const swap = pb.Compare.create({ key: KEY, targetUnion: { case: 'version', value: 1 } });
const MIXED = pb.TxnRequest.create({
  compare: [isUnchanged],
  success: [
    putOp(put(keyOf('k', 100), { prevKv: true })),
    putOp(put(LEASED, { lease: LEASE })),
    deleteOp({ key: EXPIRING, prevKv: true }),
    { request: { case: 'requestTxn', value: pb.TxnRequest.create({ success: [putOp(put(keyOf('k', 200), { ignoreValue: true }))] }) } },
    { request: { case: 'requestRange', value: pb.RangeRequest.create({ key: keyOf('k', 300) }) } },
  ],
});

/** A new command does not compile without an entry. */
const COMMANDS: { readonly [K in Unguarded['kind']]: readonly (RequestOf<K> | ((store: Store) => RequestOf<K>))[] } = {
  put: [put(KEY), put(KEY, { prevKv: true }), put(LEASED, { ignoreLease: true }), put(EXPIRING)],
  'delete-range': [{ key: KEY, prevKv: true }, { key: EXPIRING }, { ...all('k'), prevKv: true }, all('e')].map((fields) =>
    pb.DeleteRangeRequest.create(fields),
  ),
  txn: [MIXED, ...[swap, scanned].map((compare) => pb.TxnRequest.create({ compare: [compare], success: [putOp(put(KEY))] }))],
  compact: [{ revision: 20, physical: false }],
  'raise-revision': [{ revision: 1000, physical: false }],
  write: [
    writes(change(EXPIRING, { kind: INCREMENT, by: 1 })),
    writes(change(KEY, { kind: TOUCH, ttlMs: 1 }), change(EXPIRING, {}), change(LEASED, {})),
    keyspb.WriteCommand.create({ request: { txn: MIXED, changes: [] } }),
  ],
  touch: [writes(change(KEY, { kind: TOUCH, ttlMs: 1 }), change(EXPIRING, { kind: TOUCH, ttlMs: 1 }))],
  expire: [() => keyspb.ExpireCommand.create({ keys: [{ key: EXPIRING, ...deadlineOfExpiring }] })],
  'lease-grant': [{ id: 2n, ttl: 10 }],
  'lease-revoke': [{ id: LEASE }],
  'lease-renew': [{ id: LEASE }],
  'lease-tick': [({ state }) => ({ fromMs: state.leaseClockMs, toMs: state.leaseClockMs + 1 })],
  'lease-end': [({ leases }) => ({ leases: [...leases.all()] })],
  auth: [{ method: 'roleAdd', request: { name: 'role' } }],
  authenticate: [{ name: 'user', letters: 'token' }],
  quota: [{ change: { case: 'setQuota', value: quotapb.SetQuotaRequest.create({ prefix: utf8('k/') }) }, countKeys: KEYS }],
  'user-limits': [quotapb.RateLimit.create({ user: 'user' })],
  alarm: [pb.AlarmRequest.create({ action: pb.AlarmAction.ACTIVATE, alarm: pb.AlarmType.NOSPACE, memberID: 1n })],
  'member-attributes': [({ members }) => pb.Member.create({ ...members[0], name: 'renamed' })],
  timeline: [utf8('record')],
  'separate-values': [undefined],
  'skip-revisions': [{ revision: 2000, physical: false }],
  'require-peer-secret': [undefined],
  'guard-indexes': [undefined],
  'open-session': [{ id: 1 }],
  'resolve-write': [{ session: 1, slot: 0, sequence: 1 }],
  'close-session': [{ id: 1 }],
};
let deadlineOfExpiring = { wallClock: false, atMs: 0 };

async function runToEnd(steps: Iterable<Promise<unknown> | undefined>): Promise<void> {
  for (const wait of steps) await wait;
}

/** Applies a command as a log entry. It may be rejected only if it names a user or a session, which do not exist. */
async function apply(store: Store, command: Command): Promise<void> {
  const data = encodeCommand(command);
  try {
    const work = store.applyLogged({ data, start: 0, end: data.length }, undefined, true);
    if (isSteps(work)) await runToEnd(work);
  } catch (error) {
    assert.match(String((error as { code?: unknown }).code), /user|session|auth/, error as Error);
  }
  await store.commit(logIndex(store.state.appliedIndex + 1), term(store.state.appliedTerm));
}

async function withStore(use: (store: Store, disk: SlowDisk) => Promise<void> | void): Promise<void> {
  const env = createMemoryEnv({ seed: 1, fs: copyOfImage() });
  const disk = new SlowDisk(env.fs, env.clock);
  const engine = await openStoreEngine({ env, directory: DIRECTORY, memtableBytes: 1 << 20 });
  await use(new Store(engine), disk);
  await engine.close();
}

test('no command blocks on a slow disk', async (t) => {
  await withStore(({ expiries }) => void (deadlineOfExpiring = expiries.get(EXPIRING) ?? assert.fail()));
  for (const kind of Object.keys(commands) as Unguarded['kind'][])
    for (const [i, request] of COMMANDS[kind].entries())
      await t.test(`${kind} ${i}`, () =>
        withStore(async (store, disk) => {
          const deletions: Promise<void>[] = [];
          store.deletions.runWith((steps) => void deletions.push(Promise.resolve(steps).then(runToEnd)));
          disk.evict();
          for (const key of PROBES) await apply(store, { kind: 'put', request: put(key, { prevKv: true }) });
          assert.ok(disk.blockingReads.splice(0).length > 0 && store.isDiskSlow, 'writes are enough to notice the slow disk');
          await apply(store, { kind, request: typeof request === 'function' ? request(store) : request } as Unguarded);
          await Promise.all(deletions);
          assertNoBlockingRead(disk);
        }),
      );
});

// --- Methods and watches, on a member. ---

/** Runs `use` on a member that has just noticed its slow disk. */
async function withMember(use: (member: Member, disk: SlowDisk) => Promise<unknown>): Promise<void> {
  const member = new Member();
  const fs = copyOfImage();
  member.members.setDisk('a', fs);
  const disk = new SlowDisk(fs, member.members.machine('a').clock);
  await member.start();
  disk.evict();
  for (const key of PROBES) {
    // After a slow read, gets go to the thread pool for a while.
    if (disk.blockingReads.length > 0) disk.skipTime(11_000);
    await member.call(pb.KV.methods.range, { key });
  }
  assert.ok(disk.blockingReads.splice(0).length > 0, 'the first reads find the disk slow');
  await use(member, disk);
  await member.stop();
  assertNoBlockingRead(disk);
}

/** Each method gets those of these fields that its request has, with the same type. */
const FIELDS: Readonly<Record<string, unknown>> = { key: EXPIRING, prefix: utf8('k/'), name: utf8('l'), id: LEASE, lease: LEASE };
/** The further requests of methods that need other fields to reach the disk. */
const REQUESTS = new Map<unknown, readonly object[]>([
  [pb.KV.methods.range, [all('k')]],
  [pb.KV.methods.txn, [MIXED, { compare: [{ ...isUnchanged, ...all('k') }], success: [deleteOp(all('e'))] }]],
  [pb.KV.methods.compact, [{ revision: 20, physical: true }]],
  [pb.Lease.methods.leaseTimeToLive, [{ id: LEASE, keys: true }]],
  [keyspb.Keys.methods.write, [{ changes: [change(KEY, { kind: TOUCH, ttlMs: 1 })] }]],
  [keyspb.Keys.methods.expiries, [{ keys: [EXPIRING, keyOf('e', 100)] }]],
  [keyspb.Keys.methods.values, [{ keys: [KEY, EXPIRING, keyOf('e', 100)] }]],
  [browse.Browse.methods.search, [{ prefix: utf8('k/'), limit: 10 }]],
]);

function requestsOf(method: Method<object, unknown>): object[] {
  const empty: Record<string, unknown> = { ...method.request.create() };
  const fields = Object.entries(FIELDS).filter(([name, value]) => name in empty && typeof empty[name] === typeof value);
  return [Object.fromEntries(fields), ...(REQUESTS.get(method) ?? [])].map((each) => method.request.create(each));
}

/** Makes a call of any kind, and gives it a second. It may be rejected. */
async function attempt({ channel, members }: Member, method: Method<object, unknown>, request: object): Promise<void> {
  const send = async (): Promise<unknown> => {
    if (method.kind === 'unary') return channel.unary(method as Method<object, unknown, 'unary'>, request, { timeoutMs: 1000 });
    const stream = channel.stream(method as never, { timeoutMs: 1000 });
    stream.send(request);
    stream.finish();
    const responses = [];
    for await (const response of stream.responses) responses.push(response);
    return responses;
  };
  await members.waitFor(send()).catch((error: unknown) => assert.ok(error instanceof GrpcError, error as Error));
}

test('no method blocks on a slow disk', async (t) => {
  for (const { typeName, methods } of clientServices) {
    const calls = (Object.values(methods) as Method<object, unknown>[]).flatMap((method) =>
      requestsOf(method).map((request) => ({ method, request })),
    );
    // A call that has read nothing has left the caches empty, so the next one can use the same member.
    await t.test(typeName, async () => {
      while (calls.length > 0)
        await withMember(async (member, disk) => {
          const { backgroundReads } = disk;
          for (let call = calls.shift(); call; call = disk.backgroundReads === backgroundReads ? calls.shift() : undefined)
            await attempt(member, call.method, call.request);
        });
    });
  }
});

const previousValues = (events: pb.WatchResponse['events']): string[] =>
  events.map(({ prevKv }) => Buffer.from(prevKv?.value ?? []).toString());

test('a watcher gets previous values from a slow disk, whose reads overlap for the commands of an entry', () =>
  withMember(async (member, disk) => {
    const next = await member.watch(all('k'));
    const numbers = Array.from({ length: 20 }, (_, i) => 30 * i);
    disk.mostConcurrentReads = 0;
    await member.members.waitFor(Promise.all(numbers.map((i) => member.channel.unary(pb.KV.methods.put, put(keyOf('k', i))))));
    assert.deepEqual(
      previousValues(await next(numbers.length)),
      numbers.map((i) => `${i} `.repeat(500)),
    );
    assert.ok(disk.mostConcurrentReads >= 10, `${disk.mostConcurrentReads} reads at once`);
  }));

for (const [size, count] of [
  ['small', 100],
  ['streamed', KEYS],
] as const)
  test(`a watcher gets the previous values of a ${size} range delete from a slow disk, although the history is compacted at once`, () =>
    withMember(async (member) => {
      const next = await member.watch(all('k'));
      const deleting = member.channel.unary(pb.KV.methods.deleteRange, { key: keyOf('k', 0), rangeEnd: keyOf('k', count), prevKv: false });
      const compacting = deleting.then(() => member.channel.unary(pb.KV.methods.compact, { revision: lastRevision + 1, physical: false }));
      await member.members.waitFor(compacting);
      assert.deepEqual(
        previousValues(await next(count)),
        Array.from({ length: count }, (_, i) => `${i} `.repeat(500)),
      );
    }));

test('a watcher catches up from a slow disk', () =>
  withMember(async (member) => {
    const next = await member.watch({ ...all('k'), startRevision: 1 });
    const keys = (await next(KEYS)).map(({ kv }) => hex(kv?.key ?? assert.fail()));
    assert.deepEqual(
      keys,
      Array.from({ length: KEYS }, (_, i) => hex(keyOf('k', i))),
    );
  }));
