// The ID of `tx.send`, `tx.cancel`, `runNow` and `job.due`, on a real member in memory with simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { text } from '@distrokv/kv';
import { setUp } from '../test-support/store-fixture.ts';

test('tx.send returns the ID, and tx.cancel removes a job only if the transaction commits', async (t) => {
  const { kv, count } = await setUp(t);
  const queue = kv.queue('q', text);
  const ids = await kv.transaction(async (tx) => [{}, { id: 'own' }, { group: 'g' }].map((options) => tx.send(queue, 'value', options)));
  assert.deepEqual(await Promise.all(ids.map(async (id) => (await queue.get(id))?.value)), ['value', 'value', 'value']);
  await assert.rejects(kv.transaction((tx) => tx.cancel(queue, 'own').then(() => assert.fail('rolled back'))));
  const cancelled = await kv.transaction((tx) => Promise.all([...ids, 'none'].map((id) => tx.cancel(queue, id))));
  assert.deepEqual([cancelled, await count('q/')], [[true, true, true, false], 0]);
  await assert.rejects(
    kv.transaction((tx) => tx.cancel(queue, tx.send(queue, ''))),
    /already sent, cancelled or notified/,
  );
});

test('a transaction runs again if the job that it cancels has changed, also without awaiting the call', async (t) => {
  const { kv, connect, count } = await setUp(t);
  const [queue, other] = [kv.queue('q', text), connect().queue('q', text)];
  const found: boolean[] = [];
  await kv.transaction(async (tx) => {
    if (found.push(await tx.cancel(queue, 'job')) === 1) await other.send('', { id: 'job', delay: '1h' });
    else if (found.length === 2) await other.runNow('job');
  });
  assert.deepEqual([found, await count('q/')], [[false, true, true], 0]);
  const id = await queue.send('');
  await kv.transaction(async (tx) => void tx.cancel(queue, id));
  assert.equal(await count('q/'), 0);
});

test('a handler reads when its job was due, and runNow starts only a delayed job', async (t) => {
  const { kv, until, advance, now, count } = await setUp(t);
  const queue = kv.queue('q', text);
  const dues = new Map<string, number>();
  const soon = new Date(Math.ceil(now()) + 1000);
  const [first, later] = [await queue.send('soon', { delay: soon }), await queue.send('later', { delay: '1d' })];
  await advance(5000);
  assert.deepEqual([await queue.runNow(first), await queue.runNow('none'), await queue.runNow(later)], [false, false, true]);
  queue.work((value, job) => void dues.set(value, job.due.getTime()));
  await until(async () => (await count('q/')) === 0);
  assert.equal(dues.get('soon'), soon.getTime());
  assert.ok(Math.abs((dues.get('later') ?? 0) - now()) < 60_000);
});
