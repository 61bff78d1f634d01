// Tests that text from clients stays text in an audit line, and that a line is bounded.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { MAX_APPEND_BYTES } from './files.ts';
import { type AuditEvent, type KeyOperation, formatEvent } from './line-format.ts';

const BLANK = { certificate: undefined, error: undefined, revision: undefined, keys: undefined, fields: undefined };
const format = (event: Partial<AuditEvent>): string =>
  `{${formatEvent({ ...BLANK, kind: 'write', user: undefined, address: 'a:1', method: '/m', outcome: 'ok', ...event }).slice(1)}}`;
const parse = (event: Partial<AuditEvent>): Record<string, unknown> => JSON.parse(format(event)) as Record<string, unknown>;
const entryOf = (key: Uint8Array): Record<string, unknown> =>
  (parse({ keys: [{ op: 'put', key }] })['keys'] as [Record<string, unknown>])[0];

test('names and keys cannot forge a line, control a terminal or hide characters', () => {
  for (const text of ['a"b\\', '"}\n{"user":"root"', '\u001b[2J\u007f\u009b', '\ufeffa\u2028\u202eb\u{e0041}', '\0\r']) {
    const event = { user: text, certificate: text, keys: [{ op: 'put', key: utf8(text) } as const], fields: { role: text } };
    assert.match(format(event), /^[ -~]+$/);
    const { user, certificate, keys, role } = parse(event);
    assert.deepEqual([user, certificate, keys, role], [text, text, [{ op: 'put', key: text }], text]);
  }
  assert.match(format({ user: 'Jürgen 鍵' }), /"user":"Jürgen 鍵"/);
});

test('every short key can be recovered from its line', () => {
  const random = seededRandom(1);
  for (let i = 0; i < 2000; i++) {
    const key = Buffer.from(Array.from({ length: random.below(5) }, () => random.below(256)));
    const { key: text, keyBase64 } = entryOf(key);
    assert.deepEqual(typeof text === 'string' ? Buffer.from(text) : Buffer.from(keyBase64 as string, 'base64'), key);
  }
});

test('long text is cut at a character boundary, and its length is kept', () => {
  assert.deepEqual(entryOf(utf8('k'.repeat(1024))), { op: 'put', key: 'k'.repeat(1024) });
  assert.deepEqual(entryOf(utf8(`k${'😀'.repeat(300)}`)), { op: 'put', key: `k${'😀'.repeat(255)}`, keyLength: 1201 });
  assert.deepEqual(entryOf(Buffer.alloc(5000, 255)), { op: 'put', keyBase64: Buffer.alloc(1024, 255).toString('base64'), keyLength: 5000 });
  assert.equal(parse({ user: 'é'.repeat(1000) })['userLength'], 2000);
});

test('the largest line fits in a batch, and that of a denied call is small', () => {
  const key = Buffer.alloc(2000, 1);
  const keys: KeyOperation[] = Array.from({ length: 200 }, () => ({ op: 'delete', key, rangeEnd: key }));
  for (const [outcome, maxBytes] of [['ok', MAX_APPEND_BYTES / 1.5] as const, ['denied', 16 << 10] as const]) {
    assert.ok(Buffer.byteLength(format({ keys, outcome })) < maxBytes);
    const line = parse({ keys, outcome });
    assert.equal((line['keys'] as unknown[]).length + (line['omittedKeys'] as number), 200);
  }
  const largestWrite: KeyOperation[] = Array.from({ length: 4096 }, () => ({ op: 'increment', key: Buffer.alloc(100, 'k') }));
  assert.equal(parse({ keys: largestWrite })['omittedKeys'], undefined);
});
