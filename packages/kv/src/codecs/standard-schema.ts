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
 * | The output                       | What is stored                                               |
 * | -------------------------------- | ------------------------------------------------------------ |
 * | Data that a read would keep      | The output                                                   |
 * | Data that a read would change    | The input, with the defaults and without the stripped fields |
 * | An instance of a class within it | The input of that part, and the stripped fields around it    |
 *
 * An instance may hide any field of its input from `toJSON` or in a private field, so it is never serialized. If the result
 * would not read back as the output, the input is stored as it is.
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
    for (const form of FORMS) {
      const stored = unlessThrown(() => write(form === 'output' && isData(output) ? output : reshape(output, parse(input), form)));
      if (stored === undefined) continue;
      const isUnchanged = equalBytes(stored, input) && unlessThrown(() => isData(output));
      if (isUnchanged || unlessThrown(() => isAlike(checked(parse(stored)), output))) return stored;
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

/** The forms in which a value may be stored. The first that reads back as the output is used. */
const FORMS = ['output', 'input with defaults', 'input without defaults', 'input with the defaults of instances'] as const;

/** `input` must have just been parsed. */
function reshape(output: unknown, input: unknown, form: (typeof FORMS)[number]): unknown {
  if (form === 'output' && isData(output)) return output;
  if (!isObject(input) || !isObject(output)) return input;
  if (Array.isArray(input) && Array.isArray(output)) return input.map((item, i) => reshape(output[i], item, form));
  if (input instanceof Map && Object.getPrototypeOf(output) === Map.prototype)
    return new Map(Array.from(input, ([key, item]) => [key, reshape((output as typeof input).get(key), item, form)]));
  if (!isPlain(input)) return input;
  const defaults = Object.fromEntries(dataPropertiesOf(output).filter(([name]) => !Object.hasOwn(input, name)));
  if (!isPlain(output) || partsOf(output) === undefined)
    return form === 'input with the defaults of instances' ? { ...input, ...defaults } : input;
  // An instance may have been made of any field that the output lacks, as an amount of money is of its currency.
  const keepsAll = !isData(output);
  const kept = Object.entries(input).filter(([name]) => keepsAll || Object.hasOwn(output, name));
  const fields = kept.map(([name, item]) => [name, Object.hasOwn(output, name) ? reshape(Reflect.get(output, name), item, form) : item]);
  return { ...Object.fromEntries(fields), ...(form !== 'input without defaults' && defaults) };
}

/** Returns the enumerable properties that hold data, without calling a getter. */
function dataPropertiesOf(value: object): (readonly [string, unknown])[] {
  const properties = Object.keys(value).map((name) => [name, Object.getOwnPropertyDescriptor(value, name)?.value as unknown] as const);
  return properties.filter(([, item]) => item !== undefined && isData(item));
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
    if (property.value !== undefined) parts.push(name, property.value);
  }
  return parts;
}

function isData(value: unknown): boolean {
  return !isObject(value) || partsOf(value)?.every(isData) === true;
}

/** Compares data by its contents, and instances by their class and the data in their properties. */
function isAlike(a: unknown, b: unknown): boolean {
  if (!isObject(a) || !isObject(b)) return a === b || Object.is(a, b);
  const [x = [], y = []] = [a, b].map((each) => partsOf(each) ?? dataPropertiesOf(each));
  const haveSameType = Object.getPrototypeOf(a) === Object.getPrototypeOf(b) || (a instanceof Uint8Array && b instanceof Uint8Array);
  return haveSameType && x.length === y.length && x.every((part, i) => isAlike(part, y[i]));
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
