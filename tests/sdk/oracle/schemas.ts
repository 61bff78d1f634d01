// The schemas that the comparison with earlier releases uses. Each is described once, and built with Zod, Valibot and ArkType.
import type { StandardSchemaV1 as Schema } from '@distrokv/kv';
import { type } from 'arktype';
import fc from 'fast-check';
import * as v from 'valibot';
import { z } from 'zod';
import { Model, Secret, namesOf, rowOf } from './values.ts';

/** The parts are composed at run time, so their static types are of no use. */
export interface Library {
  readonly string: Schema;
  readonly number: Schema;
  readonly unknown: Schema;
  readonly coercedNumber: Schema;
  readonly coercedDate: Schema;
  transform(schema: Schema, change: (value: never) => unknown): Schema;
  refine(schema: Schema, accepts: (value: never) => boolean): Schema;
  /** Returns the schema of a property that is a string. */
  withDefault(make: () => string): unknown;
  object(properties: Record<string, unknown>, strips: boolean): Schema;
  array(item: Schema): Schema;
}

export const LIBRARIES: Readonly<Record<string, Library>> = {
  zod: {
    ...{ string: z.string(), number: z.number(), unknown: z.unknown(), coercedNumber: z.coerce.number(), coercedDate: z.coerce.date() },
    transform: (schema, change) => (schema as z.ZodType<never>).transform(change),
    refine: (schema, accepts) => (schema as z.ZodType<never>).refine(accepts),
    withDefault: (make) => z.string().default(make),
    object: (properties, strips) => (strips ? z.object : z.looseObject)(properties as z.ZodRawShape),
    array: (item) => z.array(item as z.ZodType),
  },
  valibot: {
    ...{ string: v.string(), number: v.number(), unknown: v.unknown() },
    coercedNumber: v.pipe(v.unknown(), v.toNumber()),
    coercedDate: v.pipe(v.unknown(), v.toDate()),
    transform: (schema, change) => v.pipe(schema as v.GenericSchema<never>, v.transform(change)),
    refine: (schema, accepts) => v.pipe(schema as v.GenericSchema<never>, v.check(accepts)),
    withDefault: (make) => v.optional(v.string(), make),
    object: (properties, strips) => (strips ? v.object(properties as v.ObjectEntries) : v.looseObject(properties as v.ObjectEntries)),
    array: (item) => v.array(item as v.GenericSchema),
  },
  arktype: {
    ...{ string: type('string'), number: type('number'), unknown: type('unknown') },
    coercedNumber: type('string.numeric.parse').or('number'),
    coercedDate: type('string.date.parse').or('Date'),
    transform: (schema, change) => (schema as type.Any).pipe((value) => change(value as never)),
    refine: (schema, accepts) => (schema as type.Any).narrow((value) => accepts(value as never)),
    withDefault: (make) => type('string').default(make),
    object: (properties, strips) => type.raw({ ...properties, '+': strips ? 'delete' : 'ignore' }),
    array: (item) => (item as type.Any).array(),
  },
};

/** The value of a property that no schema declares. */
export const UNDECLARED = 'undeclared-password';
export const GENERATED_ID: RegExp = /generated-\d+/g;
let lastId = 0;

const hostOf = (url: string): string => new URL(url).hostname;

