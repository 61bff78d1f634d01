// Tests a length that is computed without encoding.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb } from '@distrokv/proto';
import { headerOnlyLength } from './encode-range.ts';

test('the length of a response with only a header is that of its encoding', () => {
  const ids = Array.from({ length: 64 }, (_, bits) => [1n << BigInt(bits), (2n << BigInt(bits)) - 1n]).flat();
  for (const [i, clusterId] of [0n, ...ids].entries()) {
    const header = { clusterId, memberId: ids.at(-i) ?? 0n, revision: 2 ** (i % 50), raftTerm: i };
    assert.equal(headerOnlyLength(header), pb.PutResponse.encode({ header, prevKv: undefined }).length);
  }
});
