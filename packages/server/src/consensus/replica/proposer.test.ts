// Tests the stages that every proposal passes, on complete members in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, type Method, keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { MixedCluster } from '../../test-support/mixed-cluster.ts';
import { slowTest } from '../../test-support/tier.ts';

const { put, range, txn } = pb.KV.methods;
const { write, expiries } = keyspb.Keys.methods;
const [SESSION, PERMANENT, MISSING] = [utf8('session'), utf8('permanent'), utf8('missing')];
const SETTINGS = { heartbeatMs: 500, electionMs: 2500 };
const TTL_MS = 60_000;
const NO_SPACE = /database space exceeded/;

async function start() {
  const cluster = await MixedCluster.start(1, { n1: SETTINGS, held: { ...SETTINGS, holdsFeatureLevel: true } });
  const call = <Q, A>(method: Method<Q, A, 'unary'>, fields: Partial<Q>, member = 'n1'): Promise<A> =>
    cluster.call(member, method, method.request.create(fields));
  await call(write, { changes: [keyspb.KeyChange.create({ key: SESSION, value: utf8('old'), ttlMs: TTL_MS })] });
  await call(put, { key: PERMANENT });
  const remainingMs = async (): Promise<number> => (await call(expiries, { keys: [SESSION] }, 'held')).expiries[0]?.remainingMs ?? 0;
  return { cluster, call, remainingMs };
}

const only = (request: pb.RequestOp['request']): pb.TxnRequest => pb.TxnRequest.create({ success: [{ request }] });

test('under a NOSPACE alarm a touch moves a deadline, but adds no data and respects a held feature level', async () => {
  const { cluster, call, remainingMs } = await start();
  const touch = (key: Uint8Array): keyspb.KeyChange =>
    keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.TOUCH, key, ttlMs: 10 * TTL_MS });
  await call(pb.Maintenance.methods.alarm, { action: pb.AlarmAction.ACTIVATE, alarm: pb.AlarmType.NOSPACE, memberID: 1n });
  await assert.rejects(call(write, { changes: [touch(SESSION)] }, 'held'), NO_SPACE);
  await assert.rejects(call(write, { changes: [touch(SESSION), touch(PERMANENT)] }), NO_SPACE);
  await assert.rejects(call(write, { changes: [touch(SESSION), keyspb.KeyChange.create({ key: MISSING })] }), NO_SPACE);
  assert.ok((await remainingMs()) < 2 * TTL_MS);
  const { results } = await call(write, { changes: [touch(SESSION), touch(MISSING)] });
  assert.deepEqual([results[0]?.found, results[1]?.found], [true, false]);
  assert.ok((await remainingMs()) > 9 * TTL_MS);
  await cluster.stop();
});

slowTest('a put with the lease that a key with its own expiry reports keeps that expiry, in every kind of request', async () => {
  const { cluster, call, remainingMs } = await start();
  const putBack = (value: string, key = SESSION): pb.PutRequest =>
    pb.PutRequest.create({ key, value: utf8(value), lease: KEY_EXPIRY_LEASE, prevKv: true });
  const inTxn = (value: string): pb.TxnRequest => only({ case: 'requestPut', value: putBack(value) });
  const describe = ({ responses: [op] }: pb.TxnResponse): string => {
    if (op?.response?.case === 'responseTxn') return `nested ${describe(op.response.value)}`;
    return op?.response?.case === 'responsePut' && op.response.value.prevKv ? fromUtf8(op.response.value.prevKv.value) : '';
  };
  const { header, prevKv } = await call(put, putBack('a'));
  assert.deepEqual([header?.revision, prevKv?.version], [4, 1]);
  assert.equal(describe(await call(txn, inTxn('b'))), 'a');
  assert.equal(describe(await call(txn, only({ case: 'requestTxn', value: inTxn('c') }))), 'nested b');
  assert.equal(describe(await call(write, { txn: inTxn('d') })), 'c');
  assert.ok((await remainingMs()) > 0);
  for (const key of [PERMANENT, MISSING]) await assert.rejects(call(put, putBack('e', key)), /requested lease not found/);

  // This request decodes, but its rewritten form would not.
  let deepest = inTxn('f');
  for (let depth = 0; depth < 48; depth++) deepest = only({ case: 'requestTxn', value: deepest });
  pb.TxnRequest.decode(pb.TxnRequest.encode(deepest));
  await assert.rejects(call(txn, deepest), { code: 'internal' });

  await cluster.advance(TTL_MS + 5000);
  assert.equal((await call(range, { key: SESSION }, 'held')).count, 0);
  await cluster.stop();
});