/** Each row has the value to write, or undefined to omit it, and the schema of the property. */
const FIELDS: Readonly<Record<string, readonly [unknown, (lib: Library) => unknown]>> = {
  plain: ['Ada', (lib) => lib.string],
  'wrong type': [1, (lib) => lib.string],
  'constant default': [undefined, (lib) => lib.withDefault(() => 'guest')],
  'generated default': [undefined, (lib) => lib.withDefault(() => `generated-${++lastId}`)],
  'coerced number': ['42', (lib) => lib.coercedNumber],
  'coerced date': ['2024-05-06T07:08:09.123Z', (lib) => lib.coercedDate],
  trimmed: [' Ada ', (lib) => lib.transform(lib.string, (name: string) => name.trim())],
  multiplied: [2, (lib) => lib.transform(lib.number, (euros: number) => 100 * euros)],
  split: ['a,b', (lib) => lib.transform(lib.string, (list: string) => list.split(','))],
  emptied: ['', (lib) => lib.transform(lib.unknown, (note: unknown) => note || undefined)],
  'made a Set': [[1, 1], (lib) => lib.transform(lib.array(lib.number), (items: number[]) => new Set(items))],
  'made a bigint': ['5', (lib) => lib.transform(lib.unknown, BigInt)],
  'made a URL': ['https://example.com', (lib) => lib.transform(lib.unknown, (url: string) => new URL(url))],
  'made a secret': ['xyz', (lib) => lib.transform(lib.unknown, (token: unknown) => new Secret(token))],
  'transform throws on its output': ['https://example.com/a', (lib) => lib.transform(lib.string, hostOf)],
  'transform throws': ['no URL', (lib) => lib.transform(lib.string, hostOf)],
  'refinement throws on the output': [
    'https://example.com/a',
    (lib) =>
      lib.transform(
        lib.refine(lib.string, (url) => hostOf(url) !== ''),
        (url: string) => url.slice(8),
      ),
  ],
  'refinement throws': ['no URL', (lib) => lib.refine(lib.string, (url) => hostOf(url) !== '')],
};

/** What the schema does with the object. Each row returns the value to write, and the whole schema. */
const WRAPPERS: Readonly<Record<string, (lib: Library, value: object, schema: Schema) => readonly [unknown, Schema]>> = {
  object: (_, value, schema) => [value, schema],
  nested: (lib, value, schema) => [{ items: [value] }, lib.object({ items: lib.array(schema) }, true)],
  'derived field': (lib, value, schema) => [value, lib.transform(schema, (fields: object) => ({ ...fields, kind: 'user' }))],
  'made a model': (lib, value, schema) => [value, lib.transform(schema, (fields: object) => new Model(fields))],
  'made a secret': (lib, value, schema) => [value, lib.transform(schema, (fields: object) => new Secret(fields))],
};

const COUNTS: Readonly<Record<string, (lib: Library) => Schema>> = {
  'any count': (lib) => lib.number,
  'lower bound': (lib) => lib.refine(lib.number, (count: number) => count >= 0),
  'upper bound': (lib) => lib.refine(lib.number, (count: number) => count <= 3),
  'not a count': (lib) => lib.string,
};

export interface RecordSchema {
  readonly library: string;
  readonly fields: readonly string[];
  readonly strips: boolean;
  readonly wrapper: string;
}

export interface CountSchema {
  readonly library: string;
  readonly count: string;
}

export const recordSchemas: fc.Arbitrary<RecordSchema> = fc.record({
  library: namesOf(LIBRARIES),
  fields: fc.array(namesOf(FIELDS), { minLength: 1, maxLength: 3 }),
  strips: fc.boolean(),
  wrapper: namesOf(WRAPPERS),
});
export const countSchemas: fc.Arbitrary<CountSchema> = fc.record({ library: namesOf(LIBRARIES), count: namesOf(COUNTS) });

export function buildRecord({ library, fields, strips, wrapper }: RecordSchema): readonly [value: unknown, schema: Schema] {
  const lib = rowOf(LIBRARIES, library);
  const values = fields.map((name, i) => [`f${i}`, rowOf(FIELDS, name)[0]] as const).filter(([, value]) => value !== undefined);
  const schema = lib.object(Object.fromEntries(fields.map((name, i) => [`f${i}`, rowOf(FIELDS, name)[1](lib)])), strips);
  return rowOf(WRAPPERS, wrapper)(lib, { ...Object.fromEntries(values), undeclared: UNDECLARED }, schema);
}

export const buildCount = ({ library, count }: CountSchema): Schema => rowOf(COUNTS, count)(rowOf(LIBRARIES, library));
