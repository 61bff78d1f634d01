// What a failed write says about its effect. Time is simulated.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError, type StatusName } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ClientError } from './errors.ts';
import { type CallKind, toClientError } from './outcome.ts';
import { Simulation } from './test-support/simulation.ts';

test('a write has had no effect only if it was never sent, or was answered in place of being executed', () => {
  const cases: readonly (readonly [StatusName, string, expected: string, CallKind?])[] = [
    ['unavailable', 'etcdserver: no leader', 'refused false'],
    ['resource-exhausted', 'etcdserver: quota exceeded: prefix "request timed out"', 'refused false'],
    ['resource-exhausted', 'etcdserver: mvcc: database space exceeded', 'refused false'],
    ['resource-exhausted', 'etcdserver: mvcc: database space exceeded', 'refused true', 'etcd-write'],
    ['resource-exhausted', 'grpc: received message larger than max (9 vs. 8)', 'refused false'],
    ['resource-exhausted', 'response exceeds the size limit of 8 bytes', 'refused true'],
    ['resource-exhausted', 'the stream was reset with ENHANCE_YOUR_CALM', 'refused true'],
    ['data-loss', 'a data file of the store is corrupt', 'refused true'],
    ['unimplemented', 'unknown service distrokv.Keys', 'refused false'],
    ['unknown', 'raft proposal dropped', 'refused false'],
    ['unknown', 'upstream request failed', 'unknown-outcome true'],
    ['internal', 'the stream was reset with INTERNAL_ERROR', 'unknown-outcome true'],
    ['unavailable', 'etcdserver: request timed out', 'unknown-outcome true'],
    ['failed-precondition', 'etcdserver: write number already used', 'unknown-outcome true'],
  ];
  for (const [status, message, expected, kind = 'write'] of cases) {
    const attempt = { endpoint: 'a:1', timeoutMs: 1, aborted: false };
    const { code, maybeApplied } = toClientError(new GrpcError(status, message), { ...attempt, kind });
    assert.equal(`${code} ${maybeApplied}`, expected, message);
    assert.equal(toClientError(new GrpcError(status, message), { ...attempt, kind: 'read' }).maybeApplied, false);
    assert.equal(toClientError(new GrpcError(status, message, { neverSent: true }), { ...attempt, kind }).maybeApplied, false);
  }
});

test('a write that is in flight when the client closes may have been applied', async () => {
  const sim = new Simulation();
  const client = sim.connect([await sim.serve('a', { kv: { put: () => new Promise(() => undefined) } })]);
  const sent = sim.run(client.put('a', '1').catch((error: ClientError) => [error.code, error.maybeApplied]));
  await sim.time.timers.sleep(100);
  await client.close();
  assert.deepEqual((await sent).value, ['closed', true]);
  await assert.rejects(client.put('a', '2'), { code: 'closed', maybeApplied: false });
});

test('the only endpoint gets a new connection if its idle one has died silently', async () => {
  const sim = new Simulation();
  const client = sim.connect([await sim.serve('a', { kv: { put: () => pb.PutResponse.create() } })]);
  await sim.run(client.put('a', '1'));
  await sim.time.advance(6000);
  sim.silenceConnections();
  const { error, elapsedMs } = await sim.run(client.put('a', '2'));
  assert.deepEqual([error, elapsedMs < 2000, sim.dialed], [undefined, true, ['a', 'a']]);
  await client.close();
});
