// Tests the parsing of --memory-limit and its container-aware default.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryLimitOf } from './memory-limit.ts';
import type { ServerFlagName } from './flags.ts';
import { readerOf } from './settings-reader.ts';
import type { RawSetting } from './settings.ts';

const MIB = 2 ** 20;

function limit(text: string | undefined, containerBytes = 0): number {
  const values = new Map<ServerFlagName, RawSetting>();
  if (text !== undefined) values.set('memory-limit', { flag: 'memory-limit', value: text, source: '--memory-limit' });
  return memoryLimitOf(readerOf({ values, warnings: [] }), containerBytes) / MIB;
}

test('--memory-limit accepts common units and Kubernetes units', () => {
  for (const text of ['512MiB', '512Mi', '512m', '512 MB', '0.5GiB', String(512 * MIB)]) assert.equal(limit(text), 512, text);
  for (const text of ['x', '-1', '64MiB', '1e9', '5 apples'])
    assert.throws(() => limit(text), /memory-limit: .* is not a size such as 512MiB/);
});

test('the default limit shrinks to fit a small container, and is constant for larger ones', () => {
  const unconstrained = limit(undefined);
  assert.equal(limit(undefined, 2 ** 63), unconstrained);
  assert.equal(limit(undefined, 64 * 1024 * MIB), unconstrained);
  assert.equal(limit(undefined, 400 * MIB), 360);
  assert.equal(limit(undefined, 32 * MIB), 128);
  assert.equal(limit('2GiB', 400 * MIB), 2048);
});
