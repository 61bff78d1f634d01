// Tests Raft snapshots without a network: chunked transfer, resumption, corruption, and installation with a power
// failure at each disk operation. By default every sixth operation is tested; the soak tests all of them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MemberId, logIndex, memberId, seededRandom, term, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv, silentLogger } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { Store, storeKeyspaces } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Entry } from '@distrokv/raft';
import { parseEndpointUrl, serverDefaults, type ServerConfig } from '../../common/config/config.ts';
import { openStorage, type Storage } from '../../data-dir/storage/storage.ts';
import type { SnapshotSource } from '../peers/transport.ts';
import { listDirectory } from '../../common/files/files.ts';
import { type ReceivedSnapshot, SnapshotReceiver } from '../../data-dir/snapshot/receiver.ts';
import { SnapshotSender } from './sender.ts';
import { isSoak, slowTest } from '../../test-support/tier.ts';

const NAME = 'n1';
const url = parseEndpointUrl('http://n1:2380', 'peer');
const config: ServerConfig = {
  name: NAME,
  dataDirectory: '/data',
  listenClientUrls: [url],
  advertiseClientUrls: [url],
  listenPeerUrls: [url],
  initialAdvertisePeerUrls: [url],
  initialCluster: [
    { name: NAME, peerUrls: [url] },
    { name: 'n2', peerUrls: [parseEndpointUrl('http://n2:2380', 'peer')] },
  ],
  initialClusterState: 'new',
  initialClusterToken: 'test',
  heartbeatMs: 100,
  electionMs: 1000,
  quotaBytes: Infinity,
  maxRequestBytes: serverDefaults.maxRequestBytes,
  maxTxnOps: serverDefaults.maxTxnOps,
};
/** Allocating a full-size memtable would take most of the time of a start. */
const sizes = { memtableBytes: 64 << 10 };
const LEADER_INDEX = 100;

const onFatal = (error: unknown): void => assert.fail(String(error));

/** Advances simulated time until `work` settles. */
async function advanceUntil<T>(env: MemoryEnv, work: Promise<T>): Promise<T> {
  let done = false;
  const ended = work.finally(() => (done = true));
  ended.catch(() => {});
  while (!done) await env.time.advance(50);
  return ended;
}

function apply(store: Store, index: number, key: string): Promise<void> | undefined {
  store.apply({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key), value: new Uint8Array(300) }) });
  return store.commit(logIndex(index), term(2));
}

/** Opens the store of a member that has applied the entries up to LEADER_INDEX, all of term 2. */
async function openLeader(env: MemoryEnv): Promise<{ engine: Engine; store: Store }> {
  const engine = await openEngine({ env, directory: '/ahead', keyspaces: storeKeyspaces, wal: 'none', memtableBytes: 4096, onFatal });
  const store = new Store(engine);
  const ids = (await bootstrap(createMemoryEnv({ seed: 9 }))).members;
  await store.bootstrap(ids);
  for (let i = 1; i <= LEADER_INDEX; i++) await apply(store, i, `ahead ${i}`);
  return { engine, store };
}

/** Bootstraps a member's storage and closes it again. Returns the members of its cluster. */
async function bootstrap(env: MemoryEnv): Promise<{ members: readonly pb.Member[] }> {
  const storage = await openStorage({ config, env, logger: silentLogger, sizes, onFatal });
  const { members } = storage.store;
  await storage.close({ flush: true });
  return { members };
}

const VOTE = memberId(0xabcn);

/** Opens the storage of a member that has entries 1 to 10 of term 2 in its log, and has voted in term 5. */
async function openFollower(env: MemoryEnv): Promise<Storage> {
  const storage = await openStorage({ config, env, logger: silentLogger, sizes, onFatal });
  await storage.directory.markLevel(1);
  const entries = Array.from({ length: 10 }, (_, i): Entry => ({ index: logIndex(i + 1), term: term(2), kind: 'noop', data: utf8('') }));
  await new Promise<void>((onDurable) =>
    storage.log.write({ hardState: { term: term(5), vote: VOTE, commit: logIndex(3) }, entries, onDurable }),
  );
  for (let i = 1; i <= 10; i++) await apply(storage.store, i, `behind ${i}`);
  return storage;
}

interface Transfer {
  readonly sender: SnapshotSender;
  readonly sent: (readonly [to: MemberId, index: number | undefined])[];
  readonly received: ReceivedSnapshot[];
  readonly reads: number[];
  /** The most recently sent snapshot. */
  source?: SnapshotSource;
  /** Called where the Raft core would learn the outcome. */
  onSent?: () => void;
}

