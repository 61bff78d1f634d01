// Client commands with `--data-dir`, on real stores: what they can do, and what an application must not notice.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Store } from '@distrokv/kv';
import { OwnChannel } from '@distrokv/server';
import type { Command } from 'commander';
import { open } from 'distrokv/internal/open';
import { FakeHost, type FakeHostOptions } from '../test-support/fake-host.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { createProgram, runCommandLine } from '../program.ts';

const directory = temporaryDirectory();

async function run(path: string, line: string, options?: FakeHostOptions): Promise<{ code: number; out: string; err: string }> {
  const host = new FakeHost(options);
  const code = await runCommandLine([...line.split(' '), '--data-dir', path], host);
  return { code, out: host.out, err: host.err };
}

async function output(path: string, line: string, options?: FakeHostOptions): Promise<string> {
  const { code, out, err } = await run(path, line, options);
  assert.equal(code, 0, `${line}: ${err}`);
  return out;
}

async function closedStore(name: string): Promise<string> {
  const path = join(directory, name);
  await using kv = await open(path);
  await kv.set('a', '1');
  return path;
}

const levelOf = (path: string): string => fs.readFileSync(join(path, 'VERSION'), 'utf8');

/** A command line for each command that has the flag, in an order in which they succeed. */
const LINES =
  `put b 2; get b; del b; increment n; txn; export; import -; index list; du; status; status --memory; endpoint status --cluster;
  records q/; endpoint health; endpoint hashkv; lease grant 60; lease list; lease timetolive LEASE; lease keep-alive LEASE --once;
  lease revoke LEASE;
  lock name true; alarm list; alarm disarm; compaction; purge; snapshot save FILE; user add root:secret; user get root; user list; role add root;
  role add r; role get r; role list; role grant-permission r read a; role revoke-permission r a; user add u:secret; user grant-role u r;
  user revoke-role u r; user passwd u --interactive=false; rate-limit set u 5; rate-limit list; rate-limit remove u;
  user delete u; role delete r; quota set q/ --keys 5; quota list; quota remove q/; user grant-role root root; auth enable; auth status;
  tenant add team --no-password; tenant list; tenant remove team; get a; auth disable`.split(/;\s+/);
/** These need more than a store, or run until they are stopped. */
const OTHERS = ['watch', 'elect', 'backup put', 'dashboard', 'queue', 'index rollback'];

test('the lines of this file cover every command that has the flag', () => {
  const names = (command: Command, name: string): string[] =>
    command.options.some(({ description }) => description.includes('embedded store in this directory'))
      ? [name]
      : command.commands.flatMap((each) => names(each, `${name} ${each.name()}`.trim()));
  const isCovered = (name: string): boolean =>
    LINES.some((line) => `${line} `.startsWith(`${name} `)) || OTHERS.some((other) => `${name} `.startsWith(`${other} `));
  const all = names(createProgram(new FakeHost()), '');
  assert.ok(all.includes('snapshot save'));
  assert.deepEqual(
    all.filter((name) => !isCovered(name)),
    [],
  );
});

test('every command works on a running shared store, also with authentication', async () => {
  const path = await closedStore('shared');
  await using kv = await open(path, { shared: true });
  const stdins: Record<string, string> = { txn: '\nput t 1\n\n\n', import: '{"key":"i","value":"1"}\n', user: 'secret\n' };
  let lease = '';
  for (const line of LINES) {
    const stdin = stdins[line.split(' ')[0] ?? ''] ?? '';
    const out = await output(path, line.replace('LEASE', lease).replace('FILE', `${path}.db`), { stdin });
    lease = /lease (\w+) granted/.exec(out)?.[1] ?? lease;
  }
  assert.deepEqual([await kv.get('t'), await kv.get('i'), await kv.get('n')], ['1', '1', '1']);
});

test('looking at a closed store keeps its feature level, its history and its revision', async () => {
  const path = join(directory, 'closed');
  {
    await using kv = await open(path, { history: '1s' });
    await kv.set('a', 'old');
    await kv.set('a', 'new');
  }
  const level = levelOf(path);
  const revision = async (): Promise<unknown> => /"revision":(\d+)/.exec(await output(path, 'get a -w json'))?.[1];
  const before = await revision();
  for (const line of ['du', 'export', 'status', 'user list', `snapshot save ${path}.db`]) await output(path, line);
  assert.equal(await revision(), before);
  assert.equal(await output(path, 'get a --rev 2'), 'a\nold\n');
  for (const line of ['put b 1', 'del b', 'lock name true']) await output(path, line);
  assert.equal(levelOf(path), level);
  await output(path, 'put b 1 --ttl 1h');
  assert.notEqual(levelOf(path), level);
});

