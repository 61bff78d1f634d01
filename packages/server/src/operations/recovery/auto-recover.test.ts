// Corrupts each kind of file on one member of a cluster, and checks that the member recovers automatically and then
// serves the same data as its peers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { storeKeyspaces } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type ServerConfig, parseInitialCluster } from '../../common/config/config.ts';
import { removeIfExists } from '../../common/files/files.ts';
import type { RunningServer } from '../../running-server.ts';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

const NAMES = ['n1', 'n2', 'n3'];
const CLUSTER = NAMES.map((name) => `${name}=http://${name}:2380`).join();
const KEYS = 20;
/** Heartbeats dominate the cost of these tests, so they are infrequent. */
const SLOW_HEARTBEATS: Partial<ServerConfig> = { corruptCheckMs: 2000, heartbeatMs: 400, electionMs: 2000 };

class Cluster {
  readonly members: Members;
  readonly servers = new Map<string, RunningServer>();

  constructor(seed: number) {
    this.members = new Members(seed);
  }

  async start(...names: readonly string[]): Promise<void> {
    await this.members.waitFor(Promise.all(names.map((name) => this.startWith(name))));
  }

  async startWith(name: string, settings: Partial<ServerConfig> = {}): Promise<void> {
    const server = await this.members.start(name, `http://${name}:2380`, CLUSTER, { ...SLOW_HEARTBEATS, ...settings });
    this.servers.set(name, server);
    await server.ready;
  }

  /** Stops a member gracefully, which flushes all of its data to SSTables. */
  async stop(name: string): Promise<void> {
    await this.members.stop(this.servers.get(name) as RunningServer);
  }

  async put(from: number, to: number, text = 'v'.repeat(1000)): Promise<void> {
    const channel = this.members.channel('n1');
    for (let i = from; i < to; i++) {
      const request = pb.PutRequest.create({ key: utf8(`k${i}`), value: utf8(`${text}${i}`) });
      await this.members.waitFor(channel.unary(pb.KV.methods.put, request));
    }
    channel.close();
  }

  /** Returns a member's local data, using a serializable read. */
  async read(name: string): Promise<string> {
    const channel = this.members.channel(name);
    try {
      const all = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), serializable: true });
      const { kvs } = await this.members.waitFor(channel.unary(pb.KV.methods.range, all));
      return kvs.map(({ key, value, modRevision }) => `${fromUtf8(key)}=${fromUtf8(value)}@${modRevision}`).join('\n');
    } finally {
      channel.close();
    }
  }

  /** Waits until the member logs the given error, and then checks that its data matches a peer's. */
  async expectRecovery(name: string, message: RegExp): Promise<void> {
    const { time, errors } = this.members;
    const isLogged = (): boolean => errors.some((text) => text.startsWith(`${name}: `) && message.test(text));
    for (let i = 0; i < 60 && !isLogged(); i++) await time.advance(1000);
    assert.ok(isLogged(), errors.join('\n'));
    errors.length = 0;
    await time.advance(4000);
    assert.equal(await this.read(name), await this.read(name === 'n1' ? 'n2' : 'n1'));
  }

  async end(): Promise<void> {
    await this.members.stop(...this.servers.values());
  }
}

async function startCluster(seed: number): Promise<Cluster> {
  const cluster = new Cluster(seed);
  await cluster.start(...NAMES);
  await cluster.put(0, KEYS);
  return cluster;
}

/** Flips a bit in the middle of the largest matching file, ignoring the preallocated zeros at the end of a log. */
function corruptFile(disk: MemoryFileSystem, pattern: RegExp): void {
  const [file] = disk
    .files()
    .filter(({ path }) => pattern.test(path))
    .sort((a, b) => b.bytes - a.bytes);
  assert.ok(file);
  disk.damage(file.path, (contents) => {
    const at = contents.findLastIndex((byte) => byte !== 0) >> 1;
    contents[at] = (contents[at] ?? 0) ^ 1;
  });
}

