// Tests the `check` commands: the pass criteria, and short runs against a real member.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { evaluate } from './check.ts';
import { runCheckDatascale } from './datascale.ts';

test("the pass and fail verdicts match etcdctl's output", () => {
  const good = evaluate({ tookMs: 2000, latenciesMs: Array.from({ length: 300 }, () => 5), errors: new Map() }, 150);
  assert.deepEqual(good, {
    text: 'PASS: Throughput is 151 writes/s\nPASS: Slowest request took 0.005000s\nPASS: Stddev is 0.000000s\nPASS\n',
    passed: true,
  });
  const bad = evaluate({ tookMs: 1000, latenciesMs: [1, 2001], errors: new Map([['no leader', 3]]) }, 150);
  assert.equal(bad.passed, false);
  assert.equal(
    bad.text,
    [
      'FAIL: too many errors',
      'FAIL: ERROR(no leader) -> 3',
      'FAIL: Throughput too low: 3 writes/s',
      'Slowest request took too long: 2.001000s',
      'Stddev too high: 1.000000s',
      'FAIL\n',
    ].join('\n'),
  );
});

test('check perf deletes its keys, and refuses a prefix that already has keys', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  const run = async (...argv: string[]): Promise<FakeHost> => {
    const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: server.endpoint } });
    await runCommandLine(argv, host);
    return host;
  };
  const { out, err } = await run('check', 'perf', '--duration', '200ms', '--auto-compact', '--prefix=perf/', '--command-timeout=60s');
  assert.match(out, /^Compacting with revision (\d+)\nCompacted with revision \1\n.*: Throughput .*\n.*\n.*\n(PASS|FAIL)\n$/, err);
  assert.equal((await run('get', '', '--prefix', '--count-only')).out, '0\n');
  await run('put', 'perf/mine', 'v');
  assert.match((await run('check', 'perf', '--prefix=perf/')).err, /prefix "perf\/" has keys: delete them with/);
  assert.equal((await run('get', 'perf/mine')).out, 'perf/mine\nv\n');
  assert.match((await run('check', 'perf', '--load', 'xxl')).err, /invalid value "xxl": expected one of s, m, l, xl/);
});

test('check datascale reports the memory used and deletes its keys', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  const host = new FakeHost();
  const globals = {
    endpoints: [server.endpoint],
    format: undefined,
    hex: false,
    requestTimeoutMs: 60_000,
    tls: undefined,
    login: undefined,
    env: {},
  };
  await runCheckDatascale(host, globals, {}, 100);
  assert.match(host.out, /^Start .*\[100 key-value pairs, .*\nPASS: Approximate system memory used : -?\d+\.\d\d MB\.\n$/);
  const remaining = new FakeHost({ env: { DISTROKV_ENDPOINTS: server.endpoint } });
  await runCommandLine(['get', '', '--prefix', '--count-only'], remaining);
  assert.equal(remaining.out, '0\n');
});
