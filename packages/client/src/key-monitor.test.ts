// The request pattern of the key monitor. Its effect on locks, slots and jobs is tested in
// distrokv/src/typed-api/coordination.test.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb, mvccpb } from '@distrokv/proto';
import { Simulation } from './test-support/simulation.ts';

/** A server on which every key was created at revision 5, except for those in `deleted`. */
async function setUp(maxTxnOps: number) {
  const sim = new Simulation();
  const server = { deleted: new Set<string>(), batches: [] as number[], isDown: false };
  const txn = ({ success }: pb.TxnRequest): pb.TxnResponse => {
    server.batches.push(success.length);
    if (server.isDown) throw new GrpcError('unavailable', 'etcdserver: no leader');
    if (success.length > maxTxnOps) throw new GrpcError('invalid-argument', 'etcdserver: too many operations in txn request');
    const responses = success.map(({ request }): pb.ResponseOp => {
      assert.equal(request?.case, 'requestRange');
      const { key } = request.value;
      const kvs = server.deleted.has(fromUtf8(key)) ? [] : [mvccpb.KeyValue.create({ key, createRevision: 5 })];
      return { response: { case: 'responseRange', value: pb.RangeResponse.create({ kvs }) } };
    });
    return pb.TxnResponse.create({ succeeded: true, responses });
  };
  return { sim, server, client: sim.connect([await sim.serve('first', { kv: { txn } })]) };
}

test('keys are read in batches once a second, and not at all after monitoring has stopped', async () => {
  const { sim, server, client } = await setUp(128);
  const monitors = Array.from({ length: 300 }, (_, i) => client.monitorKey(`k${i}`, 5, () => assert.fail('nothing was deleted')));
  await sim.time.advance(1500);
  for (const monitor of monitors) monitor[Symbol.dispose]();
  await sim.time.advance(10_000);
  assert.deepEqual(server.batches, [128, 128, 44]);
  await client.close();
});

test('a deleted or recreated key is reported once, also after an outage and with a low --max-txn-ops', async () => {
  const { sim, server, client } = await setUp(4);
  const reported: string[] = [];
  for (let i = 0; i < 10; i++) client.monitorKey(`k${i}`, i === 2 ? 4 : 5, () => reported.push(`k${i}`));
  server.deleted.add('k7');
  server.isDown = true;
  await sim.time.advance(3500);
  assert.equal(reported.length, 0);
  server.isDown = false;
  await sim.time.advance(10_000);
  assert.deepEqual(reported.sort(), ['k2', 'k7']);
  await client.close();
});
