// With several endpoints, a numbered write gives up on a member that ignores a PING. On a slow link, that PING waits behind
// the write itself, so the client must tell a member that is reading from one that hangs. Time is simulated.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Pool } from './pool.ts';
import { Simulation } from './test-support/simulation.ts';

const BYTES_PER_SECOND = 125_000;
const HOSTS = ['first', 'second', 'third'];
const OPTIONS = { timeoutMs: 60_000 };

async function start(t: TestContext) {
  const sim = new Simulation();
  const kv = { put: () => pb.PutResponse.create(), range: () => pb.RangeResponse.create(), txn: () => pb.TxnResponse.create() };
  const endpoints = await Promise.all(HOSTS.map((host) => sim.serve(host, { kv })));
  for (const host of HOSTS) sim.slowUplink(host, BYTES_PER_SECOND);
  const pool = new Pool({ endpoints, env: sim.env('client') });
  t.after(() => pool.close());
  pool.useNumbers();
  const put = (bytes: number) =>
    pool.call(pb.KV.methods.put, pb.PutRequest.create({ key: utf8('k'), value: new Uint8Array(bytes) }), 'numbered-write', OPTIONS);
  const get = () => pool.call(pb.KV.methods.range, pb.RangeRequest.create({ key: utf8('k') }), 'read', OPTIONS);
  assert.equal((await sim.run(put(1))).error, undefined);
  return { sim, put, get };
}

for (const [writes, bytes, reads] of [
  [1, 1_400_000, 0],
  [1, 1_400_000, 5],
  [5, 500_000, 0],
  [40, 40_000, 5],
] as const)
  test(`${writes} writes of ${bytes} bytes cross a slow link at their first attempt, beside ${reads} reads`, async (t) => {
    const { sim, put, get } = await start(t);
    const later = Array.from({ length: reads }, (_, i) => sim.time.timers.sleep(330 * i).then(get));
    const { error, elapsedMs } = await sim.run(Promise.all([...Array.from({ length: writes }, () => put(bytes)), ...later]));
    assert.equal(error, undefined);
    assert.ok(elapsedMs < (1200 * writes * bytes) / BYTES_PER_SECOND, `${elapsedMs} ms`);
  });

test('a write gives up on a member that freezes during its upload', async (t) => {
  const { sim, put } = await start(t);
  const write = put(1_400_000);
  await sim.time.advance(4000);
  sim.freeze('first');
  const { error, elapsedMs } = await sim.run(write);
  assert.match(String(error), /stopped responding/);
  // The next PING may have to wait for five seconds, because servers limit their rate.
  assert.ok(elapsedMs < 7500, `${elapsedMs} ms`);
});