/** Connects a sender on `from` to a receiver on `to`. `inject` may corrupt or fail the nth chunk. */
async function setUpTransfer(
  from: MemoryEnv,
  to: MemoryEnv,
  inject: (n: number, chunk: Uint8Array) => Uint8Array = (_, p) => p,
): Promise<Transfer> {
  const { engine, store } = await openLeader(from);
  const result: Omit<Transfer, 'sender'> = { sent: [], received: [], reads: [] };
  const receiver = new SnapshotReceiver({
    env: to,
    logger: silentLogger,
    dataDirectory: '/data',
    maxChunkBytes: 1000,
    isNeeded: (index) => index > 10,
    onReceived: (snapshot) => result.received.push(snapshot),
  });
  const sender = new SnapshotSender({
    env: from,
    logger: silentLogger,
    directory: '/out',
    engine,
    store,
    log: { firstIndex: () => logIndex(1), indexBeforeLast: () => logIndex(0) },
    send: (_, source) => receiver.receive((result.source = withFaults(source, result.reads, inject))),
    onSent: (member, index) => {
      result.sent.push([member, index]);
      result.onSent?.();
    },
  });
  await sender.start();
  return Object.assign(result, { sender });
}

function withFaults(source: SnapshotSource, reads: number[], inject: (n: number, chunk: Uint8Array) => Uint8Array): SnapshotSource {
  const { id, files } = source;
  return {
    id,
    files,
    read: async (file, offset, length) => {
      const original = await source.read(file, offset, length);
      const chunk = inject(reads.length, original);
      reads.push(chunk.length);
      return chunk;
    },
  };
}

async function untilSent(env: MemoryEnv, { sender, sent }: Transfer): Promise<number | undefined> {
  const before = sent.length;
  sender.send(memberId(2n));
  for (let i = 0; i < 200 && sent.length === before; i++) await env.time.advance(50);
  return sent.at(-1)?.[1];
}

test('a snapshot is transferred in chunks, is verified, and reports its last index', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await (await openFollower(env)).close({ flush: true });
  const run = await setUpTransfer(env, env);
  assert.equal(await untilSent(env, run), LEADER_INDEX);
  assert.deepEqual(run.received, [{ index: LEADER_INDEX, term: 2, level: 1 }]);
  assert.ok(run.reads.length > 10 && Math.max(...run.reads) <= 1000);
  await run.sender.stop();
  assert.deepEqual(await listDirectory(env.fs, '/out'), [], 'the checkpoint is removed');
});

test('the checksums of a file are verified while the rest of the snapshot arrives', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await (await openFollower(env)).close({ flush: true });
  const run = await setUpTransfer(env, env);
  const operations: string[] = [];
  env.fs.onOperation = ({ kind, path }) => void (path.startsWith('/data/snapshot.in/db/') && operations.push(kind));
  assert.equal(await untilSent(env, run), LEADER_INDEX);
  assert.ok(operations.slice(0, operations.lastIndexOf('write')).includes('read'));
  await run.sender.stop();
});

test('a snapshot that is requested in response to the outcome of the previous one is sent', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await (await openFollower(env)).close({ flush: true });
  const run = await setUpTransfer(env, env);
  // The leader does this when its log does not continue from the snapshot, and then sends nothing until it has the next
  // outcome.
  run.onSent = () => run.sent.length === 1 && run.sender.send(memberId(2n));
  await untilSent(env, run);
  await env.time.advance(5000);
  assert.equal(run.sent.length, 2);
  await run.sender.stop();
});

test('an interrupted transfer resumes where it stopped', async () => {
  const env = createMemoryEnv({ seed: 2 });
  await (await openFollower(env)).close({ flush: true });
  let isBroken = true;
  const run = await setUpTransfer(env, env, (n, chunk) => {
    if (n >= 15 && isBroken) throw new Error('the stream broke');
    return chunk;
  });
  assert.equal(await untilSent(env, run), undefined);
  isBroken = false;
  const before = run.reads.reduce((sum, n) => sum + n, 0);
  assert.equal(await untilSent(env, run), LEADER_INDEX);
  const all = run.reads.reduce((sum, n) => sum + n, 0);
  const total = (run.source as SnapshotSource).files.reduce((sum, { bytes }) => sum + bytes, 0);
  assert.ok(before > 10_000 && all < total + 1000, `${before} of ${all} bytes were not sent again`);
  await run.sender.stop();
});

test('a failed background sync fails the transfer', async () => {
  const env = createMemoryEnv({ seed: 2 });
  await (await openFollower(env)).close({ flush: true });
  const run = await setUpTransfer(env, env);
  env.fs.onOperation = ({ kind, path }) => (kind === 'sync' && path.startsWith('/data/snapshot.in/db/') ? 'io' : undefined);
  assert.equal(await untilSent(env, run), undefined);
  assert.deepEqual(run.received, []);
  await run.sender.stop();
});

