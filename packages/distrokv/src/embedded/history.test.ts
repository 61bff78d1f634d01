// The option `history` of a store that is open only briefly.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from '../index.ts';

test('a deleted value is gone as soon as the store is opened after its history has passed', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-history-'));
  t.after(() => rmSync(directory, { recursive: true }));
  let at: number;
  {
    await using kv = await open(directory);
    at = await kv.set('secret', 'correct horse');
    await kv.delete('secret');
  }
  await sleep(300);
  {
    await using kv = await open(directory, { history: '200ms' });
    await assert.rejects(kv.get('secret', { at }), { code: 'compacted' });
  }
});
