// Compares the formatter of exported rows with `JSON.stringify`.
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import { RowFormatter } from './row-formatter.ts';

function fieldOf(name: string, bytes: Buffer): object {
  return isUtf8(bytes) ? { [name]: bytes.toString() } : { [`${name}_base64`]: bytes.toString('base64') };
}

test('a row is what JSON.stringify gives, for every byte and every kind of expiry', () => {
  const texts = ['', '\uFEFFé€😀\u2028"', '\0'.repeat(5000)].map((text) => Buffer.from(text));
  const surrogate = Buffer.of(0xed, 0xa0, 0x80);
  const fields = [...Array.from({ length: 256 }, (_, byte) => Buffer.of(byte)), ...texts, surrogate];
  const latest = new Date(8.64e15);
  const expiries = [
    [latest, { expires: latest }],
    [9e12, { ttl_ms: 9e12 }],
    [undefined, {}],
  ] as const;
  const formatter = new RowFormatter();
  for (const [ttl, expiry] of expiries) {
    let expected = '';
    for (const bytes of fields) {
      const line = `${JSON.stringify({ ...fieldOf('key', bytes), ...fieldOf('value', bytes), ...expiry })}\n`;
      assert.equal(new RowFormatter().add(bytes, bytes, ttl).take().toString(), line);
      formatter.add(bytes, bytes, ttl);
      expected += line;
    }
    assert.equal(formatter.take().toString(), expected);
  }
});
