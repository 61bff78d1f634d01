// Tests the `tenant` command against a real member.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { FakeHost } from '../test-support/fake-host.ts';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { runCommandLine } from '../program.ts';

/** Runs command lines on a new member, and matches the output and exit code of each. Returns the member's URL. */
async function check(t: TestContext, steps: readonly (readonly [words: string, expected: RegExp])[]): Promise<string> {
  const server = await startRealServer();
  t.after(() => server.close());
  for (const [words, expected] of steps) {
    const host = new FakeHost({ env: { ETCDCTL_ENDPOINTS: server.endpoint } });
    const code = await runCommandLine(words.split(' '), host);
    assert.match(`${host.out}${host.err}= ${code}`, expected, words);
  }
  return server.endpoint.replace(/^(http:\/\/)?/, 'http://');
}

const OK = /= 0$/;

test('a tenant gets default limits, and adding it again changes only what the flags name', async (t) => {
  const url = await check(t, [
    ['tenant add shop --no-password', /"shop\/"[^]*of 256 MiB[^]*1000\/s, burst 1000[^]*720h[^]*authentication is disabled.*\n= 0$/],
    [
      'tenant add shop --keys 1 --leases unlimited --burst 7',
      /of 256 MiB[^]*0 of 1 [^]*1000\/s, burst 7\n +write rate 4 MiB\/s\n +leases +no limit[^]*720h/,
    ],
    ['tenant add shop --rate 5', /0 of 1 [^]* 5\/s, burst 7\n +write rate 4 MiB\/s\n +leases +no limit[^]*= 0$/],
    ['put shop/1 abcd', OK],
    ['put shop/2 abcd', /quota exceeded/],
    ['tenant list -w table', /TENANT .* PREFIX .* HISTORY[^]*shop .* "shop\/" .* 10 B of 256 MiB/],
    [
      'tenant list -w json',
      /"tenants":\[\{"name":"shop","prefix":"c2hvcC8=","used_bytes":10,"max_bytes":268435456,.*"max_watches":1000\}\]/,
    ],
  ]);
  const metrics = await (await fetch(`${url}/metrics`)).text();
  assert.match(metrics, /^distrokv_prefix_rejections_total\{(prefix="shop\/",limit="keys"|limit="keys",prefix="shop\/")\} 1$/m);
});

test('a tenant is confined to its prefix and limits, and only root sees its name in the metrics', async (t) => {
  const url = await check(t, [
    ['tenant add shop:secret', OK],
    ['user add root:secret', OK],
    ['auth enable', OK],
    ['put shop/1 v --user shop:secret', OK],
    ['put other/1 v --user shop:secret', /permission denied/],
    ['lease grant 9000000000 --user shop:secret', /user "shop" is limited to a lease TTL of 2592000 seconds/],
  ]);
  const login = await fetch(`${url}/v3/auth/authenticate`, { method: 'POST', body: JSON.stringify({ name: 'root', password: 'secret' }) });
  const { token } = (await login.json()) as { token: string };
  assert.doesNotMatch(await (await fetch(`${url}/metrics`)).text(), /shop/);
  const metrics = await (await fetch(`${url}/metrics`, { headers: { authorization: token } })).text();
  assert.match(metrics, /^distrokv_user_rejections_total\{(user="shop",limit="lease_ttl"|limit="lease_ttl",user="shop")\} 1$/m);
});

test('unsafe tenants are refused before anything changes', async (t) => {
  await check(t, [
    ['tenant add shop --no-password', OK],
    ['tenant add root --no-password', /root is an administrator.*\n= 2$/],
    ['tenant remove root', /root is an administrator.*\n= 2$/],
    ['tenant add a --no-password --prefix a', /end it with a separator.*\n= 2$/],
    ['tenant add a --no-password --prefix shop/carts/', /overlaps "shop\/" of tenant shop.*\n= 1$/],
    ['tenant add a --no-password --leases 0', /--leases must be at least 1\n= 2$/],
    ['tenant add shop --prefix store/', /has the prefix "shop\/".*\n= 2$/],
    ['role list', /^shop\n= 0$/],
    ['user add ada --no-password', OK],
    ['tenant remove ada', /not a tenant.*\n= 1$/],
  ]);
});

test('add and remove complete an interrupted run, and keys are deleted only on request', async (t) => {
  await check(t, [
    ['role add shop', OK],
    ['role grant-permission shop readwrite s: --prefix', OK],
    ['tenant add shop --no-password', /"s:"[^]*of 256 MiB[^]*720h[^]*= 0$/],
    ['user get shop', /Roles: shop\n/],
    ['put s:1 v', OK],
    ['put t v', OK],
    ['tenant remove shop', /^Tenant shop removed; kept the keys under "s:"\n= 0$/],
    ['tenant remove shop', /^Tenant shop does not exist\n= 0$/],
    ['quota list', /^= 0$/],
    ['rate-limit list', /^= 0$/],
    ['tenant add shop --no-password --prefix s:', /keys +1 of/],
    ['user delete shop', OK],
    ['tenant remove shop --delete-data', /deleted 1 key under "s:"\n= 0$/],
    ['get a z --keys-only', /^t\n+= 0$/],
  ]);
});
