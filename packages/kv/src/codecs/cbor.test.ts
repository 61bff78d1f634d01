// The CBOR codec: what survives a round trip, and the stored bytes, which must never change.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hex, seededRandom } from '@distrokv/base';
import { encode } from 'cborg/extended';
import * as fc from 'fast-check';
import { cbor } from './cbor.ts';
import { isEnclosed } from './codec.ts';
import type { StandardSchemaV1 } from './standard-schema.ts';

const codec = cbor();
const roundTrip = (value: unknown): unknown => codec.decode(codec.encode(value));

test('each type has its registered tag, and is read back as it was', () => {
  const cases: readonly (readonly [unknown, string])[] = [
    [new Date(1_363_896_240_500), 'c1fb41d452d9ec200000'],
    [new Map([[1, 'a']]), 'd90103a1016161'],
    [new Set([1]), 'd901028101'],
    [1n, 'c24101'],
    [-(2n ** 64n) - 1n, 'c349010000000000000000'],
    [Uint8Array.of(1, 2), 'd840420102'],
    [{ b: [null, Number.NaN], a: undefined }, 'a2616282f6f97e006161f7'],
  ];
  for (const [value, stored] of cases) assert.deepEqual([hex(codec.encode(value)), roundTrip(value)], [stored, value]);
});

test('the other types are stored as the library stores them', () => {
  const arrays = [Uint8ClampedArray, Int8Array, Uint16Array, Int16Array, Uint32Array, Int32Array, Float32Array, Float64Array];
  for (const value of [-0, /a/gu, BigUint64Array.of(1n), BigInt64Array.of(-1n), ...arrays.map((Type) => Type.of(1, 2))])
    assert.deepEqual([hex(codec.encode(value)), roundTrip(value)], [hex(encode(value)), value]);
});

test('a date keeps its millisecond', () => {
  const random = seededRandom(1);
  for (let i = 0; i < 5000; i++) {
    const date = new Date((2 * random.float() - 1) * (i % 2 === 0 ? 4e12 : 8.64e15));
    assert.deepEqual(roundTrip(date), date);
  }
});

test('a value that would not survive is rejected, and stored data cannot set a prototype', () => {
  const cycle = new Map<string, unknown>();
  for (const value of [undefined, { run() {} }, [Symbol('a')], Promise.resolve(), cycle.set('self', cycle), ['\ud800'], { '\ud800': 1 }])
    assert.throws(() => codec.encode(value), { name: 'TypeError', message: /^cbor: / });
  for (const value of [new Blob(['a']), new URLSearchParams('a=1'), new Headers({ a: '1' }), [1].values(), Float16Array.of(0.5)])
    assert.throws(() => codec.encode({ value }), { name: 'TypeError', message: /^cbor: unsupported type/ });
  assert.equal(Object.getPrototypeOf(roundTrip(JSON.parse('{"__proto__":{"isAdmin":true}}'))), Object.prototype);
  for (const damaged of [[], [0xc1, 0x60], [0x82, 0x01], [0x01, 0x01]]) assert.throws(() => codec.decode(Uint8Array.from(damaged)));
});

test('any value of the supported types comes back equal', async () => {
  const all = { withBigInt: true, withDate: true, withMap: true, withSet: true, withTypedArray: true, stringUnit: 'binary' } as const;
  const isComparable = (value: unknown): boolean => !fc.stringify(value).includes('new Date(NaN)');
  await fc.assert(
    fc.property(fc.anything(all).filter(isComparable), (value) => assert.deepEqual(roundTrip([value, '\uFEFFa']), [value, '\uFEFFa'])),
    { seed: 1, numRuns: 500 },
  );
});

test('an error keeps its name, cause and properties, and one without them keeps its bytes', () => {
  const declined = Object.assign(new RangeError('declined', { cause: new Error('limit') }), { code: 'E_CARD', cents: 5n });
  assert.deepEqual(roundTrip(declined), declined);
  const read = roundTrip(Object.assign(new AggregateError([declined], 'all'), { name: 'PaymentError' })) as AggregateError;
  assert.deepEqual([read.name, read.message, read.errors], ['PaymentError', 'all', [declined]]);
  assert.equal(hex(codec.encode(new Error('a'))), 'd81b82654572726f726161');
  assert.throws(() => codec.encode(Object.assign(declined, { self: declined })), /circular/);
});

test('an ArrayBuffer and a DataView are read as their bytes', () => {
  const { buffer } = Uint8Array.of(1, 2);
  assert.deepEqual(roundTrip([buffer, new DataView(buffer, 1)]), [Uint8Array.of(1, 2), Uint8Array.of(2)]);
});

test('each byte array that is read has a buffer of its own', () => {
  const arrays = [new Uint8Array(0), new Uint8Array(0), new Float32Array(0), Uint8Array.of(1)];
  const stored = Buffer.from(codec.encode(arrays));
  const read = [...(codec.decode(stored) as typeof arrays), codec.decode(Uint8Array.of(0x40)), codec.decode(Uint8Array.of(0x40))];
  assert.equal(new Set([stored.buffer, ...read.map((array) => (array as Uint8Array).buffer)]).size, 7);
});

test('as a codec for keys, it tells a space that they have no prefixes', () => assert.ok(isEnclosed(codec)));

test('a schema validates writes and reads', () => {
  const validate = (value: unknown) => (value instanceof Date ? { value } : { issues: [{ message: 'expected a date' }] });
  const dates = cbor({ '~standard': { version: 1, vendor: 'test', validate } } as StandardSchemaV1<Date>);
  assert.deepEqual(dates.decode(dates.encode(new Date(5))), new Date(5));
  assert.throws(() => dates.encode(5 as never), /expected a date/);
  assert.throws(() => dates.decode(codec.encode(5)), /expected a date/);
});
