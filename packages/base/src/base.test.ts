// Tests of the byte helpers, checksums, varints, random numbers, ids and errors.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import zlib from 'node:zlib';
import * as fc from 'fast-check';
import { compareBytes, concatBytes, fromUtf8Range, fromUtf8Strict, hex, prefixEnd, quote, utf8 } from './bytes.ts';
import { crc32Pure, crc32Combine } from './checksum.ts';
import { CodedError } from './errors.ts';
import { memberId, revision } from './ids.ts';
import { seededRandom } from './random.ts';
import { VarintReader, varintLength, writeVarint } from './varint.ts';

const bytes = fc.uint8Array({ maxLength: 300 });

test('compareBytes orders like memcmp, with a prefix before the longer string', async () => {
  await fc.assert(fc.property(bytes, bytes, (a, b) => assert.equal(Math.sign(compareBytes(a, b)), Buffer.compare(a, b))));
});

test('prefixEnd returns the smallest key above every key with the prefix', async () => {
  assert.equal(prefixEnd(utf8('')), undefined);
  assert.equal(prefixEnd(Uint8Array.of(0xff, 0xff)), undefined);
  assert.equal(hex(prefixEnd(Uint8Array.of(1, 0xff)) as Uint8Array), '02');
  await fc.assert(
    fc.property(bytes, bytes, (prefix, rest) => {
      const end = prefixEnd(prefix);
      if (end) assert.ok(compareBytes(concatBytes([prefix, rest]), end) < 0 && compareBytes(prefix, end) < 0);
    }),
  );
});

test('quote keeps printable characters and escapes the rest', () => {
  assert.equal(quote(utf8('a"\\\n')), '"a\\"\\\\\\x0a"');
  assert.equal(quote(utf8('abcdef'), 2), '"ab"… (6 bytes)');
});

test('fromUtf8Strict rejects invalid UTF-8', () => {
  assert.throws(() => fromUtf8Strict(Uint8Array.of(0xc3)), TypeError);
});

test('fromUtf8Range decodes a subrange and rejects invalid UTF-8 in it', () => {
  for (const text of ['', 'a', '\uFEFFä漢😀', 'a\uFFFD'])
    assert.equal(fromUtf8Range(concatBytes([Uint8Array.of(0xff), utf8(text), Uint8Array.of(0xff)]), 1, 1 + utf8(text).length), text);
  for (const invalid of [[0xc3], [0xed, 0xa0, 0x80], [0xc0, 0x80], [0x61, 0xff]])
    assert.throws(() => fromUtf8Range(Uint8Array.of(0x61, ...invalid, 0xa4), 1, 1 + invalid.length), TypeError);
});

test('crc32Pure matches zlib, whether computed at once, incrementally or with crc32Combine', async () => {
  await fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      assert.equal(crc32Pure(a), zlib.crc32(a));
      assert.equal(crc32Pure(b, crc32Pure(a)), zlib.crc32(concatBytes([a, b])));
      assert.equal(crc32Combine(crc32Pure(a), crc32Pure(b), b.length), zlib.crc32(concatBytes([a, b])));
    }),
  );
  const long = new Uint8Array(100_000).fill(7);
  assert.equal(crc32Combine(5, crc32Pure(long), long.length), crc32Pure(long, 5));
});

test('a varint round-trips and occupies varintLength bytes', async () => {
  await fc.assert(
    fc.property(fc.array(fc.maxSafeNat()), (numbers) => {
      const into = new Uint8Array(numbers.length * 8);
      let at = 0;
      for (const n of numbers) {
        const next = writeVarint(into, at, n);
        assert.equal(next - at, varintLength(n));
        at = next;
      }
      const reader = new VarintReader(into, 0, at);
      assert.deepEqual(
        numbers.map(() => reader.varint()),
        numbers,
      );
      assert.ok(reader.ok && reader.done);
    }),
  );
});

test('a truncated or oversized varint is rejected', () => {
  for (const bad of [[], [0x80], [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f], Array<number>(9).fill(0x80)]) {
    const reader = new VarintReader(Uint8Array.from(bad));
    assert.equal(reader.varint(), 0);
    assert.equal(reader.ok, false);
  }
});

test('a seed gives a reproducible, uniformly distributed sequence', () => {
  const [a, b] = [seededRandom(7), seededRandom(7)];
  const buckets = new Array<number>(10).fill(0);
  for (let i = 0; i < 100_000; i++) {
    const n = a.below(10);
    assert.equal(n, b.below(10));
    buckets[n] = (buckets[n] as number) + 1;
  }
  for (const count of buckets) assert.ok(count > 9_500 && count < 10_500, `bucket of ${count}`);
  assert.notEqual(seededRandom(1).uint32(), seededRandom(2).uint32());
});

test('id constructors reject out-of-range values', () => {
  assert.throws(() => revision(-1), /a revision must be a non-negative safe integer/);
  assert.throws(() => revision(2 ** 53), /a revision/);
  assert.throws(() => memberId(1n << 64n), /a member id/);
});

test('an error with isAnswer has no stack trace, and other errors keep theirs', () => {
  class ExpectedError extends CodedError<'no'> {}
  const expected = new ExpectedError('no', 'not now', { isAnswer: true });
  assert.deepEqual([expected.code, expected.message, expected.name, expected instanceof Error], ['no', 'not now', 'ExpectedError', true]);
  assert.doesNotMatch(expected.stack ?? '', / at /);
  assert.match(new ExpectedError('no', 'not now').stack ?? '', / at /);
  assert.match(new Error('another').stack ?? '', / at /);
});
