// `register`, mostly in simulated time. tests/sdk/register.test.ts has real servers and processes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, indexed, json, register, text } from '../index.ts';
import { startRealServer } from '../test-support/real-server.ts';
import { memoryCluster, memoryStore } from '../testing/index.ts';

test('renewals do not change a registered key, whatever its TTL, and go on after its signal aborts', async () => {
  await using kv = await memoryStore();
  for (const ttl of ['3s', '365d'] as const) {
    const controller = new AbortController();
    await register(kv, ttl, 'up', { ttl, signal: controller.signal });
    controller.abort();
    const { revision } = await kv.entry(ttl);
    await kv.clock.advance('20s');
    assert.equal((await kv.entry(ttl)).revision, revision);
  }
});

test('the calls of a registration keep their order among the writes to its key', async () => {
  await using kv = await memoryStore();
  const [, registration] = await Promise.all([kv.set('a', 'earlier'), register(kv, 'a', 'up')]);
  const calls = [registration.update('draining'), registration.release(), kv.set('a', 'later', { ifAbsent: true })];
  await assert.rejects(registration.update('up'), { code: 'lost' });
  await Promise.all([...calls, registration.release()]);
  assert.equal(await kv.delete('a'), true);
  await kv.clock.advance('1m');
  assert.equal(await kv.get('a'), undefined);
});

test('close ends a registration only after the running work', async () => {
  await using cluster = await memoryCluster(1);
  const [kv, other] = [cluster.connect(), cluster.connect()];
  const registration = await register(kv, 'a', 'up');
  const work = Promise.withResolvers<void>();
  const ends = [kv.transaction(() => work.promise), kv.close()];
  await registration.update('draining');
  assert.equal(await other.get('a'), 'draining');
  work.resolve();
  await Promise.all(ends);
  assert.equal(await other.get('a'), undefined);
  await registration.release();
  await assert.rejects(registration.update('up'), { code: 'closed' });
  await assert.rejects(register(kv, 'a', 'up'), { code: 'closed' });
});

test('register rejects what it cannot do, and writes nothing', async () => {
  await using kv = await memoryStore();
  const table = indexed(kv.space('t/', json<string>()), { version: 1, indexes: { self: { key: (value) => value } } });
  await assert.rejects(register(table as never, 'a', 'up'), /does not maintain indexes/);
  await assert.rejects(register(kv, 'a', 'up', { tll: '1s' } as never), /unknown option tll/);
  await assert.rejects(register(kv, 'a', 'up', { ttl: 30 as never }), TypeError);
  await assert.rejects(register(kv.space('s/', text), 'a', 1 as never), TypeError);
  await assert.rejects(register(kv, 'a', 'up', { signal: AbortSignal.abort() }), { code: 'cancelled' });
  await kv.clock.advance('1m');
  assert.equal(await kv.count(), 0);
  await assert.rejects(kv.set('b', '', { holding: (await register(kv, 'a', 'up')) as never }), TypeError);
});

test('a registration may have a TTL of a year, which is longer than a timer of Node.js can be', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  await using kv = await connect(server.endpoint);
  await using _registration = await register(kv.space('services/', text), 'api-1', 'up', { ttl: '365d' });
  assert.equal(await kv.get('services/api-1'), 'up');
});
