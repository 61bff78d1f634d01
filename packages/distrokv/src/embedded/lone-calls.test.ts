// Counts the requests and disk syncs of an embedded store's single calls, and tests what their shortcuts must preserve.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import type { Client, etcdserverpb as pb } from '@distrokv/client';
import { MemoryFileSystem } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { type Lock, type Store, sessionStore, storeOn, text } from '@distrokv/kv';
import { clientEnv, createTestEnvironment, startMember } from '../testing/memory-member.ts';
import { createInProcessClient } from './in-process-client.ts';

type Send = () => Promise<unknown>;

interface Embedded {
  readonly kv: Store;
  /** A store without the reads from memory, and its client. Nothing intercepts their requests. */
  readonly regular: Store;
  readonly admin: Client;
  /** The requests of `kv`. */
  readonly sent: { readonly method: string; readonly request: unknown }[];
  /** Stands between `kv` and the member in the next call of a method. */
  readonly interceptOnce: (method: string, intercept: (send: Send) => Promise<unknown>) => void;
  readonly syncsOf: (call: Send) => Promise<number>;
  readonly advance: (ms: number) => Promise<void>;
}

async function embed(t: TestContext): Promise<Embedded> {
  const testEnv = createTestEnvironment();
  const fs = new MemoryFileSystem();
  const server = await startMember(testEnv, { fs });
  await testEnv.time.until(server.ready);
  const env = clientEnv(testEnv);
  const sent: Embedded['sent'] = [];
  const interceptors = new Map<string, (send: Send) => Promise<unknown>>();
  const channel = server.connect('store');
  const send = channel.unary.bind(channel);
  const unary = (...[call, request, options]: Parameters<typeof send>): Promise<unknown> => {
    const method = call.path.slice(call.path.lastIndexOf('/') + 1);
    const intercept = interceptors.get(method) ?? ((next) => next());
    interceptors.delete(method);
    sent.push({ method, request });
    return intercept(() => send(call, request, options));
  };
  const client = createInProcessClient({ ...server, connect: () => Object.assign(channel, { unary }) }, { name: 'store', env });
  const admin = createInProcessClient(server, { name: 'admin', env });
  const kv = storeOn(client, {
    env,
    close: () => client.close(),
    peek: (key, end) => server.peek(key, end),
    peekRange: server.peekRange,
    peekExpiry: server.peekExpiry,
  });
  testEnv.host.stay?.begin();
  t.after(async () => {
    await Promise.all([client.close(), admin.close()]);
    await testEnv.time.until(server.stop({ graceMs: 0 }));
    testEnv.time.close();
    testEnv.host.stay?.end();
  });
  await kv.set('first', '');
  sent.length = 0;
  let syncs = 0;
  fs.delayBy((kind) => {
    if (kind === 'sync') syncs++;
    return undefined;
  });
  return {
    kv,
    regular: storeOn(admin, { env, close: () => admin.close() }),
    admin,
    sent,
    interceptOnce: (method, intercept) => void interceptors.set(method, intercept),
    async syncsOf(call) {
      const before = syncs;
      await call();
      return syncs - before;
    },
    advance: (ms) => testEnv.time.advance(`${ms}ms`),
  };
}

test('an update is one request with a plain put, and keeps a TTL that the key has or gets meanwhile', async (t) => {
  const { kv, regular, sent, interceptOnce } = await embed(t);
  await kv.update('first', () => 'a');
  assert.deepEqual(
    sent.map(({ method, request }) => [method, (request as pb.TxnRequest).success[0]?.request?.case]),
    [['Txn', 'requestPut']],
  );

  interceptOnce('Txn', (send) => regular.touch('first', '1h').then(send));
  for (const expected of ['ab', 'abb']) {
    assert.equal(await kv.update('first', (old) => `${old}b`), expected);
    assert.notEqual((await regular.entry('first')).expires, undefined);
  }
});

