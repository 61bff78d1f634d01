// Tests that a compare of the leases in a range is not scanned again, and that this never changes its outcome.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Command } from '../commands/table.ts';
import type { Steps } from '../steps.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { compare, del, put, txn } from '../test-support/requests.ts';

async function setUp(): Promise<StoreFixture> {
  const f = await StoreFixture.open();
  await f.grant(7n, 100);
  await f.apply(...Array.from({ length: 1000 }, (_, n): Command => ({ kind: 'put', request: put(`k/${n}`) })));
  return f;
}

function start(f: StoreFixture, sign: '=' | '!=' = '=', lease = 0): Steps<pb.TxnResponse> {
  return f.store.reads.readOnlyTxn(txn([compare('k/', 'lease', sign, lease, 'k0')], []));
}

function finish(steps: Steps<pb.TxnResponse>): [holds: boolean, how: 'scanned' | 'at once'] {
  for (let count = 0; ; count++) {
    const step = steps.next();
    if (step.done === true) return [step.value.succeeded, count > 0 ? 'scanned' : 'at once'];
  }
}

test('a range without leases is scanned again only after one of its keys has had a lease', async () => {
  const f = await setUp();
  assert.deepEqual(finish(start(f)), [true, 'scanned']);
  await f.put(put('k/new'));
  await f.put(put('other', '', { lease: 7n }));
  assert.deepEqual(finish(start(f)), [true, 'at once']);
  assert.deepEqual([finish(start(f, '!='))[0], finish(start(f, '=', 7))[0]], [false, false]);
  for (const key of ['k/999', 'k/leased']) {
    await f.put(put(key, '', { lease: 7n }));
    assert.deepEqual([finish(start(f))[0], finish(start(f))[0]], [false, false]);
    await f.del(del(key));
    assert.deepEqual(finish(start(f)), [true, 'scanned']);
    assert.deepEqual(finish(start(f)), [true, 'at once']);
  }
});

test('compares that overlap writes each see their own revision', async () => {
  for (const hasBegun of [false, true]) {
    const f = await setUp();
    const before = start(f);
    if (hasBegun) before.next();
    await f.put(put('k/0', '', { lease: 7n }));
    const [first, second] = [start(f), start(f)];
    await f.put(put('k/0'));
    const after = start(f);
    assert.deepEqual(
      [before, first, after, second].map((steps) => finish(steps)[0]),
      [true, false, true, false],
    );
  }
});
