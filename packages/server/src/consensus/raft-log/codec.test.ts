import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { clusterId, hex, logIndex, memberId, seededRandom, term, utf8 } from '@distrokv/base';
import { RECORD_HEADER_BYTES } from '@distrokv/log-file';
import type { Entry } from '@distrokv/raft';
import { ServerError } from '../../common/errors.ts';
import { type Batch, decodeRecord, encodeBatch, encodeHeader } from './codec.ts';

const page = readFileSync(new URL('../../../src/consensus/raft-log/FORMAT.md', import.meta.url), 'utf8');
const example = page.slice(page.indexOf('```hex') + 6, page.lastIndexOf('```')).replace(/\s+/g, '');
const payloadOf = (record: Uint8Array): Uint8Array => record.subarray(RECORD_HEADER_BYTES);
const payloadOfBatch = (batch: Batch): Uint8Array => {
  const { first, rest, byteLength } = encodeBatch(batch);
  const record = Buffer.concat([first, ...rest]);
  assert.equal(record.length, byteLength);
  return payloadOf(record);
};
const hardState = { term: term(5), vote: memberId(3n), commit: logIndex(6) };

test('a batch is encoded as documented in FORMAT.md, and round-trips', () => {
  const entries: Entry[] = [{ index: logIndex(7), term: term(5), kind: 'command', data: Buffer.from('hi') }];
  const payload = payloadOfBatch({ hardState, entries });
  assert.equal(hex(payload), example);
  assert.deepEqual(decodeRecord(payload, 'here'), { kind: 'batch', hardState, entries });
});

test('large entry data is not copied, at any position in the batch, and round-trips', () => {
  const data = [70_000, 5, 70_001, 70_002, 6].map((length, i) => Buffer.alloc(length, i));
  for (let from = 0; from < data.length; from++) {
    const entries = data.slice(from).map((each, i): Entry => ({ index: logIndex(i + 1), term: term(1), kind: 'command', data: each }));
    const { rest } = encodeBatch({ hardState, entries });
    for (const { data: each } of entries) assert.equal(rest.includes(each), each.length > 6);
    assert.deepEqual(decodeRecord(payloadOfBatch({ hardState, entries }), 'here'), { kind: 'batch', hardState, entries });
  }
});

test('a segment header round-trips', () => {
  const header = {
    clusterId: clusterId(1n << 63n),
    memberId: memberId(2n),
    previousIndex: logIndex(300),
    previousTerm: term(4),
    hardState,
  };
  assert.deepEqual(decodeRecord(payloadOf(encodeHeader(header)), 'here'), { kind: 'header', ...header });
});

test('a corrupted payload either decodes or is rejected with a ServerError', () => {
  const entries = [1, 2, 3].map((i): Entry => ({ index: logIndex(i), term: term(1), kind: 'command', data: utf8('x'.repeat(i * 50)) }));
  const payload = payloadOfBatch({ hardState, entries });
  const random = seededRandom(1);
  for (let i = 0; i < 20_000; i++) {
    const bytes = Uint8Array.from(payload.subarray(0, random.chance(0.2) ? random.below(payload.length) : payload.length));
    for (let n = random.below(4); n >= 0; n--) bytes[random.below(bytes.length)] = random.below(256);
    try {
      decodeRecord(bytes, 'here');
    } catch (error) {
      assert.ok(error instanceof ServerError, String(error));
    }
  }
});
