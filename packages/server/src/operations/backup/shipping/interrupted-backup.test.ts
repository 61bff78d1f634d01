// Tests what becomes of a backup whose member is in a hurry, fails, or is killed, and of one whose target is full.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { slowTest } from '../../../test-support/tier.ts';
import { Archive } from '../target/archive.ts';
import { listAllBaseBackups } from '../target/catalog.ts';
import { listTimelines, timelineIds } from '../target/timelines.ts';

const never = new Promise<never>(() => {});

async function countUnfinished(t: BackupFixture): Promise<number> {
  const archive = new Archive(t.target);
  const [id = ''] = await timelineIds(archive);
  return (await listAllBaseBackups(archive, id)).filter(({ isComplete }) => !isComplete).length;
}

slowTest('a base backup that somebody waits for has no rate limit', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', { backup: undefined });
  const value = seededRandom(1).bytes(1 << 20);
  for (let i = 0; i < 40; i++) await t.waitFor(t.send(pb.KV.methods.put, { key: utf8(`${i}`), value }));
  await t.stop();
  await t.launch({}, 'n1', { isEmbedded: true });
  const startMs = t.env.clock.monotonicMs();
  assert.equal(await t.waitFor(t.server().completeBackup(Infinity)), undefined);
  assert.ok(t.env.clock.monotonicMs() - startMs < 500, 'the limits would take three seconds');
  await t.stop('n1', 0);
  assert.equal((await t.rebuild()).revision, 41);
});

for (const isReachable of [true, false])
  test(`a sole member whose disk fails ${isReachable ? 'backs up its last writes' : 'reports the writes that it cannot back up'}`, async () => {
    const t = new BackupFixture();
    const reports: boolean[] = [];
    let hasFailed = false;
    const place = t.intercepted(() => hasFailed && !isReachable && never);
    await t.start({ place, onFailure: ({ isAtStop }) => void reports.push(isAtStop) });
    await t.put('acknowledged');
    hasFailed = true;
    t.members.machine('n1').disk.errorInjection = { code: 'io', kinds: ['sync', 'write'], chance: 1 };
    await assert.rejects(t.put('failed'));
    assert.match((await t.waitFor(t.server().stopped))?.message ?? '', /fatal error/);
    assert.deepEqual([(await t.rebuild()).keys, reports], isReachable ? ['acknowledged', []] : ['', [true]]);
  });

test('a stop reports no loss if only its last, needless round fails', async () => {
  const t = new BackupFixture();
  let isSilent = false;
  await t.start({ place: t.intercepted(() => isSilent && never) });
  await t.put('a');
  await t.advance(6000);
  isSilent = true;
  await t.stop();
  assert.deepEqual(t.members.warnings, []);
});

test('interrupted base backups do not pile up, even before their first part is whole', async () => {
  const t = new BackupFixture();
  const place = t.intercepted((call, name) => call === 'put' && name.endsWith('/files') && never);
  for (let run = 0; run < 4; run++) {
    await t.start({ place });
    await t.stop('n1', 0);
    assert.equal(await countUnfinished(t), 1);
    for (const name of await t.names(/copy/)) await t.env.fs.rename(`/backup/${name}`, `/backup/${name}.tmp`);
  }
  await t.start();
  await t.stop();
  assert.deepEqual([await countUnfinished(t), await t.names(/tmp$/)], [0, []]);
});

test('a base backup that fills the target leaves the room to the log', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.stop();
  const place = t.intercepted((call, name) => call === 'put' && name.endsWith('/files') && Promise.reject(new Error('full')));
  await t.start({ place, everyMs: 1 });
  assert.deepEqual([t.members.errors, await countUnfinished(t)], [['n1: the base backup failed'], 0]);
  await t.stop();
});

test('a crash between a base backup and the log before it leaves no gap', async () => {
  const t = new BackupFixture();
  let isStuck = false;
  await t.start({ everyMs: 1000, place: t.intercepted((call, name) => isStuck && call === 'put' && /segments/.test(name) && never) });
  isStuck = true;
  const revision = await t.put('a');
  await t.put('b');
  await t.advance(6000);
  await t.stop('n1', 0);
  assert.equal((await t.names(/files$/)).length, 2);
  await t.start();
  await t.stop();
  assert.deepEqual((await listTimelines(t.target))[0]?.gaps, []);
  assert.equal((await t.rebuild({ revision })).keys, 'a');
});
