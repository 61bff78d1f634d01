// Tests responses that their client reads late, on a complete member in simulated time. Those of writes are kept outside the
// memory of reads. Those of the legacy API's gets are bounded in memory.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { EMPTY, fromUtf8, utf8 } from '@distrokv/base';
import { type Method, kvservice, type mvccpb, etcdserverpb as pb, usage } from '@distrokv/proto';
import { LEAST_MEMORY_BYTES, budgetOf } from '../common/config/memory-budget.ts';
import { Members } from '../test-support/members.ts';
import { isSampled, slowTest } from '../test-support/tier.ts';

const { compact, deleteRange, put, txn } = pb.KV.methods;
/** It exceeds a client's flow-control window, so that most of an unread response stays in the member. */
const VALUE_BYTES = 1 << 20;

type Operation = NonNullable<pb.RequestOp['request']>;
type Response = pb.PutResponse | pb.DeleteRangeResponse | pb.RangeResponse | pb.TxnResponse;

const rangeOf = (key: Uint8Array) => ({ key, rangeEnd: Uint8Array.of(...key, 0) });
/** The operations that return a value. */
const OPERATIONS: Record<string, (key: Uint8Array) => Operation> = {
  put: (key) => ({ case: 'requestPut', value: pb.PutRequest.create({ key, prevKv: true }) }),
  delete: (key) => ({ case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key, prevKv: true }) }),
  'range delete': (key) => ({ case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ ...rangeOf(key), prevKv: true }) }),
  get: (key) => ({ case: 'requestRange', value: pb.RangeRequest.create({ key }) }),
  list: (key) => ({ case: 'requestRange', value: pb.RangeRequest.create(rangeOf(key)) }),
};
const OTHER_PUT: Operation = { case: 'requestPut', value: pb.PutRequest.create({ key: utf8('other') }) };
const FILLER = utf8('filler');
const FILLER_GET: Operation = { case: 'requestRange', value: pb.RangeRequest.create({ key: FILLER }) };
const txnOf = (...operations: Operation[]) => pb.TxnRequest.create({ success: operations.map((request) => ({ request })) });

/** The ways to send one in a write. */
const FORMS: Record<string, (operation: Operation) => Request | undefined> = {
  'by itself': ({ case: kind, value }) => (kind === 'requestRange' ? undefined : [kind === 'requestPut' ? put : deleteRange, value]),
  'before a put': (operation) => [txn, txnOf(operation, OTHER_PUT)],
  'after large gets': (operation) => [txn, txnOf(...Array.from({ length: 5 }, () => FILLER_GET), operation, OTHER_PUT)],
  'nested after a put': (operation) => [txn, txnOf(OTHER_PUT, { case: 'requestTxn', value: txnOf(operation) })],
};

function pairsIn(response: Response): readonly mvccpb.KeyValue[] {
  if ('responses' in response) return response.responses.flatMap((op) => (op.response ? pairsIn(op.response.value) : []));
  if ('prevKvs' in response) return response.prevKvs;
  return 'kvs' in response ? response.kvs : response.prevKv ? [response.prevKv] : [];
}

type Request = [method: unknown, request: unknown];

/** Makes a call for each of several large values, and reads the responses late. After writes, the keys are compacted away by then. */
async function readLate<R>(
  t: TestContext,
  requestFor: (key: Uint8Array) => Request,
  valuesIn: (response: R) => Uint8Array[],
  isWrite: boolean,
): Promise<void> {
  const members = new Members(1);
  t.after(() => members.world.close());
  const memoryLimitBytes = LEAST_MEMORY_BYTES;
  const server = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380', { memoryLimitBytes }));
  await members.waitFor(server.ready);
  const channel = members.channel('n1');
  t.after(() => channel.close());
  const call = <Q, R>(method: Method<Q, R, 'unary'>, fields: Partial<Q>): Promise<R> =>
    members.waitFor(channel.unary(method, method.request.create(fields)));
  const keys = Array.from({ length: isWrite ? 12 : 24 }, (_, i) => utf8(`large/${i}`));
  const valueOf = (i: number): Uint8Array => new Uint8Array(VALUE_BYTES).fill(i);
  for (const [i, key] of keys.entries()) await call(put, { key, value: valueOf(i) });
  await call(put, { key: FILLER, value: new Uint8Array(VALUE_BYTES / 4) });

  // A call that is made as a stream grants credit only when it is read.
  const streams = keys.map((key) => {
    const [method, request] = requestFor(key) as [Method<unknown, R, 'server-stream'>, unknown];
    const stream = channel.stream({ ...method, kind: 'server-stream' }, {});
    stream.send(request);
    stream.finish();
    return stream;
  });
  await members.time.advance(1000);
  if (isWrite) {
    const { header } = await call(deleteRange, { key: utf8('large/'), rangeEnd: utf8('large0') });
    assert.ok((header?.revision ?? 0) >= 2 + 2 * keys.length, 'the writes have not waited');
    await call(compact, { revision: header?.revision ?? 0 });
    await members.time.advance(1000);
  }
  const { parts } = await call(usage.Usage.methods.memory, {});
  const bytesOf = (name: string): number => parts.find((part) => part.name === name)?.bytes ?? NaN;
  assert.ok(
    bytesOf('answers') > 0 && (isWrite || bytesOf('answers') < budgetOf(memoryLimitBytes).readBytes),
    `${bytesOf('answers')} bytes are unsent`,
  );
  assert.equal(bytesOf('lists') === 0, isWrite, `${bytesOf('lists')} bytes count toward reads`);

  const read = streams.map(async (stream, i) => {
    const values: Uint8Array[] = [];
    for await (const response of stream.responses) values.push(...valuesIn(response));
    return values.length === 1 && Buffer.compare(values[0] ?? EMPTY, valueOf(i)) === 0;
  });
  assert.deepEqual(new Set(await members.waitFor(Promise.all(read))), new Set([true]));
}

for (const [i, [name, operationOn]] of Object.entries(OPERATIONS).entries())
  for (const [j, [form, callOf]] of Object.entries(FORMS).entries()) {
    if ((isSampled && i + j > 0) || callOf(operationOn(EMPTY)) === undefined) continue;
    test(`the large values that a ${name} returns ${form} are built at once, and count toward no share`, (t) =>
      readLate(
        t,
        (key) => callOf(operationOn(key)) as Request,
        (response: Response) => pairsIn(response).flatMap(({ key, value }) => (Buffer.compare(key, FILLER) === 0 ? [] : [value])),
        true,
      ));
  }

slowTest('the large values of the legacy API are read when the client is ready for them', (t) =>
  readLate(
    t,
    (key) => [kvservice.KVService.methods.get, { key: fromUtf8(key) }],
    ({ value }: kvservice.GetResponse) => [value],
    false,
  ),
);
