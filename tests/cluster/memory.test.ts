// Tests members with a low memory limit: large values, memory reporting, and clients that do not read their responses.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http2 from 'node:http2';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createClient, memoryOf } from '@distrokv/client';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Distrokv, LONG_TIMEOUTS, STEADY_LEADER, TestCluster } from '../support/cluster.ts';
import { findLeader } from '../support/verify.ts';

const MIB = 1 << 20;
const GET = pb.RangeRequest.create({ key: utf8('k') });

test('with a 128 MiB limit, a member stores 1 MiB values and the storage engine stays within its budget', async () => {
  await using cluster = await TestCluster.start(1, ['--memory-limit=128MiB']);
  const [endpoint = ''] = cluster.endpoints;
  await using client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
  for (let from = 0; from < 40; from += 4)
    await Promise.all([0, 1, 2, 3].map((i) => client.put(`key ${from + i}`, new Uint8Array(MIB).fill(from + i))));
  for (const i of [0, 17, 39]) {
    const { kvs } = await client.get(`key ${i}`);
    assert.deepEqual([kvs[0]?.value.length, kvs[0]?.value[MIB - 1]], [MIB, i]);
  }
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  const metric = (name: string): number => Number(new RegExp(`^${name} (\\d+)`, 'm').exec(metrics)?.[1]);
  assert.equal(metric('distrokv_memory_limit_bytes'), 128 * MIB);
  assert.equal(metric('distrokv_engine_memory_limit_bytes'), 16 * MIB);
  const parts = ['memtables', 'blocks', 'indexes', 'rows'].map((part) => metric(`distrokv_engine_memory_bytes{part="${part}"}`));
  const sum = parts.reduce((all, part) => all + part);
  assert.ok(sum > 0 && sum <= 16 * MIB, `${parts.join(' + ')} bytes`);
});

test('status --memory and /metrics report memory by component, and the log caches entries only for a lagging follower', async () => {
  await using cluster = await TestCluster.start(3, ['--memory-limit=192MiB', ...STEADY_LEADER]);
  const leaderIndex = await findLeader(cluster.endpoints);
  const endpoint = cluster.endpoints[leaderIndex] ?? '';
  const status = async (...args: string[]): Promise<Distrokv> => {
    const program = new Distrokv(['--endpoints', endpoint, 'status', '--memory', ...args], { env: LONG_TIMEOUTS });
    await program.exited;
    return program;
  };
  const readParts = async (): Promise<Map<string, { bytes?: number; limit_bytes?: number }>> => {
    const { parts } = JSON.parse((await status('-w', 'json')).output) as { parts: { name: string }[] };
    return new Map(parts.map(({ name, ...usage }) => [name, usage]));
  };
  await using leaderClient = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
  const write = async (): Promise<void> => {
    for (let i = 0; i < 20; i++) await leaderClient.put(`key ${i}`, new Uint8Array(100_000));
  };

  await write();
  // A member that responds to a linearizable read has applied every write. The leader learns of that before it applies
  // the next entries.
  for (const address of cluster.endpoints) {
    await using reader = createClient({ endpoints: [address], requestTimeoutMs: 60_000 });
    await reader.get('key 0');
  }
  for (let i = 0; i < 5; i++) await leaderClient.put('small', 'value');
  const parts = await readParts();
  const limits = [...parts].flatMap(([name, { limit_bytes: limit }]) => (limit === undefined ? [] : [`${name} ${limit / MIB}`]));
  assert.deepEqual(limits, [
    'process 192',
    'heads 4',
    'log 6',
    'proposals 48',
    'peers 32',
    'requests 24',
    'lists 24',
    'calls 24',
    'events 12',
    'answers 2048',
    'engine 48',
  ]);
  assert.ok((parts.get('engine/memtables')?.bytes ?? 0) >= 2_000_000);
  assert.ok((parts.get('log')?.bytes ?? 0) < 1_000_000);

  await cluster.kill((leaderIndex + 1) % 3);
  await write();
  assert.ok(((await readParts()).get('log')?.bytes ?? 0) >= 2_000_000);
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  assert.match(metrics, /^distrokv_memory_part_bytes\{part="log"\} 2\d{6}$/m);
  assert.match(metrics, /^distrokv_memory_part_limit_bytes\{part="log"\} 6291456$/m);
  assert.match((await status('-w', 'table')).output, /^\| log +\| +(1\.9|2\.\d) of 6 +\|$/m);
  assert.match((await status()).output, new RegExp(`^${endpoint}, log, 2\\d{6}, 6291456$`, 'm'));
});

/**
 * Opens a connection that never reads a response body, because its flow-control window is zero. The returned function
 * sends the request and resolves with whether the response headers arrived.
 */
function stalledReader(t: TestContext, endpoint: string, method: 'Range' | 'Txn', request: Uint8Array): () => Promise<boolean> {
  const session = http2.connect(`http://${endpoint}`, { settings: { initialWindowSize: 0 } });
  t.after(() => session.destroy());
  session.on('error', () => {});
  return () => {
    const headers = { ':method': 'POST', ':path': `/etcdserverpb.KV/${method}`, 'content-type': 'application/grpc', te: 'trailers' };
    const stream = session.request(headers).on('error', () => {});
    stream.end(Uint8Array.of(0, 0, 0, 0, request.length, ...request));
    return once(stream, 'response').then(
      () => true,
      () => false,
    );
  };
}

test('the unread responses of writes are reported, and get no call refused', async (t) => {
  await using cluster = await TestCluster.start(1, ['--memory-limit=128MiB']);
  const [endpoint = ''] = cluster.endpoints;
  const options = { endpoints: [endpoint], requestTimeoutMs: 60_000 };
  await using client = createClient(options);
  await client.put('k', new Uint8Array(MIB));
  const success: pb.RequestOp[] = [
    { request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8('other') }) } },
    { request: { case: 'requestRange', value: GET } },
  ];
  const isAccepted = stalledReader(t, endpoint, 'Txn', pb.TxnRequest.encode(pb.TxnRequest.create({ success })));
  let accepted = 0;
  while (accepted < 64 && (await isAccepted())) accepted++;
  assert.equal(accepted, 64, 'they are twice the memory that the limit leaves to all parts');
  const { parts } = await memoryOf(endpoint, options);
  assert.equal(Math.floor((parts.find(({ name }) => name === 'answers')?.bytes ?? 0) / MIB), 64);
  assert.equal((await client.get('k')).count, 1, 'other connections are served');
});

test('concurrent reads of a large value go through admission control, and a stalled client does not block others', async (t) => {
  await using cluster = await TestCluster.start(1, ['--memory-limit=128MiB']);
  const [endpoint = ''] = cluster.endpoints;
  const options = { endpoints: [endpoint], requestTimeoutMs: 60_000 };
  await using client = createClient(options);
  await client.put('k', new Uint8Array(900_000));
  await Promise.race(Array.from({ length: 100 }, stalledReader(t, endpoint, 'Range', pb.RangeRequest.encode(GET))));
  const responses = await Promise.all(Array.from({ length: 100 }, () => client.get('k')));
  assert.ok(responses.every(({ kvs }) => kvs[0]?.value.length === 900_000));
  const { parts } = await memoryOf(endpoint, options);
  const unread = (parts.find(({ name }) => name === 'answers')?.bytes ?? 0) / MIB;
  assert.ok(unread > 0 && unread < 24, `${unread} MiB of unread responses`);
});
