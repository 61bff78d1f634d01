import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8, writeTuple } from '@distrokv/base';
import { fromBytes, toBase64 } from '../keys/bytes.ts';
import { describeCbor, hexDump, indentJson } from './formats.ts';
import { displayName } from './names.ts';

const keyOf = (prefix: string, ...parts: Parameters<typeof writeTuple>[0]): string =>
  fromBytes(Uint8Array.from([...utf8(prefix), ...writeTuple(parts)]));

test('different keys have different names, even after a browser has collapsed their spaces', () => {
  const pieces = [
    [0],
    [2],
    [0x14],
    [0xff],
    [0xc3],
    ...['\\', 'xff', 'x20', ' ', '\n', 'n', '⟨', '0n⟩', '"', '\ufffd', '\ufeff', 'é'].map((each) => [...utf8(each)]),
  ];
  const extend = (keys: number[][]): number[][] => keys.flatMap((key) => [key, ...pieces.map((piece) => [...key, ...piece])]);
  const keys = new Set(extend(extend(extend([[]]))).map((key) => fromBytes(Uint8Array.from(key))));
  assert.equal(new Set([...keys].map((key) => displayName(key).trim().replace(/\s+/g, ' '))).size, keys.size);
});

test('a tuple is decoded after any prefix, and text is left alone', () => {
  assert.equal(displayName(keyOf('orders/', 'a"da', 1001, 7n, true, Uint8Array.of(0, 255))), `orders/⟨"a\\"da", 1001, 7n, true, h'00ff'⟩`);
  assert.equal(displayName(keyOf('é!:', -1.5)), 'é!:⟨-1.5⟩');
  assert.equal(displayName(keyOf('orders/', 'a/b'), btoa('orders/\x02a/')), '⟨"a/b"⟩');
  assert.equal(displayName(toBase64("users/it's & co'"), btoa('users/')), "it's & co'");
});

test('characters that a browser does not draw are escaped', () => {
  assert.equal(displayName(toBase64('a\ufe0f\u3164\u2800\u{e0100}é')), 'a\\ufe0f\\u3164\\u2800\\U000e0100é');
});

test('indenting JSON keeps its numbers, strings and order', () => {
  const indented = '{\n  "price": 1.10,\n  "b": 1e400,\n  "10": [\n    "a, \\"{: ",\n    []\n  ],\n  "2": 12345678901234567890\n}';
  assert.equal(indentJson('{"price":1.10, "b":1e400,"10":["a, \\"{: ",[]],"2":12345678901234567890}'), indented);
  assert.deepEqual([indentJson('{"a":1,}'), indentJson('7')], [undefined, undefined]);
});

test('CBOR is decoded only if it is exactly one item', () => {
  const describe = (digits: string): string | undefined => describeCbor(Uint8Array.from(Buffer.from(digits, 'hex')))?.replace(/\s+/g, ' ');
  // From appendix A of RFC 8949.
  assert.equal(describe('a26161016162820203'), '{ "a": 1, "b": [ 2, 3 ] }');
  assert.equal(describe('c11a514b67b0'), '1(1363896240) / 2013-03-21T20:04:00.000Z /');
  assert.equal(describe('c249010000000000000000'), "2(h'010000000000000000') / 18446744073709551616 /");
  for (const digits of ['', '0101', '8201', '9affffffff', 'ff', '81'.repeat(100_000)]) assert.equal(describe(digits), undefined);
});

test('a hexadecimal dump has 16 bytes in a line', () => {
  assert.equal(hexDump(new Uint8Array(17).fill(0xab)), `${'ab '.repeat(15)}ab\nab`);
});
