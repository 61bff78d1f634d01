// Tests that a restore either reaches the requested point exactly or fails and reports what is available.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { planRestore } from './restore-plan.ts';
import { DirectoryBackupTarget } from '../target/directory-target.ts';
import { findLastChange, rebuildStore } from './rebuild.ts';
import { slowTest } from '../../../test-support/tier.ts';

test('a time past the end of the backup is rejected, and an idle cluster keeps its backup current', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('a');
  await t.advance(180_000);
  const idleMs = t.env.clock.wallMs() - 65_000;
  await t.put('b');
  await t.stop('n1', 0);
  await t.advance(20_000);
  assert.equal((await t.rebuild({ timeMs: idleMs })).keys, 'a');
  const restorePoint = { timeMs: t.env.clock.wallMs() };
  await assert.rejects(
    t.rebuild(restorePoint),
    /ends at position \d+ \(revision 2, 2026-.*\), before 2026-.*--allow-incomplete, or --position \d+/,
  );
  const accepted = await t.rebuild({ ...restorePoint, allowsIncomplete: true });
  assert.equal(accepted.keys, 'a');
  assert.match(accepted.shortfall ?? '', /^ends at position/);
});

test('a graceful shutdown ships the tail of the log', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('last');
  await t.stop();
  assert.equal((await t.rebuild()).keys, 'last');
});

test('a missing segment is reported as a gap, both in the middle of the log and at its end', async () => {
  const t = new BackupFixture();
  await t.start();
  for (const key of ['a', 'b', 'c']) await t.put(key).then(() => t.advance(6000));
  await t.stop();
  const [, middle = '', last = ''] = (await t.names(/segments/)).slice(-3);
  await t.target.remove(last);
  await assert.rejects(t.rebuild(), /has a gap in its log after position \d+ \(revision 3,/);
  await t.target.remove(middle);
  await assert.rejects(t.rebuild({ revision: 4 }), /has a gap in its log after position \d+ \(revision 2,.*--allow-incomplete/);
  assert.equal((await t.rebuild({ allowsIncomplete: true })).keys, 'a');
});

test('a restore can stop inside an entry with several revisions, and its position restores the same state', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('a');
  // The puts are applied in the order in which they were sent.
  await t.waitFor(Promise.all(['b', 'c', 'd', 'e', 'f'].map((key) => t.send(pb.KV.methods.put, { key: utf8(key) }))));
  await t.stop();
  const { keys, position } = await t.rebuild({ revision: 5 });
  assert.equal(keys, 'a,b,c,d');
  assert.notEqual(position.commands, undefined);
  assert.equal((await t.rebuild({ position })).keys, keys);
  const { env, target } = t;
  const options = { env, place: target, watched: utf8('e'), directory: '/searched', onProgress: () => Promise.resolve() };
  const found = await t.waitFor(findLastChange(target, {}, (plan) => rebuildStore({ ...options, plan })));
  assert.deepEqual(found.beforeChange, position);
});

test('writes that were timestamped only after a restart make only the times in between ambiguous', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('a');
  await t.advance(10_000);
  await t.put('unshipped');
  await t.stop('n1', 0);
  await t.advance(600_000);
  const downMs = t.env.clock.wallMs() - 300_000;
  await t.start();
  await t.advance(10_000);
  await t.stop();
  await assert.rejects(
    t.rebuild({ timeMs: downMs }),
    /records only that entries \d+ to \d+ were written between .* --position \d+ to include them/,
  );
  assert.equal((await t.rebuild({ timeMs: downMs, allowsIncomplete: true })).keys, 'a');
  assert.equal((await t.rebuild({ timeMs: t.env.clock.wallMs() - 6000 })).keys, 'a,unshipped');
});

test('a time between a graceful stop and the next start is restored, even if a write follows the start at once', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('a');
  await t.stop();
  await t.advance(600_000);
  const downMs = t.env.clock.wallMs() - 300_000;
  await t.launch();
  await t.put('mistake');
  await t.stop();
  assert.equal((await t.rebuild({ timeMs: downMs })).keys, 'a');
});

test('an embedded member starts its backup when it is ready', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', { isEmbedded: true });
  await t.advance(500);
  assert.notDeepEqual(await t.names(/head/), []);
  await t.stop();
});

test('a time that occurred twice is rejected, and ordering and retention ignore the wall clock', async (context) => {
  const t = new BackupFixture();
  const trueMs = t.members.time.wallMs.bind(t.members.time);
  let offsetMs = 0;
  context.mock.method(t.members.time, 'wallMs', () => trueMs() + offsetMs);
  await t.start({ everyMs: 20_000 });
  const write = (key: string): Promise<void> => t.put(key).then(() => t.advance(25_000));
  await write('a');
  const twiceMs = trueMs() - 2000;
  await write('b');
  offsetMs = -40_000;
  for (const key of ['c', 'd', 'e']) await write(key);
  await t.stop();
  await assert.rejects(t.rebuild({ timeMs: twiceMs }), /more than once, because a clock was set back/);
  assert.equal((await t.rebuild({ timeMs: trueMs() + offsetMs - 10_000 })).keys, 'a,b,c,d,e');
  assert.equal((await t.rebuild({ revision: 2 })).keys, 'a');
});

test('a lost cluster remains a restore candidate next to its empty successor', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('important');
  await t.stop();
  const { cluster } = await planRestore(t.target, {});
  // Earlier releases have started such a successor.
  const other = new DirectoryBackupTarget(t.env, '/other');
  await t.start({ place: other }, 'n2');
  await t.stop('n2');
  for (const { name } of await other.list('')) await t.target.put(name, await other.get(name));
  await assert.rejects(
    t.rebuild(),
    new RegExp(`several clusters: choose one\\n  --timeline ${cluster} .*members n1, ends at .*revision 2.*\\n  --timeline`),
  );
  assert.equal((await t.rebuild({ cluster })).keys, 'important');
});

slowTest('segments are merged, and a restore planned before the merge still reaches its point', async () => {
  const t = new BackupFixture();
  await t.start();
  const write = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await t.put('k', `${i}`).then(() => t.advance(4900));
  };
  await write(110);
  const plan = await planRestore(t.target, {});
  await write(20);
  await t.stop();
  assert.equal((await t.names(/segments.*-m/)).length, 1);
  assert.ok((await t.names(/segments/)).length < 15);
  const rebuilt = await t.waitFor(
    rebuildStore({ env: t.env, place: t.target, plan, directory: '/late', onProgress: () => Promise.resolve() }),
  );
  assert.equal(rebuilt.revision, plan.end.revision);
  assert.equal((await t.rebuild()).revision, 131);
});
