// Tests the bound on the tenants that rejection metrics name.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_NAMED_TENANTS, Rejections } from './rejections.ts';

test('only the tenants that were rejected most recently are named', () => {
  const rejections = new Rejections<'keys'>();
  for (let i = 0; i < 200; i++) for (const tenant of [`once-${i}`, 'steady']) rejections.add(tenant, 'keys');
  assert.equal(rejections.list().length, MAX_NAMED_TENANTS);
  assert.deepEqual(rejections.list().slice(-2), [
    { tenant: 'once-199', limit: 'keys', count: 1 },
    { tenant: 'steady', limit: 'keys', count: 200 },
  ]);
});