test('a snapshot that is corrupted in transit is rejected, and the next transfer starts over', async () => {
  const env = createMemoryEnv({ seed: 3 });
  await (await openFollower(env)).close({ flush: true });
  let wasCorrupted = false;
  const run = await setUpTransfer(env, env, (n, chunk) => {
    if (n !== 12 || wasCorrupted) return chunk;
    wasCorrupted = true;
    return chunk.map((byte, i) => (i === 7 ? byte ^ 0x10 : byte));
  });
  assert.equal(await untilSent(env, run), undefined);
  assert.deepEqual([run.received, await listDirectory(env.fs, '/data/snapshot.in')], [[], []]);
  assert.equal(await untilSent(env, run), LEADER_INDEX);
  await run.sender.stop();
});

test('file names that escape the directory and chunks of the wrong size are rejected', async () => {
  const env = createMemoryEnv({ seed: 4 });
  await (await openFollower(env)).close({ flush: true });
  const receiver = new SnapshotReceiver({ env, logger: silentLogger, dataDirectory: '/data', isNeeded: () => true, onReceived: () => {} });
  const offer = (names: readonly string[], chunk: Uint8Array): Promise<unknown> =>
    receiver.receive({ id: 1n, files: names.map((name) => ({ name, bytes: 5 })), read: () => Promise.resolve(chunk) });
  for (const name of ['../db/MANIFEST', '/etc/passwd', '..', '', 'a/b'])
    await assert.rejects(offer([name], utf8('12345')), /invalid or duplicate file names/);
  await assert.rejects(offer(['a', 'a'], utf8('12345')), /invalid or duplicate file names/);
  await assert.rejects(offer(['a'], utf8('123456')), /a chunk of a has 6 bytes/);
  await assert.rejects(offer(['a'], utf8('')), /a chunk of a has 0 bytes/);
});

test('reliability 29: the applied index of a snapshot is not overwritten by earlier unflushed state (etcd #13933)', async () => {
  const env = createMemoryEnv({ seed: 5 });
  const before = await openFollower(env); // Its ten entries are unflushed, and a late flush would write them.
  const run = await setUpTransfer(env, env);
  await untilSent(env, run);
  await advanceUntil(env, before.install(run.received[0] ?? assert.fail('no snapshot')));
  for (const restart of [1, 2, 3]) {
    const storage = await openStorage({ config, env, logger: silentLogger, sizes, onFatal });
    const { store, log } = storage;
    const index = LEADER_INDEX + restart;
    assert.deepEqual([store.state.appliedIndex, log.lastIndex(), store.state.revision], [index - 1, index - 1, index]);
    const entry: Entry = { index: logIndex(index), term: term(2), kind: 'noop', data: utf8('') };
    await new Promise<void>((onDurable) => log.write({ hardState: undefined, entries: [entry], onDurable }));
    await apply(store, index, `after ${index}`);
    await storage.close({ flush: true });
  }
});

test('a repeated transfer does not write to the leftovers of an interrupted installation, which share files with the engine', async () => {
  const before = createMemoryEnv({ seed: 7 });
  const storage = await openFollower(before);
  const run = await setUpTransfer(createMemoryEnv({ seed: 6, time: before.time }), before);
  await untilSent(before, run);
  await advanceUntil(before, storage.install(run.received[0] ?? assert.fail('no snapshot')));
  let isFinished = false;
  before.fs.onOperation = ({ kind, path }) => {
    if (kind !== 'removeFile') return undefined;
    if (isFinished && path.startsWith('/data/snapshot.in/')) return 'crash';
    isFinished ||= path === '/data/INSTALL';
    return undefined;
  };
  await assert.rejects(openStorage({ config, env: before, logger: silentLogger, sizes, onFatal: () => {} }));
  const env = createMemoryEnv({ seed: 8, fs: before.fs.crash('kept', seededRandom(1)) });
  let opened = await openStorage({ config, env, logger: silentLogger, sizes, onFatal });
  const append = async (index: number): Promise<void> => {
    const { store, log, engine } = opened;
    const entry: Entry = { index: logIndex(index), term: term(2), kind: 'noop', data: utf8('') };
    await new Promise<void>((onDurable) => log.write({ hardState: undefined, entries: [entry], onDurable }));
    await apply(store, index, `after ${index}`);
    await engine.flush();
  };
  await append(LEADER_INDEX + 1);
  const { source } = run;
  const receiver = new SnapshotReceiver({ env, logger: silentLogger, dataDirectory: '/data', isNeeded: () => false, onReceived: () => {} });
  assert.equal(await receiver.receive(source ?? assert.fail('no snapshot was sent')), LEADER_INDEX);
  await append(LEADER_INDEX + 2);
  await opened.close({ flush: true });
  opened = await openStorage({ config, env, logger: silentLogger, sizes, onFatal });
  assert.equal(opened.store.state.appliedIndex, LEADER_INDEX + 2);
  await opened.close({ flush: false });
});

