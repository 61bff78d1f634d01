// Tests a purge on whole members in simulated time: what it refuses, and what it does to the backup.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hex, seededRandom, utf8 } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { dataFilesWhere } from '../../common/files/data-files.ts';
import { isDirectory, writeFileAtomically } from '../../common/files/files.ts';
import { Archive } from '../../operations/backup/target/archive.ts';
import { type Segment, listAllBaseBackups, scanSegments } from '../../operations/backup/target/catalog.ts';
import { timelineIds } from '../../operations/backup/target/timelines.ts';
import { BackupFixture } from '../../test-support/backup-fixture.ts';

const { purge: begin, continuePurge } = keyspb.Keys.methods;
/** It does not compress, so a file that holds it holds it literally. */
const SECRET = seededRandom(1).bytes(24);
const NO_BACKUP = { backup: undefined };

async function filesWithSecret(fs: FileSystem, path: string): Promise<string[]> {
  if (!(await isDirectory(fs, path))) return Buffer.from(await fs.readFile(path, 1 << 26)).includes(Buffer.from(SECRET)) ? [path] : [];
  const names = (await fs.readDirectory(path)).filter((name) => name !== 'LOCK');
  return (await Promise.all(names.map((name) => filesWithSecret(fs, `${path}/${name}`)))).flat();
}

const leftIn = (t: BackupFixture, name = 'n1'): Promise<string[]> => t.waitFor(filesWithSecret(t.members.diskOf(name), '/data'));

/** Returns the objects of the backup that have entries up to `index`, or a state up to it. They are compressed, so they cannot be searched. */
async function backedUpTo(t: BackupFixture, index: number): Promise<string[]> {
  const archive = new Archive(t.target);
  const [timeline = ''] = await timelineIds(archive);
  const segments: Segment[] = [];
  for await (const segment of scanSegments(archive, timeline, 0)) if (segment.from <= index) segments.push(segment);
  const bases = (await listAllBaseBackups(archive, timeline)).filter((base) => base.index <= index);
  return [...segments, ...bases].map(({ name }) => name);
}

async function plant(t: BackupFixture): Promise<void> {
  await t.waitFor(t.send(pb.KV.methods.put, { key: SECRET, value: SECRET }));
  await t.put('kept');
  await t.waitFor(t.send(pb.KV.methods.deleteRange, { key: SECRET }));
}

const beginPurge = async (t: BackupFixture): Promise<number> => (await t.waitFor(t.send(begin, {}))).header?.revision ?? 0;

async function finishPurge(t: BackupFixture, revision: number): Promise<void> {
  for (let polls = 0; !(await t.waitFor(t.send(continuePurge, { revision }))).done; polls++) {
    assert.ok(polls < 1000, 'the purge ends');
    await t.advance(200);
  }
}

const purge = async (t: BackupFixture): Promise<void> => finishPurge(t, await beginPurge(t));

async function threeMembers(settings: Parameters<BackupFixture['launch']>[2] = {}): Promise<BackupFixture> {
  const t = new BackupFixture();
  await t.startCluster(['n1', 'n2', 'n3'], { keepMs: 60_000 }, settings);
  return t;
}

test('a purge erases a key that has expired since the last sweep', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', NO_BACKUP);
  await t.advance(2000);
  const expiring = (key: Uint8Array, ttlMs: number) => ({ changes: [keyspb.KeyChange.create({ key, ttlMs, wallClock: true })] });
  await t.waitFor(t.send(keyspb.Keys.methods.write, expiring(utf8('later'), 3_600_000)));
  // The sweeps are 100 ms apart, so most rounds fall between two.
  for (let round = 0; round < 5; round++) {
    await t.advance(1020);
    const written = t.send(keyspb.Keys.methods.write, expiring(SECRET, 1));
    await t.advance(15);
    await written;
    const revision = await beginPurge(t);
    await finishPurge(t, revision);
    assert.deepEqual([await t.put('next'), await leftIn(t)], [revision + 1, []]);
  }
});

test('a purge is completed by a member that has restarted since it began', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', NO_BACKUP);
  await plant(t);
  const revision = await beginPurge(t);
  await t.stop();
  await t.launch({}, 'n1', NO_BACKUP);
  assert.notDeepEqual(await leftIn(t), []);
  await finishPurge(t, revision);
  assert.deepEqual(await leftIn(t), []);
  assert.equal(await t.keys(), 'kept');
  await assert.rejects(finishPurge(t, revision + 1), /no purge has begun/);
});

test('a purge refuses to begin beside an old copy of the data, and does not end beside a checkpoint', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', NO_BACKUP);
  const fs = t.members.diskOf('n1');
  const revision = await t.put('kept');
  const withFile = async (name: string, check: () => Promise<void>): Promise<void> => {
    await t.waitFor(fs.makeDirectory(`/data/${name}/1`));
    await t.waitFor(writeFileAtomically(fs, `/data/${name}/1`, 'file', hex(SECRET)));
    await check();
    await t.waitFor(fs.removeFile(`/data/${name}/1/file`));
  };
  for (const name of [...dataFilesWhere(({ kind }) => kind === 'set-aside'), 'db.next'])
    await withFile(name, () => assert.rejects(beginPurge(t), new RegExp(`cannot begin, because /data/${name} holds an old copy`)));
  await t.waitFor(t.send(pb.KV.methods.range, { key: utf8('kept'), revision: revision - 1 }));
  for (const name of dataFilesWhere(({ kind }) => kind === 'scratch'))
    await withFile(name, () => assert.rejects(purge(t), new RegExp(`incomplete, because /data/${name}/1 holds a snapshot`)));
  await purge(t);
});

