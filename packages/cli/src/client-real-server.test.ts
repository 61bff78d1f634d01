// Tests the client commands that need a real member: leases, watches, transactions, locks and maintenance.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { parseCompare, parseOperation } from './kv/txn.ts';
import { splitWords } from './kv/split-words.ts';
import { runCommandLine } from './program.ts';
import { FakeHost, type FakeHostOptions } from './test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { version } from 'distrokv/internal/version';

let server: RealServer;

interface Running {
  readonly host: FakeHost;
  readonly code: Promise<number>;
}

function start(argv: readonly string[], options: FakeHostOptions = {}): Running {
  const host = new FakeHost({ ...options, env: { DISTROKV_ENDPOINTS: server.endpoint, ...options.env } });
  return { host, code: runCommandLine(argv, host) };
}

async function run(argv: readonly string[], stdin?: string | Uint8Array): Promise<{ code: number; out: string; err: string }> {
  const { host, code } = start(argv, stdin === undefined ? {} : { stdin });
  return { code: await code, out: host.out, err: host.err };
}

async function ok(...argv: string[]): Promise<string> {
  const { code, out, err } = await run(argv);
  assert.deepEqual([code, err], [0, ''], out);
  return out;
}

const idIn = (text: string): string => /lease ([0-9a-f]{16})/.exec(text)?.[1] ?? '';