test('storage closes even if its disk fails, and its directory can be reopened', async () => {
  const env = createMemoryEnv({ seed: 9 });
  const storage = await openStorage({ config, env, logger: silentLogger, sizes, onFatal: () => {} });
  await apply(storage.store, 1, 'not flushed');
  env.fs.onOperation = ({ kind, path }) => (kind === 'sync' && path.includes('.sst') ? 'io' : undefined);
  await assert.rejects(storage.close({ flush: true }), { code: 'failed' });
  env.fs.onOperation = undefined;
  await (await openStorage({ config, env, logger: silentLogger, sizes, onFatal })).close({ flush: true });
});

test('a failed checkpoint does not block log truncation', async () => {
  const env = createMemoryEnv({ seed: 10 });
  await (await openFollower(env)).close({ flush: true });
  const run = await setUpTransfer(env, env);
  env.fs.onOperation = ({ kind }) => (kind === 'link' ? 'no-space' : undefined);
  assert.equal(await untilSent(env, run), undefined);
  assert.equal(run.sender.neededAfter, undefined);
});

test('a failure to remove a checkpoint is not fatal', async () => {
  const env = createMemoryEnv({ seed: 11 });
  await (await openFollower(env)).close({ flush: true });
  const run = await setUpTransfer(env, env);
  assert.equal(await untilSent(env, run), LEADER_INDEX);
  env.fs.onOperation = ({ kind, path }) => (kind === 'removeFile' && path.startsWith('/out') ? 'io' : undefined);
  // The checkpoint expires. An unhandled rejection would fail this test.
  await env.time.advance(120_000);
  assert.equal(run.sender.neededAfter, undefined);
  await run.sender.stop();
});

/**
 * Installs a snapshot with a power failure after `operations` file operations. Returns the recovered storage, and
 * whether the installation finished.
 */
async function installedWithCrash(seed: number, operations: number): Promise<{ readonly storage: Storage; readonly finished: boolean }> {
  const env = createMemoryEnv({ seed });
  const storage = await openFollower(env);
  const run = await setUpTransfer(env, env);
  await untilSent(env, run);
  const snapshot = run.received[0] ?? assert.fail('no snapshot');
  let count = 0;
  env.fs.onOperation = ({ path }) => (path.startsWith('/data') && count++ >= operations ? 'io' : undefined);
  let finished = true;
  try {
    await advanceUntil(env, storage.install(snapshot));
    const opened = await openStorage({ config, env, logger: silentLogger, sizes, onFatal: () => {} });
    await opened.close({ flush: false });
  } catch {
    finished = false;
  }
  finished &&= count <= operations;
  const random = seededRandom(seed);
  const mode = (['lost', 'kept', 'torn', 'reordered'] as const)[random.below(4)] ?? 'lost';
  const after = createMemoryEnv({ seed: seed + 1, fs: env.fs.crash(mode, random) });
  return { storage: await openStorage({ config, env: after, logger: silentLogger, sizes, onFatal }), finished };
}

slowTest('a power failure at any point of an installation leaves the old or the new state, and preserves the vote', async (t) => {
  const outcomes = { old: 0, new: 0 };
  const step = isSoak ? 1 : 6;
  for (let operations = 0; ; operations += step) {
    const { storage, finished } = await installedWithCrash(1000 + operations, operations);
    const { log, store } = storage;
    const { term: currentTerm, vote } = log.hardState;
    assert.deepEqual([currentTerm, vote], [5, VOTE], `after ${operations} operations: the vote is preserved`);
    if (store.state.appliedIndex === LEADER_INDEX) {
      outcomes.new++;
      assert.deepEqual(
        [log.firstIndex(), log.lastIndex(), log.termAt(logIndex(LEADER_INDEX)), log.hardState.commit],
        [LEADER_INDEX + 1, LEADER_INDEX, 2, LEADER_INDEX],
      );
    } else {
      outcomes.old++;
      assert.deepEqual([log.firstIndex(), log.lastIndex()], [1, 10], `after ${operations} operations`);
      assert.ok(!finished, 'a finished installation is durable');
    }
    await storage.close({ flush: false });
    if (finished) break;
  }
  t.diagnostic(`${outcomes.old} runs ended in the old state, ${outcomes.new} in the new state`);
  assert.ok(outcomes.old > 2 && outcomes.new > 5);
});
