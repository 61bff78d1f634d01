// Keeps the stored fields that a schema does not know when a record is read, changed and written back, as SQL keeps a column
// that a statement does not name. Another release of the application may need them.
//
// A Standard Schema does not list its fields, so three versions of the record are compared:
//
//   stored     { name: 'Ada', plan: 'pro' }    what the store has
//   seen       { name: 'Ada' }                 what this release would store if it changed nothing
//   changed    { name: 'Eve' }                 what it wants to store, to which `plan` is added
//
// A field that `seen` lacks may still be known: the schema may read it under an old name, and store it under a new one. So a field
// is kept only if the schema reads the same with and without it. Nothing is ever kept from the value that the caller has passed.
import { equalBytes, quote } from '@distrokv/base';
import { KvError } from '../errors.ts';
import { type Path, fieldOf, isRecord, nameOf } from './fields.ts';
import { findDifference } from './strict/plain-data.ts';

/** The parts of a codec with a schema. */
export interface Stripping {
  /** These two convert between bytes and plain data, without the schema. */
  readonly parse: (bytes: Uint8Array) => unknown;
  readonly write: (data: unknown) => Uint8Array;
  /** Applies the schema to plain data, and encodes its output. */
  readonly resave: (data: unknown) => Uint8Array;
}

/** A registered symbol, so that a store also recognizes the codec of another copy of the package. */
const STRIPPING = Symbol.for('distrokv.stripping');

type Encoding = { readonly encode: object };
type Names = ReadonlySet<string>;
type Pair = { readonly key: Uint8Array; readonly value: Uint8Array };

export function markStripping<E extends object>(encode: E, stripping: Stripping): E {
  return Object.assign(encode, { [STRIPPING]: stripping });
}

export function isStripping(codec: Encoding): boolean {
  return STRIPPING in codec.encode;
}

/**
 * Returns `changed` with the fields of `stored` that the codec's schema does not know. Throws KvError `refused` if it cannot
 * tell to which item of a list one belongs.
 */
export function keepUnknownFields(codec: Encoding, stored: Pair | undefined, changed: Uint8Array): Uint8Array {
  const stripping = (codec.encode as { readonly [STRIPPING]?: Stripping })[STRIPPING];
  if (stripping === undefined || stored === undefined) return changed;
  const { parse, write, resave } = stripping;
  const tryResave = (data: unknown): Uint8Array | undefined => {
    try {
      return resave(data);
    } catch {
      return undefined;
    }
  };

  // A record that the schema rejects has not been read, and is being replaced.
  const seenBytes = tryResave(tryParse(stripping, stored.value));
  if (seenBytes === undefined || equalBytes(seenBytes, stored.value)) return changed;
  const [old, seen] = [parse(stored.value), parse(seenBytes)];
  const stripped = new Set(Array.from(strippedFields(old, seen), ({ name }) => name));
  if (stripped.size === 0) return changed;

  /** Returns the names that the schema ignores. `vary` adds or removes some in `bytes`. */
  const ignored = (names: Names, bytes: Uint8Array, vary: (names: Names) => unknown): Names => {
    const usual = parse(resave(parse(bytes)));
    const readsAsUsual = (data: unknown): boolean => {
      const read = tryResave(data);
      return read !== undefined && findDifference(usual, parse(read)) === undefined;
    };
    // A computed default makes each read differ, which proves nothing.
    if (readsAsUsual(vary(names)) || !readsAsUsual(parse(bytes))) return names;
    return new Set([...names].filter((name) => readsAsUsual(vary(new Set([name])))));
  };
  const storedWithout = (names: Names): unknown => {
    const copy = parse(stored.value);
    for (const { record, name } of strippedFields(copy, seen)) if (names.has(name)) Reflect.deleteProperty(record, name);
    return copy;
  };
  const changedWith = (names: Names): unknown => {
    const copy = parse(changed);
    restore({ old: parse(stored.value), seen, changed: copy }, [], names, stored.key);
    return copy;
  };
  // The changed value may be of another member of a union, which does know the name.
  const unknown = ignored(ignored(stripped, stored.value, storedWithout), changed, changedWith);
  return unknown.size === 0 ? changed : write(changedWith(unknown));
}

function tryParse({ parse }: Stripping, bytes: Uint8Array): unknown {
  try {
    return parse(bytes);
  } catch {
    return undefined;
  }
}

