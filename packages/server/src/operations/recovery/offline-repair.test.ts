// Tests offline repair. After one byte of the Raft log is corrupted, a single member recovers every earlier entry and
// anything later that its store already has.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { FsError, type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { writeMarker } from '../../common/files/data-files.ts';
import { listDirectory, removeTree } from '../../common/files/files.ts';
import type { RunningServer } from '../../running-server.ts';
import { Members } from '../../test-support/members.ts';
import { type Repair, prepareRepair } from './offline-repair.ts';
import { slowTest } from '../../test-support/tier.ts';

const URL = 'http://n1:2380';
const VALUE = 'v'.repeat(300);
const valueOf = (i: number): string => `${VALUE}${i}.`;

class SingleMember {
  readonly members = new Members(1);
  server: RunningServer | undefined;

  async start(): Promise<void> {
    this.server = await this.members.waitFor(this.members.start('n1', URL, `n1=${URL}`));
    await this.members.waitFor(this.server.ready);
  }

  async put(from: number, to: number): Promise<void> {
    const channel = this.members.channel('n1');
    for (let i = from; i < to; i++)
      await this.members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(`k${i}`), value: utf8(valueOf(i)) })));
    channel.close();
  }

  /** Returns all keys and values in order of modification. */
  async read(): Promise<string[]> {
    const channel = this.members.channel('n1');
    const request = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), sortTarget: pb.SortTarget.MOD });
    const { kvs } = await this.members.waitFor(channel.unary(pb.KV.methods.range, request));
    channel.close();
    return kvs.map(({ key, value }) => `${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`);
  }

  /** Simulates a power failure, and then flips a bit in the last log record that contains `text`. */
  async crash(text: string): Promise<MemoryFileSystem> {
    const disk = this.members.diskAfterCrash('n1');
    if (this.server) await this.members.stop(this.server);
    this.members.setDisk('n1', disk);
    await corruptLog(disk, text);
    return disk;
  }

  prepare(disk: MemoryFileSystem): Promise<Repair> {
    return this.members.waitFor(prepareRepair(createMemoryEnv({ seed: 1, fs: disk, time: this.members.time }), '/data'));
  }
}

async function corruptLog(disk: MemoryFileSystem, text: string): Promise<void> {
  const path = '/data/raft/0000000000000001.raftlog';
  const bytes = Buffer.from(await disk.readFile(path, 1 << 30));
  const at = bytes.lastIndexOf(text);
  assert.ok(at > 0);
  const file = await disk.open(path, 'write');
  await file.write(Uint8Array.of((bytes[at] as number) ^ 1), at);
  await file.sync();
  await file.close();
}

const expected = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}=${valueOf(i)}`);

test('repair recovers the writes before the corrupt byte, changes nothing until confirmed, and preserves the old files', async () => {
  const member = new SingleMember();
  await member.start();
  await member.put(0, 60);
  const disk = await member.crash(valueOf(40));
  await assert.rejects(member.start(), /unreadable record.*nothing was changed; if this is the only member, run "distrokv repair \/data"/);
  const before = await listDirectory(disk, '/data');
  const canceled = await member.prepare(disk);
  assert.equal(canceled.plan.faults.length, 1);
  assert.deepEqual([canceled.plan.repaired.revision, canceled.plan.lastEntry - canceled.plan.repaired.entry], [41, 20]);
  await member.members.waitFor(canceled.close());
  assert.deepEqual(await listDirectory(disk, '/data'), before);

  const repair = await member.prepare(disk);
  await member.members.waitFor(repair.carryOut());
  await member.members.waitFor(repair.close());
  assert.deepEqual(await listDirectory(disk, `${repair.plan.keptIn}/raft`), ['0000000000000001.raftlog']);
  member.members.forgetCommittedLog();
  await member.start();
  assert.deepEqual(await member.read(), expected(40));
  await member.put(40, 45);
  assert.deepEqual(await member.read(), expected(45));
  await member.members.stop(member.server as RunningServer);
  const intact = await member.prepare(disk);
  assert.deepEqual(intact.plan.faults, []);
  await member.members.waitFor(intact.close());
});

test('nothing is lost if the store has already applied the corrupt entry', async () => {
  const member = new SingleMember();
  await member.start();
  await member.put(0, 30);
  await member.members.stop(member.server as RunningServer); // A graceful stop flushes the store.
  await member.start();
  await member.put(30, 50);
  const disk = await member.crash(valueOf(10));
  const repair = await member.prepare(disk);
  assert.equal(repair.plan.lastEntry, repair.plan.repaired.entry);
  await member.members.waitFor(repair.carryOut());
  await member.members.waitFor(repair.close());
  await member.start();
  assert.deepEqual(await member.read(), expected(50));
  await member.members.stop(member.server as RunningServer);
});

test('a start does not create a store in place of a lost one', async () => {
  const member = new SingleMember();
  await member.start();
  await member.members.stop(member.server as RunningServer);
  const disk = member.members.diskOf('n1');
  await member.members.waitFor(removeTree(disk, '/data/db'));
  await assert.rejects(member.start(), /manifest is missing.*nothing was changed.*run "distrokv repair \/data"/);
  assert.deepEqual(await member.members.waitFor(listDirectory(disk, '/data/db')), []);
});

test('repair rejects a member of a multi-member cluster and a path that is not a data directory', async () => {
  const members = new Members(2);
  const cluster = ['n1', 'n2', 'n3'].map((name) => `${name}=http://${name}:2380`).join();
  const servers = await members.waitFor(Promise.all(['n1', 'n2', 'n3'].map((name) => members.start(name, `http://${name}:2380`, cluster))));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  const disk = members.diskAfterCrash('n1');
  await members.stop(...servers);
  const env = createMemoryEnv({ seed: 1, fs: disk, time: members.time });
  const before = await listDirectory(disk, '/data');
  await assert.rejects(members.waitFor(prepareRepair(env, '/data')), /move \/data aside .*--initial-cluster-state existing --rejoin/);
  assert.deepEqual(await listDirectory(disk, '/data'), before);
  await assert.rejects(members.waitFor(prepareRepair(env, '/elsewhere')), /not a member's data directory/);
});

