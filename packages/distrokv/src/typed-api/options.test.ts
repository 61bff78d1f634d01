// The options of `open` and `connect`, and the errors of the typed API, against real members.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8 } from '@distrokv/base';
import { reservePort } from '@distrokv/env';
import { memberConfig } from '../embedded/member-config.ts';
import { type KvError, connect, createAuthClient, open } from '../index.ts';
import { memoryCluster } from '../testing/index.ts';
import { startRealServer } from '../test-support/real-server.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';

const directory = temporaryDirectory();
const timeout = 60_000;

test("an embedded store takes half of its container's memory, unless memoryLimit is set", async (t) => {
  t.mock.method(process, 'constrainedMemory', () => 400 << 20);
  assert.equal((await memberConfig(directory, {})).memoryLimitBytes, 200 << 20);
  assert.equal((await memberConfig(directory, { memoryLimit: '1GiB' })).memoryLimitBytes, 2 ** 30);
  await assert.rejects(open(directory, { memoryLimit: '64MiB' }), { name: 'TypeError', message: /^memoryLimit: .* minimum of 128MiB$/ });
});

test('a TTL runs while the store is closed', { timeout }, async () => {
  const first = await open(join(directory, 'wall'));
  await first.set('a', '', { ttl: '1500ms' });
  await first.close();
  await sleep(1500);
  await using second = await open(join(directory, 'wall'));
  assert.equal(await second.get('a'), undefined);
  await assert.rejects(open(directory, { ttlClock: 'real' as 'wall' }), { name: 'TypeError', message: /^ttlClock: / });
});

test('a certificate in the wrong form is reported by name, without its contents', async () => {
  const pem = '-----BEGIN PRIVATE KEY-----\nsecret';
  for (const key of [pem, utf8(pem) as unknown as string])
    await assert.rejects(open(directory, { listen: 'https://127.0.0.1:0', tls: { cert: 'cert.pem', key } }), {
      name: 'TypeError',
      message: 'tls.key: expected the path of a PEM file, not its contents',
    });
  const missing = { tls: { ca: join(directory, 'missing.pem') } };
  await assert.rejects(connect('https://127.0.0.1:1', missing), { name: 'TypeError', message: /^tls\.ca: .*missing\.pem/ });
});

test('connect takes comma-separated endpoints, and waits for a late server up to connectTimeout', { timeout }, async () => {
  const unused = await reservePort();
  const endpoint = `127.0.0.1:${await reservePort()}`;
  const endpoints = `127.0.0.1:${unused}, ${endpoint},`;
  await assert.rejects(connect(endpoints, { connectTimeout: '300ms' }), { code: 'unreachable', retryable: true });
  const connecting = connect(endpoints, { connectTimeout: '50s', requestTimeout: '20s' });
  await using server = await open(join(directory, 'late'), { listen: `http://${endpoint}` });
  await using kv = await connecting;
  await kv.set('a', 'b');
  assert.equal(await server.get('a'), 'b');
});

test('a refusal has a reason, and names the denied key or the exceeded limit', { timeout }, async (t) => {
  const server = await startRealServer({ quotaBytes: 1 << 20 });
  t.after(() => server.close());
  const auth = createAuthClient({ endpoints: [server.endpoint] });
  for (const user of ['root', 'app']) await auth.addUser(user, 'secret');
  await auth.grantRole('root', 'root');
  await auth.enable();
  await auth.close();
  const refused = { code: 'refused', retryable: false };
  await assert.rejects(connect(server.endpoint, { user: 'app', password: 'wrong' }), { ...refused, reason: 'unauthenticated' });

  await using app = await connect(server.endpoint, { user: 'app', password: 'secret' });
  const denied = { ...refused, reason: 'permission-denied', key: utf8('secrets/a'), message: /permission denied for "secrets\/a"/ };
  await assert.rejects(app.get('secrets/a'), denied);
  await assert.rejects(app.set('secrets/a', '', { ifAbsent: true }), denied);
  await assert.rejects(app.set('secrets/a', '', { ttl: '1h' }), denied);
  await assert.rejects(app.watch({ key: 'secrets/a' }).ready, denied);

  await using kv = await connect(server.endpoint, { user: 'root', password: 'secret' });
  await assert.rejects(kv.set('k', 'x'.repeat(3_000_000)), {
    code: 'too-large',
    reason: 'request-size',
    message: /3000001 bytes, and the default limit is 1\.5 MiB.*--max-request-bytes/,
  });
  const large = kv.transaction(async (tx) => {
    for (let i = 0; i < 5000; i++) tx.set(`k${i}`, '');
  });
  await assert.rejects(large, { code: 'too-large' });
  await assert.rejects(kv.set('k', 'x'.repeat(1_200_000)), { ...refused, reason: 'no-space' });
});

test('an outage is retryable', { timeout }, async (t) => {
  const cluster = await memoryCluster(3);
  t.after(() => cluster.close());
  const kv = cluster.connect();
  await kv.set('a', '1');
  for (const name of cluster.members.slice(0, 2)) await cluster.stop(name);
  await cluster.clock.advance('10s');
  const { reason, retryable } = (await kv.get('a').catch((error: unknown) => error)) as KvError;
  assert.deepEqual({ reason, retryable }, { reason: 'no-leader', retryable: true });
});

test('a server that has stopped leaves no timer that keeps the process alive', { timeout }, async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;
  const before = timers();
  const server = await startRealServer();
  await (await connect(server.endpoint)).close();
  await server.close();
  assert.ok(timers() <= before, `${timers() - before} timers are left`);
});
