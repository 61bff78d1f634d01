// Validates option names at run time, for callers without type checking. A misspelled option would otherwise be
// silently ignored: a key that was meant to expire would stay forever.

/** The set of valid option names. The compiler checks that it is complete. */
export type OptionNames<O> = { readonly [K in keyof O]-?: true };

/** Returns `options`. Throws a TypeError if it is not an object or has an unknown property. */
export function checkOptions<O extends object>(method: string, options: O, names: OptionNames<O>): O {
  if (typeof (options as unknown) !== 'object' || options === null || Array.isArray(options))
    throw new TypeError(
      `${method}: expected an options object (${listOf(names)}), got ${Array.isArray(options) ? 'an array' : typeof options}`,
    );
  for (const name in options)
    if (!Object.hasOwn(names, name)) throw new TypeError(`${method}: unknown option ${name}; valid options are ${listOf(names)}`);
  return options;
}

function listOf(names: object): string {
  return Object.keys(names).join(', ');
}