test('force-new-cluster refuses a corrupt store, and a repaired one is served only by a new cluster', async () => {
  const member = new SingleMember();
  const { members } = member;
  const cluster = `n1=${URL},n2=http://n2:2380`;
  const servers = await members.waitFor(Promise.all(['n1', 'n2'].map((name) => members.start(name, `http://${name}:2380`, cluster))));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await member.put(0, 40);
  await members.stop(...servers);
  const disk = members.diskOf('n1');
  const [table] = disk
    .files()
    .filter(({ path }) => path.endsWith('.sst'))
    .sort((a, b) => b.bytes - a.bytes);
  disk.damage(table?.path ?? '', (bytes) => void bytes.fill(0xff, 0, 8));
  const before = await members.waitFor(listDirectory(disk, '/data'));
  const force = (): Promise<RunningServer> => members.waitFor(members.start('n1', URL, cluster, { forceNewCluster: true }));
  await assert.rejects(force(), /\/data is corrupt \(\/data\/db.*nothing was changed.*distrokv lsm repair/);
  assert.deepEqual(await members.waitFor(listDirectory(disk, '/data')), before);

  const env = createMemoryEnv({ seed: 1, fs: disk, time: members.time });
  const repair = await members.waitFor(prepareRepair(env, '/data', { allowsPeers: true }));
  assert.ok(repair.plan.needsNewCluster);
  await members.waitFor(repair.carryOut().then(() => repair.close()));
  await assert.rejects(members.waitFor(members.start('n1', URL, cluster)), /repaired without its peers.*no peer supplied a snapshot/);
  members.forgetCommittedLog();
  const forced = await force();
  await members.waitFor(forced.ready);
  assert.deepEqual(await member.read(), expected(40));
  await members.stop(forced);
});

test('force-new-cluster warns of a store that was marked as corrupt although its checksums are intact', async () => {
  const members = new Members(1);
  const cluster = `n1=${URL},n2=http://n2:2380`;
  const servers = await members.waitFor(Promise.all(['n1', 'n2'].map((name) => members.start(name, `http://${name}:2380`, cluster))));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await members.stop(...servers);
  await members.waitFor(writeMarker(members.diskOf('n1'), '/data', 'DAMAGED', 'it differs from the majority'));
  members.forgetCommittedLog();
  await members.stop(await members.waitFor(members.start('n1', URL, cluster, { forceNewCluster: true })));
  assert.match(members.warnings.join(), /n1: force-new-cluster: this member's store was marked as corrupt/);
});

/** Makes one sector of the first segment unreadable. */
function breakSector(disk: MemoryFileSystem, offset: number): void {
  const open = disk.open.bind(disk);
  disk.open = async (path, mode) => {
    const file = await open(path, mode);
    const read = file.read.bind(file);
    if (path === '/data/raft/0000000000000001.raftlog')
      file.read = (into, at) =>
        at < offset + 4096 && at + into.length > offset ? Promise.reject(new FsError('io', path, 'bad sector')) : read(into, at);
    return file;
  };
}

slowTest('each unreadable sector of the log is corruption, whose repair serves every write or reports a loss', async () => {
  const member = new SingleMember();
  await member.start();
  await member.put(0, 30);
  const crashed = member.members.diskOf('n1').copy(seededRandom(1));
  if (member.server) await member.members.stop(member.server);
  const stopped = member.members.diskAfterCrash('n1');
  const outcomes = [];
  for (const image of [stopped, crashed])
    for (let offset = 0; offset < 5 * 4096; offset += 4096) {
      const disk = image.copy(seededRandom(1));
      member.members.setDisk('n1', disk);
      member.members.forgetCommittedLog();
      breakSector(disk, offset);
      await assert.rejects(member.start(), /unreadable sector at offset \d+.*distrokv repair/);
      const repair = await member.prepare(disk);
      await member.members.waitFor(repair.carryOut().then(() => repair.close()));
      member.members.setDisk('n1', disk.kill());
      await member.start();
      const isComplete = (await member.read()).length === 30;
      assert.ok(isComplete || repair.plan.losses.length > 0, `at ${offset}`);
      outcomes.push(isComplete);
      if (member.server) await member.members.stop(member.server);
    }
  assert.deepEqual(outcomes, [true, true, true, true, true, false, false, false, true, true]);
});
