// Tests that a timeline which a restore has replaced is removed when its retention period has passed, and that no other is.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BackupSettings } from '../../../common/files/backup-target.ts';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';

const keepMs = 30_000;

/** Starts the member `name` on the latest state, which either it or an operator restores. */
async function deploy(t: BackupFixture, name: string, restores: boolean, settings: Partial<BackupSettings> = {}): Promise<void> {
  if (!restores) await t.restoreInto(name);
  await t.start({ keepMs, restores, ...settings }, name);
}

const folders = async (t: BackupFixture): Promise<string[]> => (await t.env.fs.readDirectory('/backup')).filter((name) => name !== 'runs');

for (const restores of [false, true])
  test(`runs that are each shorter than the period keep it restorable, and little more, with restores: ${restores}`, async () => {
    const t = new BackupFixture();
    await t.start({ keepMs, restores }, 'n0');
    const times: number[] = [];
    for (let run = 0; run < 9; run++) {
      await t.put(`k${run}`, '', `n${run}`);
      await t.advance(4000);
      times.push(t.env.clock.wallMs());
      await t.advance(4000);
      await t.stop(`n${run}`);
      await deploy(t, `n${run + 1}`, restores);
      assert.ok((await folders(t)).length <= 6);
    }
    await t.stop('n9');
    assert.equal((await t.rebuild({ timeMs: times[6] ?? 0 })).keys, 'k0,k1,k2,k3,k4,k5,k6');
    assert.match((await t.rebuild()).keys, /^k0,.*,k8$/);
    assert.deepEqual(t.members.errors, []);
  });

test('an idle store removes its predecessor, but neither downtime nor the wall clock makes that sooner', async () => {
  const t = new BackupFixture();
  await t.start({ keepMs });
  await t.advance(2 * keepMs);
  await t.stop();
  await deploy(t, 'n2', false);
  await t.stop('n2');
  t.members.machine('n2').clock.wallOffsetMs += 400 * 86_400_000;
  await t.advance(2 * keepMs);
  await t.start({ keepMs, everyMs: 1000 }, 'n2');
  await t.advance(keepMs / 2);
  assert.equal((await folders(t)).length, 2);
  await t.advance(keepMs);
  assert.equal((await folders(t)).length, 1);
  await t.stop('n2');
});

for (const takesWrites of [false, true])
  test(`a rehearsal does not remove the backup of production that ${takesWrites ? 'has taken writes' : 'is still running'}`, async () => {
    const t = new BackupFixture();
    const settings = { keepMs: 90_000 };
    await t.start(settings);
    const [production] = await folders(t);
    await deploy(t, 'drill', false, settings);
    if (takesWrites) await t.put('a').then(() => t.stop());
    await t.advance(200_000);
    await t.stop('drill');
    await t.stop();
    assert.deepEqual(t.members.errors, []);
    assert.equal((await t.rebuild({ cluster: production })).keys, takesWrites ? 'a' : '');
  });

test('a store that restores itself removes its earlier runs, and one that has failed at its start', async () => {
  const t = new BackupFixture();
  await deploy(t, 'n0', true);
  const full = t.intercepted((call, name) => call !== 'get' && name.endsWith('/link') && Promise.reject(new Error('full')));
  await assert.rejects(deploy(t, 'failed', true, { place: full }), /full/);
  await deploy(t, 'n1', true);
  await t.put('a');
  assert.equal((await folders(t)).length, 3);
  await t.advance(3 * keepMs);
  await t.stop();
  assert.deepEqual([(await folders(t)).length, (await t.rebuild()).keys], [1, 'a']);
});

test('a removal that is interrupted at any object leaves the latest state restorable, and is finished later', async () => {
  for (let allowed = 0, wasInterrupted = true; wasInterrupted; allowed++) {
    const t = new BackupFixture();
    await t.start({ keepMs });
    await t.put('a');
    await t.stop();
    let left = allowed;
    const place = t.intercepted((call) => call === 'remove' && left-- <= 0 && Promise.reject(new Error('interrupted')));
    await deploy(t, 'n2', false, { place, keepMs: 4000 });
    await t.advance(10_000);
    await t.stop('n2');
    wasInterrupted = left < 0;
    assert.equal((await t.rebuild()).keys, 'a');
    await t.start({ keepMs: 4000 }, 'n2');
    await t.advance(10_000);
    await t.stop('n2');
    assert.equal((await folders(t)).length, 1, `after ${allowed} objects`);
  }
});
