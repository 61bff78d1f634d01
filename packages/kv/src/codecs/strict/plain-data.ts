// Plain data is what `strict` stores: primitives, dates, typed arrays, and the plain objects, arrays, maps and sets of them.
// All of its contents are visible, so two values can be compared without knowing any class.
import { equalBytes } from '@distrokv/base';
import { isDate } from '../../arguments/date.ts';
import { temporalTypeOf } from '../../arguments/temporal.ts';
import { type Path, isRecord } from '../fields.ts';
import { hasPrivateState } from '../hidden-state.ts';

/** The deepest nesting that counts as plain data. The limit also ends the walk of a cycle. */
export const MAX_DEPTH = 1000;

type Parts = Readonly<Record<string | number, unknown>>;

/** Returns the built-in tag of a value, such as `Map` for `[object Map]`. */
export const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** Returns the fields of a record, or the items of a collection as an array. A subclass may hold more, so it is no collection. */
function partsOf(value: unknown): Parts | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (isRecord(value)) return value;
  if (!isRecord(Object.getPrototypeOf(value))) return undefined;
  if (Array.isArray(value)) return value as object as Parts;
  return ['Map', 'Set'].includes(tagOf(value)) ? ([...(value as Iterable<unknown>)] as object as Parts) : undefined;
}

const namesOf = (parts: Parts): Iterable<string | number> => (Array.isArray(parts) ? parts.keys() : Object.keys(parts));
const own = (parts: Parts, name: string | number): unknown => (Object.hasOwn(parts, name) ? parts[name] : undefined);

/** A date counts as its time whatever its class, because fake timers replace `Date` with a subclass, unless it holds more, such as a zone. */
export const isBareDate = (value: unknown): boolean => isDate(value) && Object.keys(value).length === 0 && !hasPrivateState(value);

/** Whether a value is plain data without parts: a primitive, a typed array or a date. */
function isAtom(value: unknown): boolean {
  if (typeof value !== 'object') return typeof value !== 'function' && typeof value !== 'symbol';
  return value === null || ArrayBuffer.isView(value) || isBareDate(value);
}

/** Returns the path of the first part that is not plain data, or that lies too deep. */
export function findNotPlain(value: unknown, depth = 0): Path | undefined {
  const parts = partsOf(value);
  if (parts === undefined) return isAtom(value) ? undefined : [];
  if (depth === MAX_DEPTH) return [];
  for (const name of namesOf(parts)) {
    const path = findNotPlain(parts[name], depth + 1);
    if (path !== undefined) return [name, ...path];
  }
  return undefined;
}

/** Compares a part that is not plain data. */
type CompareOther = (written: unknown, read: unknown) => Path | undefined;

/** Returns the path of the first difference from the plain data `written`. A field that is undefined equals a missing one. */
export function findDifference(written: unknown, read: unknown, compareOther?: CompareOther): Path | undefined {
  if (written === read || Object.is(written, read)) return undefined;
  if (typeof written !== 'object' || tagOf(written) !== tagOf(read)) return [];
  const [a, b] = [partsOf(written), partsOf(read)];
  if (a === undefined && compareOther !== undefined && !isAtom(written)) return compareOther(written, read);
  // `cbor` reads these without a schema.
  if (temporalTypeOf(written) !== undefined) return JSON.stringify(written) === JSON.stringify(read) ? undefined : [];
  if (a === undefined || b === undefined) return isAtom(read) && isSameAtom(written, read) ? undefined : [];
  if (Array.isArray(a) && a.length !== b['length']) return [];
  for (const name of namesOf(a)) {
    const path = findDifference(a[name], own(b, name), compareOther);
    if (path !== undefined) return [name, ...path];
  }
  for (const name of namesOf(b)) if (!Object.hasOwn(a, name) && b[name] !== undefined) return [name];
  return undefined;
}

function isSameAtom(a: unknown, b: unknown): boolean {
  if (isDate(a) && isDate(b)) return a.getTime() === b.getTime() && Reflect.ownKeys(a).every((name) => isSameState(a, b, name));
  const bytesOf = (view: ArrayBufferView): Uint8Array => new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  return ArrayBuffer.isView(a) && ArrayBuffer.isView(b) && equalBytes(bytesOf(a), bytesOf(b));
}

/** A subclass of `Date` may hide its zone in a property. One that both dates have must agree, unless it is an object, such as a cache. */
function isSameState(a: Date, b: Date, name: string | symbol): boolean {
  const [x, y] = [a, b].map((date) => Object.getOwnPropertyDescriptor(date, name)?.value as unknown);
  return x === undefined || y === undefined || Object(x) === x || Object.is(x, y);
}

/** Returns whether plain data, or any part of it, passes a test. */
export function somePart(value: unknown, test: (part: unknown) => boolean): boolean {
  return test(value) || Object.values(partsOf(value) ?? {}).some((part) => somePart(part, test));
}

/**
 * Returns a copy in which each string and each name of a field is changed. It shares instances, and omits what closes a cycle.
 * A map gets the order of an object, which has its integer keys first and sorted.
 */
export function mapStrings(
  value: unknown,
  change: (text: string, isName: boolean) => string,
  ancestors: Set<unknown> = new Set(),
): unknown {
  if (typeof value === 'string') return change(value, false);
  const parts = Array.isArray(value) ? value : partsOf(value);
  if (parts === undefined) return value;
  if (ancestors.has(value) || ancestors.size > MAX_DEPTH) return undefined;
  ancestors.add(value);
  const copy = (part: unknown): unknown => mapStrings(part, change, ancestors);
  const items = Array.isArray(parts)
    ? Array.from(parts, copy)
    : Object.entries(parts).map(([name, item]) => [change(name, true), copy(item)]);
  ancestors.delete(value);
  if (Array.isArray(value)) return items;
  const entries = items as [unknown, unknown][];
  if (isRecord(value)) return Object.fromEntries(entries);
  return tagOf(value) === 'Set' ? new Set(items) : new Map(entries.sort(([a], [b]) => rankOf(a) - rankOf(b)));
}

/** `rankOf` sorts the keys of a map as an object sorts its own: integers by their value, and all others after them, with this rank. */
const NO_INDEX = 2 ** 32;
const rankOf = (key: unknown): number =>
  (typeof key === 'string' || typeof key === 'number') && /^(0|[1-9]\d*)$/.test(String(key)) ? Math.min(Number(key), NO_INDEX) : NO_INDEX;

/** Returns the strings in a value, and the names of its fields. */
export function stringsOf(value: unknown): string[] {
  const found: string[] = [];
  mapStrings(value, (text) => {
    found.push(text);
    return text;
  });
  return found;
}

/** Follows the first part of plain data that is at fault, as deep as there is one. */
export function findInnermost(value: unknown, isAtFault: (part: unknown) => boolean, path: Path = []): readonly [Path, unknown] {
  const parts = partsOf(value) ?? {};
  for (const name of namesOf(parts))
    if ((parts[name] !== undefined || Array.isArray(parts)) && isAtFault(parts[name]))
      return findInnermost(parts[name], isAtFault, [...path, name]);
  return [path, value];
}