test('a purge refuses to begin without a member, and names it', async () => {
  const t = await threeMembers(NO_BACKUP);
  await t.stop('n3');
  await t.advance(12_000);
  await assert.rejects(beginPurge(t), /the purge cannot begin on member n3, because it does not respond/);
});

test('a purge rejects if the disk has no room to rewrite the files, and succeeds once it has', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', NO_BACKUP);
  await plant(t);
  const fs = t.members.diskOf('n1');
  const revision = await beginPurge(t);
  fs.capacityBytes = 0;
  await assert.rejects(finishPurge(t, revision), /the purge is incomplete, because its disk has no space for a new log file/);
  fs.capacityBytes = Infinity;
  await t.advance(10_000);
  // The flush of the log's entries succeeds, and the rewriting that follows it finds no room.
  await plant(t);
  let hasDeletedLog = false;
  fs.onOperation = ({ kind, path }) => {
    hasDeletedLog ||= kind === 'removeFile' && path.endsWith('.raftlog');
    return hasDeletedLog && kind === 'write' && path.includes('.sst') ? 'no-space' : undefined;
  };
  await assert.rejects(purge(t), /the purge is incomplete, because it has too little disk space/);
  fs.onOperation = undefined;
  await t.advance(10_000);
  await purge(t);
  assert.deepEqual([await t.keys(), await leftIn(t)], ['kept', []]);
});

test('a store that has a backup is not purged without it', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.stop();
  await t.launch({}, 'n1', NO_BACKUP);
  await assert.rejects(beginPurge(t), /would leave a gap in the backup: .* delete \/data\/BACKED_UP/);
  await t.waitFor(t.members.diskOf('n1').removeFile('/data/BACKED_UP'));
  await purge(t);
});

test('a purge rejects while the backup fails, and keeps the log for it', async () => {
  const t = new BackupFixture();
  const target = { isDown: false };
  await t.start({ place: t.intercepted(() => assert.ok(!target.isDown, 'the target is down')) });
  target.isDown = true;
  await plant(t);
  await assert.rejects(purge(t), /the backup is failing: .*the target is down/);
  target.isDown = false;
  await t.advance(6000);
  await purge(t);
  assert.equal((await t.rebuild({ revision: 3 })).revision, 3);
});

for (const size of [1, 3])
  test(`the backup of ${size} members has no gap after a purge, and loses the data when its retention has passed`, async () => {
    const t = size === 1 ? new BackupFixture() : await threeMembers();
    if (size === 1) await t.start({ keepMs: 60_000 });
    await plant(t);
    await t.advance(6000);
    const revision = await t.put('later');
    const { raftIndex } = await t.waitFor(t.send(pb.Maintenance.methods.status, {}));
    await purge(t);
    for (let i = 1; i <= size; i++) assert.deepEqual(await leftIn(t, `n${i}`), []);
    assert.equal((await t.rebuild({ revision })).keys, 'kept,later');
    assert.notDeepEqual(await backedUpTo(t, raftIndex), []);
    // Enough segments for a merge, which must not join the log from before the purge with the later one.
    for (let i = 0; i < 130; i++) {
      await t.put('later', String(i));
      await t.advance(5000);
    }
    assert.deepEqual(await backedUpTo(t, raftIndex), []);
    assert.deepEqual(t.members.errors, []);
  });

for (const size of [1, 3])
  test(`root purges ${size} members that have both authentication and a backup`, async () => {
    const t = size === 1 ? new BackupFixture() : await threeMembers();
    if (size === 1) await t.start();
    await plant(t);
    await t.logInAsRoot();
    await purge(t);
    for (let i = 1; i <= size; i++) assert.deepEqual(await leftIn(t, `n${i}`), []);
  });

test('a follower deletes no log that the backup lacks', async () => {
  const t = new BackupFixture();
  const target = { isDown: false };
  await t.startCluster(['n1', 'n2', 'n3'], { place: t.intercepted(() => assert.ok(!target.isDown, 'the target is down')) });
  // A purge takes the members in turn. The first one must be a follower.
  const { members } = await t.waitFor(t.send(pb.Cluster.methods.memberList, {}));
  const { leader } = await t.waitFor(t.send(pb.Maintenance.methods.status, {}));
  const [first, second] = members as [pb.Member, pb.Member];
  if (leader === first.id) await t.waitFor(t.send(pb.Maintenance.methods.moveLeader, { targetID: second.id }, first.name));
  target.isDown = true;
  await plant(t);
  await assert.rejects(purge(t), new RegExp(`incomplete on member ${first.name}, because the backup is failing`));
  assert.match((await leftIn(t, first.name)).join(), /raftlog/);
});
