// How server failures surface in the typed API, tested over a stub client.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { compareBytes, utf8 } from '@distrokv/base';
import { type Client, ClientError, type WatchOptions } from '@distrokv/client';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb, mvccpb } from '@distrokv/proto';
import { KvError, type Store, connect, json, storeOn } from './index.ts';

function storeOver(calls: Partial<Client>, env: MemoryEnv = createMemoryEnv({ seed: 1 })): Store {
  // Like etcd, the stub has no Keys service.
  const write = failing(new ClientError('refused', 'unknown service distrokv.Keys', { status: 'unimplemented' }));
  return storeOn({ write, ...calls } as Client, { env, close: async () => undefined });
}

const failing = (error: unknown) => async (): Promise<never> => {
  throw error;
};
const header = (revision: number): pb.ResponseHeader => pb.ResponseHeader.create({ revision });
const pair = (key: string, value: string, modRevision: number): mvccpb.KeyValue =>
  mvccpb.KeyValue.create({ key: utf8(key), value: utf8(value), modRevision });

test('a failed write reports whether it may have been applied, and is never retried', async () => {
  const cases: readonly (readonly [ClientError, boolean])[] = [
    [new ClientError('unknown-outcome', 'no answer', { status: 'deadline-exceeded' }), true],
    [new ClientError('cancelled', 'cancelled', { maybeApplied: true }), true],
    [new ClientError('closed', 'closed', { maybeApplied: true }), true],
    [new ClientError('cancelled', 'cancelled before a member was found'), false],
    [new ClientError('unreachable', 'nobody there'), false],
  ];
  for (const [cause, maybeApplied] of cases) {
    let calls = 0;
    const fail = (): Promise<never> => {
      calls++;
      return failing(cause)();
    };
    const kv = storeOver({ put: fail, txn: fail, get: async () => pb.RangeResponse.create({ header: header(7) }) });
    const expected = { name: 'KvError', code: cause.code, maybeApplied, cause };
    await assert.rejects(kv.set('a', 'b'), expected);
    await assert.rejects(
      kv.update('a', () => 'b'),
      expected,
    );
    await assert.rejects(
      kv.transaction(async (tx) => tx.set('a', `${await tx.get('a')}`)),
      expected,
    );
    assert.equal(calls, 3);
  }
});

test('connect rejects with unreachable when no member responds, and never closes a client that was passed in', async () => {
  for (const code of ['no-answer', 'unreachable'] as const) {
    const cause = new ClientError(code, 'nothing within 5000 ms');
    await assert.rejects(connect({ txn: failing(cause), memberList: failing(cause) } as Partial<Client> as Client), {
      name: 'KvError',
      code: 'unreachable',
      cause,
    });
  }
  const closing = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(closing, 'listening');
  await assert.rejects(connect(`127.0.0.1:${(closing.address() as AddressInfo).port}`), { code: 'unreachable' });
  closing.close();
  await assert.rejects(connect(['127.0.0.1']), { name: 'KvError', code: 'invalid-endpoint' });
});

test('a call with an already aborted signal sends nothing', async () => {
  const kv = storeOver({});
  const signal = AbortSignal.abort();
  for (const call of [kv.get('a', { signal }), kv.set('a', 'b', { signal }), kv.clear({}, { signal }), kv.list({ signal }).toArray()])
    await assert.rejects(call, { code: 'cancelled', maybeApplied: false });
});

test('a write whose lease cannot be granted reports that nothing was written', async () => {
  let requests = 0;
  const leaseGrant = (): Promise<never> => {
    requests++;
    return failing(new ClientError('unknown-outcome', 'no answer'))();
  };
  const kv = storeOver({ leaseGrant });
  await assert.rejects(kv.set('a', 'b', { ttl: '5s' }), { code: 'no-answer', maybeApplied: false });
  assert.equal(requests, 2);
});

test('a signal cancels one wait for a shared lease without affecting the others', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const kv = storeOver(
    {
      leaseGrant: async (ttl) => {
        await env.timers.sleep(3000);
        return pb.LeaseGrantResponse.create({ id: 1n, ttl });
      },
      txn: async () => pb.TxnResponse.create({ header: header(2), succeeded: true }),
    },
    env,
  );
  const stop = new AbortController();
  const [stopped, other] = [kv.set('a', 'b', { ttl: '5s', signal: stop.signal }), kv.set('b', 'b', { ttl: '5s' })];
  stop.abort();
  await assert.rejects(stopped, { code: 'cancelled', maybeApplied: false });
  await env.time.advance(3000);
  assert.equal(await other, 2);
});

/** A stub server that records the leases that it grants, and the lease of each put. */
function leaseRecorder(env: MemoryEnv): { readonly kv: Store; readonly granted: number[]; readonly used: bigint[] } {
  const granted: number[] = [];
  const used: bigint[] = [];
  const calls: Partial<Client> = {
    leaseGrant: async (ttl) => pb.LeaseGrantResponse.create({ id: BigInt(granted.push(ttl)), ttl }),
    async txn({ success: [op] = [] }) {
      if (op?.request?.case === 'requestPut') used.push(op.request.value.lease);
      return pb.TxnResponse.create({ header: header(2), succeeded: true });
    },
  };
  return { kv: storeOver(calls, env), granted, used };
}

