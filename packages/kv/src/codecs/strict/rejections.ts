// Runs the application's code for `strict`, and turns each way in which that rejects a value into a SchemaError.
//
// The messages of Valibot, ArkType and many constructors quote the value, which may be secret. They are therefore kept only in
// the error's `issues`, which loggers do not print.
import { messageOf } from '@distrokv/base';
import { type SchemaError, type SchemaIssue, pathOf, schemaErrorWith } from '../../input-errors.ts';
import { isPromise } from '../../promises.ts';
import { nameOf } from '../fields.ts';
import type { StandardSchemaV1 } from '../standard-schema.ts';

const MAX_NAMED_FIELDS = 5;

export function validate<T>(schema: StandardSchemaV1<unknown, T>, value: unknown): T {
  const result = attempt('the schema', () => schema['~standard'].validate(value));
  // The standard takes any falsy `issues` for success.
  if (!result.issues) return result.value;
  throw rejection(result.issues);
}

/** `subject` names the code that `run` calls. */
export function attempt<A>(subject: string, run: () => A | Promise<A>, advice = ''): A {
  let result: A | Promise<A>;
  try {
    result = run();
  } catch (cause) {
    // `z.encode` validates, and throws the issues.
    const issues = (cause as Partial<SchemaError> | undefined)?.issues;
    if (Array.isArray(issues) && issues.length > 0) throw rejection(issues as SchemaIssue[]);
    throw schemaErrorWith(`strict: ${subject} threw an error, which is in this error's issues${advice}`, [issueOf(cause)]);
  }
  if (!isPromise(result)) return result;
  // Zod returns a rejected promise if a transformation throws. Its reason arrives before the error reaches a caller that awaits it.
  const issues: SchemaIssue[] = [{ message: `${subject} must be synchronous` }];
  result.catch((cause: unknown) => (issues[0] = issueOf(cause)));
  throw schemaErrorWith(`strict: ${subject} threw an error or returned a promise; this error's issues say which`, issues);
}

const issueOf = (cause: unknown): SchemaIssue & { readonly cause: unknown } => ({ message: messageOf(cause), cause });

function rejection(issues: readonly SchemaIssue[]): SchemaError {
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
