// The embedded store: on its own data directory, on a server's, against another process that holds the directory, and
// as a cluster member.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { reservePort } from '@distrokv/env';
import { type Store, createAuthClient, createClient, open } from './index.ts';
import { startRealServer } from './test-support/real-server.ts';
import { temporaryDirectory } from './test-support/temporary-directory.ts';
import { slowTest } from './test-support/tier.ts';

const directory = temporaryDirectory();

const program = fileURLToPath(new URL('./test-support/embedded-writer.js', import.meta.url));

test('a store that is only read gains no SSTable, and one that is written is flushed when it closes', async () => {
  const folder = join(directory, 'read');
  const tablesAfter = async (use: (kv: Store) => Promise<unknown>): Promise<string[]> => {
    const kv = await open(folder);
    await use(kv);
    await kv.close();
    return readdirSync(join(folder, 'db')).filter((name) => name.endsWith('.sst'));
  };
  const tables = await tablesAfter((kv) => kv.set('key', 'value'));
  for (let i = 0; i < 3; i++) {
    const now = await tablesAfter(async (kv) => assert.equal(await kv.get('key'), 'value'));
    assert.deepEqual(now, tables);
  }
  assert.notDeepEqual(await tablesAfter((kv) => kv.set('key', 'other')), tables);
});

test('acknowledged writes survive a crash and locks do not; an open directory is locked; an idle process exits', async () => {
  const folder = join(directory, 'killed');
  const killed = fork(program, [folder, 'Infinity']);
  let acknowledged = 0;
  await new Promise<void>((resolve) =>
    killed.on('message', (n: number) => {
      acknowledged = n;
      if (n === 20) resolve();
    }),
  );
  await assert.rejects(open(folder), { name: 'KvError', code: 'locked', message: new RegExp(`locked by process ${killed.pid} `) });
  const exited = once(killed, 'exit');
  killed.kill('SIGKILL');
  await exited;
  const done = fork(program, [join(directory, 'done'), '3']);
  assert.deepEqual(await once(done, 'exit'), [0, null]);
  for (const [name, least] of [['killed', acknowledged] as const, ['done', 3] as const]) {
    const kv = await open(join(directory, name));
    // The last write may have been applied without being acknowledged.
    assert.ok([least, least + 1].includes(Number(await kv.get('n'))), `found ${await kv.get('n')}, acknowledged ${least}`);
    await (await kv.lock('locks/user', { wait: '0s' })).release();
    await assert.rejects(open(join(directory, name)), {
      code: 'locked',
      message: /\(this one\) since .*: close it first, or pass \{ shared: true \}/,
    });
    await kv.close();
    await assert.rejects(kv.get('n'), { code: 'closed' });
  }
});

test('a server and an embedded store can share a data directory in turn, and only remote clients must authenticate', async () => {
  const folder = join(directory, 'shared');
  const first = await startRealServer({ dataDirectory: folder });
  const client = createClient({ endpoints: [first.endpoint] });
  await client.put('by', 'server');
  const { members } = await client.memberList();
  await client.close();
  const auth = createAuthClient({ endpoints: [first.endpoint] });
  await auth.addUser('root', 'secret');
  await auth.grantRole('root', 'root');
  await auth.enable();
  await auth.close();
  await first.close();

  const port = await reservePort();
  const kv = await open(folder, { listen: `http://127.0.0.1:${port}` });
  assert.equal(await kv.get('by'), 'server');
  await kv.set('by', 'store');
  const root = { username: 'root', password: 'secret' };
  const other = createClient({ endpoints: [`127.0.0.1:${port}`], ...root });
  assert.equal(Buffer.from((await other.get('by')).kvs[0]?.value ?? []).toString(), 'store');
  // A remote client's lock survives a restart.
  await other.lock('locks/other');
  await other.close();
  await kv.close();
  const standalone = await open(folder);
  await assert.rejects(standalone.lock('locks/other', { wait: '0s' }), { code: 'busy' });
  await standalone.close();

  const again = await startRealServer({ dataDirectory: folder });
  const last = createClient({ endpoints: [again.endpoint], ...root });
  assert.equal(Buffer.from((await last.get('by')).kvs[0]?.value ?? []).toString(), 'store');
  assert.deepEqual((await last.memberList()).members, members);
  await last.close();
  await again.close();
});