describe('client commands on a real member', () => {
  before(async () => {
    server = await startRealServer();
  });
  after(() => server.close());

  test('put without a value refuses empty input, and stores an empty value only if told to', async () => {
    for (const empty of ['', '-']) {
      await ok('put', 'config', 'important');
      const { code, err } = await run(['put', 'config'], '');
      assert.deepEqual([code, await ok('get', 'config', '--print-value-only')], [2, 'important\n']);
      assert.match(err, /put KEY ""/);
      assert.equal((await run(['put', 'config', empty], '')).code, 0);
      assert.equal(await ok('get', 'config', '--print-value-only'), '\n');
    }
  });

  test('lease: grant, put, timetolive, list, keep-alive, revoke', async () => {
    const grantedMs = performance.now();
    const granted = await ok('lease', 'grant', '100');
    const id = idIn(granted);
    assert.equal(granted, `lease ${id} granted with TTL(100s)\n`);
    await ok('put', 'leased', 'v', '--lease', id);
    const described = await ok('lease', 'timetolive', id, '--keys');
    const remaining = Number(
      /^lease \w+ granted with TTL\(100s\), remaining\((\d+)s\), attached keys\(\[leased\]\)\n$/.exec(described)?.[1],
    );
    assert.ok(remaining >= Math.floor(100 - (performance.now() - grantedMs) / 1000) && remaining <= 100, described);
    assert.equal(await ok('lease', 'list'), `found 1 leases\n${id}\n`);
    assert.equal(await ok('lease', 'keep-alive', '--once', id), `lease ${id} keepalived with TTL(100)\n`);
    assert.match(await ok('lease', 'keep-alive', '--once', id, '-w', 'json'), /^\{"ID":\d+,"TTL":100\}\n$/);
    assert.match(await ok('lease', 'timetolive', id, '-w', 'json'), /"ttl":\d+,"granted-ttl":100/);
    assert.match(await ok('lease', 'timetolive', id, '-w', 'fields'), /"GrantedTTL" : 100\n/);
    assert.equal(await ok('lease', 'revoke', id), `lease ${id} revoked\n`);
    assert.equal(await ok('get', 'leased'), '');
    assert.equal(await ok('lease', 'timetolive', id), `lease ${id} already expired\n`);
    assert.match((await run(['lease', 'revoke', id])).err, /requested lease not found/);
    assert.equal((await run(['lease', 'revoke', 'xyz'])).code, 2);
  });

  test('lease keep-alive runs until the lease ends', async () => {
    const id = idIn(await ok('lease', 'grant', '2'));
    const alive = start(['lease', 'keep-alive', id]);
    await alive.host.waitForOutput(`lease ${id} keepalived with TTL(2)\n`);
    await ok('lease', 'revoke', id);
    assert.equal(await alive.code, 0);
    assert.match(alive.host.out, /expired or revoked\.\n$/);
  });

  test('watch supports --rev, --prev-kv and -w json, and runs until it is stopped', async () => {
    await ok('put', 'w/a', '1');
    const { header } = JSON.parse(await ok('get', 'w/a', '-w', 'json')) as { header: { revision: number } };
    const watching = start(['watch', '--prefix', 'w/', '--rev', String(header.revision), '--prev-kv']);
    const json = start(['watch', 'w/a', '--rev', String(header.revision), '-w', 'json']);
    await ok('put', 'w/a', '2');
    await ok('del', 'w/a');
    await watching.host.waitForOutput('DELETE\nw/a\n2\nw/a\n\n');
    assert.equal(watching.host.out, 'PUT\nw/a\n1\nPUT\nw/a\n1\nw/a\n2\nDELETE\nw/a\n2\nw/a\n\n');
    await json.host.waitForOutput('"type":1');
    for (const each of [watching, json]) {
      each.host.requestStop('enough');
      assert.equal(await each.code, 0);
    }
  });

  test('watch takes its key from the environment, and then rejects a key argument', async () => {
    await ok('put', 'env/a', '1');
    await ok('put', 'env/b', '2');
    const env = { ETCDCTL_WATCH_KEY: 'env/a', ETCDCTL_WATCH_RANGE_END: 'env/c' };
    const watching = start(['watch', '--rev', '1', '--', 'reload'], { env });
    await watching.host.waitForOutput('PUT\nenv/a\n1\nPUT\nenv/b\n2\n');
    await waitUntil(() => watching.host.ran.length >= 2);
    assert.deepEqual(watching.host.ran[0]?.program, ['reload']);
    watching.host.requestStop('enough');
    assert.equal(await watching.code, 0);
    const interactive = start(['watch', '-i'], { env, stdin: 'watch --rev 1\nwatch env/a\n' });
    await interactive.host.waitForOutput('PUT\nenv/a\n1\nPUT\nenv/b\n2\n');
    assert.match(interactive.host.err, /^Error: the watch key is set both as an argument and in the environment/);
    interactive.host.requestStop('enough');
    assert.equal(await interactive.code, 0);
    for (const [argv, variables] of [
      [['watch', 'env/a'], env],
      [['watch'], { ETCDCTL_WATCH_RANGE_END: 'x' }],
    ] as const) {
      const refused = start(argv, { env: variables });
      assert.equal(await refused.code, 2);
      assert.match(refused.host.err, /environment/);
    }
  });

  test('watch runs a program for each event, and fails on a compacted revision', async () => {
    const watching = start(['watch', 'run/a', '--', './reload.sh', 'x', '--rev', '1']);
    await waitUntil(() => ok('put', 'run/a', 'go').then(() => watching.host.ran.length > 0));
    assert.deepEqual(watching.host.ran[0]?.program, ['./reload.sh', 'x', '--rev', '1']);
    const { header } = JSON.parse(await ok('put', 'run/b', 'of nobody', '-w', 'json')) as { header: { revision: number } };
    assert.equal((await run(['put', 'run/a'], Uint8Array.of(0x22, 0x24, 0xff, 0, 0xc3, 0xa9))).code, 0);
    await waitUntil(() => watching.host.ran.at(-1)?.variables['ETCD_WATCH_VALUE']?.includes('$') === true);
    assert.deepEqual(watching.host.ran.at(-1)?.variables, {
      ETCD_WATCH_REVISION: String(header.revision + 1),
      ETCD_WATCH_EVENT_TYPE: '"PUT"',
      ETCD_WATCH_KEY: '"run/a"',
      ETCD_WATCH_VALUE: String.raw`"\"$\xff\x00é"`,
    });
    assert.ok(watching.host.ran.every(({ variables }) => variables['ETCD_WATCH_KEY'] === '"run/a"'));
    assert.equal(watching.host.err, '');
    watching.host.exitCode = 3;
    await ok('put', 'run/a', 'fails');
    await waitUntil(() => watching.host.err !== '');
    assert.equal(watching.host.err, 'Error: ./reload.sh exited with code 3\n');
    watching.host.requestStop('enough');
    await watching.code;
    for (const bad of [
      ['a', 'b', 'c', '--', './reload.sh'],
      ['a', '--'],
      ['a', '--', 'sh', '\udcff'],
    ])
      assert.equal((await run(['watch', ...bad])).code, 2);
    assert.equal(await ok('compaction', String(header.revision)), `compacted revision ${header.revision}\n`);
    assert.match((await run(['watch', 'run/a', '--rev', '1'])).err, /has been compacted: the oldest revision that can be watched is \d+/);
    const response = JSON.parse((await run(['watch', 'run/a', '--rev', '1', '-w', 'json'])).out) as object;
    assert.deepEqual(response, { Events: [], CompactRevision: header.revision, Canceled: true, Created: false, CancelReason: '' });
    for (const format of ['simple', 'table']) assert.equal((await run(['watch', 'run/a', '--rev', '1', '-w', format])).out, '');
    assert.match((await run(['compaction', '1'])).err, /required revision has been compacted/);
  });

  test('watch -i starts a watch per line, handles "progress", and reports invalid lines', async () => {
    await ok('put', 'i/a', '1');
    const { header } = JSON.parse(await ok('get', 'i/a', '-w', 'json')) as { header: { revision: number } };
    const stdin = `watch --rev=${header.revision} i/a\nwatch --rev ${header.revision} "i/b"\nprogress\nnonsense\nwatch --what x\n`;
    const watching = start(['watch', '-i'], { stdin });
    await watching.host.waitForOutput('progress notify: ');
    await ok('put', 'i/b', '2');
    await watching.host.waitForOutput('PUT\ni/b\n2\n');
    assert.match(watching.host.out, /PUT\ni\/a\n1\n/);
    assert.match(watching.host.err, /unknown command "nonsense": expected "watch"[^]*unknown watch flag --what/);
    watching.host.requestStop('enough');
    assert.equal(await watching.code, 0);
  });

  test('watch -i can be stopped while its input is still open', async () => {
    const { host, code } = start(['watch', '-i'], {
      stdin: (async function* () {
        yield Buffer.from('watch open\n');
        await new Promise(() => undefined);
      })(),
    });
    await waitUntil(() => ok('put', 'open', '1').then(() => host.out !== ''));
    host.requestStop('enough');
    assert.equal(await code, 0);
  });

  test('txn reads the compares and both branches from standard input', async () => {
    await ok('put', 't/light', 'off');
    const script =
      'value("t/light") = "off"\nver("t/none") = "0"\n\nput t/light "on and on"\nget t/light\ndel t/x --prefix\n\nget t/light\n\n';
    const done = await run(['txn'], script);
    assert.deepEqual([done.code, done.out], [0, 'SUCCESS\n\nOK\n\nt/light\non and on\n\n0\n']);
    assert.equal((await run(['txn'], script)).out, 'FAILURE\n\nt/light\non and on\n');
    assert.match((await run(['txn', '-w', 'json'], script)).out, /"responses":\[\{"Response":\{"response_range":/);
    assert.match((await run(['txn', '-i'], '\n\n\n')).out, /^compares:\nsuccess requests \(get, put, del\):\nfailure requests/);
    const interactive = start(['txn'], { stdin: '\n\n\n', isTyped: true, terminal: true });
    assert.deepEqual([await interactive.code, interactive.host.out.split('\n')[0]], [0, 'compares:']);
    assert.equal((await run(['txn'], 'size("a") = "1"\n\n\n\n')).code, 2);
  });

  test('txn sends nothing if its input is truncated', async () => {
    const complete = 'ver("cut") = "0"\n\nput cut 900\nput cut2 1\n\nget cut\n\n';
    for (let length = 0; length < complete.length; length++) {
      const { code, out, err } = await run(['txn'], complete.slice(0, length));
      assert.deepEqual([code, out], [2, ''], complete.slice(0, length));
      assert.match(err, /^Error: transaction not sent: unexpected end of input in the (compares|success requests|failure requests): /);
    }
    assert.equal(await ok('get', '--prefix', 'cut'), '');
    assert.equal((await run(['txn'], complete)).code, 0);
    assert.equal(await ok('get', 'cut'), 'cut\n900\n');
  });

  test('txn preserves bytes, whether raw or written as Go escapes', async () => {
    const hexOf = async (key: string): Promise<string> =>
      (await ok('get', key, '--print-value-only', '--hex')).trim().replaceAll('\\x', '');
    const script = Buffer.from(
      String.raw`

put esc/a "caf\u00e9"
put esc/b "caf\xc3\xa9"
put esc/c "\xff\377\a\U0001f600"
put esc/d ~ ~
put esc/e {"it's":"\n"}
put -- esc/f --prefix

`.slice(1) + '\n',
    );
    // Insert bytes that are not valid UTF-8, and a no-break space, which etcdctl does not treat as whitespace.
    const line = Buffer.from('put esc/d ~ ~');
    const at = script.indexOf(line);
    const bytes = Buffer.concat([
      script.subarray(0, at),
      Buffer.from('put esc/d '),
      Buffer.of(0xff, 0xc2, 0xa0, 0xe9),
      script.subarray(at + line.length),
    ]);
    assert.equal((await run(['txn'], bytes)).err, '');
    assert.deepEqual(
      [await hexOf('esc/a'), await hexOf('esc/b'), await hexOf('esc/c'), await hexOf('esc/d')],
      ['636166c3a9', '636166c3a9', 'ffff07f09f9880', 'ffc2a0e9'],
    );
    assert.equal(
      await ok('get', 'esc/e', 'esc/g'),
      String.raw`esc/e
{"it's":"\n"}
esc/f
--prefix
`,
    );
    const compared = await run(
      ['txn'],
      Buffer.concat([Buffer.from('val("esc/d") = "'), Buffer.of(0xff), Buffer.from('\\u00a0\\xe9"\n\n\n\n')]),
    );
    assert.match(compared.out, /^SUCCESS/);
    for (const bad of [String.raw`\q`, String.raw`\ud83d`, String.raw`\x4`, String.raw`\400`, String.raw`\U00110000`]) {
      const { code, err } = await run(['txn'], `\nput esc/a "${bad}"\n\n\n`);
      assert.equal(code, 2);
      assert.match(err, /invalid escape .*: expected one of/);
    }
  });

  test('keys and values may be any bytes, but other arguments must be UTF-8', async () => {
    await ok('put', 'raw/\udcff', '\udcc3\udca9\udc80');
    assert.equal(await ok('get', '--hex', 'raw/', 'raw0'), '\\x72\\x61\\x77\\x2f\\xff\n\\xc3\\xa9\\x80\n');
    assert.equal(await ok('del', 'raw/\udcff'), '1\n');
    assert.match((await run(['put', 'k', '\udc00'])).err, /is not valid UTF-8.* pass the value on standard input\n$/);
    for (const bad of [
      ['lock', '\udcff'],
      ['get', 'k', '--rev', '\udcff'],
      ['client', '-op', 'get', '-key', '\udcff'],
    ])
      assert.match((await run(bad)).err, /is not valid UTF-8; only keys and values may contain arbitrary bytes\n$/);
  });

  test('lock: when its keys are deleted, a waiter fails and each holder reports the loss', async () => {
    const holder = start(['lock', 'broken/a']);
    await holder.host.waitForOutput('broken/a/');
    const waiter = start(['lock', 'broken/a', 'make']);
    const running = start(['lock', 'broken/b', 'make']);
    running.host.run = async () => {
      await waitUntil(async () => (await ok('get', '--prefix', 'broken/', '--count-only')) === '3\n');
      await ok('del', '--prefix', 'broken/');
      await running.host.waitForOutput('Warning: lost the lock broken/b while make is running');
      return 0;
    };
    assert.deepEqual([await holder.code, await waiter.code, await running.code, waiter.host.ran], [1, 1, 0, []]);
    for (const { host } of [holder, waiter]) assert.match(host.err, /^Error: the key "broken\/a\/\w+" was deleted/);
  });

  test('lock queues waiters and passes the key and fencing token to its program; elect hands over leadership', async () => {
    const first = start(['lock', 'mutex']);
    await first.host.waitForOutput('mutex/');
    const second = start(['lock', 'mutex', '--', 'make', '-j2'], { terminal: true });
    await second.host.waitForOutput(`Waiting for ${first.host.out}`);
    await waitUntil(async () => (await ok('get', '--prefix', 'mutex/', '--count-only')) === '2\n');
    assert.equal(second.host.ran.length, 0);
    const third = start(['lock', 'mutex']);
    await waitUntil(async () => (await ok('get', '--prefix', 'mutex/', '--count-only')) === '3\n');
    third.host.requestStop('enough');
    assert.deepEqual([await third.code, third.host.err], [1, 'Error: interrupted while waiting for mutex\n']);
    first.host.requestStop('enough');
    assert.deepEqual([await first.code, await second.code], [0, 0]);
    assert.deepEqual(second.host.ran[0]?.program, ['make', '-j2']);
    assert.match(second.host.ran[0]?.variables['ETCD_LOCK_KEY'] ?? '', /^mutex\/[0-9a-f]+$/);
    assert.match(second.host.ran[0]?.variables['ETCD_LOCK_REV'] ?? '', /^\d+$/);
    const failing = start(['lock', 'mutex', 'make']);
    failing.host.exitCode = 7;
    assert.equal(await failing.code, 7);
    assert.equal(failing.host.err, 'Error: make exited with code 7\n');
    assert.equal(await ok('get', '--prefix', 'mutex/', '--count-only'), '0\n');

    const leader = start(['elect', 'crown', 'one']);
    await leader.host.waitForOutput('one\n');
    const listener = start(['elect', '-l', 'crown']);
    await listener.host.waitForOutput('one\n');
    const next = start(['elect', 'crown', 'two']);
    await waitUntil(async () => (await ok('get', '--prefix', 'crown/', '--count-only')) === '2\n');
    leader.host.requestStop('enough');
    await next.host.waitForOutput('two\n');
    await listener.host.waitForOutput('two\n');
    for (const each of [next, listener]) each.host.requestStop('enough');
    assert.deepEqual(await Promise.all([leader.code, next.code, listener.code]), [0, 0, 0]);
  });

  test('defrag names an endpoint that it cannot reach once', async () => {
    const stopped = await startRealServer();
    await stopped.close();
    const { code, err } = await run(['--endpoints', stopped.endpoint, '--dial-timeout', '100ms', 'defrag']);
    assert.deepEqual([code, err.split(stopped.endpoint.replace(/^.*:/, ':')).length - 1], [1, 1], err);
  });

  test('alarm, defrag, endpoint hashkv', async () => {
    assert.equal(await ok('alarm', 'list'), '');
    assert.equal(await ok('alarm', 'disarm'), '');
    assert.equal(await ok('defrag'), `Finished defragmenting etcd member[${server.endpoint}]\n`);
    assert.match(await ok('endpoint', 'hashkv'), new RegExp(`^${server.endpoint}, \\d+\\n$`));
    assert.match(await ok('endpoint', 'hashkv', '-w', 'table'), /HASHREVISION/);
  });

  test('a full store raises NOSPACE and rejects puts, and the alarm clears itself after a delete and a compaction', async (t) => {
    const small = await startRealServer({ quotaBytes: 400_000 });
    t.after(() => small.close());
    const at = (...argv: string[]): Promise<{ code: number; out: string; err: string }> => run([...argv, '--endpoints', small.endpoint]);
    let refused = '';
    for (let i = 0; refused === ''; i++) refused = (await at('put', `k${i}`, randomBytes(20_000).toString('hex'))).err;
    assert.match(refused, /database space exceeded/);
    await waitUntil(async () => (await at('alarm', 'list')).out.includes('alarm:NOSPACE'));
    assert.match((await at('put', 'small', 'x')).err, /database space exceeded/);
    assert.match((await at('status', '-w', 'json')).out, /NOSPACE/);
    assert.match((await at('del', '--prefix', 'k')).out, /^\d+\n$/);
    const { header } = JSON.parse((await at('get', 'k', '-w', 'json')).out) as { header: { revision: number } };
    assert.equal((await at('compaction', String(header.revision), '--physical')).code, 0);
    await waitUntil(async () => (await at('alarm', 'list')).out === '');
    assert.equal((await at('put', 'small', 'x')).out, 'OK\n');
  });

  test('snapshot save rejects a directory and leaves nothing in it', async (t) => {
    const directory = temporaryDirectory(t);
    for (const path of [directory, `${directory}/`]) {
      const { code, err } = await run(['snapshot', 'save', path]);
      assert.deepEqual([code, err], [2, `Error: ${path} is a directory; specify a file name\n`]);
    }
    assert.deepEqual(readdirSync(directory), []);
    assert.match(await ok('snapshot', 'save', join(directory, 'a.db')), /^Snapshot saved/);
    assert.deepEqual(readdirSync(directory), ['a.db']);
  });

  test('put --ignore-value keeps the value, and --ignore-lease keeps the lease', async () => {
    const id = idIn(await ok('lease', 'grant', '100'));
    await ok('put', 'kept', 'v', '--lease', id);
    await ok('put', 'kept', 'w', '--ignore-lease');
    assert.match(await ok('lease', 'timetolive', id, '--keys'), /kept/);
    await ok('put', 'kept', '--ignore-value');
    assert.equal(await ok('get', 'kept'), 'kept\nw\n');
    assert.equal((await run(['put', 'kept', 'v', '--ignore-value'])).code, 2);
  });

  test('words, compares and operations are parsed as in etcdctl', () => {
    assert.deepEqual(splitWords(`put "a b" 'c "d"' e\\f "x\\n\\x41\\""`), ['put', 'a b', 'c "d"', 'e\\f', 'x\nA"']);
    assert.throws(() => splitWords('put "a'), /unterminated quote/);
    assert.deepEqual(parseCompare('mod("k") > "7"').targetUnion, { case: 'modRevision', value: 7 });
    assert.deepEqual(parseCompare(' lease("k") = "ff"').targetUnion, { case: 'lease', value: 255n });
    for (const bad of ['', 'mod(k) > 1', 'mod("k") > "x"', 'mod("k") >= "1"', 'val("k") =', 'val("k") = "a', 'val("k") = a"'])
      assert.throws(() => parseCompare(bad), { code: 'usage' }, bad);
    for (const bad of ['put k', 'get', 'go k', 'get a b c', 'del k --all', 'put k v --prefix', 'del a b --prefix', 'put k "a'])
      assert.throws(() => parseOperation(bad), { code: 'usage' }, bad);
  });

  test('get sorts, and filters by create and mod revision', async () => {
    const put = async (key: string, value: string): Promise<number> =>
      (JSON.parse(await ok('put', key, value, '-w', 'json')) as { header: { revision: number } }).header.revision;
    await put('sorted/a', '2');
    const second = await put('sorted/b', '3');
    await put('sorted/c', '1');
    const last = await put('sorted/a', '2');
    const get = async (...flags: string[]): Promise<string> =>
      (await ok('get', 'sorted/', '--prefix', '--keys-only', ...flags)).replaceAll('sorted/', '').replaceAll('\n', '');
    assert.equal(await get('--order', 'DESCEND'), 'cba');
    assert.equal(await get('--sort-by', 'value'), 'cab');
    assert.equal(await get('--sort-by', 'VERSION', '--order', 'DESCEND', '--limit', '1'), 'a');
    assert.equal(await get('--sort-by', 'MODIFY'), 'bca');
    assert.equal(await get('--sort-by', 'CREATE', '--order', 'descend'), 'cba');
    assert.equal(await get('--min-mod-rev', String(last)), 'a');
    assert.equal(await get('--max-mod-rev', String(last - 1)), 'bc');
    assert.equal(await get('--min-create-rev', String(second), '--max-create-rev', String(second)), 'b');
  });

  test('status shows the feature level that was reached, below the table or as a JSON field', async () => {
    const json = await run(['status', '-w', 'json']);
    const [{ Status }] = JSON.parse(json.out) as [{ Status: { featureLevel: number } }];
    assert.doesNotMatch(json.err + (await run(['status'])).err, /level/);
    assert.match((await run(['status', '-w', 'table'])).err, new RegExp(`^Feature level reached: ${Status.featureLevel}\\.`, 'm'));
  });

  test('on a terminal, status explains its version, and mentions rollbacks only above level 1', async (t) => {
    const fresh = await startRealServer();
    t.after(() => fresh.close());
    const notes = async (terminal: boolean): Promise<string> => {
      const { host, code } = start(['status', '-w', 'table'], { terminal, env: { DISTROKV_ENDPOINTS: fresh.endpoint } });
      assert.equal(await code, 0);
      return host.err;
    };
    assert.equal(await notes(true), 'VERSION is the version of the etcd API that DistroKV serves.\n');
    assert.equal(await notes(false), 'Feature level reached: 1. A rollback needs a version that supports it.\n');
    assert.equal(await start(['role', 'add', 'first'], { env: { DISTROKV_ENDPOINTS: fresh.endpoint } }).code, 0);
    assert.match(await notes(true), /^VERSION .*\nFeature level reached: 2\./);
  });

  test('status shows live data, history and quota on a terminal, and --storage prints them for scripts', async () => {
    const usage = async (): Promise<number[]> => (await ok('status', '--storage')).split(', ').slice(1).map(Number);
    for (let i = 0; i < 4; i++) await run(['put', 'usage'], randomBytes(500_000));
    const [live = 0, history = 0, quota] = await usage();
    assert.ok(live > 400_000 && history > 2 * live, `${live} bytes of live data, ${history} of history`);
    assert.equal(quota, 2 ** 31);
    const { host, code } = start(['status'], { terminal: true });
    assert.equal(await code, 0);
    assert.match(host.out, /IS LEADER[^]*LIVE ON DISK +\| +HISTORY ON DISK +\| +QUOTA +\| +USED[^]* MiB +\| +2\.0 GiB +\| +0% +\|/);
    assert.match(await ok('status', '--storage', '-w', 'table'), /\| LIVE DATA +\| HISTORY +\|/);
  });

  test("on a terminal, status adds the member's name and release to etcdctl's table, and uses only binary units", async () => {
    const { host, code } = start(['status'], { terminal: true });
    assert.equal(await code, 0);
    const [head = [], , row = []] = host.out
      .split('\n')
      .slice(1)
      .map((line) => line.split('|').map((cell) => cell.trim()));
    const [, , name] = (await ok('member', 'list')).split(', ');
    assert.deepEqual([row[head.indexOf('NAME')], row[head.indexOf('DISTROKV')]], [name, version]);
    assert.doesNotMatch(host.out, /\d [kMG]B/);
    assert.doesNotMatch((await run(['status', '-w', 'table'])).out, /NAME|DISTROKV|iB/);
  });

  test('status --memory describes every part on a terminal, and names it in a pipe', async () => {
    const { host, code } = start(['status', '--memory'], { terminal: true });
    assert.equal(await code, 0);
    assert.match(host.out, /^\| Unsent responses +\| +[\d.]+ +\|$/m);
    assert.doesNotMatch(host.out, /^\| +[a-z]/m);
    assert.match(await ok('status', '--memory', '-w', 'table'), /^\| heads /m);
  });
});
