// Validates options at run time, for callers without type checking. A misspelled option would otherwise be
// silently ignored: a key that was meant to expire would stay forever.
import { type Check, is, problemOfOptions } from '@distrokv/base';

/** The set of valid option names, each with `true` or a check of its own. The compiler checks that it is complete. */
export type OptionNames<O> = { readonly [K in keyof O]-?: true | Check };

const flag = is.optional(is.boolean);
const callback = is.optional(is.function);

/** These options have the same type in every call. Any other is checked where its value is parsed. */
const SHARED_CHECKS: Readonly<Record<string, Check>> = {
  signal: is.optional(is.signal),
  dryRun: flag,
  ifAbsent: flag,
  ignoreCase: flag,
  repair: flag,
  reverse: flag,
  indexes: is.record,
  messages: is.optional(is.record),
  onProgress: callback,
  onUnreadable: callback,
  where: callback,
};

/** Returns `options`. Throws a TypeError if it is not an object, or has an unknown property or one of another type. */
export function checkOptions<O extends object>(method: string, options: O, names: OptionNames<O>): O {
  const problem = problemOfOptions(options, names, SHARED_CHECKS);
  if (problem !== undefined) throw new TypeError(`${method}: ${problem}`);
  return options;
}
