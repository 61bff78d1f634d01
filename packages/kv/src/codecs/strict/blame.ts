// Decides whose fault it is if a value passes its schema, but cannot be stored. Bad input is a SchemaError, to which a web server
// responds with 400. A mistake of the program is a plain TypeError.
//
// The hard case is a schema that rejects or changes its own output. To tell the two causes apart, this file runs the schema again on
// variations of the input (a `Trial`), such as a copy in which each string is tidied: trimmed, normalized or changed in case.
import { isDate } from '../../arguments/date.ts';
import { type SchemaIssue, pathOf, schemaErrorWith } from '../../errors/input-errors.ts';
import { type Path, fieldAt, isRecord, nameOf } from '../fields.ts';
import { MAX_DEPTH, mapStrings, tagOf } from './plain-data.ts';
import { fieldsOf } from './rejections.ts';

/** Trims a text, and changes only its characters outside ASCII, because only those can change their length with their case. */
const beyondAscii = (text: string, change: (letters: string) => string): string => text.trim().replace(/\P{ASCII}+/gu, change);

/** The ways in which a schema that tidies a string can change its length. */
const TIDYINGS: readonly ((text: string) => string)[] = [
  (text) => text.trim(),
  (text) => text.trim().replace(/\s+/g, ' '),
  (text) => text.trim().normalize(),
  (text) => beyondAscii(text, (letters) => letters.toLowerCase()),
  (text) => beyondAscii(text, (letters) => letters.toUpperCase()),
];

/** What a write has passed to the schema, and what it would store. */
interface Pass {
  readonly input: unknown;
  readonly data: unknown;
}

/** Returns what would be stored for another input, or else the schema's issues. */
export type Trial = (input: unknown) => { readonly data?: unknown; readonly issues: readonly SchemaIssue[] };

/**
 * Returns whether a schema rejects its own output only because it checks a field before it tidies it. `min(1).trim()` passes a
 * space, for example, although it would have rejected the same input in its tidy form.
 */
export function isFaultOfInput(issues: readonly SchemaIssue[], pass: Pass, trial: Trial): boolean {
  const { input, data } = pass;
  const placeOf = (issue: SchemaIssue): string => JSON.stringify(pathOf(issue));
  const tidied = TIDYINGS.map((tidy) => mapStrings(input, (text, isName) => (isName ? text : tidy(text))));
  const withTidyNames = mapStrings(input, (text) => text.trim());
  // These are the places that the schema rejects once the input is tidy. An issue at such a place is the input's fault, and so is one
  // at a place that the schema has reduced. `other` is the first issue that neither explains.
  const untidy = new Set([...tidied, withTidyNames].flatMap((each) => Array.from(trial(each).issues, placeOf)));
  const other = issues.find(
    (issue) => !untidy.has(placeOf(issue)) && !isReduced(fieldAt(input, pathOf(issue)), fieldAt(data, pathOf(issue))),
  );
  return other === undefined || isShortenedForItsText(pathOf(other), pass, trial);
}

/**
 * Returns whether the schema has shortened a string, but keeps a tidy one in its place. `slugify` empties `!!!` and keeps `aaa`,
 * so the input is at fault. A schema that masks a card number shortens every input, so the program is.
 */
function isShortenedForItsText(path: Path, { input, data }: Pass, trial: Trial): boolean {
  const [before, after] = [fieldAt(input, path), fieldAt(data, path)];
  if (typeof before !== 'string' || typeof after !== 'string' || after.length >= before.length) return false;
  const isKept = (tidy: string): boolean => {
    const replaced = mapStrings(input, (text, isName) => (!isName && text === before ? tidy : text));
    return tidy !== '' && fieldAt(trial(replaced).data, path) === tidy;
  };
  return [after, ...['a', 'A', '1'].map((character) => character.repeat(before.length))].some(isKept);
}

/** Returns the error for stored data, `pass.input`, that a read would change at `path`. */
export function notStable(path: Path, pass: Pass, trial: Trial, advice: string): Error {
  const message = `strict: ${nameOf(path)} would read back changed`;
  return isShortenedForItsText(path, pass, trial)
    ? badInput(`${message}, because the schema shortens it again; tidy it before the write`, path)
    : new TypeError(`${message}; ${advice}`);
}

/** Recognizes a number that was rounded, and a list that has lost items, such as its blank ones, or whose items have become equal. */
function isReduced(before: unknown, after: unknown): boolean {
  if (Array.isArray(before)) return Array.isArray(after) && (after.length < before.length || new Set(after).size < new Set(before).size);
  return typeof before === 'number' && before !== after && (after === Math.floor(before) || after === Math.ceil(before));
}

/** Returns the error for a schema that rejects the stored form of valid input. */
export function notReadable(cause: { readonly issues: readonly SchemaIssue[] }, data: unknown, advice: string, isJson: boolean): Error {
  const isAboutDate = isJson && cause.issues.some((issue) => isDate(fieldAt(data, pathOf(issue))));
  const remedy = isAboutDate
    ? 'JSON stores a date as text, so let the schema accept that, as z.coerce.date() does, or pass format: cbor()'
    : `${advice}${isJson ? ', or pass format: cbor() for a date or bytes' : ''}`;
  return new TypeError(`strict: the schema would reject ${fieldsOf(cause.issues)} when it is read back; ${remedy}`, { cause });
}

/** Returns the error for the part of `data` at `path`, which `findNotPlain` has found. */
export function notPlain(data: unknown, path: Path, advice: string): Error {
  if (path.length < MAX_DEPTH) return new TypeError(`strict: ${nameOf(path)} is not plain data; ${advice}`);
  // The path has `MAX_DEPTH` parts, so the message names only its start.
  const start = path.slice(0, 3);
  const message = `strict: ${nameOf(start)} is circular, or more than ${MAX_DEPTH} levels deep; store IDs instead of references`;
  // A request can be too deep, but only a program can build a cycle.
  const seen = new Set<unknown>();
  let part = data;
  for (const name of path) {
    seen.add(part);
    part = fieldAt(part, [name]);
  }
  return seen.size < path.length ? new TypeError(message) : badInput(message, start);
}

/** Returns the error for a part that the format cannot store. */
export function notStorable(part: unknown, path: Path, cause: unknown): Error {
  const advice = ['BigInt', 'Map', 'Set'].includes(tagOf(part)) ? 'pass format: cbor()' : 'let the schema reject it';
  const message = `strict: the format cannot store the ${tagOf(part)} in ${nameOf(path)}; ${advice}, or convert it in encode`;
  return isMalformed(part) ? badInput(message, path, cause) : new TypeError(message, { cause });
}

/** Recognizes a bad value of a type that the format does store: `1e999`, an invalid date, or half of a surrogate pair. */
function isMalformed(part: unknown): boolean {
  if (typeof part === 'number' || isDate(part)) return !Number.isFinite(Number(part));
  return isRecord(part) ? Object.keys(part).some(isMalformed) : typeof part === 'string' && /\p{Surrogate}/u.test(part);
}

const badInput = (message: string, path: Path, cause?: unknown): Error => schemaErrorWith(message, [{ message, path }], cause);