const itemsOf = (value: unknown): readonly unknown[] | undefined =>
  Array.isArray(value) ? value : value instanceof Set ? [...value] : undefined;
const entriesOf = (value: unknown): Iterable<readonly [unknown, unknown]> =>
  value instanceof Map ? value : isRecord(value) ? Object.entries(value) : [];
const partOf = (value: unknown, key: unknown): unknown => (value instanceof Map ? value.get(key) : fieldOf(value, String(key)));

/** Yields the fields of `old`, at any depth, that `seen` lacks. */
function* strippedFields(old: unknown, seen: unknown): Generator<{ readonly record: object; readonly name: string }> {
  const [oldItems, seenItems] = [itemsOf(old), itemsOf(seen)];
  if (oldItems !== undefined && oldItems.length === seenItems?.length)
    for (const [i, item] of oldItems.entries()) yield* strippedFields(item, seenItems[i]);
  for (const [key, part] of entriesOf(old)) {
    if (isStripped(old, seen, key)) yield { record: old as object, name: String(key) };
    else if (typeof part === 'object') yield* strippedFields(part, partOf(seen, key));
  }
}

function isStripped(old: unknown, seen: unknown, key: unknown): boolean {
  return isRecord(old) && isRecord(seen) && partOf(old, key) !== undefined && partOf(seen, key) === undefined;
}

/** One place in the three versions of a record. */
interface Place {
  readonly old: unknown;
  readonly seen: unknown;
  readonly changed: unknown;
}

/** Copies the stripped fields with these names into `changed`. Those of an object that the caller has removed go with it. */
function restore({ old, seen, changed }: Place, path: Path, names: Names, recordKey: Uint8Array): void {
  if (typeof changed !== 'object' || changed === null) return;
  for (const [key, part] of entriesOf(old)) {
    const name = String(key);
    if (!isStripped(old, seen, key))
      restore({ old: part, seen: partOf(seen, key), changed: partOf(changed, key) }, [...path, name], names, recordKey);
    // Unlike an assignment, this cannot set the prototype.
    else if (names.has(name) && isRecord(changed) && partOf(changed, key) === undefined)
      Object.defineProperty(changed, name, { value: part, enumerable: true, writable: true, configurable: true });
  }

  const [oldItems, seenItems, changedItems] = [itemsOf(old), itemsOf(seen), itemsOf(changed)];
  if (oldItems === undefined || changedItems === undefined || oldItems.length !== seenItems?.length) return;
  const unknownIn = (i: number): string | undefined => strippedFields(oldItems[i], seenItems[i]).find(({ name }) => names.has(name))?.name;
  const holder = oldItems.findIndex((_, i) => unknownIn(i) !== undefined);
  if (holder < 0) return;

  // An item has no identity, so only an unchanged one can be recognized. One that is gone has been removed, unless it may have
  // become one of the new items, or it was its twin that was removed.
  const matches = matchItems(seenItems, changedItems);
  const hasNewItems = matches.filter((match) => match !== undefined).length < changedItems.length;
  const hasTwin = (i: number): boolean =>
    matches.some((match, j) => match !== undefined && isEqual(seenItems[i], seenItems[j]) && !isEqual(oldItems[i], oldItems[j]));
  for (const [i, match] of matches.entries()) {
    if (match !== undefined)
      restore({ old: oldItems[i], seen: seenItems[i], changed: changedItems[match] }, [...path, i], names, recordKey);
    else if ((hasNewItems && unknownIn(i) !== undefined) || hasTwin(i))
      throw unmatched(recordKey, path, unknownIn(i) ?? (unknownIn(holder) as string));
  }
}

const isEqual = (a: unknown, b: unknown): boolean => findDifference(a, b) === undefined;

/** Returns for each of `items` the index of an equal one in `others`. It takes linear time if their order is the same. */
function matchItems(items: readonly unknown[], others: readonly unknown[]): (number | undefined)[] {
  const free = new Set(others.keys());
  return items.map((item) => {
    const match = free.values().find((i) => isEqual(item, others[i]));
    if (match !== undefined) free.delete(match);
    return match;
  });
}

function unmatched(key: Uint8Array, path: Path, name: string): KvError {
  const problem = `an item of ${nameOf(path)} in ${quote(key)} has the field ${nameOf([name])}, which the schema does not know`;
  const remedy = 'add the field to the schema, or drop it by replacing the record with a plain set';
  return new KvError('refused', `${problem}, and which a change of that item could lose; ${remedy}`, { key });
}