test('a session, an entry and a denied call of a rate limit need no request, and end with their TTL', async (t) => {
  const { kv, regular, sent, advance } = await embed(t);
  type Data = { readonly cookie: { readonly maxAge: number; readonly expires: string } };
  type Sessions = {
    get(id: string, done: (error: unknown, data?: Data) => void): void;
    set(id: string, data: Data, done: () => void): void;
  };
  const sessionsOf = (store: Store): Sessions => sessionStore({ Store: EventEmitter }, store) as unknown as Sessions;
  const read = async (store: Store) => {
    const sessions = sessionsOf(store);
    const session = await promisify(sessions.get.bind(sessions))('ada');
    const { expires, ...entry } = await store.entry('key');
    const { allowed } = await store.rateLimit('limit', { limit: 1, window: '1m' });
    const minutesUntil = (date: Date | string | undefined) => date && Math.round((new Date(date).getTime() - startMs) / 60_000);
    return { session: minutesUntil(session?.cookie.expires), expires: minutesUntil(expires), entry, allowed };
  };
  await new Promise<void>((done) => sessionsOf(kv).set('ada', { cookie: { maxAge: 60_000, expires: 'stale' } }, done));
  await kv.set('key', 'old');
  await kv.set('key', 'new', { ttl: '1m' });
  await kv.rateLimit('limit', { limit: 1, window: '1m' });
  const startMs = ((await regular.entry('key')).expires?.getTime() ?? NaN) - 60_000;
  const expected = await read(regular);
  assert.deepEqual([expected.session, expected.expires, expected.entry.version, expected.allowed], [1, 1, 2, false]);

  // A read from memory needs a recent sweep of expired keys, which a stall of this process can outdate.
  const requests: number[] = [];
  for (let i = 0; i < 5; i++) {
    await advance(200);
    sent.length = 0;
    assert.deepEqual(await read(kv), expected);
    requests.push(sent.length);
  }
  assert.equal(Math.min(...requests), 0);
  await advance(61_000);
  const { session, entry, allowed } = await read(kv);
  assert.deepEqual([session, entry.value, allowed], [undefined, undefined, true]);
  await assert.rejects(kv.entry('key', { signal: AbortSignal.abort() }), { code: 'cancelled' });
  await kv.close();
  await assert.rejects(read(kv), { code: 'closed' });
});

const CLAIMS: Readonly<Record<string, (kv: Store) => Promise<Lock>>> = {
  lock: (kv) => kv.lock('claim', { wait: '0s' }),
  election: (kv) => kv.elect('claim', 'me', { wait: '0s' }),
  semaphore: (kv) => kv.semaphore('claim', 1, { wait: '0s' }),
};
const refuse = (): Promise<never> => Promise.reject(new GrpcError('invalid-argument', 'refused by the test'));
const loseResponse = (send: Send): Promise<never> =>
  send().then(() => Promise.reject(new GrpcError('unavailable', 'the response was lost')));