test('a shared lease accepts keys for a second, and at most 1000 keys', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const { kv, granted, used } = leaseRecorder(env);
  const set = (): Promise<number> => kv.set('a', 'b', { ttl: '100s' });
  await set();
  await env.time.advance(1000);
  await set();
  await env.time.advance(1);
  for (let i = 0; i < 1001; i++) await set();
  await kv.set('a', 'b', { ttl: '500ms' });
  assert.deepEqual(granted, [101, 101, 101, 1]);
  assert.deepEqual([...new Set(used)], [1n, 2n, 3n, 4n]);
  assert.deepEqual([used.filter((id) => id === 1n).length, used.filter((id) => id === 2n).length], [2, 1000]);
});

test('keys with different TTLs share leases that end within a second after each key', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const { kv, granted, used } = leaseRecorder(env);
  const endsMs: number[] = [];
  for (let i = 0; i < 500; i++) {
    await env.time.advance(env.random.below(40));
    const [nowMs, ttlMs] = [env.clock.monotonicMs(), 86_400_000 + env.random.below(20_000)];
    await kv.set('a', 'b', { ttl: i % 2 === 0 ? `${ttlMs}ms` : new Date(env.clock.wallMs() + ttlMs) });
    if (granted.length > endsMs.length) endsMs.push(nowMs + 1000 * (granted.at(-1) ?? 0));
    const lateMs = (endsMs[Number(used.at(-1)) - 1] ?? 0) - (nowMs + ttlMs);
    assert.ok(lateMs >= 0 && lateMs <= 1000, `key ${i} is ${lateMs} ms late`);
  }
  assert.ok(granted.length < 150, `${granted.length} leases`);
});

test('a live map is stale while disconnected, and reloads if the events that it missed are compacted', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const compacted = new ClientError('compacted', 'gone', { compactRevision: 30 });
  let stored = [pair('a', '1', 5), pair('b', '2', 6), pair('gone', '3', 7)];
  const watches: WatchOptions[] = [];
  const kv = storeOver(
    {
      get: async () => pb.RangeResponse.create({ header: header(stored.length === 3 ? 10 : 40), kvs: stored, count: stored.length }),
      async *watch(_key, options = {}) {
        watches.push(options);
        options.onCreated?.(stored.length === 3 ? 10 : 40, () => undefined);
        if (watches.length === 1) {
          options.onLost?.();
          await env.timers.sleep(1000);
          throw compacted;
        }
        await new Promise<void>((resolve) => options.signal?.addEventListener('abort', () => resolve()));
        yield* [];
      },
    },
    env,
  );
  const live = await kv.live();
  const changes = live.changes()[Symbol.asyncIterator]();
  const changed = changes.next();
  await env.time.advance(500);
  assert.deepEqual([live.stale, live.size], [true, 3]);
  stored = [pair('a', '1', 5), pair('b', '9', 35)];
  await env.time.advance(1000);
  assert.deepEqual([live.stale, [...live]], [false, [['a', '1'], ['b', '9']]]); // prettier-ignore
  assert.deepEqual([(await changed).value, (await changes.next()).value], ['b', 'gone']);
  assert.deepEqual(
    watches.map(({ afterRevision }) => afterRevision),
    [10, 40],
  );
  const end = changes.next();
  await live[Symbol.asyncDispose]();
  assert.equal((await end).done, true);
  await assert.rejects(live.sync(), { code: 'closed' });
});

test('a live map reloads when the store is rolled back', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let [revision, stored] = [9, [pair('a', 'old', 3), pair('b', 'old', 9)]];
  const restored = Promise.withResolvers<void>();
  const kv = storeOver(
    {
      get: async () => pb.RangeResponse.create({ header: header(revision), kvs: stored, count: stored.length }),
      async *watch(_key, { signal, onCreated, afterRevision } = {}) {
        onCreated?.(revision, () => undefined);
        if (afterRevision === 9) await restored.promise;
        else await new Promise<void>((resolve) => signal?.addEventListener('abort', () => resolve()));
        if (afterRevision === 9) throw new ClientError('compacted', 'an older store', { compactRevision: revision + 1 });
        yield* [];
      },
    },
    env,
  );
  await using live = await kv.live();
  [revision, stored] = [4, [pair('a', 'new', 3)]];
  restored.resolve();
  await env.time.advance(1000);
  assert.deepEqual([live.stale, [...live]], [false, [['a', 'new']]]);
  [revision, stored] = [2, []];
  await live.sync();
  assert.equal(live.size, 0);
});

test('a list retries with smaller pages after a page times out', async () => {
  const all = Array.from({ length: 12 }, (_, i) => pair(`${10 + i}`, 'large', 5));
  const timeout = new ClientError('no-answer', 'no answer within 5000 ms');
  const kv = storeOver({
    async get(from, { limit = Infinity } = {}) {
      if (limit > 5) throw timeout;
      const remaining = all.filter(({ key }) => compareBytes(key, from as Uint8Array) >= 0);
      return pb.RangeResponse.create({ header: header(5), kvs: remaining.slice(0, 1), more: remaining.length > 1 });
    },
  });
  assert.equal((await kv.list().toArray()).length, 12);
  await assert.rejects(
    storeOver({ get: failing(timeout) })
      .list()
      .toArray(),
    { code: 'no-answer' },
  );
});

