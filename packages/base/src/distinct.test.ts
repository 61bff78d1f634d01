import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from './bytes.ts';
import { areSurelyDistinct } from './distinct.ts';

const items = Array.from({ length: 128 }, (_, i) => ({ key: utf8(`users.index/by/email/user${i}@example.com`) }));

test('keys that differ in a few bytes are told apart', () => assert.equal(areSurelyDistinct(items), true));

test('a repeat of any key is noticed', () => {
  for (const { key } of items) assert.equal(areSurelyDistinct([...items, { key: key.slice() }]), false);
});
