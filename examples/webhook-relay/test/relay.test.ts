// Tests the relay through its API. The store's clock skips the timeouts and the time for which events are kept.
import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';
import { Webhook, WebhookVerificationError } from 'standardwebhooks';
import { type Delivery, messagesOf, setUp, until } from './setup.ts';

/** Checks a delivery as a receiver does, with the library of the Standard Webhooks specification. */
function isSignedWith(secret: string, delivery: Delivery | undefined): boolean {
  assert.ok(delivery);
  try {
    new Webhook(secret).verify(delivery.body, delivery.headers);
    return true;
  } catch (error) {
    if (error instanceof WebhookVerificationError) return false;
    throw error;
  }
}

test('an event is delivered unchanged and signed, and a duplicate is not', async (t) => {
  const relay = await setUp(t);
  const { secret } = await relay.addCustomer('ada');
  const body = '{ "cents": 12345678901234567890, "for": "Müller" }';
  assert.deepEqual(
    (await Promise.all([relay.send('ada', 'e1', body), relay.send('ada', 'e1', body)])).sort((a, b) => a - b),
    [200, 202],
  );
  relay.work();
  await relay.untilStatus('ada', 'e1', 'delivered');
  assert.equal(await relay.send('ada', 'e1', body), 200);
  assert.equal(await relay.send('ada', 'e1', { cents: 1 }), 409);
  await relay.send('ada', 'e2');
  await relay.untilStatus('ada', 'e2', 'delivered');

  assert.deepEqual(
    relay.received.map(({ body }) => body),
    [body, '{}'],
  );
  assert.equal(relay.received[0]?.headers['webhook-id'], 'ada:e1');
  assert.ok(isSignedWith(secret, relay.received[0]));
  assert.ok(!isSignedWith((await relay.addCustomer('bob')).secret, relay.received[0]));
});

test('a replaced secret signs beside the new one for a day, also if the request is repeated', async (t) => {
  const { call, addCustomer, send, work, untilStatus, received } = await setUp(t);
  const { secret: old } = await addCustomer('ada');
  const replace = (replaces: string, customer = 'ada') => call('POST', `/customers/${customer}/secret`, { replaces });
  const response = await (await replace(old)).text();
  assert.equal(await (await replace(old)).text(), response);
  assert.ok(!response.includes(old));
  assert.deepEqual([(await replace('mistyped')).status, (await replace(old, 'bob')).status], [409, 404]);
  const secrets = [old, (JSON.parse(response) as { secret: string }).secret];

  work();
  async function signersOf(id: string): Promise<boolean[]> {
    await send('ada', id);
    await untilStatus('ada', id, 'delivered');
    return secrets.map((secret) => isSignedWith(secret, received.at(-1)));
  }
  assert.deepEqual(await signersOf('e1'), [true, true]);
  const { now } = Date;
  t.mock.method(Date, 'now', () => now() + 24 * 3600 * 1000);
  assert.deepEqual(await signersOf('e2'), [false, true]);
});

test('a replaced feed token opens no feed, and an open one sends nothing more', async (t) => {
  const { app, call, addCustomer, send } = await setUp(t);
  const old = (await addCustomer('ada')).feedToken;
  const next = messagesOf(await app.request(`/feeds/${old}`));
  await next();
  const { feedToken } = (await (await call('POST', '/customers/ada/feed-token')).json()) as { feedToken: string };
  await send('ada', 'e1');
  await assert.rejects(next(), /the feed has ended/);
  assert.equal((await app.request(`/feeds/${old}`)).status, 404);
  assert.equal((await messagesOf(await app.request(`/feeds/${feedToken}`))()).event, 'snapshot');
});

test('the token for the metrics opens no other route', async (t) => {
  const { app, config } = await setUp(t);
  const headers = { authorization: `Bearer ${config.METRICS_TOKEN}` };
  for (const { method, path } of app.routes.filter(({ method, path }) => method !== 'ALL' && !path.startsWith('/feeds/')))
    assert.equal((await app.request(path, { method, headers })).status, path === '/metrics' ? 200 : 401, path);
});

