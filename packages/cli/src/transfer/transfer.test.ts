// `export` and `import`, between a real server and an embedded store.
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type Store, bytes, connect, createClient, open, text } from 'distrokv';
import { FakeHost } from '../test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { groupedKey, runGroup, sendInOrder } from '../test-support/skewed-group.ts';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { runCommandLine } from '../program.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

const directory = temporaryDirectory();
let server: RealServer;
let kv: Store;
const timeout = 60_000;

async function run(argv: readonly string[], stdin = ''): Promise<{ code: number; out: string; err: string }> {
  const host = new FakeHost({ stdin, env: { DISTROKV_ENDPOINTS: server.endpoint, DISTROKV_COMMAND_TIMEOUT: '50s' } });
  return { code: await runCommandLine(argv, host), out: host.out, err: host.err };
}

describe('export and import', () => {
  before(async () => {
    server = await startRealServer();
    kv = await connect(server.endpoint);
  });
  after(async () => {
    await kv.close();
    await server.close();
  });

  test('an export of a prefix restores its bytes and TTLs in a store that is in use', { timeout }, async () => {
    const source = kv.space('app/', bytes, bytes);
    const pairs = Array.from({ length: 256 }, (_, i): [Uint8Array, Uint8Array] => [Uint8Array.of(1, i), Uint8Array.of(i, 13, 10)]);
    await source.setMany([...pairs, [Uint8Array.of(2), Uint8Array.of(0xef, 0xbb, 0xbf)], [Uint8Array.of(3), new Uint8Array(0)]]);
    const expires = new Date(Date.now() + 7_200_000);
    await kv.set('app/absolute', '', { ttl: expires });
    await kv.set('app/relative', '', { ttl: '1h' });
    await using client = createClient({ endpoints: [server.endpoint] });
    await client.put('app/leased', '', { lease: (await client.leaseGrant(3600)).id });
    await kv.set('other', '');

    const [file, dataDir] = [join(directory, 'app.jsonl'), join(directory, 'store')];
    assert.deepEqual(await run(['export', 'app/', '-o', file]), { code: 0, out: '', err: `Exported 261 keys to ${file}\n` });
    await using copy = await open(dataDir, { shared: true });
    assert.deepEqual(await run(['import', file, '--data-dir', dataDir]), { code: 0, out: 'Imported 261 keys\n', err: '' });
    assert.deepEqual(await copy.space('app/', bytes, bytes).list().toArray(), await source.list().toArray());
    assert.equal(await copy.get('other'), undefined);
    for (const key of ['app/relative', 'app/leased']) {
      const remainingMs = Number((await copy.entry(key))?.expires) - Date.now();
      assert.ok(remainingMs > 3_500_000 && remainingMs < 3_605_000, `${key} has ${remainingMs} ms left`);
    }
    const { out } = await run(['export', 'app/abs', '--data-dir', dataDir]);
    assert.equal(out, `{"key":"app/absolute","value":"","expires":"${expires.toISOString()}"}\n`);
  });

  test('a group keeps its order, also if its last job is the largest row', { timeout }, async () => {
    await using client = createClient({ endpoints: [server.endpoint] });
    await sendInOrder(client, 'cdaeb');
    await client.put(groupedKey('b'), 'x'.repeat(100_000));
    const { out } = await run(['export', 'q/']);
    await client.delete('q/', { prefix: true });
    assert.equal((await run(['import', '-'], out)).out, 'Imported 5 keys\n');
    assert.equal(await runGroup(client), 'cdaeb');
  });

  test('an import completes a group that it had begun, and refuses one that has moved on', { timeout }, async () => {
    await using client = createClient({ endpoints: [server.endpoint] });
    await sendInOrder(client, 'cab');
    const { out } = await run(['export', 'q/']);
    await client.delete(groupedKey('c'));
    const refused = /^Error: the group "ada" of the queue "q" has moved on .*; nothing was written\n$/;
    assert.match((await run(['import', '-'], out)).err, refused);
    assert.equal(await runGroup(client), 'ab');

    await sendInOrder(client, 'xc');
    assert.equal((await run(['import', '-'], out)).out, 'Imported 3 keys\n');
    assert.equal(await runGroup(client), 'xcab');

    const queue = kv.queue('asleep', text, { steps: true });
    await queue.send('', { id: 'first', group: 'ada' });
    const before = await run(['export', 'asleep/']);
    await using _worker = queue.work((_, job) => job.sleep('nap', '30d'));
    await waitUntil(async () => (await queue.get('first'))?.waitingFor !== undefined);
    assert.match((await run(['import', '-'], before.out)).err, /the group "ada" of the queue "asleep" has moved on/);
  });

  test('UTF-16 without a byte order mark is refused with the flag that reads it', { timeout }, async () => {
    const file = join(directory, 'unmarked.csv');
    writeFileSync(file, 'key,value\nunmarked,1\n', 'utf16le');
    assert.match((await run(['import', file])).err, /line 1: .* pass --encoding utf-16le /);
    assert.equal((await run(['import', file, '--encoding', 'utf-16le'])).out, 'Imported 1 key\n');
  });

  test('a bad or oversized line stops an import before anything is written', { timeout }, async () => {
    const good = Array.from({ length: 300 }, (_, i) => `{"key":"partial/${i}","value":""}\n`).join('');
    const oversized = JSON.stringify({ key: 'partial/large', value: 'x'.repeat(1_800_000) });
    for (const last of ['{"key":"partial/bad"}', oversized]) {
      const { code, err } = await run(['import', '-'], good + last);
      assert.equal(code, 1);
      assert.match(err, /^Error: standard input, line 301: .*; nothing was written\n$/);
    }
    assert.match((await run(['import', '-', '--dry-run'], good)).out, /has 300 keys; nothing was written/);
    const { code, err } = await run(['import', '-', '--dry-run'], good + oversized);
    assert.equal(code, 0, 'the server may have a higher limit');
    assert.match(err, /^Warning: standard input, line 301: this row has 1800013 bytes.*1\.5 MiB.*--max-request-bytes\n$/);
    assert.equal(await kv.count({ gte: 'partial/', lt: 'partial0' }), 0);
  });

  test('the last row with a key wins, and a row that has expired is skipped', { timeout }, async () => {
    const { out } = await run(['import', '-'], 'key,value,expires\nrows/a,1,\nrows/a,2,\nrows/b,3,2001-01-01T00:00Z\n');
    assert.equal(out, 'Imported 2 keys, and skipped 1 that had expired\n');
    assert.deepEqual(await kv.getMany(['rows/a', 'rows/b']), ['2', undefined]);
  });

  test('a batch has more rows than a transaction of etcd has operations', { timeout }, async () => {
    const rows = Array.from({ length: 3000 }, (_, i) => `{"key":"bulk/${i}","value":""}\n`).join('');
    const before = await kv.set('other', '');
    assert.equal((await run(['import', '-'], rows)).out, 'Imported 3000 keys\n');
    assert.equal(await kv.count({ prefix: 'bulk/' }), 3000);
    assert.equal(await kv.set('other', ''), before + 3);
  });

  test('a missing file or store is reported, and nothing is created', { timeout }, async () => {
    const missing = join(directory, 'missing');
    assert.match((await run(['import', missing])).err, /^Error: cannot read .*missing: ENOENT/);
    assert.match((await run(['export', '--data-dir', missing])).err, /is not the directory of a store/);
    assert.match((await run(['export', '-o', join(missing, 'out.jsonl')])).err, /^Error: cannot write .*out\.jsonl/);
    assert.equal(existsSync(missing), false);
  });
});
