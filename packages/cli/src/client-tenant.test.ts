// Tests the commands against a real member, as a tenant and as the root user who looks at that tenant's data.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { createServer } from '@distrokv/grpc';
import { FakeHost, type FakeHostOptions } from './test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { forTerminal } from './output/terminal.ts';
import { runCommandLine } from './program.ts';
import { createLogger } from './server/logger.ts';

const HOSTILE = '\x1b[2J\r\u009b\u202e';
const ESCAPED = '\\x1b[2J\\x0d\\u009b\\u202e';

let server: RealServer;

async function run(user: string, words: string, options: FakeHostOptions = {}): Promise<string> {
  const host = new FakeHost({ ...options, env: { ETCDCTL_ENDPOINTS: server.endpoint, ETCDCTL_USER: user && `${user}:pw` } });
  const code = await runCommandLine(words.split(' '), host);
  return `${host.out}${host.err}= ${code}`;
}

describe('commands of a tenant and of root', () => {
  before(async () => {
    server = await startRealServer();
    const grant = ['role add shop', 'role grant-permission shop readwrite shop/ --prefix', 'user grant-role shop shop'];
    for (const words of ['user add root:pw', 'user add shop:pw', ...grant, 'auth enable']) assert.match(await run('', words), /= 0$/);
  });
  after(() => server.close());

  test("a terminal gets users' control characters escaped, and a pipe gets them unchanged", async () => {
    await run('shop', `put shop/x${HOSTILE} a\tb\r\nc`);
    await run('root', `role add ${HOSTILE}`);
    assert.equal(await run('root', 'get --prefix shop/x'), `shop/x${HOSTILE}\na\tb\r\nc\n= 0`);
    assert.equal(await run('root', 'get --prefix shop/x', { terminal: true }), `shop/x${ESCAPED}\na\tb\r\nc\n= 0`);
    for (const words of ['role list', 'role list -w table', `role${HOSTILE}`])
      assert.match(await run('root', words, { terminal: true }), /^[ -~\n]*\\x1b\[2J[ -~\n]*$/);
    const [row = ''] = (await run('root', 'export shop/x', { terminal: true })).split('\n');
    assert.match(row, /^[ -~]+$/);
    assert.equal((JSON.parse(row) as { key: string }).key, `shop/x${HOSTILE}`);
    assert.equal(forTerminal(Uint8Array.of(0x9b, 0xc3, 0xa9)), '\\x9bé');
  });

  test('the text log keeps its colors on a terminal, and escapes its messages', () => {
    const host = new FakeHost({ terminal: true });
    createLogger({ level: 'info', format: 'text', color: true, output: host.stdout, member: 'n1' }).info(HOSTILE, { user: HOSTILE });
    assert.ok(host.out.includes('\x1b[') && !host.out.includes('\x1b[2J'));
    assert.doesNotMatch(host.out, /[\r\u009b\u202e]/);
  });

  test('an error message is bounded, and keeps its remedy', async () => {
    const shown = await run('shop', `get k --limit ${'x'.repeat(100_000)}`);
    assert.ok(shown.length < 2100);
    assert.match(shown, /characters omitted.*expected a non-negative integer\n= 2$/);
  });

  test('a denial names the user, the access and the keys', async () => {
    const denials = {
      'get bank/a': 'read access to the key "bank/a". "distrokv user get shop --detail" lists',
      'put bank/a 1': 'write access to the key "bank/a"',
      'del --prefix bank/': 'write access to the prefix "bank/"',
      'increment bank/n': 'read and write access to the key "bank/n"',
      'watch a c': 'read access to the range ["a", "c")',
      'export bank/': 'read access to the prefix "bank/"',
      txn: 'at least one of: write access to the key "shop/a", read access to the key "bank/a"',
      'role revoke-permission shop shop/': 'the root role',
    };
    for (const [words, lack] of Object.entries(denials)) {
      const shown = await run('shop', words, { stdin: '\nput shop/a 1\nget bank/a\n\n\n' });
      assert.ok(shown.includes(`etcdserver: permission denied: user "shop" lacks ${lack}`), shown);
    }
  });

  test('put --ttl and increment give a key its own expiry', async () => {
    await using client = createClient({ endpoints: [server.endpoint], username: 'shop', password: 'pw' });
    const hoursLeft = async (key: string): Promise<number> =>
      Math.round(((await client.expiries([key])).expiries[0]?.remainingMs ?? 0) / 3_600_000);
    assert.equal(await run('shop', 'put shop/t a --ttl 7200'), 'OK\n= 0');
    assert.equal(await hoursLeft('shop/t'), 2);
    assert.equal(await run('shop', 'put shop/t b --ttl 3h --prev-kv'), 'OK\nshop/t\na\n= 0');
    assert.equal(await run('shop', 'put shop/t --ttl 5h --ignore-value'), 'OK\n= 0');
    assert.deepEqual([await hoursLeft('shop/t'), await run('shop', 'get shop/t')], [5, 'shop/t\nb\n= 0']);
    assert.match(await run('shop', 'put shop/none --ttl 5h --ignore-value'), /"shop\/none" does not exist\n= 1$/);
    for (const words of ['put shop/t a --ttl 0', 'put shop/t a --ttl 1h --lease 1', 'increment shop/n 1.5'])
      assert.match(await run('shop', words), /= 2$/);
    assert.equal(await run('shop', 'increment shop/n --ttl 1h'), '1\n= 0');
    assert.equal(await run('shop', 'incr shop/n -5 --ttl 9h'), '-4\n= 0');
    for (const { expiresAtMs } of (await client.expiries(['shop/t', 'shop/n'])).expiries) assert.ok(expiresAtMs > 0, 'on the wall clock');
    assert.equal(await hoursLeft('shop/n'), 1);
    assert.match(await run('shop', 'increment shop/t'), /value is not an integer.*\n= 1$/);
  });

  test('put --ttl and increment name an alternative if the server lacks the Keys service', async (t) => {
    const etcd = createServer();
    const { port } = await etcd.listen({ host: '127.0.0.1', port: 0 });
    t.after(() => etcd.close({ graceMs: 0 }));
    assert.match(await run('', `put k v --ttl 1h --endpoints 127.0.0.1:${port}`), /does not support put --ttl.*lease grant.*\n= 1$/);
    assert.match(await run('', `increment k --endpoints 127.0.0.1:${port}`), /does not support increment.*txn.*\n= 1$/);
  });
});
