// Records whose schema makes an instance, of a real library or of the application. Whatever held for one on any release holds today.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type { StandardSchemaV1 } from '@distrokv/kv';
import { ObjectId } from 'bson';
import dayjs from 'dayjs';
import { Decimal } from 'decimal.js';
import { Temporal } from 'temporal-polyfill';
import { type Build, RELEASES, skip, start } from './builds.ts';
import { LIBRARIES } from './schemas.ts';

const TIME = '2026-01-02T03:04:05.000Z';
const SECRET = '4000123412341234';

class Redacted {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
  toJSON(): string {
    return '[redacted]';
  }
}

class PrivatelyRedacted {
  readonly #text: string;
  constructor(text: string) {
    this.#text = text;
  }
  reveal(): string {
    return this.#text;
  }
  toJSON(): string {
    return '[redacted]';
  }
}

/** Each row has the text to write, the constructor, and what an application reads from the instance. */
const INSTANCES: Readonly<Record<string, readonly [text: string, make: (text: string) => object, show?: (instance: never) => string]>> = {
  Date: [TIME, (text) => new Date(text)],
  URL: ['https://example.com', (text) => new URL(text)],
  Decimal: ['19.90', (text) => new Decimal(text)],
  ObjectId: ['507f1f77bcf86cd799439011', (text) => new ObjectId(text)],
  Temporal: [TIME, (text) => Temporal.Instant.from(text)],
  dayjs: [TIME, (text) => dayjs(text)],
  'a class that redacts': ['token', (text) => new Redacted(text), ({ text }: Redacted) => text],
  'a class that redacts a private field': ['token', (text) => new PrivatelyRedacted(text), (each: PrivatelyRedacted) => each.reveal()],
};

type Fields = Readonly<Record<string, unknown>>;

/** Returns the names of the expectations that a build meets. */
async function held({ kv, json }: Build, schema: StandardSchemaV1, value: Fields, isRight: (read: Fields) => boolean): Promise<string[]> {
  const space = kv.space('s/', json(schema));
  const read = async (): Promise<Fields> => (await space.get('a')) as Fields;
  await space.set('a', value);
  const [first, second, stored] = [await read(), await read(), await kv.get('s/a')];
  await space.update('a', (old) => old);
  const expectations = {
    'reads back': isRight(first),
    'keeps its generated ID': first['id'] === second['id'],
    'stores no secret': stored?.includes(SECRET) === false,
    'survives an update': isRight(await read()),
  };
  return Object.entries(expectations).flatMap(([name, holds]) => (holds ? name : []));
}

test('a schema that makes an instance keeps all that held on any release', { skip }, async (t) => {
  const today = await start(t, 'today');
  const releases = await Promise.all(Object.keys(RELEASES).map((version) => start(t, version as keyof typeof RELEASES)));
  const lost: string[] = [];
  for (const [library, lib] of Object.entries(LIBRARIES))
    for (const [name, [text, make, show = JSON.stringify]] of Object.entries(INSTANCES)) {
      const neighbors: Readonly<Record<string, readonly [schemas: Fields, values: Fields]>> = {
        'a stripped field': [{}, { password: SECRET }],
        'a masked field': [{ card: lib.transform(lib.string, (card: string) => card.slice(-4)) }, { card: SECRET }],
        'a multiplied field': [{ cents: lib.transform(lib.number, (euros: number) => 100 * euros) }, { cents: 2, password: SECRET }],
        'a generated ID': [{ id: lib.withDefault(() => randomUUID()) }, {}],
      };
      for (const [neighbor, [schemas, values]] of Object.entries(neighbors)) {
        const schema = lib.object({ ...schemas, field: lib.transform(lib.string, make) }, true);
        const isRight = ({ field }: Fields): boolean => show(field as never) === show(make(text) as never);
        const on = (build: Build): Promise<string[]> => held(build, schema, { ...values, field: text }, isRight);
        const now = await on(today);
        // A release that lost the instance's data proves nothing.
        const wanted = (await Promise.all(releases.map(on))).filter((each) => each.includes('reads back')).flat();
        assert.ok(wanted.length > 0, `${name} worked on no release`);
        for (const each of new Set(wanted)) if (!now.includes(each)) lost.push(`${library}, ${name} beside ${neighbor}: ${each}`);
      }
    }
  assert.deepEqual(lost, []);
});
