// Tests the audit log of a real member: its flags, the HTTP endpoints, and kill -9. The rules for each method and the
// failures of the disk are tested in packages/server/src/api/audit/.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { test } from 'node:test';
import { TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

test('every HTTP entry point is audited once, and a restart after kill -9 marks the gap', { timeout: HANG_MS }, async (t) => {
  const directory = temporaryDirectory();
  t.after(() => rmSync(directory, { recursive: true }));
  const flags = [`--audit-log-dir=${directory}`, '--audit-log-max-size=1', '--bcrypt-cost=4', '--enable-pprof', '--dashboard=write'];
  await using cluster = await TestCluster.start(1, flags);
  const path = `${directory}/audit-n1.jsonl`;
  const headers: Record<string, string> = {};
  const send = async (to: string, body?: object, extra: object = {}): Promise<string> => {
    const request = { headers: { ...headers, ...extra }, ...(body && { method: 'POST', body: JSON.stringify(body) }) };
    return (await fetch(`http://${cluster.endpoint(0)}${to}`, request)).text();
  };
  const logIn = async (name: string): Promise<void> => {
    headers['authorization'] = (JSON.parse(await send('/v3/auth/authenticate', { name, password: 'hunter2' })) as { token: string }).token;
  };
  const put = { key: btoa('k'), value: btoa('hunter2') };
  for (const name of ['root', 'ada']) await send('/v3/auth/user/add', { name, password: 'hunter2' });
  await send('/v3/auth/user/grant', { user: 'root', role: 'root' });
  await send('/v3/auth/enable', {});
  await logIn('root');
  await send('/v3/kv/put', put);
  await send('/dashboard/v3/kv/put', put);
  await send('/v3/kv/put', put, { origin: 'https://elsewhere.example' });
  await send('/debug/pprof/?secret=hunter2');
  await send('/dashboard/storage');
  await logIn('ada');
  await send('/v3/kv/put', put);
  await send('/dashboard/v3/kv/put', put);
  await send('/dashboard/storage');
  await send('/debug/pprof/');
  await waitUntil('the audit log is written', async () => (await send('/metrics')).includes('\ndistrokv_audit_buffered_bytes 0\n'));

  await cluster.kill(0);
  await cluster.startAll();
  assert.match(await send('/metrics'), /^distrokv_audit_gaps_total 1$/m);
  await cluster.kill(0, 'SIGTERM');
  const text = readFileSync(path, 'utf8');
  const lines = text.trimEnd().split('\n');
  const fields = ['kind', 'user', 'method', 'path', 'outcome', 'revision'];
  const brief = (line: Record<string, string>): string => fields.flatMap((name) => line[name] ?? []).join(' ');
  assert.deepEqual(lines.map((line) => brief(JSON.parse(line) as Record<string, string>)).slice(5), [
    'write root /etcdserverpb.KV/Put ok 2',
    'write root /etcdserverpb.KV/Put ok 3',
    'http root POST /v3/kv/put denied',
    'admin root GET /debug/pprof/ ok',
    'write ada /etcdserverpb.KV/Put denied',
    'write ada /etcdserverpb.KV/Put denied',
    'http ada GET /dashboard/storage denied',
    'admin ada GET /debug/pprof/ denied',
    'lost',
    'start',
    'stop',
  ]);
  for (const line of lines.slice(1, -3)) assert.match(line, /"address":"127\.0\.0\.1:\d+"/);
  for (const secret of ['hunter2', put.value, headers['authorization'] ?? '']) assert.ok(!text.includes(secret), secret);
  if (process.platform !== 'win32') assert.equal(statSync(path).mode & 0o777, 0o600);
});

const skip = process.platform === 'linux' ? unless('jq') : 'the command needs sha256sum';

test('the documented command tells what removed a key', { timeout: HANG_MS, skip }, async (t) => {
  const directory = temporaryDirectory();
  t.after(() => rmSync(directory, { recursive: true }));
  await using cluster = await TestCluster.start(1, [`--audit-log-dir=${directory}`]);
  const send = async (to: string, body: object): Promise<string> =>
    (await fetch(`http://${cluster.endpoint(0)}/v3/${to}`, { method: 'POST', body: JSON.stringify(body) })).text();
  await send('kv/put', { key: btoa('dir/key') });
  await send('kv/deleterange', { key: btoa('dir/'), range_end: btoa('dir0') });
  await send('lease/grant', { ID: 10, TTL: 600 });
  await send('kv/put', { key: btoa('leased'), lease: 10 });
  await send('lease/revoke', { ID: 10 });
  await send('keys/write', { changes: [{ key: btoa('sessions/secret-id'), ttl_ms: 1 }] });
  await waitUntil('the key has expired', async () =>
    /^\{"header":\{[^}]*\}\}/.test(await send('kv/range', { key: btoa('sessions/secret-id') })),
  );
  await cluster.kill(0, 'SIGTERM');

  const page = readFileSync(new URL('../../../docs/operations/audit-log.md', import.meta.url), 'utf8');
  const command = (/^key=.*\n([^`]*)/m.exec(page)?.[1] ?? '').replace('/var/log/distrokv', directory);
  const story = (key: string): string[] => {
    const lines = execFileSync('sh', ['-c', command], { env: { ...process.env, key }, encoding: 'utf8' })
      .trimEnd()
      .split('\n');
    return lines
      .map((line) => JSON.parse(line) as { method?: string; cause?: string })
      .map(({ method, cause }) => method?.split('/')[2] ?? cause ?? '');
  };
  assert.deepEqual(['dir/key', 'leased', 'sessions/secret-id'].map(story), [
    ['Put', 'DeleteRange'],
    ['Put', 'lease'],
    ['Write', 'ttl'],
  ]);
});
