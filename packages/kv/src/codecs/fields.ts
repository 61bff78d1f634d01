// The fields of a value: how a message names one, and which of them a schema asks for.

/** The property names and indexes that lead to a field. */
export type Path = readonly (string | number)[];

const MAX_NAME_LENGTH = 200;

/** A name may come from an application's client, so it is quoted and shortened. */
export function nameOf(path: Path): string {
  const name = path.join('.');
  return path.length === 0 ? 'the value' : JSON.stringify(name.length > MAX_NAME_LENGTH ? `${name.slice(0, MAX_NAME_LENGTH)}…` : name);
}

/** Recognizes a plain object, also one of another realm, such as a test runner's sandbox. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Returns an own property, or undefined if `whole` is no object. */
export const fieldOf = (whole: unknown, name: string | number): unknown =>
  typeof whole === 'object' && whole !== null && Object.hasOwn(whole, name) ? Reflect.get(whole, name) : undefined;

export const fieldAt = (whole: unknown, path: Path): unknown => path.reduce(fieldOf, whole);

export interface WatchedFields {
  /** A copy of the data, to be passed to the schema. */
  readonly watched: unknown;
  /** Returns whether the schema has looked for a field in the copy of a record. */
  readonly wasAsked: (record: object, name: string) => boolean;
}

/**
 * Copies `data`, which must have no cycle, with a proxy around each record that notes which fields are looked up. A Standard Schema
 * does not list its fields, but it has to look for each of them, so validating the copy reveals them.
 */
export function watchFields(data: unknown): WatchedFields {
  const asked = new Map<object, Set<string | symbol>>();
  const watch = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(watch);
    if (!isRecord(part)) return part;
    const names = asked.get(part) ?? new Set();
    asked.set(part, names);
    const noting =
      <A>(trap: (target: object, name: string | symbol) => A) =>
      (target: object, name: string | symbol): A => {
        names.add(name);
        return trap(target, name);
      };
    const copy = Object.fromEntries(Object.entries(part).map(([name, item]) => [name, watch(item)]));
    return new Proxy(copy, { get: noting<unknown>(Reflect.get), has: noting(Reflect.has) });
  };
  return { watched: watch(data), wasAsked: (record, name) => asked.get(record)?.has(name) === true };
}