slowTest('a member recovers from its peers, whichever file is corrupt', async (t) => {
  const cluster = await startCluster(1);
  const id = cluster.servers.get('n2')?.memberId;
  await t.test('a table that is corrupted at runtime is detected and replaced online', async () => {
    await cluster.stop('n2');
    await cluster.start('n2');
    corruptFile(cluster.members.diskOf('n2'), /\.sst$/);
    await cluster.expectRecovery('n2', /detected a corrupt SSTable/);
  });
  await t.test('a read that hits a corrupt table fails as unavailable and triggers recovery', async () => {
    await cluster.stop('n2');
    corruptFile(cluster.members.diskOf('n2'), /\.sst$/);
    await cluster.start('n2');
    await assert.rejects(cluster.read('n2'), { code: 'unavailable' });
    await cluster.expectRecovery('n2', /detected a corrupt SSTable/);
  });
  await t.test('a corrupt table found by the consistency check is replaced', async () => {
    await cluster.stop('n2');
    corruptFile(cluster.members.diskOf('n2'), /\.sst$/);
    await cluster.members.waitFor(cluster.startWith('n2', { corruptCheckMs: 3_600_000 }));
    await cluster.members.time.advance(6000);
    assert.match(cluster.members.errors.join(), /n2: detected a corrupt SSTable/, 'the corruption is found before the first scrub');
    await cluster.expectRecovery('n2', /detected a corrupt SSTable/);
  });
  await t.test('in a small store, the scrubber finds a corrupt table within a minute', async () => {
    await cluster.stop('n2');
    await cluster.members.waitFor(cluster.startWith('n2', { corruptCheckMs: 3_600_000 }));
    await cluster.members.time.advance(15_000);
    corruptFile(cluster.members.diskOf('n2'), /\.sst$/);
    await cluster.members.time.advance(50_000);
    assert.match(cluster.members.errors.join(), /n2: detected a corrupt SSTable/);
    await cluster.expectRecovery('n2', /detected a corrupt SSTable/);
  });
  await t.test('a store that cannot be opened is replaced, and the log is kept', async () => {
    await cluster.put(0, 1, 'before the damage');
    await cluster.stop('n2');
    corruptFile(cluster.members.diskOf('n2'), /\/db\/manifest$/);
    await cluster.start('n2');
    await cluster.expectRecovery('n2', /data directory is corrupt; recovering from peers/);
    assert.equal(cluster.servers.get('n2')?.memberId, id);
    const disk = cluster.members.diskOf('n2');
    const logs = disk.files().filter(({ path }) => path.endsWith('.raftlog'));
    const texts = await Promise.all(logs.map(async ({ path }) => Buffer.from(await disk.readFile(path, 1 << 30)).toString('latin1')));
    assert.ok(texts.join('').includes('before the damage'), 'acknowledged entries are still in the log');
  });
  await t.test('an unreadable sector during apply causes the store to be replaced', async () => {
    await cluster.stop('n2');
    await cluster.members.waitFor(cluster.startWith('n2', { corruptCheckMs: 0 }));
    const disk = cluster.members.diskOf('n2');
    let isReplaced = false;
    disk.onOperation = ({ kind, path }) => {
      isReplaced ||= path.includes('/snapshot.in/');
      return kind === 'read' && path.endsWith('.sst') && !isReplaced ? 'io' : undefined;
    };
    await cluster.put(0, KEYS);
    await cluster.expectRecovery('n2', /restarting the member to recover/);
    disk.onOperation = undefined;
    assert.equal(cluster.servers.get('n2')?.memberId, id);
  });
  await t.test('a transient read error does not cause the store to be replaced', async () => {
    await cluster.stop('n2');
    await cluster.members.waitFor(cluster.startWith('n2', { corruptCheckMs: 0 }));
    const disk = cluster.members.diskOf('n2');
    let [isMarked, isReplaced] = [false, false];
    disk.onOperation = ({ kind, path }) => {
      isMarked ||= path.includes('/DAMAGED');
      isReplaced ||= path.includes('/snapshot.in/');
      return kind === 'read' && path.endsWith('.sst') && !isMarked ? 'io' : undefined;
    };
    await cluster.put(0, KEYS);
    await cluster.expectRecovery('n2', /restarting the member to recover/);
    disk.onOperation = undefined;
    assert.ok(isMarked && !isReplaced);
  });
  await t.test('nor does a transient read error during startup', async () => {
    await cluster.stop('n2');
    const disk = cluster.members.diskOf('n2');
    let [reads, isReplaced] = [0, false];
    disk.onOperation = ({ kind, path }) => {
      isReplaced ||= path.includes('/snapshot.in/');
      return kind === 'read' && path.endsWith('.sst') && reads++ === 0 ? 'io' : undefined;
    };
    await cluster.start('n2');
    disk.onOperation = undefined;
    assert.ok(reads > 1 && !isReplaced);
  });
  await t.test('recovery finds peers at their last known addresses, regardless of the flags', async () => {
    for (const file of [/\/db\/manifest$/, /\.raftlog$/]) {
      await cluster.stop('n2');
      corruptFile(cluster.members.diskOf('n2'), file);
      await cluster.members.waitFor(cluster.startWith('n2', { initialCluster: parseInitialCluster('n2=http://n2:2380') }));
      await cluster.expectRecovery('n2', /data directory is corrupt; recovering from peers/);
    }
  });
  await t.test('a member with a corrupt log rejoins as a new member', async () => {
    const before = cluster.servers.get('n2')?.memberId;
    await cluster.put(0, 8);
    await cluster.stop('n2');
    corruptFile(cluster.members.diskOf('n2'), /\.raftlog$/);
    await cluster.start('n2');
    await cluster.expectRecovery('n2', /data directory is corrupt; recovering from peers/);
    assert.notEqual(cluster.servers.get('n2')?.memberId, before);
    await cluster.stop('n2');
    await cluster.start('n2');
  });
  await cluster.end();
});

