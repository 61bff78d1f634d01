// Fuzzes message framing, protobuf decoding and header parsing. Valid messages must survive any fragmentation, and
// invalid input may fail only with a GrpcError.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { concatBytes, hex, type Random, seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { GrpcError } from './status.ts';
import { MessageBuffer, decodeRequest, frame } from './wire/framing.ts';
import { percentDecode, percentEncode, statusOf } from './wire/trailers.ts';
import { parseTimeout } from './wire/timeout.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const SCALE = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const INPUTS = (isSampled ? 5000 : 25_000) * SCALE;
const MAX_BYTES = 4000;

function splitRandomly(random: Random, bytes: Uint8Array): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = random.chance(0.3) ? 1 : random.between(1, 1 + random.below(bytes.length));
    chunks.push(bytes.subarray(at, at + length));
    at += length;
  }
  return chunks;
}

function messages(buffer: MessageBuffer, chunks: readonly Uint8Array[]): Uint8Array[] {
  const out: Uint8Array[] = [];
  for (const chunk of chunks) {
    buffer.push(chunk);
    for (let message = buffer.next(); message !== undefined; message = buffer.next()) out.push(message.slice());
  }
  return out;
}

function randomRequest(random: Random): pb.PutRequest {
  const large = random.chance(0.02);
  return pb.PutRequest.create({
    key: random.bytes(random.below(large ? 1000 : 20)),
    value: random.bytes(random.below(large ? 3000 : 60)),
    lease: BigInt(random.uint32()),
    prevKv: random.chance(0.5),
  });
}

test('messages are reassembled from any fragmentation', () => {
  for (let n = 0; n < INPUTS / 5; n++) {
    const random = seededRandom(SEED * 1_000_003 + n);
    const sent = Array.from({ length: random.between(1, 5) }, () => randomRequest(random));
    const compressed = random.chance(0.1);
    const bytes = concatBytes(
      sent.map((request) => {
        if (!compressed) return frame(pb.PutRequest, request);
        const body = gzipSync(pb.PutRequest.encode(request));
        return concatBytes([Uint8Array.of(1, 0, 0, body.length >> 8, body.length & 255), body]);
      }),
    );
    const buffer = new MessageBuffer(MAX_BYTES * 2, { compression: compressed ? 'gzip' : 'identity' });
    const decoded = messages(buffer, splitRandomly(random, bytes)).map((message) => pb.PutRequest.decode(message, true));
    assert.deepEqual(decoded, sent, `input ${n} of seed ${SEED}`);
    assert.equal(buffer.hasPartialMessage, false);
  }
});

test('large messages and those after them are reassembled, even when the reader lags', () => {
  for (let n = 0; n < 200; n++) {
    const random = seededRandom(SEED * 7919 + n);
    const sizes = [random.below(200), 60_000 + random.below(300_000), random.below(200), 65_536, 70_000, 90_000, 70_000];
    const sent = sizes.map((size) => pb.PutRequest.create({ value: new Uint8Array(size).fill(n + size) }));
    const bytes = concatBytes(sent.map((request) => frame(pb.PutRequest, request)));
    const chunks: Uint8Array[] = [];
    for (let at = 0; at < bytes.length;) {
      const length = random.between(1, 40_000);
      chunks.push(bytes.slice(at, at + length));
      at += length;
    }
    const buffer = new MessageBuffer(1 << 20, { compression: 'identity' });
    const decoded: pb.PutRequest[] = [];
    const readsEagerly = random.chance(0.5);
    for (const chunk of chunks) {
      buffer.push(chunk);
      chunk.fill(0xee); // The buffer must not keep a reference to the chunk.
      while (buffer.hasMessage && (readsEagerly || random.chance(0.1)))
        decoded.push(pb.PutRequest.decode(buffer.next() as Uint8Array, true));
    }
    while (buffer.hasMessage) decoded.push(pb.PutRequest.decode(buffer.next() as Uint8Array, true));
    assert.deepEqual(decoded, sent, `input ${n} of seed ${SEED}`);
  }
});

test('mutated input yields messages or a GrpcError', () => {
  let rejected = 0;
  for (let n = 0; n < INPUTS; n++) {
    const random = seededRandom(SEED * 2_000_003 + n);
    const bytes = concatBytes(Array.from({ length: random.between(1, 3) }, () => frame(pb.PutRequest, randomRequest(random)))).slice();
    for (let i = random.between(1, 4); i > 0; i--) bytes[random.below(bytes.length)] = random.below(256);
    const input = random.chance(0.3) ? bytes.subarray(0, random.below(bytes.length)) : bytes;
    const buffer = new MessageBuffer(MAX_BYTES, { compression: random.chance(0.5) ? 'gzip' : 'identity' });
    try {
      for (const message of messages(buffer, splitRandomly(random, input))) decodeRequest(pb.PutRequest, message);
      assert.ok(buffer.bytes <= input.length);
    } catch (error) {
      rejected++;
      assert.ok(error instanceof GrpcError, `input ${n} of seed ${SEED}: ${hex(input)}: ${String(error)}`);
    }
  }
  assert.ok(rejected > INPUTS / 20 && rejected < INPUTS, `${rejected} of ${INPUTS} inputs were rejected`);
});

test('header parsers handle arbitrary input without throwing', () => {
  for (let n = 0; n < INPUTS; n++) {
    const random = seededRandom(SEED * 3_000_017 + n);
    const text = String.fromCharCode(...Array.from({ length: random.below(12) }, () => random.below(random.chance(0.5) ? 128 : 0x3000)));
    assert.equal(percentDecode(percentEncode(text)), text);
    const latin = String.fromCharCode(...random.bytes(random.below(12)));
    percentDecode(latin);
    const timeout = parseTimeout(latin);
    assert.ok(timeout === undefined || (timeout >= 0 && timeout < 2 ** 31));
    assert.ok(statusOf(['grpc-status', latin, 'grpc-message', latin]) instanceof GrpcError || latin === '0');
  }
});