test('on a slow server, the pages of a list grow by steps after a timeout', async () => {
  const all = Array.from({ length: 75 }, (_, i) => pair(`${10 + i}`, 'small', 5));
  const limits: number[] = [];
  const kv = storeOver({
    async get(from, { limit = Infinity } = {}) {
      limits.push(limit);
      if (limit > 50) throw new ClientError('no-answer', 'no answer within 5000 ms');
      const remaining = all.filter(({ key }) => compareBytes(key, from as Uint8Array) >= 0);
      return pb.RangeResponse.create({ header: header(5), kvs: remaining.slice(0, limit), more: remaining.length > limit });
    },
  });
  assert.deepEqual([(await kv.list().toArray()).length, limits], [75, [100, 5, 10, 20, 40]]);
});

test('an update waits for earlier updates of the same key, unless its signal aborts', async () => {
  const [requests, response] = [Promise.withResolvers<void>(), Promise.withResolvers<pb.TxnResponse>()];
  const kv = storeOver({
    get: async () => pb.RangeResponse.create({ header: header(1) }),
    txn: () => {
      requests.resolve();
      return response.promise;
    },
  });
  const wait = new AbortController();
  const first = kv.update('a', () => 'first');
  const second = kv.update('a', () => assert.fail('the cancelled update ran'), { signal: wait.signal });
  const third = kv.update('a', () => 'third');
  await requests.promise;
  wait.abort();
  await assert.rejects(second, { code: 'cancelled', maybeApplied: false });
  response.resolve(pb.TxnResponse.create({ succeeded: true }));
  assert.deepEqual(await Promise.all([first, third]), ['first', 'third']);
});

test('a persistent conflict is reported after ten seconds, with its key', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let revision = 5;
  const kv = storeOver(
    {
      get: async () => pb.RangeResponse.create({ header: header(revision), kvs: [pair('n/hot', '1', revision)] }),
      txn: async () => {
        const value = pb.RangeResponse.create({ kvs: [pair('n/hot', '1', ++revision)] });
        return pb.TxnResponse.create({ succeeded: false, responses: [{ response: { case: 'responseRange', value } }] });
      },
    },
    env,
  );
  const numbers = kv.space('n/', json<number>());
  const updated = numbers.update('hot', (n = 0) => n + 1);
  const outcome = assert.rejects(
    updated,
    (error: KvError) => error.code === 'conflict' && Buffer.from(error.key ?? []).toString() === 'n/hot',
  );
  await env.time.advance(9000);
  assert.equal(await Promise.race([updated, Promise.resolve('pending')]), 'pending');
  await env.time.advance(1200);
  await outcome;
});

test('a space without a codec is rejected at creation, and too-large includes the server message', async () => {
  const cause = new ClientError('refused', 'etcdserver: request is too large');
  const kv = storeOver({ put: failing(cause) });
  assert.throws(() => kv.space('users/', undefined as never), { name: 'TypeError', message: /needs a codec/ });
  await assert.rejects(kv.set('a', 'b'), {
    code: 'too-large',
    message: /^the request exceeds the server's limit: etcdserver: request is too large \(/,
  });
});

test('instanceof recognizes the errors of a second copy of the package, and still tells classes apart', async () => {
  const copy = (await import(new URL('./errors/errors.js?second-bundle', import.meta.url).href)) as { KvError: typeof KvError };
  assert.notEqual(copy.KvError, KvError);
  class Subclass extends KvError {}
  const error: unknown = new copy.KvError('conflict', 'changed');
  assert.deepEqual([error instanceof KvError, error instanceof ClientError, error instanceof Subclass], [true, false, false]);
  assert.ok(new Subclass('busy', 'held') instanceof Subclass);
});

test('an exceeded quota is reported as such, whatever words its prefix contains', async () => {
  for (const prefix of ['shop/', 'too many requests', 'too large', 'revision has been compacted']) {
    const message = `etcdserver: quota exceeded: prefix "${prefix}" is limited to 2 keys`;
    const kv = storeOver({ put: failing(new ClientError('refused', message, { status: 'resource-exhausted' })) });
    await assert.rejects(kv.set('a', 'b'), { code: 'refused', reason: 'quota-exceeded', message, retryable: false, maybeApplied: false });
  }
});

test('without a timeout, close waits for a call for as long as the server responds to probes', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let probes = 0;
  const probe = async (): Promise<void> => assert.ok(++probes < 3);
  const client = { put: () => new Promise(() => undefined) } as unknown as Client;
  let isClosed = false;
  const kv = storeOn(client, { env, probe, close: async () => void (isClosed = true) });
  void kv.set('a', 'b');
  void kv.close();
  await env.time.advance(2500);
  assert.equal(isClosed, false);
  await env.time.advance(2500);
  assert.equal(isClosed, true);
});
