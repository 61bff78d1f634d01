// The subset of Standard Schema v1 (https://standardschema.dev) that codecs need to call any validation
// library, and the encoder that applies a schema to what is written.
import { equalBytes } from '@distrokv/base';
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
 * multiplies, the input is stored without the stripped fields or, if the schema needs those, whole.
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
    if (wanted === undefined || equalBytes(wanted, input)) return input;
    const readsAsWanted = (stored: Uint8Array): boolean => unlessThrown(() => equalBytes(write(checked(parse(stored))), wanted)) === true;
    if (readsAsWanted(wanted)) return wanted;
    const stripped = write(withoutStripped(parse(input), output));
    return readsAsWanted(stripped) ? stripped : input;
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

/** Returns `input`, which was just parsed, without the properties that `output` lacks. */
function withoutStripped(input: unknown, output: unknown): unknown {
  if (typeof input !== 'object' || input === null || typeof output !== 'object' || output === null) return input;
  if (Array.isArray(input)) return input.map((item, i) => withoutStripped(item, Reflect.get(output, i)));
  if (Object.getPrototypeOf(input) !== Object.prototype) return input;
  const kept = Object.entries(input).filter(([name]) => Object.hasOwn(output, name));
  return Object.fromEntries(kept.map(([name, item]) => [name, withoutStripped(item, Reflect.get(output, name))]));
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
