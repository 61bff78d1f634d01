// Recognizes a backup target that only a shell would have understood. Docker's `--env-file`, a unit file and a string in a
// program all pass quotes, `~` and variables on as they are, and the backup would go to a folder of that name.

const SHELL_SYNTAX = [
  [/^["']|["']$/, 'has quotes, which only a shell removes: remove them'],
  [/^\s|\s$/, 'begins or ends with white space: remove it'],
  [/^~/, 'begins with "~", which only a shell expands: use the full path'],
  [/(^|\/)\$\w|\$[{(]/, 'contains a variable, which only a shell expands: put its value there'],
] as const;

/** Describes what is wrong with the target, if anything. It omits the target, which may contain a secret. */
export function shellSyntaxIn(target: string): string | undefined {
  const problem = SHELL_SYNTAX.find(([pattern]) => pattern.test(target))?.[1];
  return problem && `the target ${problem}`;
}