slowTest("a member that silently diverges from the majority gets the majority's data", async (t) => {
  const cluster = await startCluster(4);
  const { members } = cluster;
  const channel = members.channel('n1');
  /** Stops n2, modifies its store directly, and restarts it. */
  const alter = async (change: (engine: Engine, writer: ReturnType<Engine['unlogged']>) => void): Promise<void> => {
    await cluster.stop('n2');
    const env = createMemoryEnv({ seed: 1, fs: members.diskOf('n2'), time: members.time });
    const engine = await members.waitFor(openEngine({ env, directory: '/data/db', keyspaces: storeKeyspaces, wal: 'none' }));
    const writer = engine.unlogged();
    change(engine, writer);
    void writer.commit();
    await members.waitFor(engine.flush());
    await members.waitFor(engine.close());
    await cluster.start('n2');
  };
  const alterKey = (): Promise<void> =>
    alter((engine, writer) => {
      const [kv, key] = [engine.keyspace('kv'), utf8(`k${KEYS - 1}`)];
      const { value, version } = kv.getEntrySync(key) ?? assert.fail();
      writer.put(kv, key, value.with(value.length - 1, 0x21), version);
    });
  const logLine = /restarting the member to recover from peers/;
  await t.test('a changed key in a store that was never compacted', async () => {
    await alterKey();
    assert.notEqual(await cluster.read('n2'), await cluster.read('n1'));
    await cluster.expectRecovery('n2', logLine);
  });
  await t.test('a changed lease', async () => {
    await members.waitFor(channel.unary(pb.Lease.methods.leaseGrant, pb.LeaseGrantRequest.create({ id: 7n, ttl: 120 })));
    await alter((engine, writer) => {
      const leases = engine.keyspace('leases').iterator();
      assert.ok(leases.next());
      writer.put(engine.keyspace('leases'), leases.key.slice(), leases.value.with(0, 121));
      leases.close();
    });
    await cluster.expectRecovery('n2', logLine);
  });
  await t.test('a rate limit that the others lack', async () => {
    await alter((engine, writer) => writer.put(engine.keyspace('meta'), utf8('rate-limit/ada'), Uint8Array.of(5, 5)));
    await cluster.expectRecovery('n2', logLine);
  });
  await t.test('a changed key in a compacted store', async () => {
    const revision = KEYS + 1;
    await members.waitFor(channel.unary(pb.KV.methods.compact, pb.CompactionRequest.create({ revision, physical: true })));
    await alterKey();
    await cluster.expectRecovery('n2', logLine);
  });
  channel.close();
  await cluster.end();
});