slowTest('embedded stores form a cluster, and a member cannot be reopened standalone', async () => {
  const members: Record<string, string> = {};
  for (const name of ['ada', 'bob', 'eve']) members[name] = `http://127.0.0.1:${await reservePort()}`;
  const stores = await Promise.all(Object.keys(members).map((name) => open(join(directory, name), { cluster: { name, members } })));
  const [ada, bob, eve] = stores as [(typeof stores)[0], (typeof stores)[0], (typeof stores)[0]];
  await ada.set('from', 'ada');
  assert.equal(await bob.get('from'), 'ada');
  await ada.close();
  await bob.set('from', 'bob');
  assert.equal(await eve.get('from'), 'bob');
  await Promise.all([bob.close(), eve.close()]);
  await assert.rejects(open(join(directory, 'ada')), {
    code: 'refused',
    message: /belongs to a member of a multi-member cluster \((ada|bob|eve), /,
  });
});

test('a member unknown to the running cluster is refused with a hint to cluster.joins', async () => {
  const ada = `http://127.0.0.1:${await reservePort()}`;
  const kv = await open(join(directory, 'first'), { cluster: { name: 'ada', members: { ada } } });
  const members = { ada, bob: `http://127.0.0.1:${await reservePort()}` };
  const second = open(join(directory, 'second'), { cluster: { name: 'bob', members } });
  await assert.rejects(second, {
    code: 'refused',
    message: /if this member was added to a running cluster, start it with cluster\.joins: 'new'/,
  });
  await kv.close();
});

test('invalid options and failed starts are reported by name', async () => {
  for (const folder of [undefined, '', new URL('file:///data'), 'file:///data'])
    await assert.rejects(open(folder as string), { name: 'TypeError', message: /^open: expected a directory path/ });
  await assert.rejects(open(directory, { listen: 'localhost' }), { name: 'TypeError', message: /^listen: "localhost" is not of the form/ });
  await assert.rejects(open(directory, { listen: 'https://localhost:1' }), {
    name: 'TypeError',
    message: /^listen: .* needs a certificate/,
  });
  const tls = { cert: 'cert.pem', key: 'key.pem' };
  await assert.rejects(open(directory, { listen: 'http://localhost:1', tls }), { name: 'TypeError', message: /^tls: / });
  const cluster = { name: 'x', members: { ada: 'http://127.0.0.1:1' } };
  await assert.rejects(open(directory, { cluster }), { name: 'TypeError', message: 'cluster.name: "x" is not in cluster.members' });
  for (const wrong of [{ histroy: '1d' }, { cluster: { ...cluster, name: 'ada', histroy: '1d' } }])
    await assert.rejects(open(directory, wrong as object), { name: 'TypeError', message: /^(open|cluster): unknown option histroy$/ });
  await assert.rejects(open(join(directory, 'cancelled'), { signal: AbortSignal.abort() }), { code: 'cancelled' });
  // The second member never starts: this test holds its port and drops every connection.
  const other = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  const { port } = other.address() as AddressInfo;
  const members = { ada: `http://127.0.0.1:${await reservePort()}`, bob: `http://127.0.0.1:${port}` };
  const busy = open(join(directory, 'busy'), { listen: `http://127.0.0.1:${port}` });
  await assert.rejects(busy, { code: 'refused', message: /^cannot open the store: listen: .* address already in use; stop the process/ });
  const waits = { name: 'ada', members };
  await assert.rejects(open(join(directory, 'waits'), { cluster: waits, signal: AbortSignal.timeout(500) }), { code: 'cancelled' });
  other.close();
});
