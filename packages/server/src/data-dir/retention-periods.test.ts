// Tests that a member without a retention period keeps what an earlier one was told to keep.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMemoryEnv, silentLogger } from '@distrokv/env';
import type { AutoCompaction, ServerConfig } from '../common/config/config.ts';
import { writeMarker } from '../common/files/data-files.ts';
import { BackupFixture } from '../test-support/backup-fixture.ts';
import { withRetentionPeriods } from './retention-periods.ts';

const HOUR_MS = 3_600_000;
const from = (source: 'default' | 'given') => ({ retentionSources: { history: source, backup: source } });

test('a default gives way to a longer recorded period of the history, and to an unreadable one', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const hoursOf = async (source: 'default' | 'given', mode: 'low-space' | 'periodic', hours: number): Promise<number> => {
    const autoCompaction: AutoCompaction = { mode, retentionMs: hours * HOUR_MS };
    const config = { dataDirectory: '/', autoCompaction, ...from(source) } as ServerConfig;
    const settled = (await withRetentionPeriods({ env, logger: silentLogger, config })).autoCompaction;
    return settled?.mode === mode ? settled.retentionMs / HOUR_MS : assert.fail('the mode stays');
  };
  const defaults = async (): Promise<number[]> => [await hoursOf('default', 'periodic', 1), await hoursOf('default', 'low-space', 1)];
  assert.deepEqual(await defaults(), [1, 1]);
  assert.deepEqual([await hoursOf('given', 'periodic', 720), await defaults()], [720, [720, 720]]);
  assert.deepEqual([await hoursOf('given', 'periodic', 0.5), await defaults()], [0.5, [1, 1]]);
  await withRetentionPeriods({ env, logger: silentLogger, config: { dataDirectory: '/', ...from('given') } as ServerConfig });
  assert.ok(Math.min(...(await defaults())) > 100_000, 'automatic compaction was turned off');
  for (const text of ['', '36', '\u0001garbage\n']) {
    await writeMarker(env.fs, '/', 'HISTORY', text);
    assert.ok(Math.min(...(await defaults())) > 100_000, JSON.stringify(text));
  }
});

test('a member that runs with the default period of backups deletes none that the recorded period keeps', async () => {
  const t = new BackupFixture();
  await t.start({ keepMs: HOUR_MS }, 'n1', from('given'));
  const revision = await t.put('early');
  await t.stop();
  await t.start({ everyMs: 10_000, keepMs: 10_000 }, 'n1', from('default'));
  for (let i = 0; i < 12; i++) {
    await t.put('later', String(i));
    await t.advance(10_000);
  }
  assert.equal((await t.rebuild({ revision })).keys, 'early');
});
