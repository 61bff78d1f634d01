// The subset of Standard Schema v1 (https://standardschema.dev) that codecs need to call any validation
// library, and the encoder that applies a schema to what is written.
import { equalBytes } from '@distrokv/base';
import { dateAt } from '../date.ts';
import { SchemaError, type SchemaIssue } from '../input-errors.ts';
import { synchronous } from '../promises.ts';
import { markNormalizing } from './codec.ts';
import { hasPrivateFields } from './hidden-state.ts';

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

type Result<Out> = { readonly value: Out; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

/** Returns a function that validates a value for the codec `name`, or throws a SchemaError. Without a schema, it accepts all. */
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
 * | The output                       | What is stored                                               |
 * | -------------------------------- | ------------------------------------------------------------ |
 * | Is data that a read would keep   | The output                                                   |
 * | Is data that a read would change | The input, with the defaults and without the stripped fields |
 * | Contains an instance of a class  | The whole input, with the defaults                           |
 *
 * An instance may hide any field of the input from `toJSON` or in a private field. So it is never stored, and nothing of the
 * input is removed or replaced. If the result would not read back as the output, the input is stored as it is.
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
    const hasOnlyData = unlessThrown(() => isData(output)) === true;
    const reshaped = (fields: Fields) => (): unknown => withFieldsOf(output, parse(input), fields);
    const candidates = hasOnlyData ? [() => output, reshaped('same'), reshaped('fewer')] : [reshaped('all'), reshaped('more')];
    // Only its encoding can show a change to the private fields of an instance.
    const isOutput = (read: T): boolean => isAlike(read, output) && (hasOnlyData || equalBytes(write(read), write(output)));
    for (const candidate of candidates) {
      const stored = unlessThrown(() => write(candidate()));
      if (stored !== undefined && (equalBytes(stored, input) || unlessThrown(() => isOutput(checked(parse(stored)))))) return stored;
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

/** Whether the input gains the fields that the output adds, loses those that it lacks, or both. `all` also adds those of instances. */
type Fields = 'all' | 'more' | 'fewer' | 'same';

/** `input` must have just been parsed. */
function withFieldsOf(output: unknown, input: unknown, fields: Fields): unknown {
  if (!isObject(input) || !isObject(output) || (fields !== 'all' && partsOf(output) === undefined)) return input;
  if (input instanceof Map && Object.getPrototypeOf(output) === Map.prototype)
    return new Map(Array.from(input, ([key, item]) => [key, withFieldsOf((output as typeof input).get(key), item, fields)]));
  // Nothing would show whether an added field has changed its private ones.
  if (fields === 'all' && !('toJSON' in output) && hasPrivateFields(output)) return input;
  const own = new Map(propertiesOf(output));
  if (Array.isArray(input)) return input.map((item, i) => withFieldsOf(own.get(String(i)), item, fields));
  if (!isPlain(input) || Array.isArray(output)) return input;
  const kept = Object.entries(input).filter(([name]) => fields === 'all' || fields === 'more' || Object.hasOwn(output, name));
  const added = [...own].filter(
    ([name, item]) => fields !== 'fewer' && Object.getOwnPropertyDescriptor(input, name)?.value === undefined && isData(item),
  );
  return Object.fromEntries([...kept.map(([name, item]) => [name, withFieldsOf(own.get(name), item, fields)]), ...added]);
}

/** Returns the enumerable properties that are defined, without those that have a getter. */
function propertiesOf(value: object): (readonly [string, unknown])[] {
  const properties = Object.keys(value).map((name) => [name, Object.getOwnPropertyDescriptor(value, name)?.value as unknown] as const);
  return properties.filter(([, item]) => item !== undefined);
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
  // A default moves to its declared position once it is stored, so the order of properties must not count.
  for (const name of [...Object.getOwnPropertyNames(value).sort(), ...Object.getOwnPropertySymbols(value)]) {
    const property = Object.getOwnPropertyDescriptor(value, name);
    if (property?.enumerable !== true || !('value' in property)) return undefined;
    if (property.value !== undefined) parts.push(name, property.value);
  }
  return parts;
}

function isData(value: unknown): boolean {
  return !isObject(value) || partsOf(value)?.every(isData) === true;
}

/** Compares data by its contents, and instances by their class and their properties. */
function isAlike(a: unknown, b: unknown, compared = new Map<object, object>()): boolean {
  if (!isObject(a) || !isObject(b)) return a === b || Object.is(a, b);
  // Instances may share their class's tables, or refer back to their owner.
  if (a === b || compared.get(a) === b) return true;
  compared.set(a, b);
  const [x = [], y = []] = [a, b].map((each) => partsOf(each) ?? [Object.fromEntries(propertiesOf(each))]);
  const haveSameType = Object.getPrototypeOf(a) === Object.getPrototypeOf(b) || (a instanceof Uint8Array && b instanceof Uint8Array);
  return haveSameType && x.length === y.length && x.every((part, i) => isAlike(part, y[i], compared));
}

function validated<T>(schema: StandardSchemaV1<unknown, T>, value: unknown, notSynchronous: string): T {
  const result = synchronous<Result<T>>(schema['~standard'].validate(value), notSynchronous);
  if (result.issues === undefined) return result.value;
  throw new SchemaError(result.issues);
}
