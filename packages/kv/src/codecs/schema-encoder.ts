// The encoder of `json(schema)` and `cbor(schema)`. A write stores the schema's output, and rejects unless a read would return the same.
//
// It differs from `strict` in that it serializes a value before it validates it, so a `toJSON` hides a secret from the schema too,
// and in that the output may have instances, which are stored as the format writes them (decisions/0027-rules-for-values.md).
import { equalBytes } from '@distrokv/base';
import { SchemaError } from '../errors/input-errors.ts';
import { markNormalizing } from './codec.ts';
import { type Path, nameOf } from './fields.ts';
import { findOmitted, findUnlike } from './instances.ts';
import { type StandardSchemaV1, validatorOf } from './standard-schema.ts';
import { isFaultOfInput } from './strict/blame.ts';
import { findNotPlain } from './strict/plain-data.ts';
import { fieldsOf, tryValidate } from './strict/rejections.ts';
import { markStripping } from './unknown-fields/index.ts';

/** A format without a schema. */
export interface Format {
  readonly name: 'json' | 'cbor';
  readonly write: (value: unknown) => Uint8Array;
  readonly parse: (bytes: Uint8Array) => unknown;
  /** See `Stripping.isEncodingOf`. */
  readonly isEncodingOf?: ((value: unknown, bytes: Uint8Array) => boolean) | undefined;
}

/**
 * Returns the `encode` function of a codec with a schema. It serializes and parses the value, validates the result, and stores the
 * schema's output. Before it returns those bytes, it reads them back, and throws unless that gives the same output.
 */
export function schemaEncoder<T>(schema: StandardSchemaV1<unknown, T>, format: Format): (value: T) => Uint8Array {
  const { name, write, parse, isEncodingOf } = format;
  const checked = validatorOf(name, schema);
  const refusal = (problem: string, options?: ErrorOptions): TypeError => {
    const replacement = `strict(schema, { encode${name === 'cbor' ? ', format: cbor()' : ''} })`;
    return new TypeError(
      `${name}: ${problem}; replace ${name}(schema) with ${replacement}, where encode turns the schema's output back into its input`,
      options,
    );
  };
  const changed = (path: Path): TypeError => refusal(`${nameOf(path)} may not read back as the schema has returned it`);

  const writeOutput = (output: T): Uint8Array => {
    try {
      return write(output);
    } catch (cause) {
      throw refusal("the schema's output cannot be stored", { cause });
    }
  };
  const readBack = (stored: Uint8Array, input: Uint8Array): T => {
    const { output, issues } = tryValidate(schema, parse(stored));
    if (issues.length === 0) return output as T;
    const trial = (data: unknown) => {
      const result = tryValidate(schema, data);
      return { data: result.output, issues: result.issues };
    };
    if (isFaultOfInput(issues, { input: parse(input), data: parse(stored) }, trial)) throw new SchemaError(issues);
    throw refusal(`the schema would reject ${fieldsOf(issues)} when it is read back`);
  };

  const encodeValue = (value: T): Uint8Array => {
    const input = write(value);
    const output = checked(parse(input));
    const stored = writeOutput(output);
    const isPlain = findNotPlain(output) === undefined;
    // The schema has changed nothing, so reading back would only repeat the validation above.
    if (isPlain && equalBytes(stored, input)) return stored;

    const read = readBack(stored, input);
    // Writing an instance can fill its caches, so both are written before they are compared.
    if (!isPlain && !equalBytes(writeOutput(read), stored)) throw changed(findUnlike(output, read) ?? []);
    const path = findUnlike(output, read) ?? (isPlain ? undefined : findOmitted(output, parse(stored)));
    if (path !== undefined) throw changed(path);
    return stored;
  };
  const encodeKey = (key: T): Uint8Array => {
    const bytes = write(key);
    checked(parse(bytes));
    return bytes;
  };
  // The first mark lets `update` keep the stored fields that the schema strips. The second makes keys use `encodeKey`, which stores a
  // key as it was passed.
  markStripping(encodeValue, { parse, write, validate: checked, writeOutput: write, isEncodingOf });
  return markNormalizing(encodeValue, encodeKey);
}