test('the log names the cause of a failure, and the customer sees no address', async (t) => {
  const relay = await setUp(t, (response) => response.destroy());
  const warn = t.mock.method(console, 'warn', () => {});
  await relay.addCustomer('ada');
  await relay.send('ada', 'e1');
  const get = t.mock.method(relay.data.customers, 'get', () => Promise.reject(new Error('10.0.0.1:2379: no leader')));
  relay.work();
  await relay.untilStatus('ada', 'e1', 'failed');
  get.mock.restore();
  await relay.send('ada', 'e2');
  for (const [id, error] of Object.entries({ e1: 'the attempt did not finish', e2: 'the receiver did not respond' })) {
    await relay.untilStatus('ada', id, 'failed');
    assert.equal((await relay.data.events.get(['ada', id]))?.error, error);
  }
  await until(() => warn.mock.callCount() >= 4);
  assert.match(String(warn.mock.calls.at(-1)?.arguments[0]), /^attempt 2 .* failed: .*did not respond \(.+\)$/);
});

test('a 410 stops the deliveries to a URL until the customer is saved again', async (t) => {
  const relay = await setUp(t, (response, { id }) => response.writeHead(id === 'e1' ? 410 : 200).end());
  await relay.addCustomer('ada');
  relay.work();
  for (const id of ['e1', 'e2']) await relay.send('ada', id);
  await relay.untilStatus('ada', 'e2', 'failed');
  assert.equal(relay.received.length, 1);
  await relay.addCustomer('ada');
  await relay.call('POST', '/customers/ada/events/e2/retry');
  await relay.untilStatus('ada', 'e2', 'delivered');
});

for (const retryAfter of [() => '1800', () => new Date(Date.now() + 1_800_000).toUTCString()])
  test(`the next attempt waits for a Retry-After such as ${retryAfter()}`, async (t) => {
    const relay = await setUp(t, (response) => response.writeHead(429, { 'retry-after': retryAfter() }).end());
    await relay.addCustomer('ada');
    await relay.send('ada', 'e1');
    relay.work();
    await until(async () => (await relay.data.deliveries.counts()).delayed === 1);
    await relay.kv.clock.advance('20m');
    assert.equal((await relay.data.deliveries.counts()).delayed, 1);
    await relay.kv.clock.advance('11m');
    await until(() => relay.received.length === 2);
  });

test('invalid requests store nothing', async (t) => {
  const { app, call, send, addCustomer, data, url } = await setUp(t);
  await addCustomer('ada');
  const putBob = async (fields: object) => (await call('PUT', '/customers/bob', { email: 'bob@example.com', url, ...fields })).status;
  assert.equal(await putBob({ email: 'bob at home' }), 400);
  assert.equal(await putBob({ email: 'ADA@example.com' }), 409);
  assert.equal(await putBob({ url: url.replace('http:', 'https:') }), 400);
  assert.equal(await putBob({ url: url.replace('//', '//bob:password@') }), 400);
  assert.equal(await send('bob', 'e1'), 404);
  assert.equal(await send('ada', 'e.1'), 400);
  assert.equal(await send('ada', 'e1', 'no JSON'), 400);
  assert.equal(await send('ada', 'e1', new Blob([Buffer.from('"café"', 'latin1')])), 400);
  assert.equal(await send('ada', 'e1', { text: 'x'.repeat(65_536) }), 413);
  assert.equal((await call('GET', '/customers/ada/events?cursor=nonsense')).status, 400);
  assert.equal((await app.request('/feeds/nonsense')).status, 404);
  for (const { method, path } of app.routes.filter(({ method, path }) => method !== 'ALL' && !path.startsWith('/feeds/')))
    assert.equal((await app.request(path, { method })).status, 401, path);
  assert.deepEqual([await data.customers.count(), await data.events.count(), (await data.deliveries.counts()).waiting], [1, 0, 0]);
});

test('a change of a customer keeps its tokens', async (t) => {
  const { call, addCustomer, url } = await setUp(t);
  const ada = await addCustomer('ada');
  const response = await call('PUT', '/customers/ada', { email: 'new@example.com', url, secret: 'chosen' });
  assert.deepEqual(await response.json(), { ...ada, email: 'new@example.com' });
});

