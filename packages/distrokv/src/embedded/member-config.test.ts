import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberConfig } from './member-config.ts';

test('an embedded member says that it is one, so that slow background work cannot keep its application from exiting', async () => {
  assert.equal((await memberConfig('data', {})).isEmbedded, true);
});
