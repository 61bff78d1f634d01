// The types and helpers with which `strict` looks for a field that the application's `encode` has lost. The search compares three
// versions of a value: the one that was given to the write, the result of `encode`, and what the schema reads from that. A `Place` is
// one path, with what each version has there.
import { isDate } from '../../../arguments/date.ts';
import { type Path, type WatchedFields, fieldAt, fieldOf, isRecord, nameOf, watchFields } from '../../fields.ts';
import { findDifference, findNotPlain, mapStrings, somePart } from '../plain-data.ts';

/** A value, its encoding, and the schema's output for that. */
export interface Versions {
  readonly given: unknown;
  readonly encoded: unknown;
  readonly read: unknown;
}

export interface Place extends Versions {
  readonly path: Path;
  /** Whether the schema looks for this place in the encoding. If it does not, it has renamed or derived the field. */
  readonly isAsked: () => boolean;
}

/** Returns the schema's output, or undefined if it rejects the data. */
export type TrySchema = (data: unknown) => unknown;
/** Returns whether the schema looks for a field in a record of the encoding. */
export type AsksFor = (record: unknown, name: string) => boolean;

export function placeIn({ given, encoded, read, path }: Place, name: string, isAsked: () => boolean): Place {
  return { given: fieldOf(given, name), encoded: fieldOf(encoded, name), read: fieldOf(read, name), path: [...path, name], isAsked };
}

/** Returns a copy of an encoding in which some places have the values that were given. */
export function withGiven(encoded: unknown, places: readonly Place[]): unknown {
  const copy = mapStrings(encoded, String);
  for (const { given, path } of places) {
    const name = path.at(-1);
    if (name === undefined) return given;
    Object.defineProperty(Object(fieldAt(copy, path.slice(0, -1))), name, { value: given, enumerable: true });
  }
  return copy;
}

/**
 * Returns a test of which fields the schema looks for in `encoded`. Its first call runs the schema once, on a copy that notes each
 * lookup.
 */
export function askedFields(encoded: unknown, trySchema: TrySchema): AsksFor {
  let fields: WatchedFields | undefined;
  return (record, name) => {
    if (fields === undefined) trySchema((fields = watchFields(encoded)).watched);
    return isRecord(record) && fields.wasAsked(record, name);
  };
}

/**
 * Returns whether the schema fills in a field that the encoding lacks with the value that was given. A time does not count,
 * because a default that reads the clock is equal only for the moment.
 */
export function isRestored(given: unknown, read: unknown): boolean {
  if (typeof given === 'object' && given === read) return true;
  return findNotPlain(read) === undefined && findDifference(read, given) === undefined && !somePart(read, mayBeTime);
}

/** Matches ten digits, as in a Unix time, or a text such as `2030-01-31`, `1/31/2030`, `31.1.2030` or `9:30`. */
const TIME_LIKE = /\d{10}|\d[-/]\d+[-/]\d|\d\.\d+\.\d{4}|\d:\d\d/;

/** Recognizes a date, a Unix time, and either of them or a time of day as text. */
const mayBeTime = (part: unknown): boolean =>
  isDate(part) || ((typeof part === 'string' || typeof part === 'number' || typeof part === 'bigint') && TIME_LIKE.test(String(part)));

export const leftOut = (path: Path): string => `encode leaves out ${nameOf(path)}`;
