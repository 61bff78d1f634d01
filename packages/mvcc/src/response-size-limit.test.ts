// Tests a store with a small response size limit: oversized responses are rejected, but their writes are still applied.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, logIndex, term, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Command } from './commands/table.ts';
import { StoreLimitError } from './errors.ts';
import { keyRange } from './key-range.ts';
import { runSteps } from './steps.ts';
import { StoreFixture } from './test-support/fixture.ts';
import { del, put, range, show, txn } from './test-support/requests.ts';
import { RecordingSink, watch } from './test-support/watching.ts';

const RESPONSE_BYTES = 100_000;
/** This many keys would fit if only their bytes and the 64-byte overhead were charged. */
const KEYS = 500;
const ALL = { end: 'k0' };

/** Opens a store with empty keys attached to lease 1, and a key `large` that takes more than half of the limit. */
async function filled(keys = KEYS, answerBytes = RESPONSE_BYTES): Promise<StoreFixture> {
  const f = await StoreFixture.open(1, { answerBytes });
  await f.grant(1n, 60);
  await f.put(put('large', 'x'.repeat(0.6 * RESPONSE_BYTES)));
  await f.apply(...Array.from({ length: keys }, (_, i): Command => ({ kind: 'put', request: put(`k/${i}`, '', { lease: 1n }) })));
  return f;
}

/** Applies the command as its own log entry and returns the message of the expected `StoreLimitError`. */
async function limitErrorOf({ store }: StoreFixture, command: Command): Promise<string> {
  try {
    store.apply(command);
  } catch (error) {
    assert.ok(error instanceof StoreLimitError);
    await store.commit(logIndex(store.state.appliedIndex + 1), term(1));
    return error.message;
  }
  return assert.fail('expected a StoreLimitError');
}

test('under a reduced limit, many small keys are charged for their heap overhead', async () => {
  const f = await filled();
  assert.equal(f.range(range('k/', { ...ALL, limit: 200 })).kvs.length, 200);
  assert.throws(() => f.range(range('k/', ALL)), /the member's memory limit\): request less data/);
  assert.throws(() => runSteps(f.store.leases.keysOf(1n, false, f.store.reads.newSizeLimit())), /without its keys/);
  assert.match(await limitErrorOf(f, { kind: 'delete-range', request: del('k/', { ...ALL, prevKv: true }) }), /the keys were deleted/);
  assert.equal(f.range(range('k/', ALL)).count, 0);
});

test('a single key-value pair never exceeds the limit', async () => {
  const f = await filled(0, 1000);
  assert.equal(f.range(range('large')).count, 1);
  assert.equal((await f.del(del('large', { prevKv: true }))).prevKvs.length, 1);
});

test('the operations of a transaction share one limit, and exceeding it does not abort the transaction', async () => {
  const large = range('large');
  const secondOps = [large, range('k/', { ...ALL, limit: 200 }), del('large', { prevKv: true }), put('large', '', { prevKv: true })];
  for (const second of secondOps) {
    const f = await filled();
    const before = f.store.state.revision;
    const request = txn([], [put('a', '1'), large, second, large, put('z', '2')]);
    assert.match(await limitErrorOf(f, { kind: 'txn', request }), /the transaction was applied/);
    const at = `${before + 1}/${before + 1}/1`;
    assert.deepEqual([...f.range(range('a')).kvs, ...f.range(range('z')).kvs].map(show), [`a=1@${at}`, `z=2@${at}`]);
  }
  const f = await filled();
  assert.throws(() => runSteps(f.store.reads.readOnlyTxn(txn([], [large, large]))), /request less data/);
});

test("keys dropped by a range's limit do not count against the rest of the transaction", async () => {
  const f = await filled(200);
  const newest = range('k/', { ...ALL, limit: 1, sortTarget: pb.SortTarget.MOD, sortOrder: pb.SortOrder.DESCEND });
  assert.equal((await f.txn(txn([], [newest, newest, newest, range('large')]))).responses.length, 4);
});

test('an oversized revision cancels the watchers that match it, and other watchers miss no events', async () => {
  const f = await filled();
  const { watches } = f.store;
  const all = keyRange(utf8('k/'), utf8('k0'));
  const at = f.store.state.revision + 2;
  const sinks = [0, 1, 2, 3].map(() => new RecordingSink(watches));
  const [synced, narrow, behind, after] = sinks as [RecordingSink, RecordingSink, RecordingSink, RecordingSink];
  watches.create(watch(all), synced);
  watches.create(watch(keyRange(utf8('k/7'), utf8(''))), narrow);
  await f.put(put('k/before'));
  await f.revoke(1n);
  await f.put(put('k/after'));
  watches.create(watch(all, { startRevision: at - 1 }), behind);
  watches.create(watch(all, { startRevision: at + 1 }), after);
  while (watches.step());
  const seen = sinks.map((sink) => [sink.tooLargeAt, ...sink.all.map(({ kv }) => fromUtf8(kv?.key ?? utf8('')))]);
  assert.deepEqual(seen, [
    [at, 'k/before'],
    [undefined, 'k/7'],
    [at, 'k/before'],
    [undefined, 'k/after'],
  ]);
});

test('revoking a lease deletes its keys incrementally', async () => {
  const f = await filled(2000);
  const steps = f.store.applySteps({ kind: 'lease-revoke', request: { id: 1n } });
  const before = f.store.counts.newKeys;
  steps.next();
  assert.ok(f.store.counts.newKeys < before, 'the first step deletes keys instead of listing them all');
  runSteps(steps);
  assert.equal(f.store.counts.newKeys, before - 2000);
});
