// Generates cases, runs one on a build of the TypeScript API, and records what an application would see.
import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { Space } from '@distrokv/kv';
import fc from 'fast-check';
import type { Build, CodecName } from './builds.ts';
import {
  type CountSchema,
  GENERATED_ID,
  type RecordSchema,
  UNDECLARED,
  buildCount,
  buildRecord,
  countSchemas,
  recordSchemas,
} from './schemas.ts';
import { type Shape, extraCalls, namesOf, rowOf, shapes, specimensIn, valueOf } from './values.ts';

type Values = Space<unknown>;

const WRITES: Readonly<Record<string, (space: Values, value: unknown) => Promise<unknown>>> = {
  set: (space, value) => space.set('a', value),
  setMany: (space, value) => space.setMany([['a', value]]),
  update: (space, value) => space.update('a', () => value),
  'tx.set': (space, value) => space.transaction(async (tx) => tx.set('a', value)),
};

const INCREMENTS: Readonly<Record<string, (space: Values, by: number) => Promise<unknown>>> = {
  increment: (space, by) => space.increment('a', by),
  'tx.increment': (space, by) => space.transaction(async (tx) => tx.increment('a', by)),
};

export type Case = { readonly codec: CodecName } & (
  | { readonly call: string; readonly shape: Shape }
  | { readonly call: string; readonly record: RecordSchema }
  | { readonly call: string; readonly counter: CountSchema; readonly amounts: readonly number[] }
);

const codec = fc.constantFrom<CodecName>('json', 'cbor');
const write = namesOf(WRITES);
const increment = namesOf(INCREMENTS);
const amounts = fc.array(fc.integer({ min: -3, max: 4 }), { minLength: 1, maxLength: 4 });

export const cases: fc.Arbitrary<Case> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ codec, call: write, shape: shapes }) },
  { weight: 4, arbitrary: fc.record({ codec, call: write, record: recordSchemas }) },
  { weight: 1, arbitrary: fc.record({ codec, call: increment, counter: countSchemas, amounts }) },
);

/** Returns the names by which an intended difference selects cases. */
export function traitsOf(each: Case): string[] {
  if ('shape' in each) return [each.codec, each.call, ...specimensIn(each.shape)];
  if ('record' in each) return [each.codec, each.call, 'schema', each.record.wrapper, ...each.record.fields];
  return [each.codec, each.call, 'counter', each.counter.count];
}

/** What two builds must agree on. Only `write` counts if they disagree on that. */
export interface Seen {
  /** `accepted`, or the class of the error, for each write. */
  readonly write: string;
  readonly read: string;
  /** What `update` or each `increment` returned. */
  readonly result: string;
  /** Whether a second read returns the same value. */
  readonly isStable: boolean;
  readonly storesUndeclared: boolean;
}

export interface Run {
  readonly seen: Seen;
  readonly stored: Uint8Array | undefined;
  /** What no build may do. */
  readonly faults: readonly string[];
}

const show = (value: unknown): string =>
  // A stack names the directory of its build.
  inspect(value, { depth: Infinity, sorted: true, breakLength: Infinity }).replaceAll(
    /\n\s+(at |\.\.\. \d+ lines? matching).*?( \{)?$/gm,
    '$2',
  );
const withoutIds = (text: string): string => text.replaceAll(GENERATED_ID, 'generated');
const failure = (error: unknown): string => `rejected with ${(error as Error).name}`;

/** A case is run several times, and ArkType compiles each schema. */
const records = new WeakMap<RecordSchema, ReturnType<typeof buildRecord>>();

function recordOf(record: RecordSchema): ReturnType<typeof buildRecord> {
  const built = records.get(record) ?? buildRecord(record);
  records.set(record, built);
  return built;
}

function spaceOf(build: Build, each: Case): readonly [Values, unknown] {
  const [value, schema] =
    'shape' in each ? [valueOf(each.shape)] : 'record' in each ? recordOf(each.record) : [0, buildCount(each.counter)];
  return [build.kv.space('s/', build[each.codec](schema)), value];
}

export function run(build: Build, each: Case): Promise<Run> {
  return watched(async () => {
    const [space, value] = spaceOf(build, each);
    const raw = build.kv.space('s/', build.bytes);
    await raw.delete('a');
    const calls =
      'counter' in each
        ? each.amounts.map((by) => () => rowOf(INCREMENTS, each.call)(space, by))
        : [() => rowOf(WRITES, each.call)(space, value)];
    const [outcomes, results] = [[] as string[], [] as unknown[]];
    for (const call of calls)
      outcomes.push(
        await call().then((result) => {
          results.push(result);
          return 'accepted';
        }, failure),
      );
    const [read, again] = [
      await space.get('a').then(show, failure),
      await space
        .list()
        .toArray()
        .then(([pair]) => show(pair?.[1]), failure),
    ];
    const stored = await raw.get('a');
    const seen = {
      write: outcomes.join(),
      read: withoutIds(read),
      result: each.call === 'update' || each.call === 'increment' ? withoutIds(show(results)) : '',
      isStable: read === again,
      storesUndeclared: Buffer.from(stored ?? []).includes(UNDECLARED),
    };
    const isReadable = ![read, again].some((each) => each.startsWith('rejected with'));
    return { seen, stored, faults: isReadable ? [] : ['cannot read what it has accepted'] };
  });
}

/** Reads what another build has stored, as after an upgrade or a rollback. */
export async function readStored(build: Build, each: Case, stored: Uint8Array): Promise<string> {
  await build.kv.space('s/', build.bytes).set('a', stored);
  return withoutIds(await spaceOf(build, each)[0].get('a').then(show, failure));
}

/** Takes unhandled rejections away from the test runner, because the releases have some. */
async function watched(work: () => Promise<Run>): Promise<Run> {
  const faults: string[] = [];
  const listeners = process.listeners('unhandledRejection');
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', () => faults.push('leaves an unhandled rejection'));
  extraCalls.length = 0;
  try {
    const result = await work();
    await setImmediate();
    return { ...result, faults: [...result.faults, ...faults, ...extraCalls.map((call) => `calls ${call}`)] };
  } finally {
    process.removeAllListeners('unhandledRejection');
    for (const listener of listeners) process.on('unhandledRejection', listener);
  }
}