test('corruption detected during startup is repaired', async (t) => {
  const cluster = await startCluster(7);
  const { members } = cluster;
  const disk = members.diskOf('n2');
  const openStore = (): Promise<Engine> => {
    const env = createMemoryEnv({ seed: 1, fs: disk, time: members.time });
    return members.waitFor(openEngine({ env, directory: '/data/db', keyspaces: storeKeyspaces, wal: 'none' }));
  };
  await t.test('in a compaction that begins while the log is still being opened', async () => {
    await cluster.stop('n2');
    corruptFile(disk, /\.sst$/);
    // Add tables until an LSM compaction is due. It fails on the corrupt table, so it is due again at the next start.
    const engine = await openStore();
    const addTables = async (): Promise<void> => {
      for (let i = 0; i < 100; i++) {
        const writer = engine.unlogged();
        for (const key of ['k', 'l']) writer.put(engine.keyspace('kv'), utf8(key), utf8(''), KEYS + 2 + i);
        await writer.commit();
        await engine.flush();
      }
    };
    await assert.rejects(members.waitFor(addTables()), /is corrupt/);
    await members.waitFor(engine.close().catch(() => {}));
    disk.delayBy((kind, path) => (kind === 'open' && path.endsWith('.raftlog') ? members.time.timers.sleep(500) : undefined));
    await cluster.start('n2');
    disk.delayBy(undefined);
    await cluster.expectRecovery('n2', /data directory is corrupt; recovering from peers/);
  });
  await t.test('in a record that is read after the store is open', async () => {
    await cluster.stop('n2');
    const engine = await openStore();
    const writer = engine.unlogged();
    writer.put(engine.keyspace('meta'), utf8('membership'), Uint8Array.of(1, 0xff));
    void writer.commit();
    await members.waitFor(engine.flush());
    await members.waitFor(engine.close());
    await cluster.start('n2');
    await cluster.expectRecovery('n2', /data directory is corrupt; recovering from peers/);
  });
  await cluster.end();
});

test('if all members are corrupt, startup fails and no file is removed', async () => {
  const cluster = await startCluster(5);
  for (const name of NAMES) await cluster.stop(name);
  for (const name of NAMES) corruptFile(cluster.members.diskOf(name), /\/db\/manifest$/);
  const before = cluster.members.diskOf('n1').files().length;
  const starting = cluster.members.start('n1', 'http://n1:2380', CLUSTER);
  await assert.rejects(cluster.members.waitFor(starting), /manifest is corrupt.*no peer supplied a snapshot/);
  assert.equal(cluster.members.diskOf('n1').files().length, before);
});

const pathsOf = (disk: MemoryFileSystem, pattern: RegExp): string[] => disk.files().flatMap(({ path }) => (pattern.test(path) ? path : []));

