// Parses booleans as Go's strconv.ParseBool does. This includes Python's spellings, "True" and "False".
import { usage } from './errors.ts';

const booleans: ReadonlyMap<string, boolean> = new Map([
  ...['1', 't', 'T', 'true', 'TRUE', 'True'].map((text): [string, boolean] => [text, true]),
  ...['0', 'f', 'F', 'false', 'FALSE', 'False'].map((text): [string, boolean] => [text, false]),
]);

/** Returns undefined if the text is not a boolean. */
export function parseBoolean(text: string): boolean | undefined {
  return booleans.get(text);
}

/** Throws CommandError `usage`. */
export function parseBooleanFlag(text: string, name: string): boolean {
  const parsed = parseBoolean(text);
  if (parsed === undefined) throw usage(`${name}: invalid value ${JSON.stringify(text)}: expected true or false`);
  return parsed;
}
