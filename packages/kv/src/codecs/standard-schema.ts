// The subset of Standard Schema v1 (https://standardschema.dev) that codecs need to call any validation
// library, and the encoder that applies a schema to what is written.
import { equalBytes } from '@distrokv/base';
import { dateAt } from '../date.ts';
import { synchronous } from '../promises.ts';
import { markNormalizing } from './codec.ts';

/**
 * A validation schema that implements [Standard Schema](https://standardschema.dev), as those of Zod, Valibot and
 * ArkType do.
 */
export interface StandardSchemaV1<In = unknown, Out = In> {
  readonly '~standard': {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => Result<Out> | Promise<Result<Out>>;
    /** Carries the input and output types for inference. It is absent at run time. */
    readonly types?: { readonly input: In; readonly output: Out } | undefined;
  };
}

type Result<Out> = { readonly value: Out; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Returns a function that validates a value for the codec `name`, or throws a TypeError. Without a schema, it accepts all. */
export function validatorOf<T>(name: string, schema: StandardSchemaV1<unknown, T> | undefined): (value: unknown) => T {
  if (schema === undefined) return (value) => value as T;
  if (typeof schema?.['~standard']?.validate !== 'function')
    throw new TypeError(`${name}: expected a Standard Schema, such as one from Zod 3.24, Valibot 1 or ArkType 2`);
  // Zod returns a rejected promise if a transformation or a refinement throws.
  const notSynchronous = `${name}: the schema threw an error or returned a promise, and asynchronous schemas are not supported`;
  return (value) => validated(schema, value, notSynchronous);
}

/**
 * Returns an encoder that applies a schema. A read applies it again, and must return the output that the write computed.
 *
 * | The output                          | What is stored                                               |
 * | ----------------------------------- | ------------------------------------------------------------ |
 * | Is data that a read would keep      | The output                                                   |
 * | Is data that a read would change    | The input, with the defaults and without the stripped fields |
 * | Contains an instance of a class     | The whole input, with the defaults                           |
 *
 * An instance may hide any field of the input from `toJSON` or in a private field, so it is never serialized, and no field
 * counts as stripped. If the result would not read back as the output, the input is stored as it is.
 */
export function schemaEncoder<T>(
  checked: (value: unknown) => T,
  write: (value: unknown) => Uint8Array,
  parse: (bytes: Uint8Array) => unknown,
): (value: T) => Uint8Array {
  // Both validate the round-tripped value, so that the writer fails instead of a later reader.
  const verbatim = (value: T): Uint8Array => {
    const input = write(value);
    checked(parse(input));
    return input;
  };
  const normalizing = (value: T): Uint8Array => {
    const input = write(value);
    const output = checked(parse(input));
    const reshaped = (fields: Fields) => (): unknown => withFieldsOf(output, parse(input), fields);
    const candidates = unlessThrown(() => isData(output)) ? [() => output, reshaped('same'), reshaped('fewer')] : [reshaped('more')];
    for (const candidate of candidates) {
      const stored = unlessThrown(() => write(candidate()));
      if (stored === undefined) continue;
      if (equalBytes(stored, input) || unlessThrown(() => isAlike(checked(parse(stored)), output))) return stored;
    }
    return input;
  };
  return markNormalizing(normalizing, verbatim);
}

function unlessThrown<A>(run: () => A): A | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}

const DATE_PROTOTYPE: unknown = Object.getPrototypeOf(dateAt(0));
const isObject = (value: unknown): value is object => (typeof value === 'object' && value !== null) || typeof value === 'function';
const isPlain = (value: object): boolean => [Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null);

/** Whether the input gains the fields that the output adds, loses those that it lacks, or both. */
type Fields = 'more' | 'fewer' | 'same';

/** `input` must have just been parsed. */
function withFieldsOf(output: unknown, input: unknown, fields: Fields): unknown {
  if (!isObject(input) || !isObject(output) || partsOf(output) === undefined) return input;
  if (Array.isArray(input)) return input.map((item, i) => withFieldsOf(Reflect.get(output, i), item, fields));
  if (input instanceof Map && output instanceof Map)
    return new Map(Array.from(input, ([key, item]) => [key, withFieldsOf(output.get(key), item, fields)]));
  if (!isPlain(input) || !isPlain(output)) return input;
  const kept = Object.entries(input).filter(([name]) => fields === 'more' || Object.hasOwn(output, name));
  const added = Object.entries(output).filter(([name, item]) => fields !== 'fewer' && !Object.hasOwn(input, name) && isData(item));
  return Object.fromEntries([...kept.map(([name, item]) => [name, withFieldsOf(Reflect.get(output, name), item, fields)]), ...added]);
}

/** Returns all that an object contains, or undefined if it may hide something. It runs none of the application's code. */
function partsOf(value: object): readonly unknown[] | undefined {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Array.prototype || prototype === Set.prototype || prototype === Map.prototype) return [...(value as unknown[])];
  if (prototype === DATE_PROTOTYPE) return [(value as Date).getTime()];
  if (prototype === URL.prototype || prototype === RegExp.prototype) return [(value as URL | RegExp).toString()];
  if (ArrayBuffer.isView(value)) return [Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('latin1')];
  if (!isPlain(value)) return undefined;
  const parts: unknown[] = [];
  for (const name of Reflect.ownKeys(value)) {
    const property = Object.getOwnPropertyDescriptor(value, name);
    if (property?.enumerable !== true || !('value' in property)) return undefined;
    parts.push(name, property.value);
  }
  return parts;
}

function isData(value: unknown): boolean {
  return !isObject(value) || partsOf(value)?.every(isData) === true;
}

/** Compares data by its contents, and instances only by their class. */
function isAlike(a: unknown, b: unknown): boolean {
  if (!isObject(a) || !isObject(b)) return Object.is(a, b);
  const [x = [], y = []] = [partsOf(a), partsOf(b)];
  return Object.getPrototypeOf(a) === Object.getPrototypeOf(b) && x.length === y.length && x.every((part, i) => isAlike(part, y[i]));
}

function validated<T>(schema: StandardSchemaV1<unknown, T>, value: unknown, notSynchronous: string): T {
  const result = synchronous<Result<T>>(schema['~standard'].validate(value), notSynchronous);
  if (result.issues === undefined) return result.value;
  const issues = result.issues.map(({ message, path = [] }) => {
    const where = path.map((part) => String(typeof part === 'object' ? part.key : part)).join('.');
    return where === '' ? message : `${where}: ${message}`;
  });
  throw new TypeError(issues.join('; '));
}
