import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Account } from '@distrokv/pictures';
import { canWriteAll, canWriteKey, canWriteSome, homeFolder, readablePrefixes } from './access.ts';

function tenant(...grants: (readonly ['r' | 'w' | 'rw', string, string])[]): { account: Account } {
  const all = grants.map(([kind, key, end]) => ({ key: btoa(key), rangeEnd: btoa(end), canRead: kind !== 'w', canWrite: kind !== 'r' }));
  return { account: { name: 'shop', isRoot: false, grants: all } };
}

test('the home folder contains all readable keys, and only whole prefixes can be watched', () => {
  const start = (viewer: object): string[] => [homeFolder(viewer), ...readablePrefixes(viewer)].map(atob);
  assert.deepEqual(start({}), ['', '']);
  assert.deepEqual(start(tenant()), ['']);
  assert.deepEqual(start(tenant(['r', '\0', '\0'])), ['', '']);
  assert.deepEqual(start(tenant(['rw', 'shop/', 'shop0'], ['w', 'log/', 'log0'])), ['shop/', 'shop/']);
  assert.deepEqual(start(tenant(['r', 't/b/', 't/b0'], ['r', 't/a/', 't/a0'], ['r', 't/key', ''])), ['t/', 't/a/', 't/b/']);
  assert.deepEqual(start(tenant(['r', 'shop-', 'shop.'])), ['', 'shop-']);
});

test('writes are offered where the permissions allow them, and never on a read-only dashboard', () => {
  const viewer = tenant(['r', 'a/', 'a0'], ['w', 'a/x/m', 'a/x0'], ['rw', 'a/x/', 'a/x/m'], ['w', 'a/key', '']);
  const offers = (key: string, who: object = viewer): boolean[] =>
    [canWriteKey, canWriteAll, canWriteSome].map((can) => can(who, btoa(key)));
  assert.deepEqual(offers('a/x/'), [true, true, true]);
  assert.deepEqual(offers('a/'), [false, false, true]);
  assert.deepEqual(offers('a/key'), [true, false, true]);
  assert.deepEqual(offers('a/x0'), [false, false, false]);
  assert.deepEqual(offers('', {}), [true, true, true]);
  assert.deepEqual(offers('a/x/', { ...viewer, readOnly: 'opened from another machine' }), [false, false, false]);
});
