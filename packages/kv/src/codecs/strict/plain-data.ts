// Plain data is what `strict` stores: primitives, dates, typed arrays, and the plain objects, arrays, maps and sets of them.
// All of its contents are visible, so two values can be compared without knowing any class.
import { equalBytes } from '@distrokv/base';
import { isDate } from '../../date.ts';
import { type Path, isRecord } from '../fields.ts';

/** This also ends the walk of a cycle. */
export const MAX_DEPTH = 1000;

type Parts = Readonly<Record<string | number, unknown>>;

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

/** A date counts as its time, whatever its class, because fake timers replace `Date` with a subclass. */
function isAtom(value: unknown): boolean {
  if (typeof value !== 'object') return typeof value !== 'function' && typeof value !== 'symbol';
  return value === null || ArrayBuffer.isView(value) || (isDate(value) && Object.keys(value).length === 0);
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

/** Returns the path of the first difference from the plain data `written`. A field that is undefined equals a missing one. */
export function findDifference(written: unknown, read: unknown): Path | undefined {
  if (written === read || Object.is(written, read)) return undefined;
  if (typeof written !== 'object' || tagOf(written) !== tagOf(read)) return [];
  const [a, b] = [partsOf(written), partsOf(read)];
  if (a === undefined || b === undefined) return isAtom(read) && isSameAtom(written, read) ? undefined : [];
  if (Array.isArray(a) && a.length !== b['length']) return [];
  for (const name of namesOf(a)) {
    const path = findDifference(a[name], own(b, name));
    if (path !== undefined) return [name, ...path];
  }
  for (const name of namesOf(b)) if (!Object.hasOwn(a, name) && b[name] !== undefined) return [name];
  return undefined;
}

function isSameAtom(a: unknown, b: unknown): boolean {
  if (isDate(a) && isDate(b)) return a.getTime() === b.getTime();
  const bytesOf = (view: ArrayBufferView): Uint8Array => new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  return ArrayBuffer.isView(a) && ArrayBuffer.isView(b) && equalBytes(bytesOf(a), bytesOf(b));
}

/** Follows the first part of plain data that is at fault, as deep as there is one. */
export function findInnermost(value: unknown, isAtFault: (part: unknown) => boolean, path: Path = []): readonly [Path, unknown] {
  const parts = partsOf(value) ?? {};
  for (const name of namesOf(parts))
    if ((parts[name] !== undefined || Array.isArray(parts)) && isAtFault(parts[name]))
      return findInnermost(parts[name], isAtFault, [...path, name]);
  return [path, value];
}
