// Runs the application's code for `strict`, and turns each way in which that rejects a value into a SchemaError. A failure
// that cannot be the value's fault is a plain TypeError.
//
// The messages of Valibot, ArkType and many constructors quote the value, which may be secret. They are therefore kept only in
// the error's `issues`, which loggers do not print.
import { messageOf } from '@distrokv/base';
import { SchemaError, type SchemaIssue, pathOf, schemaErrorWith } from '../../errors/input-errors.ts';
import { isPromise } from '../../common/promises.ts';
import { nameOf } from '../fields.ts';
import type { StandardSchemaV1 } from '../standard-schema.ts';

const MAX_NAMED_FIELDS = 5;
export const TAKES_OUTPUT = 'a write must pass what the schema returns';

export function validate<T>(schema: StandardSchemaV1<unknown, T>, value: unknown): T {
  let result: ReturnType<(typeof schema)['~standard']['validate']>;
  try {
    result = schema['~standard'].validate(value);
  } catch (cause) {
    throw thrownBy('the schema', cause);
  }
  if (isPromise(result)) throw errorForPromise(schema, value, result);
  // The standard takes any falsy `issues` for success.
  if (!result.issues) return result.value;
  throw rejection(result.issues);
}

/** Returns the schema's output, or else the issues. */
export function tryValidate<T>(schema: StandardSchemaV1<unknown, T>, value: unknown): { output?: T; issues: readonly SchemaIssue[] } {
  try {
    return { output: validate(schema, value), issues: [] };
  } catch (error) {
    if (error instanceof SchemaError) return { issues: error.issues };
    throw error;
  }
}

/** Zod also returns a promise if a transformation throws. Only its own `safeParse` tells that from an asynchronous schema in time. */
function errorForPromise(
  schema: StandardSchemaV1 & { safeParse?(value: unknown): unknown },
  value: unknown,
  result: Promise<unknown>,
): Error {
  result.catch(() => undefined);
  try {
    if (schema['~standard'].vendor === 'zod') schema.safeParse?.(value);
  } catch (cause) {
    if (!isAboutAsync(cause)) return thrownBy('the schema', cause);
  }
  return new TypeError('strict: the schema returned a promise; use a synchronous one, and do asynchronous checks before the write');
}

/** Recognizes the errors of Zod 4 and Zod 3. */
const isAboutAsync = (cause: unknown): boolean =>
  /^(Encountered Promise|Async\w* \w+ encountered) during synchronous parse/.test(messageOf(cause));

/** Calls the application's `encode`, which may be given anything, because the schema cannot check the value before that. */
export function runEncode<T>(schema: StandardSchemaV1<unknown, T>, encode: (value: T) => unknown, value: T): unknown {
  let data: unknown;
  try {
    data = encode(value);
  } catch (cause) {
    if (cause instanceof TypeError && failsForOutput(schema, encode, value))
      throw new TypeError('strict: encode throws a TypeError for a value that the schema returns; call it with that value to see why');
    throw thrownBy('encode', cause, `; with encode, ${TAKES_OUTPUT}`);
  }
  if (!isPromise(data)) return data;
  data.catch(() => undefined);
  throw new TypeError('strict: encode returned a promise, but must be synchronous');
}

function failsForOutput<T>(schema: StandardSchemaV1<unknown, T>, encode: (value: T) => unknown, value: T): boolean {
  const { output, issues } = tryValidate(schema, value);
  try {
    if (issues.length === 0) encode(output as T);
    return false;
  } catch (error) {
    return error instanceof TypeError;
  }
}

/** `subject` names the code that has thrown. */
function thrownBy(subject: string, cause: unknown, advice = ''): Error {
  const { issues, name } = Object(cause) as Partial<SchemaError>;
  // `z.encode` validates, and throws the issues.
  if (Array.isArray(issues) && issues.length > 0) return rejection(issues as SchemaIssue[]);
  // No input causes these, and they quote none. Zod's is about a transformation that has no inverse.
  if (name === 'ReferenceError' || name === 'ZodEncodeError' || isAboutAsync(cause))
    return new TypeError(`strict: ${subject} has a mistake: ${messageOf(cause)}`, { cause });
  return schemaErrorWith(`strict: ${subject} threw an error, which is in this error's issues${advice}`, [issueOf(cause)]);
}

const issueOf = (cause: unknown): SchemaIssue & { readonly cause: unknown } => ({ message: messageOf(cause), cause });

export function rejection(issues: readonly SchemaIssue[]): SchemaError {
  return schemaErrorWith(`strict: the schema rejects ${fieldsOf(issues)}; the error's issues say why`, issues);
}

export function fieldsOf(issues: readonly SchemaIssue[]): string {
  const names = [...new Set(Array.from(issues).flatMap(namesOf))];
  const others = names.splice(MAX_NAMED_FIELDS).length;
  return (names.join(', ') || nameOf([])) + (others > 0 ? ` and ${others} more` : '');
}

/** Zod reports unknown fields at their object, and lists them in `keys`. */
function namesOf(issue: SchemaIssue & { readonly keys?: unknown }): string[] {
  const path = pathOf(issue);
  return Array.isArray(issue.keys) ? issue.keys.map((key) => nameOf([...path, String(key)])) : [nameOf(path)];
}
