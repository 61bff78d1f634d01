// Exactly-once writes of the typed API, on a member in memory whose requests and responses the test loses.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { text } from '@distrokv/kv';
import { keyspb } from '@distrokv/proto';
import { type Interceptor, setUp } from '../test-support/store-fixture.ts';

const WRITES = /\/(Put|DeleteRange|Txn|Write)$/;
const reset = (): GrpcError => new GrpcError('unavailable', 'connection reset');

const losesResponses: Interceptor = async (path, send) => {
  const response = await send();
  if (WRITES.test(path)) throw reset();
  return response;
};

test('every kind of write returns its first outcome when its response is lost', async (t) => {
  const { kv, admin, count } = await setUp(t, losesResponses);
  const jobs = kv.queue('jobs', text);
  assert.equal(await kv.set('a', '1'), 2);
  assert.equal(await kv.set('b', '1', { ifAbsent: true }), 3);
  assert.equal(await kv.increment('n', -7, { ttl: '1h' }), -7);
  assert.deepEqual([await kv.touch('n', '2h'), await kv.touch('missing', '2h')], [true, false]);
  assert.deepEqual([await kv.delete('a'), await kv.delete('b', { ifRevision: 3 })], [true, true]);
  await jobs.send('first', { id: 'first' });
  await kv.transaction(async (tx) => {
    tx.set('c', (await tx.get('n')) ?? '');
    tx.send(jobs, 'second');
  });
  assert.deepEqual([await kv.get('c'), await count('jobs/todo/'), (await admin.get('n')).header?.revision], ['-7', 2, 8]);
});

test('a delayed request is sent again, and is rejected when it arrives after all', async (t) => {
  let delayed: (() => Promise<unknown>) | undefined;
  const { kv } = await setUp(t, async (path, send) => {
    if (!WRITES.test(path) || delayed !== undefined) return send();
    delayed = send;
    throw reset();
  });
  assert.equal(await kv.increment('n'), 1);
  await assert.rejects(delayed ?? assert.fail(), /write number already used/);
  assert.equal(await kv.get('n'), '1');
});

test('a request that a proxy repeats is applied once', async (t) => {
  const { kv } = await setUp(t, (path, send) => (WRITES.test(path) ? send().then(() => send()) : send()));
  assert.deepEqual([await kv.increment('n'), await kv.get('n')], [1, '1']);
});

test('a session that has ended is replaced', async (t) => {
  let opened = 0;
  const { kv } = await setUp(t, async (path, send) => (path.endsWith('OpenSession') && opened++ === 0 ? { id: 7 } : send()));
  assert.deepEqual([await kv.increment('n'), opened], [1, 2]);
});

for (const [server, method, error] of [
  ['has no sessions', 'OpenSession', new GrpcError('unimplemented', 'unknown service distrokv.Keys')],
  ['has forgotten the session', 'ResolveWrite', new GrpcError('not-found', 'etcdserver: write session not found')],
] as const)
  test(`a write is not sent again to a server that ${server}`, async (t) => {
    const { kv } = await setUp(t, (path, send) => (path.endsWith(method) ? Promise.reject(error) : losesResponses(path, send)));
    await assert.rejects(kv.increment('n'), { code: 'unknown-outcome', maybeApplied: true });
    assert.equal(await kv.get('n'), '1');
  });

test('a write that is cancelled during its recovery may have been applied', async (t) => {
  const stop = new AbortController();
  const { kv } = await setUp(t, (path, send) => {
    if (path.endsWith('ResolveWrite')) stop.abort();
    return losesResponses(path, send);
  });
  await assert.rejects(kv.set('a', '1', { signal: stop.signal }), { code: 'cancelled', maybeApplied: true });
});

test('writes beyond the slots of a session wait in order, and can be cancelled meanwhile', async (t) => {
  const { kv } = await setUp(t);
  const stop = new AbortController();
  const writes = Array.from({ length: 4200 }, (_, i) => kv.set(`a${i}`, ''));
  const last = kv.set('b', '', { signal: stop.signal });
  stop.abort();
  await assert.rejects(last, { code: 'cancelled', maybeApplied: false });
  assert.ok((await Promise.all(writes)).every((revision, i) => revision === i + 2));
  assert.equal(await kv.get('b'), undefined);
});

test('a write is not sent again through a proxy that drops its number', async (t) => {
  const { kv } = await setUp(t, (path, send) => losesResponses(path, () => send('number')));
  await assert.rejects(kv.increment('n'), { code: 'unknown-outcome', maybeApplied: true });
  assert.equal(await kv.get('n'), '1');
});

test("a proxy's error is resolved like a lost response, and is not retried for ever", async (t) => {
  let forwards = true;
  const { kv } = await setUp(t, async (path, send) => {
    if (!WRITES.test(path)) return send();
    if (forwards) await send();
    throw new GrpcError('internal', 'the stream was reset with INTERNAL_ERROR');
  });
  assert.equal(await kv.increment('n'), 1);
  forwards = false;
  await assert.rejects(kv.increment('n'), {
    code: 'unreachable',
    maybeApplied: false,
    message: /INTERNAL_ERROR; the write was not applied/,
  });
});

for (const [others, outcome] of [
  [0, 'kept'],
  [4100, 'not-found'],
] as const)
  // prettier-ignore
  test(`beside ${others} other sessions, that of a client which has closed is ${outcome}`, async (t) => {
    const { openSession, resolveWrite } = keyspb.Keys.methods;
    let opened: unknown;
    const { kv, channel } = await setUp(t, async (path, send) => (path === openSession.path ? (opened = await send()) : send()));
    await Promise.all(Array.from({ length: others }, () => channel.unary(openSession, {})));
    await kv.set('a', '');
    await kv.close();
    const resolving = channel.unary(resolveWrite, { session: (opened as keyspb.WriteSession).id, slot: 0, sequence: 1 });
    assert.equal(await resolving.then(() => 'kept', ({ code }: GrpcError) => code), outcome);
  });
