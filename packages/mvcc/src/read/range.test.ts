// Tests that sorted ranges with a limit are pruned correctly.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ResponseSizeLimit } from '../response-size-limit.ts';
import { runSteps } from '../steps.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { put, range } from '../test-support/requests.ts';

test('a sorted range with a limit uses bounded memory and returns a prefix of the unlimited range', async () => {
  const random = seededRandom(1);
  const f = await StoreFixture.open();
  // Many values and versions are equal, and ties must stay in key order.
  for (let i = 0; i < 300; i++) await f.put(put(`k${random.below(200)}`, String(random.below(3)).repeat(20_000)));
  const { KEY, VERSION, CREATE, MOD, VALUE } = pb.SortTarget;
  for (const sortTarget of [KEY, VERSION, CREATE, MOD, VALUE])
    for (const sortOrder of [pb.SortOrder.ASCEND, pb.SortOrder.DESCEND])
      for (const limit of [1, 7]) {
        const request = { ...range('k', { end: 'l' }), sortTarget, sortOrder, minModRevision: 20 };
        const unlimited = f.range(request);
        const { steps, toResponse } = f.store.reads.rangeSteps({ ...request, limit }, (bytes) => bytes < 500_000);
        assert.deepEqual(toResponse(runSteps(steps)), { ...unlimited, kvs: unlimited.kvs.slice(0, limit), more: true });
      }
});

test('a search for the oldest of many small keys keeps few candidates', async (t) => {
  const f = await StoreFixture.open();
  for (let i = 1000; i > 0; i--) await f.put(put(`k${i}`, ''));
  const request = { ...range('k', { end: 'l' }), sortTarget: pb.SortTarget.CREATE, sortOrder: pb.SortOrder.ASCEND, limit: 1 };
  const add = Reflect.get(ResponseSizeLimit.prototype, 'add');
  const sizes = t.mock.method(ResponseSizeLimit.prototype, 'add', function (this: ResponseSizeLimit, bytes: number) {
    assert.ok(this.count < 200, 'too many candidates');
    add.call(this, bytes);
  });
  const { steps, toResponse } = f.store.reads.rangeSteps(request);
  assert.deepEqual(toResponse(runSteps(steps)).kvs, f.range(range('k1000')).kvs);
  assert.ok(sizes.mock.callCount() >= 1000);
});
