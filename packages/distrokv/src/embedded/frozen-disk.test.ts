// Tests that an embedded store changes no file on its host's event loop, where a frozen file system would stop the host.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { open } from '../open.ts';

const CHANGES = [
  'appendFileSync',
  'fdatasyncSync',
  'fsyncSync',
  'ftruncateSync',
  'linkSync',
  'mkdirSync',
  'renameSync',
  'rmdirSync',
  'unlinkSync',
  'utimesSync',
  'writeFileSync',
  'writeSync',
  'writevSync',
] as const;

test('writes, flushes, a new log segment, a lock in doubt and a close all leave the event loop', async (t) => {
  const directory = fs.mkdtempSync(join(tmpdir(), 'distrokv-frozen-'));
  t.after(() => fs.rmSync(directory, { recursive: true, force: true }));
  const kv = await open(directory, { memoryLimit: '128MiB' });
  const mocks = CHANGES.map((name) => ({ name, mock: t.mock.method(fs, name).mock }));
  syncBuiltinESMExports();
  try {
    await kv.set('small', 'value');
    const value = 'x'.repeat(1_000_000);
    for (let i = 0; i < 10; i++) await kv.set(`large/${i}`, value);
    // As after a stall, the last renewal of the directory's lock is too old to rely on.
    const { now } = Date;
    t.mock.method(Date, 'now', () => now() + 9000);
    await kv.delete('small');
  } finally {
    await kv.close();
  }
  const called = mocks.filter((each) => each.mock.callCount() > 0).map(({ name }) => name);
  t.mock.restoreAll();
  syncBuiltinESMExports();
  assert.deepEqual(called, []);
});
