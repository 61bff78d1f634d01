// The subset of Standard Schema v1 (https://standardschema.dev) that codecs need to call any validation
// library, and the encoder that applies a schema to what is written.
import { equalBytes, utf8 } from '@distrokv/base';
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
  return (value) => validated(name, schema, value);
}

/**
 * Returns an encoder that stores the schema's output, so that a field which the schema strips never reaches the store.
 *
 * A read applies the schema again, which must not change the value further. If it would, as with a transformation that
 * multiplies, the input is stored with the output's defaults and without the stripped fields or, if the schema needs those, whole.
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
    const wanted = unlessThrown(() => write(output));
    if (wanted !== undefined && equalBytes(wanted, input)) return input;
    // The codec may be unable to write the output, such as a Set under `json`.
    const printOf = wanted === undefined ? fingerprint : write;
    const readsAsOutput = (stored: Uint8Array): boolean => equalBytes(printOf(checked(parse(stored))), printOf(output));
    const candidates = [() => wanted, ...[true, false].map((addsDefaults) => () => write(withKeysOf(output, parse(input), addsDefaults)))];
    for (const candidate of candidates) {
      const stored = unlessThrown(candidate);
      if (stored !== undefined && unlessThrown(() => readsAsOutput(stored)) === true) return stored;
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

const isPlain = (value: object): boolean => Object.getPrototypeOf(value) === Object.prototype;

/** Returns `input`, which was just parsed, without the properties that `output` lacks, and perhaps with those that it adds. */
function withKeysOf(output: unknown, input: unknown, addsDefaults: boolean): unknown {
  if (typeof input !== 'object' || input === null || typeof output !== 'object' || output === null) return input;
  if (Array.isArray(input)) return input.map((item, i) => withKeysOf(Reflect.get(output, i), item, addsDefaults));
  if (input instanceof Map && output instanceof Map)
    return new Map(Array.from(input, ([key, item]) => [key, withKeysOf(output.get(key), item, addsDefaults)]));
  if (!isPlain(input)) return input;
  const kept = Object.entries(input).filter(([name]) => Object.hasOwn(output, name));
  const added = addsDefaults ? Object.entries(output).filter(([name]) => !Object.hasOwn(input, name)) : [];
  return Object.fromEntries([...kept.map(([name, item]) => [name, withKeysOf(Reflect.get(output, name), item, addsDefaults)]), ...added]);
}

/** Equal values have equal fingerprints. Throws for a value that may have hidden state. */
function fingerprint(value: unknown): Uint8Array {
  const describe = (item: unknown): unknown => {
    if (typeof item === 'function') throw new TypeError('a function has hidden state');
    if (typeof item !== 'object' || item === null) return [typeof item, String(item)];
    if (Object.prototype.toString.call(item) === '[object Date]') return ['date', Number(item)];
    if (Array.isArray(item) || item instanceof Set || item instanceof Map) return Array.from(item as Iterable<unknown>, describe);
    if (!isPlain(item)) throw new TypeError('an instance may have hidden state');
    return Object.entries(item).map(describe);
  };
  return utf8(JSON.stringify(describe(value)));
}

function validated<T>(name: string, schema: StandardSchemaV1<unknown, T>, value: unknown): T {
  const result = schema['~standard'].validate(value);
  if (result instanceof Promise) throw new TypeError(`${name}: asynchronous schemas are not supported`);
  if (result.issues === undefined) return result.value;
  const issues = result.issues.map(({ message, path = [] }) => {
    const where = path.map((part) => String(typeof part === 'object' ? part.key : part)).join('.');
    return where === '' ? message : `${where}: ${message}`;
  });
  throw new TypeError(issues.join('; '));
}
