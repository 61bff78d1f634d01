// Tests `du` and the traffic tables of `top` against a real member, and against a server that lacks their calls.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { startFakeCluster } from '../test-support/fake-cluster.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { runCommandLine } from '../program.ts';

const HOSTILE = 'a\tb\n\x1b[2J\u202e/';
const ESCAPED = 'a\\tb\\n\\x1b[2J\\u202e/';

let server: RealServer;

async function run(words: string, endpoint = server.endpoint): Promise<string> {
  const host = new FakeHost({ env: { ETCDCTL_ENDPOINTS: endpoint } });
  const code = await runCommandLine(words.split(' '), host);
  return `${host.out}${host.err}= ${code}`;
}

describe('du and top', () => {
  before(async () => {
    server = await startRealServer();
    await using client = createClient({ endpoints: [server.endpoint] });
    for (const value of ['old', 'x'.repeat(2000)]) await client.put('shop/carts/1', value);
    for (const key of ['shop/a:1', `${HOSTILE}key`, 'flat']) await client.put(key, 'v');
    await client.setQuota('shop/', { maxBytes: 4000, maxKeys: 10 });
    await client.setQuota('unused/', { maxKeys: 5 });
  });
  after(() => server.close());

  test('du prints a table with quotas, or tab-separated rows in which a name cannot add a row or a column', async () => {
    assert.deepEqual((await run('du -w table')).split('\n'), [
      '+----------------------+-----------+------+---------+--------------------------------+',
      '| PREFIX               | LIVE DATA | KEYS | HISTORY | QUOTA                          |',
      '+----------------------+-----------+------+---------+--------------------------------+',
      '| shop/                |   2.0 KiB |    2 |    15 B | 50% of 3.9 KiB, 20% of 10 keys |',
      `| ${ESCAPED} |      16 B |    1 |     0 B |                                |`,
      '| (keys in no folder)  |       5 B |    1 |     0 B |                                |',
      '| (total)              |   2.0 KiB |    4 |    15 B |                                |',
      '| (quota on unused/)   |       0 B |    0 |         | 0% of 5 keys                   |',
      '+----------------------+-----------+------+---------+--------------------------------+',
      '= 0',
    ]);
    assert.deepEqual((await run('du')).split('\n').slice(0, 3), [
      'KIND\tLIVE_BYTES\tKEYS\tHISTORY_BYTES\tESTIMATED\tMAX_BYTES\tMAX_KEYS\tPREFIX',
      'folder\t2021\t2\t15\tnone\t4000\t10\tshop/',
      `folder\t16\t1\t0\tnone\t0\t0\t${ESCAPED}`,
    ]);
    assert.match(await run('du --limit 1'), /\nother\t16\t1\t0\tnone\t/);
    assert.match(
      await run('du shop/ --delimiter : -w json'),
      /"rows":\[\{"kind":"folder","prefix":"c2hvcC9hOg==","live_bytes":9,"keys":1\}/,
    );
    assert.equal(await run('du --limit 0'), 'Error: --limit: invalid value "0": expected a number from 1 to 1000\n= 2');
  });

  test('top lists clients and prefixes in a pipe, and redraws them on a terminal, also without a dashboard', async () => {
    await using client = createClient({ endpoints: [server.endpoint] });
    // The reads continue, so that the window of the report has some however slow the machine is.
    let isReading = true;
    const reading = (async () => {
      while (isReading) await Promise.all([client.get(`${HOSTILE}key`), new Promise((resolve) => setTimeout(resolve, 20))]);
    })();
    try {
      await client.get(`${HOSTILE}key`);
      const rows = (await run('top a -w simple')).split('\n').map((line) => line.split('\t'));
      assert.deepEqual(
        rows.map((row) => [row[0], row[6]]),
        [
          ['KIND', 'NAME'],
          ['address', '127.0.0.1'],
          ['prefix', ESCAPED],
          ['total', ''],
          ['= 0', undefined],
        ],
      );
      assert.ok(Number(rows[1]?.[1]) > 0 && Number(rows[1]?.[2]) > 0);
      assert.match(await run('top'), /^KIND\t[^]*\nWarning: .* does not serve the dashboard: .*\n= 0$/);

      const host = new FakeHost({ terminal: true, env: { ETCDCTL_ENDPOINTS: server.endpoint, NO_COLOR: '1' } });
      const exited = runCommandLine(['top'], host);
      await host.waitForOutput(ESCAPED);
      await client.get('later/key');
      await host.waitForOutput('later/');
      host.requestStop('SIGINT');
      assert.equal(await exited, 0);
      assert.ok(!host.out.includes('\x1b[2J') && host.out.endsWith('\x1b[?1049l'));
    } finally {
      isReading = false;
      await reading;
    }
  });

  test('against a server without the Usage service, both commands say so', async (t) => {
    const other = await startFakeCluster();
    t.after(() => other.close());
    for (const words of ['du', 'top -w json'])
      assert.match(
        await run(words, other.endpoint),
        /^Error: the server does not report .*: it is etcd or an older version of DistroKV: .*\n= 1$/,
      );
  });
});