test("a customer's events are listed in pages, with the newest first", async (t) => {
  const { call, send, addCustomer } = await setUp(t);
  await Promise.all([addCustomer('ada'), addCustomer('adam')]);
  const ids = Array.from({ length: 25 }, (_, i) => `e${10 + i}`);
  for (const id of ids) await Promise.all([send('ada', id), send('adam', id)]);
  const read = async (query: string) =>
    (await (await call('GET', `/customers/ada/events${query}`)).json()) as { events: { id: string }[]; cursor?: string };
  const first = await read('');
  const second = await read(`?cursor=${first.cursor}`);
  assert.deepEqual(
    [...first.events, ...second.events].map(({ id }) => id),
    ids.toReversed(),
  );
  assert.deepEqual([first.events.length, second.cursor], [20, undefined]);
});

test("a retry holds up the customer's later events, and nobody else's", async (t) => {
  let held: ServerResponse | undefined;
  const relay = await setUp(t, (response, { id }) => (id === 'a1' && held === undefined ? (held = response) : response.end()));
  await Promise.all([relay.addCustomer('ada'), relay.addCustomer('bob')]);
  relay.work();
  for (const id of ['a1', 'a2']) await relay.send('ada', id);
  await until(() => held !== undefined);
  await relay.send('bob', 'b1');
  await relay.untilStatus('bob', 'b1', 'delivered');
  held?.writeHead(503).end();
  await relay.untilStatus('ada', 'a2', 'delivered');
  assert.deepEqual(
    relay.received.map(({ id }) => id),
    ['a1', 'b1', 'a1', 'a2'],
  );
});

test('an event whose attempts time out is marked as failed, and can be retried', async (t) => {
  let isUp = false;
  const relay = await setUp(t, (response) => isUp && response.end());
  await relay.addCustomer('ada');
  await relay.send('ada', 'e1');
  relay.work();
  for (const attempts of [1, 2]) {
    await until(() => relay.received.length === attempts);
    await relay.kv.clock.advance('600s');
  }
  await relay.untilStatus('ada', 'e1', 'failed');
  await until(async () => /^relay_attempts_total{outcome="failed"} 1$/m.test(await (await relay.call('GET', '/metrics')).text()));

  isUp = true;
  await relay.call('POST', '/customers/ada/events/e1/retry');
  await relay.untilStatus('ada', 'e1', 'delivered');
});

test('the relay follows no redirect, and calls no origin that has left the list', async (t) => {
  const relay = await setUp(t, (response) => response.writeHead(307, { location: '/elsewhere' }).end());
  await relay.addCustomer('ada');
  relay.work();
  await relay.send('ada', 'e1');
  await relay.untilStatus('ada', 'e1', 'failed');
  assert.equal((await relay.data.events.get(['ada', 'e1']))?.error, 'the receiver responded with 307');

  relay.config.ALLOWED_ORIGINS = [];
  await relay.send('ada', 'e2');
  await relay.untilStatus('ada', 'e2', 'failed');
  assert.deepEqual(
    relay.received.map(({ id }) => id),
    ['e1', 'e1'],
  );
});

test("a feed starts with a snapshot, resumes from Last-Event-ID, and shows only its customer's events", async (t) => {
  const { app, kv, addCustomer, send, work } = await setUp(t);
  const [{ feedToken }] = await Promise.all([addCustomer('ada'), addCustomer('adam')]);
  const snapshot = await messagesOf(await app.request(`/feeds/${feedToken}`))();
  assert.deepEqual([snapshot.event, snapshot.data], ['snapshot', []]);

  await send('adam', 'other');
  await send('ada', 'e1');
  const next = messagesOf(await app.request(`/feeds/${feedToken}`, { headers: { 'last-event-id': snapshot.id } }));
  work();
  for (const status of ['pending', 'delivered'])
    assert.partialDeepStrictEqual(await next(), { event: 'change', data: { id: 'e1', status } });
  await kv.clock.advance('31d');
  assert.partialDeepStrictEqual(await next(), { event: 'delete', data: { id: 'e1' } });

  // The first ID is one that a browser has after the store was restored from a backup.
  for (const id of ['999999999', 'nonsense']) {
    const again = messagesOf(await app.request(`/feeds/${feedToken}`, { headers: { 'last-event-id': id } }));
    assert.equal((await again()).event, 'snapshot', id);
  }
});