for (const [name, claim] of Object.entries(CLAIMS)) {
  test(`${name}: taking and releasing it costs two syncs, and each holder has a new lease`, async (t) => {
    const { kv, sent, syncsOf } = await embed(t);
    const syncs: number[] = [];
    for (let i = 0; i < 5; i++) syncs.push(await syncsOf(async () => (await claim(kv)).release()));
    // A tick of the lease clock may add one.
    assert.equal(Math.min(...syncs), 2);
    const ids = sent.flatMap(({ method, request }) => (method === 'LeaseGrant' ? (request as pb.LeaseGrantRequest).id : []));
    assert.deepEqual([ids.length, new Set(ids).size], [5, 5]);
  });

  test(`${name}: it has one holder, and leaves nothing behind, whatever becomes of the first grant or key`, async (t) => {
    const { kv, regular, admin, sent, interceptOnce } = await embed(t);
    const late = (send: Send): Promise<unknown> => admin.put('before', '').then(send);
    for (const method of ['LeaseGrant', 'Txn'])
      for (const fault of [refuse, loseResponse, late]) {
        const label = `${fault.name} ${method}`;
        interceptOnce(method, fault);
        const held = await claim(kv);
        await assert.rejects(claim(regular), { code: 'busy' }, label);
        await kv.set('guarded', label, { holding: held });
        await held.release();
        assert.deepEqual([(await admin.get('claim/', { prefix: true })).count, (await admin.leases()).leases], [0, []], label);
      }

    const lastGrant = sent.findLast(({ method }) => method === 'LeaseGrant') ?? assert.fail();
    const { id } = lastGrant.request as pb.LeaseGrantRequest;
    await admin.leaseGrant(3600, { id: id + 1n });
    await (await claim(kv)).release();
    const { ttl, keys } = await admin.leaseTimeToLive(id + 1n, { keys: true });
    assert.deepEqual([ttl > 0, keys], [true, []], "another client's lease with the next ID is left as it was");
  });

  test(`${name}: of callers that start together, one gets it`, async (t) => {
    const { kv } = await embed(t);
    const outcomes = await Promise.allSettled(Array.from({ length: 20 }, () => claim(kv)));
    const codes = outcomes.map((outcome) => (outcome.status === 'fulfilled' ? 'held' : (outcome.reason as { code: string }).code));
    assert.deepEqual(codes.sort(), [...Array<string>(19).fill('busy'), 'held']);
  });
}

test('a page of a queue needs no request, and equals the page that requests read', async (t) => {
  const { kv, regular, sent } = await embed(t);
  const queue = kv.queue('q', text);
  const large = 'x'.repeat(10_000);
  for (const options of [{}, { id: 'é/1' }, { group: 'a' }, { priority: 5 }, { delay: '1h' }] as const) await queue.send('small', options);
  sent.length = 0;
  const page = await queue.list('waiting').page();
  assert.deepEqual([page.items.length, sent], [4, []]);
  assert.deepEqual(page, await regular.queue('q', text).list('waiting').page());

  // Memory does not answer for a large value, or for many keys.
  await queue.send(large, { priority: 5 });
  await Promise.all(Array.from({ length: 200 }, (_, i) => queue.send(`${i}`)));
  for (const limit of [2, 100, 300]) {
    const [first, second] = [queue.list('waiting', { limit }), regular.queue('q', text).list('waiting', { limit })];
    const { cursor } = await first.page();
    assert.deepEqual(await first.toArray(), await second.toArray());
    for (const at of [undefined, cursor]) assert.deepEqual(await first.page(at), await second.page(at));
  }
});

test('a page of a queue stays at its revision if the store changes between its reads', async (t) => {
  const { kv, regular, interceptOnce } = await embed(t);
  const [queue, other] = [kv.queue('q', text), regular.queue('q', text)];
  // The large value forces a request, during which the later jobs change.
  await queue.send('x'.repeat(10_000), { priority: 5 });
  const removed = await queue.send('removed');
  await queue.send('kept');
  const expected = await other.list('waiting').page();
  interceptOnce('Range', async (send) => {
    await other.cancel(removed);
    await other.send('added');
    return send();
  });
  assert.deepEqual(await queue.list('waiting').page(), expected);
  assert.equal(await other.get(removed), undefined);
});

test('the counts of a group tell whether its queue is paused, whatever keys follow', async (t) => {
  const { kv } = await embed(t);
  const queue = kv.queue('q', text);
  await queue.send('a', { group: 'g' });
  const expected = { waiting: 1, delayed: 0, running: 0, dead: 0, paused: false };
  assert.deepEqual(await queue.counts({ group: 'g' }), expected);
  await queue.pause();
  assert.deepEqual(await queue.counts({ group: 'g' }), { ...expected, paused: true });
  await queue.resume();
  assert.deepEqual(await queue.counts({ group: 'g' }), expected);
});
