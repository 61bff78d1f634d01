// Checks of arguments, for callers without a compiler. A misspelled option, or one of another type, would otherwise be ignored
// or misread: a key that was meant to expire would stay forever, and a range would lose its bound.
//
// A check returns what is wrong instead of throwing, so each package can throw its own error, and a valid call builds no text.
import { holdsBytes, typeNameOf } from './byte-arrays.ts';

/** Returns what is wrong with a value, or undefined if nothing is. It never shows the value, which may be a secret. */
export type Check = (value: unknown) => string | undefined;

/** A check for each option of `O`. The compiler checks that it is complete. */
export type Checks<O> = { readonly [K in keyof O]-?: Check };

function accepting(expected: string, accepts: (value: unknown) => boolean): Check {
  return (value) => (accepts(value) ? undefined : `expected ${expected}, got ${typeNameOf(value)}`);
}

/** A date, a promise or a Map has no properties, and so would pass for options that set nothing. */
function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  return value.constructor === Object || ['object', 'Module'].includes(typeNameOf(value));
}

/**
 * Returns what is wrong with `options`, or undefined. `names` maps each valid option to its check. An option that maps to `true` takes
 * its check from `shared`, and is not checked if `shared` has none.
 */
export function problemOfOptions(
  options: unknown,
  names: Readonly<Record<string, Check | true>>,
  shared?: Readonly<Record<string, Check>>,
): string | undefined {
  if (!isRecord(options))
    return `expected an options object (${Object.keys(names).join(', ')}), got ${Array.isArray(options) ? 'an array' : typeNameOf(options)}`;
  for (const name in options) {
    if (!Object.hasOwn(names, name)) return `unknown option ${name}; valid options are ${Object.keys(names).join(', ')}`;
    const check = names[name];
    const problem = (check === true ? shared?.[name] : check)?.(options[name]);
    if (problem !== undefined) return `${name}: ${problem}`;
  }
  return undefined;
}

interface OptionRules {
  /** The options that must be set. */
  readonly required?: readonly string[];
  /** The options that only this project's own code sets. They are not checked, and no message lists them. */
  readonly internal?: readonly string[];
}

function options(checks: Readonly<Record<string, Check>>, { required = [], internal = [] }: OptionRules = {}): Check {
  const names: Record<string, Check | true> = { ...checks };
  for (const name of internal) Object.defineProperty(names, name, { value: true, enumerable: false });
  return (value) => {
    const problem = problemOfOptions(value, names);
    if (problem !== undefined) return problem;
    const missing = required.find((name) => !(name in (value as object)));
    return missing === undefined ? undefined : `the option ${missing} is missing`;
  };
}

type Type = 'string' | 'number' | 'bigint' | 'boolean' | 'function' | 'bytes' | 'stringOrBytes' | 'record' | 'signal';

interface Combinators {
  readonly accepting: (expected: string, accepts: (value: unknown) => boolean) => Check;
  readonly options: (checks: Readonly<Record<string, Check>>, rules?: OptionRules) => Check;
  readonly optional: (check: Check) => Check;
  readonly oneOf: (...choices: readonly string[]) => Check;
  readonly arrayOf: (check: Check) => Check;
  /**
   * Checks an option that narrows a selection, such as a prefix. It refuses an explicit `undefined`, which would otherwise select all
   * records.
   */
  readonly selector: (check?: Check) => Check;
}

/** The check of each type, and the functions that build others. Only `optional` lets `undefined` pass. */
export const is: Readonly<Record<Type, Check>> & Combinators = {
  string: accepting('a string', (value) => typeof value === 'string'),
  number: accepting('a number', (value) => typeof value === 'number' && !Number.isNaN(value)),
  bigint: accepting('a bigint', (value) => typeof value === 'bigint'),
  boolean: accepting('true or false', (value) => typeof value === 'boolean'),
  function: accepting('a function', (value) => typeof value === 'function'),
  bytes: accepting('a Uint8Array', holdsBytes),
  stringOrBytes: accepting('a string or a Uint8Array', (value) => typeof value === 'string' || holdsBytes(value)),
  record: accepting('an object', isRecord),
  signal: accepting('an AbortSignal', (value) => typeof (value as Partial<AbortSignal> | undefined)?.addEventListener === 'function'),
  accepting,
  options,
  optional: (check) => (value) => (value === undefined ? undefined : check(value)),
  oneOf: (...choices) => accepting(`one of '${choices.join("', '")}'`, (value) => choices.includes(value as string)),
  arrayOf: (check) => (value) => (Array.isArray(value) ? value.map(check).find(Boolean) : `expected an array, got ${typeNameOf(value)}`),
  selector: (check) => (value) => (value === undefined ? 'it is undefined; leave the option out to select all' : check?.(value)),
};

/** Throws a TypeError that starts with `label` if the check fails. */
export function checkArgument(label: string, value: unknown, check: Check): void {
  const problem = check(value);
  if (problem !== undefined) throw new TypeError(`${label}: ${problem}`);
}