for (const hasRoom of [true, false])
  slowTest(`a member keeps its store until a peer has shown an intact one, ${hasRoom ? 'with' : 'without'} room for both`, async () => {
    const cluster = await startCluster(8);
    const { members } = cluster;
    const acknowledged = await cluster.read('n1');
    await members.stop(...cluster.servers.values());
    const [disk, peers] = [members.diskOf('n1'), ['n2', 'n3']];
    const tables = pathsOf(disk, /^\/data\/db\/.*\.sst$/);
    corruptFile(disk, /\.raftlog$/);
    // The staging directory holds one file at most, for as long as the old store is there.
    disk.onOperation = ({ kind, path }) =>
      !hasRoom &&
      kind === 'write' &&
      path.includes('/snapshot.in/db/') &&
      pathsOf(disk, /snapshot\.in\/db\/|^\/data\/REBORN$/).length > 1 &&
      pathsOf(disk, /REBORN$/).length === 0
        ? 'no-space'
        : undefined;
    const intact = peers.map((name) => members.diskOf(name).copy(seededRandom(1)));
    for (const name of peers) corruptFile(members.diskOf(name), /\.sst$/);
    const settings = { corruptCheckMs: 0 };
    await members.waitFor(Promise.all(peers.map((name) => cluster.startWith(name, settings))));
    await assert.rejects(members.waitFor(cluster.startWith('n1')), /no peer supplied a snapshot.*the snapshot is corrupt/);
    assert.deepEqual(pathsOf(disk, /^\/data\/db\/.*\.sst$/), tables);

    await members.stop(...cluster.servers.values());
    for (const [i, name] of peers.entries()) members.setDisk(name, intact[i] as MemoryFileSystem);
    for (const name of peers) await removeIfExists(members.diskOf(name), '/data/STARTS');
    members.forgetCommittedLog();
    await cluster.start(...peers);
    const starting = cluster.startWith('n1');
    let wasSetAside = false;
    const hook = disk.onOperation;
    disk.onOperation = (operation) => {
      wasSetAside ||= operation.kind === 'link' && operation.path.includes('/replaced-by-');
      return hook(operation);
    };
    await members.waitFor(starting);
    await members.time.advance(2000);
    assert.equal(await cluster.read('n1'), acknowledged);
    assert.equal(
      members.warnings.some((text) => text.includes('cannot hold')),
      !hasRoom,
    );
    assert.deepEqual([wasSetAside, pathsOf(disk, /replaced-by-/)], [true, []]);
    await cluster.end();
  });

test('with one member dead and one corrupt, the advice is to force the intact one', async () => {
  const cluster = await startCluster(7);
  for (const name of ['n3', 'n2']) await cluster.stop(name);
  corruptFile(cluster.members.diskOf('n2'), /\.raftlog$/);
  await assert.rejects(
    cluster.members.waitFor(cluster.startWith('n2')),
    /start a member with intact files with --force-new-cluster; only if there is none/,
  );
  await cluster.stop('n1');
});

test('a member without hard links says so', async () => {
  const members = new Members(1);
  members.diskOf('n1').onOperation = ({ kind }) => (kind === 'link' ? 'permission' : undefined);
  await members.stop(await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380')));
  assert.match(members.warnings.join(), /has no hard links.*snapshots, backups/);
});

test('--force-new-cluster continues with one member, and cannot be repeated by accident', async () => {
  const cluster = await startCluster(6);
  const before = await cluster.read('n1');
  for (const name of NAMES) await cluster.stop(name);
  const { members } = cluster;
  await members.waitFor(cluster.startWith('n1', { forceNewCluster: true }));
  assert.equal(await cluster.read('n1'), before);
  await cluster.put(0, 3);
  const forced = await cluster.read('n1');
  await cluster.stop('n1');
  await members.waitFor(cluster.startWith('n1', { forceNewCluster: true }));
  assert.equal(members.warnings.at(-1), 'n1: force-new-cluster: this is already a single-member cluster: remove the flag');
  assert.equal(await cluster.read('n1'), forced);
  // A member of the old cluster returns. It must not disturb the new one.
  const old = members.start('n2', 'http://n2:2380', CLUSTER);
  await members.waitFor(old);
  await cluster.put(3, 5);
  // Nor does the new one take the old one's data when it is damaged.
  await cluster.stop('n1');
  const intact = members.diskOf('n1').copy(seededRandom(1));
  corruptFile(members.diskOf('n1'), /^\/data\/db\/manifest$/);
  await assert.rejects(members.waitFor(cluster.startWith('n1')), (error: Error) => !error.message.includes('peer supplied'));
  members.setDisk('n1', intact);
  await cluster.start('n1');
  await members.stop(await old);
  const channel = members.channel('n1');
  await members.waitFor(
    channel.unary(pb.Cluster.methods.memberAdd, pb.MemberAddRequest.create({ peerURLs: ['http://n4:2380'], isLearner: true })),
  );
  channel.close();
  await cluster.stop('n1');
  await assert.rejects(
    members.waitFor(cluster.startWith('n1', { forceNewCluster: true })),
    /already used on this data directory, and members have been added since/,
  );
});