test('a directory that is not a standalone store is refused, and stays as it was', async () => {
  const missing = join(directory, 'mistyped');
  for (const line of ['get a', 'put a 1', `snapshot save ${missing}.db`])
    assert.match((await run(missing, line)).err, /not the directory of/);
  assert.deepEqual(
    fs.readdirSync(directory).filter((name) => name.startsWith('mistyped')),
    [],
  );
  const project = join(directory, 'project');
  fs.mkdirSync(project);
  fs.writeFileSync(join(project, 'VERSION'), '1.2.3\n');
  assert.match((await run(project, 'get a')).err, /not the directory of/);
  assert.deepEqual(fs.readdirSync(project), ['VERSION']);
  const path = await closedStore('refused');
  for (const [name, text, error] of [
    ['PEERS', 'http://127.0.0.1:1\n', /member of a cluster.*--endpoints/],
    ['STANDBY.json', '{}', /is a standby/],
  ] as const) {
    fs.writeFileSync(join(path, name), text);
    const files = fs.readdirSync(path);
    for (const command of ['get a', 'export']) assert.match((await run(path, command)).err, error);
    assert.deepEqual(fs.readdirSync(path), files);
  }
});

test('for a store that one process holds, the error says how to share it', async () => {
  const path = await closedStore('held');
  await using kv = await open(path);
  const { code, err } = await run(path, 'get a');
  assert.equal(code, 1);
  assert.match(err, /is locked by process.*\{ shared: true \}/);
  assert.equal(await kv.get('a'), '1');
});

test("a server's variables neither select a store nor get in its way", async () => {
  const path = await closedStore('variables');
  const host = new FakeHost({ env: { ETCD_DATA_DIR: path, DISTROKV_DATA_DIR: path, ETCDCTL_DATA_DIR: path } });
  assert.equal(await runCommandLine(['get', 'a', '--endpoints', `unix://${path}.none`, '--command-timeout', '50ms'], host), 1);
  const env = { ETCDCTL_USER: 'nobody', ETCDCTL_CACERT: `${path}.none`, ETCDCTL_DISCOVERY_SRV: 'example.invalid' };
  assert.equal(await output(path, 'get a', { env }), 'a\n1\n');
});

test('errors about limits advise no flag of a server', async () => {
  const path = await closedStore('limits');
  const large = 'x'.repeat(3 << 20);
  for (const [line, stdin, option] of [
    ['put a', large, /maxRequestBytes/],
    ['put a', large.slice(0, 1_600_000), /maxRequestBytes/],
    ['import -', `{"key":"a","value":"${large}"}\n`, /maxRequestBytes/],
    ['import - --dry-run', `{"key":"a","value":"${large}"}\n`, /maxRequestBytes/],
    ['txn', `\n${Array.from({ length: 200 }, (_, i) => `put k${i} v\n`).join('')}\n\n`, /maxTxnOps/],
  ] as const) {
    const { err } = await run(path, line, { stdin });
    assert.match(err, option);
    assert.doesNotMatch(err, /--/);
  }
});

test('a watch outlives the application, and hands the store back when it starts again', async () => {
  const path = await closedStore('handover');
  const first = await open(path, { shared: true });
  const host = new FakeHost();
  const watching = runCommandLine(['watch', 'a', '--rev', '1', '--data-dir', path], host);
  await host.waitForOutput('a\n1\n');
  await first.close();
  await output(path, 'put a alone');
  await host.waitForOutput('alone');
  const level = levelOf(path);
  {
    await using second = await open(path, { shared: true });
    // The command's member would refuse this, because it keeps the feature level.
    await second.set('a', 'again', { ttl: '1h' });
    assert.notEqual(levelOf(path), level);
    await host.waitForOutput('again');
  }
  host.requestStop('test');
  assert.equal(await watching, 0, host.err);
  assert.equal(host.out, ['1', 'alone', 'again'].map((value) => `PUT\na\n${value}\n`).join(''));
  await (await open(path)).close();
});

test('an export reads a closed store without a socket, and goes on when an application takes the store over', async (t) => {
  const path = join(directory, 'export');
  const pairs = Array.from({ length: 1500 }, (_, i): [string, string] => [String(1000 + i), 'old']);
  {
    await using kv = await open(path);
    await kv.setMany(pairs);
  }
  const calls = t.mock.method(OwnChannel.prototype, 'unary');
  const host = new FakeHost();
  let application: Store | undefined;
  t.after(() => application?.close());
  t.mock.method(host.stdout, 'drain', async () => {
    if (application !== undefined) return;
    assert.ok(calls.mock.calls.some(({ arguments: [method] }) => method.path.endsWith('/Range')));
    application = await open(path, { shared: true });
    // The command's member would refuse this write, because it only reads.
    await application.set('2499', 'new');
  });
  assert.equal(await runCommandLine(['export', '--data-dir', path], host), 0, host.err);
  assert.equal(host.out, pairs.map(([key, value]) => `${JSON.stringify({ key, value })}\n`).join(''));
  assert.equal(await application?.get('2499'), 'new');
});
