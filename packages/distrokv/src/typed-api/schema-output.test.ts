// `json(schema)` with Zod and the classes that applications really use: a write stores the schema's output, or rejects.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { SchemaError, json } from '@distrokv/kv';
import { ObjectId } from 'bson';
import dayjs from 'dayjs';
import { Decimal } from 'decimal.js';
import type { Temporal as Types } from 'temporal-polyfill';
import { z } from 'zod';

const Temporal = Reflect.get(globalThis, 'Temporal') as typeof Types;

const codecWith = (field: z.ZodType) => json(z.object({ id: z.string().default(() => randomUUID()), field }) as z.ZodType);

test('the usual classes are stored as their text, beside a generated ID and without a stripped field', () => {
  const rows: readonly (readonly [string, (text: string) => unknown])[] = [
    ['19.9', (text) => new Decimal(text)],
    ['65a1f0c2e4b0a1b2c3d4e5f6', (text) => new ObjectId(text)],
    ['2030-03-01T09:00:00.000Z', (text) => dayjs(text)],
    ['2030-03-01T09:00:00.000Z', (text) => new Date(text)],
    ['2030-03-01', (text) => Temporal.PlainDate.from(text)],
    ['https://example.com/', (text) => new URL(text)],
  ];
  for (const [text, parse] of rows) {
    const codec = codecWith(z.string().transform(parse));
    const stored = codec.encode({ field: text, password: 'secret' });
    const read = codec.decode(stored) as { id: string };
    assert.deepEqual(json().decode(stored), { id: read.id, field: text });
    assert.deepEqual(codec.encode(read), stored);
  }
});

test('a schema that cannot read its own output is a mistake of the program, and untidy input is not', () => {
  const isMistake = (error: Error): boolean =>
    error.constructor === TypeError && /would reject "field".*strict\(schema/.test(error.message);
  assert.throws(() => codecWith(z.date().default(() => new Date())).encode({}), isMistake);
  const card = z
    .string()
    .length(8)
    .transform((digits) => digits.slice(-4));
  assert.throws(() => codecWith(card).encode({ field: '41111234' }), isMistake);
  assert.throws(() => codecWith(z.string().min(1).trim()).encode({ field: ' ' }), SchemaError);
});
