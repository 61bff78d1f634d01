// Tests the `quota` and `rate-limit` commands against a real member.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FakeHost } from '../test-support/fake-host.ts';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { runCommandLine } from '../program.ts';

test('quotas and rate limits are set, listed and removed, and invalid limits are usage errors', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  const steps: readonly (readonly [string, string | RegExp])[] = [
    ['quota list', '= 0'],
    ['put shop/1 abcd', 'OK\n= 0'],
    ['quota set shop/ --bytes 1.5KiB --keys 1', '"shop/": size 10 B of 1.5 KiB (0%), keys 1 of 1 (100%)\n= 0'],
    ['put shop/2 v', /^Error: etcdserver: quota exceeded: prefix "shop\/" is limited to 1 key; delete keys under it.*\n= 1$/],
    ['quota set \u001B[2J --bytes 1GiB', '"\\x1b[2J": size 0 B of 1 GiB (0%), keys 0 (no limit)\n= 0'],
    ['quota list -w table', /PREFIX .* BYTES .* KEYS[^]*"shop\/" .* 10 B of 1.5 KiB \(0%\) .* 1 of 1 \(100%\)/],
    ['quota list -w json', /"quotas":\[.*\{"prefix":"c2hvcC8=","max_bytes":1536,"max_keys":1,"used_bytes":10,"used_keys":1/],
    ['quota set shop/', /needs --bytes, --keys or both\n= 2$/],
    ['quota set shop/ --keys 0', /--keys must be at least 1\n= 2$/],
    ['quota set shop/ --bytes lots', /--bytes: invalid value "lots".*\n= 2$/],
    ['quota set shop/ --keys 2', '"shop/": size 10 B of 1.5 KiB (0%), keys 1 of 2 (50%)\n= 0'],
    ['quota set shop/ --bytes 1KiB', '"shop/": size 10 B of 1 KiB (0%), keys 1 of 2 (50%)\n= 0'],
    ['quota set shop/ --bytes unlimited', '"shop/": size 10 B (no limit), keys 1 of 2 (50%)\n= 0'],
    ['quota remove shop/', 'Quota of "shop/" removed\n= 0'],
    ['quota remove shop/', 'Error: etcdserver: quota not found: prefix "shop/"\n= 1'],
    ['put shop/2 v', 'OK\n= 0'],
    ['rate-limit set ada 10', /user name not found\n= 1$/],
    ['user add ada --no-password', 'User ada created\n= 0'],
    ['rate-limit set ada 0', /RATE must be at least 1\n= 2$/],
    ['rate-limit set ada 10 --burst 50', 'ada: 10 requests per second on each member, burst 50\n= 0'],
    ['rate-limit list', 'ada: 10 requests per second on each member, burst 50\n= 0'],
    ['rate-limit set ada 10 --leases 5 --lease-ttl 2h --watches 7', /burst 50, leases 5, lease TTL 2h, watches 7\n= 0$/],
    ['rate-limit set ada 10 --burst 10', /burst 10, leases 5/],
    ['rate-limit set ada 20', /burst 20, leases 5, lease TTL 2h, watches 7\n= 0$/],
    ['rate-limit set ada 20 --leases unlimited', /burst 20, lease TTL 2h, watches 7\n= 0$/],
    ['rate-limit set ada 20 --write-rate 2MiB', /watches 7, write rate 2 MiB\/s\n= 0$/],
    ['rate-limit remove ada', 'Rate limit of ada removed\n= 0'],
    ['rate-limit remove ada', 'Error: etcdserver: rate limit not found: user "ada"\n= 1'],
  ];
  for (const [words, expected] of steps) {
    const host = new FakeHost({ env: { ETCDCTL_ENDPOINTS: server.endpoint } });
    const code = await runCommandLine(words.split(' '), host);
    const output = `${host.out}${host.err}= ${code}`;
    if (typeof expected === 'string') assert.equal(output, expected, words);
    else assert.match(output, expected, words);
  }
});
