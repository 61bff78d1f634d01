// Compares the fast path for puts with the general format.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type AuditEvent, formatEvent } from './line-format.ts';
import { PutLines } from './put-lines.ts';

test('a line from the fast path equals that of the general format', () => {
  const random = seededRandom(1);
  const pick = <T>(...choices: T[]): T => choices[random.below(choices.length)] as T;
  const [lines, out] = [new PutLines(), new Uint8Array(2000)];
  let written = 0;
  for (let i = 0; i < 3000; i++) {
    const key = pick(
      utf8('a/b'),
      random.bytes(1),
      utf8('sessions/0123456789'),
      utf8('aB'.repeat(16)),
      utf8('k'.repeat(1024 + random.below(2))),
    );
    const event: AuditEvent = {
      kind: 'write',
      user: pick(undefined, 'shop', 'ü"'),
      certificate: pick(undefined, 'cn'),
      address: pick('a:1', 'a:2'),
      method: pick('/Put', '/Txn'),
      outcome: pick('ok', 'ok', 'unknown'),
      error: undefined,
      revision: pick(1, 9, 10, 1000, 2 ** 48 + i),
      keys: [{ op: 'put', key, lifetime: pick(undefined, undefined, { ttlMs: 1 }) }],
      fields: undefined,
    };
    const start = pick(0, 7, 1900);
    const end = lines.write(event, utf8('{head'), out, start);
    if (end === undefined) continue;
    written++;
    assert.equal(fromUtf8(out.subarray(start, end)), `{head${formatEvent(event)}}\n`);
  }
  assert.ok(written > 200, `${written}`);
});
