// Tests the S3 target against mock stores that misbehave or implement only part of the API.
// tests/cluster/backup-s3.test.ts runs it against a real store.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createSelfSignedCertificate } from '@distrokv/env';
import { type BackupPlace, ServerError } from '@distrokv/server';
import { type Handler, KEYS, type Mock, fail, listing, serve, serveProxy } from '../test-support/mock-s3.ts';
import { openBackup, openTarget } from './open-target.ts';
import { resolveSettings } from 'distrokv/internal/s3/s3-settings';
import { bypassesProxy } from 'distrokv/internal/s3/s3-transport';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

const directory = temporaryDirectory();

function file(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

function open({ url }: Mock, variables: Readonly<Record<string, string>> = {}, target = 's3://bucket/kv'): BackupPlace {
  return openTarget(target, { ...KEYS, AWS_ENDPOINT_URL: url, ...variables });
}

async function namesIn(s3: BackupPlace): Promise<string[]> {
  return (await s3.list('')).map(({ name }) => name);
}

test('malformed targets and endpoints are rejected without revealing a secret', () => {
  const errorFor = (url: string, variables = {}): string => {
    try {
      return openTarget(url, variables).title;
    } catch (error) {
      assert.doesNotMatch(inspect(error), /hunter2/);
      return (error as Error).message;
    }
  };
  assert.match(errorFor('s3://me:hunter2@bucket/x'), /AWS_ACCESS_KEY_ID/);
  for (const typo of ['ftp://host/x', 's3:/bucket/x', 's3:bucket'])
    assert.match(errorFor(typo), /expected a directory or s3:\/\/BUCKET\/PREFIX/);
  assert.match(errorFor('s3://bucket/a/../b'), /must not have "\." or "\.\."/);
  for (const url of ['127.0.0.1:9000', 'http://me:hunter2@127.0.0.1', 'http://127.0.0.1:port'])
    assert.match(errorFor('s3://bucket/x', { AWS_ENDPOINT_URL: url }), /AWS_ENDPOINT_URL is not of the form https:\/\/HOST/);
});

test('every form of URL addresses the named bucket', async (t) => {
  const store = await serve(t);
  const cases: readonly (readonly [target: string, path: string])[] = [
    ['s3://bucket', '/bucket/n'],
    ['s3://bucket/', '/bucket/n'],
    ['s3://bucket//x', '/bucket/x/n'],
    ['s3://bucket/x//', '/bucket/x/n'],
    ['s3://bucket/x//y', '/bucket/x//y/n'],
    ['s3://shop_backups/x', '/shop_backups/x/n'],
    ['s3://ShopBackups/x', '/ShopBackups/x/n'],
    ['s3://dotted.bucket/a b+%41', '/dotted.bucket/a%20b%2B%2541/n'],
  ];
  for (const [target, path] of cases) {
    await open(store, {}, target).remove('n');
    assert.equal(store.received.pop()?.path, path, target);
  }
  await open(store, { AWS_ENDPOINT_URL_S3: `${store.url}/gateway/`, AWS_USE_FIPS_ENDPOINT: 'true' }).remove('n');
  assert.equal(store.received.pop()?.path, '/gateway/bucket/kv/n');

  const hex = '0123456789abcdef'.repeat(2);
  assert.equal(openBackup(`s3://${hex}`, {}).cluster, undefined);
  assert.equal(openBackup(`s3://bucket/${hex}/`, {}).cluster, hex);
});

test('settings come from the environment, then from the profile', async () => {
  const lines = ['[profile p]', 'region = eu-north-1', 'services = s', 'ca_bundle = /ca.pem', 's3 =', '  addressing_style = virtual'];
  const AWS_CONFIG_FILE = file('config', [...lines, '[services s]', 's3 =', '  endpoint_url = https://localhost:1/'].join('\n'));
  const profile = { AWS_CONFIG_FILE, AWS_PROFILE: 'p' };
  const amazon = { region: 'us-east-1', endpoint: undefined, forcePathStyle: false, caBundle: undefined };
  assert.deepEqual(await resolveSettings('bucket', {}), amazon);
  assert.deepEqual(await resolveSettings('dotted.bucket', {}), { ...amazon, forcePathStyle: true });
  assert.deepEqual(await resolveSettings('bucket', profile), {
    region: 'eu-north-1',
    endpoint: 'https://localhost:1',
    forcePathStyle: false,
    caBundle: '/ca.pem',
  });
  assert.equal((await resolveSettings('bucket', { ...profile, AWS_DEFAULT_REGION: 'b' })).region, 'b');
  assert.equal((await resolveSettings('bucket', { ...profile, AWS_DEFAULT_REGION: 'b', AWS_REGION: 'a' })).region, 'a');
});

test('an upload carries Content-MD5 and a signed body, and no header that compatible stores reject', async (t) => {
  const store = await serve(t);
  const bytes = crypto.randomBytes(600_000).subarray(7);
  const digest = (algorithm: string): Buffer => crypto.createHash(algorithm).update(bytes).digest();
  await open(store).put('n', bytes);
  const { headers, body } = store.received.pop() ?? assert.fail();
  assert.ok(body.equals(bytes));
  assert.equal(headers['content-md5'], digest('md5').toString('base64'));
  assert.equal(headers['x-amz-content-sha256'], digest('sha256').toString('hex'));
  assert.doesNotMatch(Object.keys(headers).join(' '), /checksum|trailer|encoding|expect/);

  t.mock.method(crypto, 'getFips', () => 1);
  await open(store).put('n', bytes);
  assert.equal(store.received[0]?.headers['content-md5'], undefined);
  assert.equal(store.received[0]?.headers['x-amz-checksum-sha256'], digest('sha256').toString('base64'));
});

test('an upload to an object that was written less than a second ago is repeated after that second', async (t) => {
  let firstMs: number | undefined;
  const store = await serve(t, (_, response) => {
    firstMs ??= performance.now();
    return performance.now() - firstMs < 990 ? fail(response, 429, 'SlowDown') : response.end();
  });
  await open(store).put('head', utf8('x'));
  assert.equal(store.received.length, 2);
});

test('a region redirect is followed by concurrent requests, and remembered', async (t) => {
  const store = await serve(t, ({ region }, response) => {
    if (region === 'eu-west-1') return response.end('content');
    return fail(response.setHeader('x-amz-bucket-region', 'eu-west-1'), 301, 'PermanentRedirect');
  });
  const s3 = open(store);
  for (const bytes of await Promise.all(Array.from({ length: 16 }, () => s3.get('n')))) assert.equal(fromUtf8(bytes), 'content');
  store.received.length = 0;
  await s3.put('n', utf8('x'));
  assert.deepEqual(
    store.received.map(({ region }) => region),
    ['eu-west-1'],
  );
});

test('endless redirects fail and name AWS_REGION', async (t) => {
  const store = await serve(t, ({ region }, response) =>
    fail(response.setHeader('x-amz-bucket-region', `${region}x`), 301, 'PermanentRedirect'),
  );
  await assert.rejects(open(store).get('n'), /301 PermanentRedirect; set AWS_REGION/);
  assert.equal(store.received.length, 2);
});

test('a store with only ListObjects v1 is paged by key', async (t) => {
  const keys = ['kv/a/1', 'kv/a/2', 'kv/a/3', 'kv/b/1', 'kv/b/2', 'kv/c/1', 'kv/top'];
  const store = await serve(t, ({ query }, response) => {
    const rest = keys.filter((key) => key > (query.get('marker') ?? ''));
    const entries = [...new Set(rest.map((key) => (query.has('delimiter') ? key.replace(/(?<=^kv\/\w\/).*/, '') : key)))];
    response.end(listing(entries.slice(0, 2), entries.length > 2));
  });
  const s3 = open(store);
  assert.deepEqual(
    await namesIn(s3),
    keys.map((key) => key.slice(3)),
  );
  assert.deepEqual(await s3.directories?.(), ['a', 'b', 'c']);
  const scanned: string[] = [];
  for await (const page of s3.scan?.('', { after: 'b/1' }) ?? []) scanned.push(...page.map(({ name }) => name));
  assert.deepEqual(scanned, ['b/2', 'c/1', 'top']);
});

test('a listing continues past empty pages', async (t) => {
  const pages = [listing(['kv/1'], 'a'), listing([], 'b'), listing([], 'c'), listing(['kv/2'])];
  assert.deepEqual(await namesIn(open(await serve(t, (_, response) => response.end(pages.shift())))), ['1', '2']);
});

test('a listing that is malformed or does not advance fails instead of looping or appearing complete', async (t) => {
  for (const page of [listing(['kv/1'], true), listing(['kv/1'], 'same'), listing([], 'same'), listing([], true)]) {
    const store = await serve(t, (_, response) => response.end(page));
    await assert.rejects(open(store).list(''), /ListBucket s3:\/\/bucket\/kv\/: the store truncated the listing/);
    assert.ok(store.received.length <= 2);
  }
  for (const page of ['', '<html><body>Sign in</body></html>', 'Sign in', '<ListBucketResult><Contents><Key>kv/1'])
    await assert.rejects(open(await serve(t, (_, response) => response.end(page))).list(''), /AWS_ENDPOINT_URL names the S3 API/, page);
});

test('throttled requests and connections that break mid-body are retried', async (t) => {
  const script: Handler[] = [
    (_, response) => fail(response, 503, 'SlowDown'),
    (_, response) => response.writeHead(200, { 'content-length': 7 }).write('con', () => response.destroy()),
    (_, response) => response.write('con', () => response.end('tent')),
  ];
  const store = await serve(t, (request, response) => script.shift()?.(request, response));
  assert.equal(fromUtf8(await open(store).get('n')), 'content');
});

test('an abort signal cancels every kind of request and closes its connection', async (t) => {
  const calls: readonly ((s3: BackupPlace, signal: AbortSignal) => Promise<unknown> | undefined)[] = [
    (s3, signal) => s3.put('n', utf8('x'), signal),
    (s3, signal) => s3.get('n', signal),
    (s3, signal) => s3.remove('n', signal),
    (s3, signal) => s3.directories?.(signal),
    (s3, signal) => s3.scan?.('', { signal })[Symbol.asyncIterator]().next(),
  ];
  for (const call of calls)
    for (const sendsHeaders of [false, true]) {
      const [controller, reason] = [new AbortController(), new Error('timed out')];
      let closed: Promise<unknown> | undefined;
      const store = await serve(t, (_, response) => {
        closed = new Promise((resolve) => response.on('close', resolve));
        // The abort may arrive before or after the client has read the headers.
        if (sendsHeaders) response.writeHead(200, { 'content-length': 9 }).write('<', () => setTimeout(() => controller.abort(reason), 20));
        else controller.abort(reason);
      });
      await assert.rejects(
        async () => call(open(store), controller.signal),
        (error) => error === reason,
      );
      await closed;
      assert.equal(store.received.length, 1);
    }
});

test('only a missing object is reported as corruption, and removing it succeeds', async (t) => {
  const s3 = open(await serve(t, ({ path }, response) => fail(response, 404, path.endsWith('key') ? 'NoSuchKey' : 'NoSuchBucket')));
  await assert.rejects(
    s3.get('key'),
    (error) => error instanceof ServerError && error.code === 'corrupt' && /missing object kv\/key/.test(error.message),
  );
  await s3.remove('key');
  for (const call of [() => s3.get('n'), () => s3.remove('n')])
    await assert.rejects(
      call,
      (error: Error) => !(error instanceof ServerError) && /404 NoSuchBucket; create the bucket/.test(error.message),
    );
});

test('an error names the missing permission and redacts secrets that the store quotes', async (t) => {
  const store = await serve(t, ({ headers }, response) => {
    const token = String(headers['x-amz-security-token']);
    fail(response, 403, 'AccessDenied', `<Message>Not with ${token}.</Message><CanonicalRequest>${token}</CanonicalRequest>`);
  });
  await assert.rejects(open(store, { AWS_SESSION_TOKEN: 'test-token' }).put('n', utf8('x')), (error: Error) => {
    assert.match(error.message, /^PutObject s3:\/\/bucket\/kv\/n: 403 AccessDenied \(Not with \[redacted\]\); grant s3:PutObject/);
    assert.doesNotMatch(inspect(error, { depth: 20, showHidden: true }), /test-token|test-secret/);
    return true;
  });
});

async function serveTls(t: TestContext): Promise<Mock & { readonly AWS_CA_BUNDLE: string }> {
  const pem = createSelfSignedCertificate(['127.0.0.1'], 1, Date.now());
  return { ...(await serve(t, undefined, pem)), AWS_CA_BUNDLE: file('ca.pem', pem.cert) };
}

test('AWS_CA_BUNDLE makes a private certificate trusted, and can be corrected without a restart', async (t) => {
  const store = await serveTls(t);
  await assert.rejects(open(store).remove('n'), /self.signed certificate.*set AWS_CA_BUNDLE/);
  const AWS_CA_BUNDLE = file('late.pem', 'not yet');
  const s3 = open(store, { AWS_CA_BUNDLE });
  await assert.rejects(s3.remove('n'), /late\.pem: it contains no certificate/);
  renameSync(store.AWS_CA_BUNDLE, AWS_CA_BUNDLE);
  await s3.remove('n');
  assert.equal(store.received.length, 1);
});

test('HTTPS_PROXY tunnels requests over one connection, except for hosts in NO_PROXY', async (t) => {
  const [store, proxy] = [await serveTls(t), await serveProxy(t, 'me:hunter2')];
  const variables = { AWS_CA_BUNDLE: store.AWS_CA_BUNDLE, HTTPS_PROXY: `http://me:hunter2@${proxy.address}` };
  await open(store, { ...variables, no_proxy: 'example.com, 127.0.0.0/8' }).remove('n');
  await open(await serve(t), variables).remove('n');
  assert.deepEqual(proxy.tunnels, []);

  const s3 = open(store, variables);
  for (let i = 0; i < 3; i++) await s3.get('n');
  assert.deepEqual(proxy.tunnels, [new URL(store.url).host]);

  await assert.rejects(open(store, { ...variables, AWS_CA_BUNDLE: '' }).remove('n'), /set AWS_CA_BUNDLE/);
  await assert.rejects(open(store, { ...variables, HTTPS_PROXY: `me:hunter3@${proxy.address}` }).remove('n'), (error: Error) => {
    assert.match(error.message, /the proxy 127\.0\.0\.1:\d+ did not connect to 127\.0\.0\.1: it responded with status 407/);
    assert.doesNotMatch(inspect(error), /hunter/);
    return true;
  });
});

test('NO_PROXY matches domains, addresses, ports and ranges', () => {
  const matching = ['*', 'S3.example.com', 'example.com', '.example.com', '*.example.com', 'other, example.com:443'];
  for (const list of matching) assert.ok(bypassesProxy(list, 's3.example.com', 443), list);
  for (const list of ['', '.', 'ample.com', 'example.com:80', '10.0.0.0/8']) assert.ok(!bypassesProxy(list, 's3.example.com', 443), list);
  for (const list of ['10.1.2.3', '10.0.0.0/8']) assert.ok(bypassesProxy(list, '10.1.2.3', 443), list);
  for (const list of ['2.3', '11.0.0.0/8', '10.0.0.0/99', '::/0']) assert.ok(!bypassesProxy(list, '10.1.2.3', 443), list);
  for (const list of ['fd00::1', '[fd00::1]:443', 'fd00::/8']) assert.ok(bypassesProxy(list, '[fd00::1]', 443), list);
});
