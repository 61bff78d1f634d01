// Tests that a backup which looks healthy restores: corrupt stores are rejected, and the leader replaces lost objects.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, hex, seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
import { Store } from '@distrokv/mvcc';
import { withEngine } from '../../../data-dir/offline-engine.ts';
import { timelineOf } from '../../../data-dir/timeline-record.ts';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { Archive } from '../target/archive.ts';
import { restoreBackup } from './point-in-time-restore.ts';
import { rebuildStore } from './rebuild.ts';
import { readStoreRange } from './rebuilt-store.ts';
import { planRestore } from './restore-plan.ts';
import { slowTest } from '../../../test-support/tier.ts';

const flipBit = (bytes: Uint8Array): void => void (bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 1);

/** Starts a member whose second base backup consists mostly of one value, which opening the store does not read. */
async function withTwoBaseBackups(): Promise<BackupFixture> {
  const t = new BackupFixture();
  await t.start({ everyMs: 1000 }, 'n1', { corruptCheckMs: 0 });
  const random = seededRandom(1);
  for (const key of ['a', 'b', 'c']) await t.put(key, hex(random.bytes(20_000)));
  await t.advance(6000);
  return t;
}

async function largestPart(t: BackupFixture): Promise<string> {
  const { copy } = await planRestore(t.target, {});
  return (await t.target.list(`${copy.name}/`)).toSorted((a, b) => b.bytes - a.bytes)[0]?.name ?? assert.fail();
}

test('a corrupt store is not uploaded, and the log continues from the previous base backup', async () => {
  const t = await withTwoBaseBackups();
  const manifests = await t.names(/files$/);
  t.members.diskOf('n1').damage(`/data/db/${/([^/]+)\.\d+$/.exec(await largestPart(t))?.[1]}`, flipBit);
  await t.put('d');
  await t.advance(6000);
  const { errors } = await t.waitFor(t.send(pb.Maintenance.methods.status, {}));
  assert.match(errors.join(), /the base backup failed: this member's store is corrupt/);
  await t.stop();
  assert.deepEqual(await t.names(/files$/), manifests);
  assert.equal((await t.rebuild()).keys, 'a,b,c,d');
});

test('a restore skips a base backup of a corrupt store, and accepts it only on request if there is no other', async () => {
  const t = await withTwoBaseBackups();
  await t.stop();
  const { env, target } = t;
  const [archive, name] = [new Archive(target, { env }), await largestPart(t)];
  const part = await archive.read(name);
  flipBit(part);
  await archive.write(name, part);
  for (const allowsIncomplete of [false, true]) assert.equal((await t.rebuild({ allowsIncomplete })).keys, 'a,b,c');

  for (const segment of await t.names(/segments/)) await target.remove(segment);
  await assert.rejects(t.rebuild(), { code: 'corrupt', message: /is corrupt \(.* at byte .*--allow-incomplete/ });
  const plan = await planRestore(target, { allowsIncomplete: true });
  const rebuilt = await t.waitFor(rebuildStore({ env, place: target, plan, directory: '/damaged', onProgress: () => Promise.resolve() }));
  assert.match(rebuilt.shortfall ?? '', /has no intact base backup/);

  const member = { ...hostConfig('restored'), dataDirectory: '/restored' };
  const restored = await t.waitFor(
    restoreBackup({ env, place: target, plan, member, bumpRevision: 0, onProgress: () => Promise.resolve() }),
  );
  const lost = restored.losses.flatMap((loss) => (loss.kind === 'key' ? fromUtf8(loss.key) : []));
  const { kvs } = await t.waitFor(readStoreRange(env, '/restored/db', Uint8Array.of(0), Uint8Array.of(0)));
  assert.deepEqual([lost.length, [...lost, ...kvs.map(({ key }) => fromUtf8(key))].sort()], [1, ['a', 'b', 'c']]);
  const { raise } = await t.waitFor(withEngine(env, '/restored/db', (engine) => timelineOf(new Store(engine))));
  assert.equal(raise?.compacts, true, 'a store that has lost a key passes for no old revision, even with a bump of 0');
});

test('a restore verifies each file once', async ({ mock }) => {
  const t = await withTwoBaseBackups();
  await t.stop();
  const { env, target } = t;
  const name = /([^/]+)\.\d+$/.exec(await largestPart(t))?.[1];
  const plan = await planRestore(target, {});
  const open = env.fs.open.bind(env.fs);
  let readBytes = 0;
  mock.method(env.fs, 'open', async (...args: Parameters<typeof open>) => {
    const file = await open(...args);
    const read = file.read.bind(file);
    if (args[0] === `/restored/snapshot.in/db/${name}`)
      mock.method(file, 'read', (into: Uint8Array, offset: number) => {
        readBytes += into.length;
        return read(into, offset);
      });
    return file;
  });
  const member = { ...hostConfig('restored'), dataDirectory: '/restored' };
  await t.waitFor(restoreBackup({ env, place: target, plan, member, onProgress: () => Promise.resolve() }));
  assert.equal(Math.round(readBytes / ((await env.fs.sizeOf(`/restored/db/${name}`)) ?? NaN)), 1);
});

for (const [title, pattern, position, idleMs, isWritten] of [
  ['a segment in the middle of the log at the next write', /segments/, -2, 0, true],
  ['the last segment at the next write', /segments/, -1, 0, true],
  ['a part of the base backup at a write five minutes later', /copy.*\.\d{6}$/, 0, 300_000, true],
  ['a part of the base backup within an idle hour', /copy.*\.\d{6}$/, 0, 3_600_000, false],
] as const)
  (isWritten ? test : slowTest)(`the leader reports the loss of ${title}, and takes a new base backup`, async () => {
    const t = new BackupFixture();
    await t.start({ everyMs: 2 * 3_600_000 });
    for (const key of ['a', 'b', 'c']) await t.put(key).then(() => t.advance(6000));
    await t.target.remove((await t.names(pattern)).at(position) ?? assert.fail());
    await t.advance(idleMs);
    if (isWritten) await t.put('c');
    await t.advance(6000);
    await t.stop('n1', 0);
    assert.deepEqual(t.members.errors, ['n1: the log could not be backed up']);
    assert.equal((await t.names(/files$/)).length, 2);
    assert.equal((await t.rebuild()).keys, 'a,b,c');
  });

slowTest('the leader takes a new base backup when a merge finds a corrupt segment', async () => {
  const t = new BackupFixture();
  await t.start();
  for (let i = 0; i < 125; i++) {
    await t.put('k').then(() => t.advance(4900));
    if (i === 3) t.env.fs.damage(`/backup/${(await t.names(/segments/)).at(-1)}`, flipBit);
  }
  await t.stop();
  assert.equal((await t.rebuild()).revision, 126);
});
