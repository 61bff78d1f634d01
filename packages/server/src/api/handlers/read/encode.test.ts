// Tests that a response encoded in steps has the same bytes as one encoded at once, and that every step is short.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { revision } from '@distrokv/base';
import { Encoded } from '@distrokv/grpc';
import type { Steps } from '@distrokv/mvcc';
import { type MessageType, etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { encodeDeleteRange, encodeLeaseList, encodeTxn, isLargeTxn } from './encode.ts';
import { encodeRange, encodedRangeLength } from './encode-range.ts';

const header = pb.ResponseHeader.create({ clusterId: 1n, memberId: 2n, revision: 3, raftTerm: 4 });

function pairs(count: number, valueBytes: number): mvccpb.KeyValue[] {
  const value = Buffer.alloc(valueBytes, 'v');
  const at = revision(7);
  return Array.from({ length: count }, (_, i) => ({
    key: Buffer.from(`k${i}`),
    value,
    createRevision: at,
    modRevision: at,
    version: i + 1,
    lease: BigInt(i % 3),
  }));
}

/** Returns the message bytes that a client would receive. */
function wireBytes<T>(type: MessageType<T>, response: T | Encoded): Buffer {
  if (!(response instanceof Encoded)) return Buffer.from(type.encode(response));
  const bytes = Buffer.from(response.bytes);
  assert.deepEqual([bytes[0], bytes.readUInt32BE(1)], [0, bytes.length - 5]);
  return bytes.subarray(5);
}

/** Returns the result and the number of steps. */
function run<T>(steps: Steps<T>): { readonly result: T; readonly count: number } {
  for (let count = 1; ; count++) {
    const step = steps.next();
    if (step.done === true) return { result: step.value, count };
  }
}

test('a range of any size encodes to the same bytes in steps as at once', () => {
  for (const [count, valueBytes] of [
    [0, 0],
    [1, 10],
    [4096, 0],
    [4097, 0],
    [5120, 3],
    [10_000, 100],
    [3, 3 << 20],
    [700, 9_000],
  ] as const) {
    const response = pb.RangeResponse.create({ header, kvs: pairs(count, valueBytes), more: count % 2 === 1, count });
    const { result } = run(encodeRange(response));
    assert.ok(wireBytes(pb.RangeResponse, result).equals(pb.RangeResponse.encode(response)), `${count} pairs of ${valueBytes} bytes`);
    assert.equal(encodedRangeLength(response), result.message.length);
  }
});

test('a delete and a nested transaction encode to the same bytes in steps as at once', () => {
  const range = pb.RangeResponse.create({ header, kvs: pairs(5000, 10), count: 5000 });
  const deletion = pb.DeleteRangeResponse.create({ header, deleted: 9000, prevKvs: pairs(9000, 1) });
  const put: pb.ResponseOp = { response: { case: 'responsePut', value: pb.PutResponse.create({ header, prevKv: pairs(1, 3)[0] }) } };
  const short = pb.TxnResponse.create({ header, succeeded: true, responses: [put, { response: undefined }, put] });
  const nested = pb.TxnResponse.create({
    responses: [{ response: { case: 'responseDeleteRange', value: deletion } }, { response: { case: 'responseTxn', value: short } }, put],
  });
  const long = pb.TxnResponse.create({
    header,
    responses: [put, { response: { case: 'responseRange', value: range } }, { response: { case: 'responseTxn', value: nested } }],
  });
  assert.deepEqual([short, nested, long].map(isLargeTxn), [false, true, true]);
  for (const txn of [short, nested, long]) {
    const { result, count } = run(encodeTxn(txn));
    assert.ok(wireBytes(pb.TxnResponse, result).equals(pb.TxnResponse.encode(txn)));
    assert.ok(!isLargeTxn(txn) || count > 2 * Math.floor(9000 / 512));
  }
  const { result } = run(encodeDeleteRange(deletion));
  assert.ok(wireBytes(pb.DeleteRangeResponse, result).equals(pb.DeleteRangeResponse.encode(deletion)));
});

test('a transaction counts as large by the total of its responses', () => {
  const range = (count: number, valueBytes: number): pb.ResponseOp => ({
    response: { case: 'responseRange', value: pb.RangeResponse.create({ kvs: pairs(count, valueBytes) }) },
  });
  const put: pb.ResponseOp = { response: { case: 'responsePut', value: pb.PutResponse.create({ prevKv: pairs(1, 1 << 20)[0] }) } };
  const txn = (...responses: pb.ResponseOp[]): pb.TxnResponse => pb.TxnResponse.create({ responses });
  assert.deepEqual([txn(range(4000, 1)), txn(put, put, put), txn(range(2000, 1), range(2000, 1))].map(isLargeTxn), [false, false, false]);
  const nested: pb.ResponseOp = { response: { case: 'responseTxn', value: txn(range(2000, 1)) } };
  for (const long of [txn(range(3000, 1), range(3000, 1)), txn(put, put, put, put), txn(nested, nested, nested)]) {
    assert.ok(isLargeTxn(long));
    const { result, count } = run(encodeTxn(long));
    assert.ok(wireBytes(pb.TxnResponse, result).equals(pb.TxnResponse.encode(long)));
    // Each response is encoded in a step of its own, and copied in further steps.
    assert.ok(count > 2 * long.responses.length);
  }
});

test('a lease list encodes to the same bytes in steps as at once', () => {
  for (const count of [0, 1, 4096, 4097, 4608, 100_000]) {
    const ids = Array.from({ length: count }, (_, i) => BigInt(i) - 7n);
    const { result } = run(encodeLeaseList(header, ids));
    const expected = pb.LeaseLeasesResponse.encode({ header, leases: ids.map((id) => ({ id })) });
    assert.ok(wireBytes(pb.LeaseLeasesResponse, result).equals(expected), `${count} leases`);
  }
});

test('a step encodes at most 512 items, or 1 MiB plus one value', () => {
  const stepsOf = (steps: Steps<pb.RangeResponse | Encoded>): number => run(steps).count;
  const range = (count: number, valueBytes: number): Steps<pb.RangeResponse | Encoded> =>
    encodeRange(pb.RangeResponse.create({ header, kvs: pairs(count, valueBytes), count }));
  // The pairs are measured in one pass and written in another.
  assert.ok(stepsOf(range(100_000, 1)) >= 2 * Math.floor(100_000 / 512));
  assert.ok(stepsOf(range(40, 1 << 19)) >= 20);
  // Each part is encoded in a step, and copied in another.
  assert.ok(
    run(
      encodeLeaseList(
        header,
        Array.from({ length: 100_000 }, (_, i) => BigInt(i)),
      ),
    ).count >=
      2 * Math.floor(100_000 / 512),
  );
});
