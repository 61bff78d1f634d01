// Finds out which fields a schema knows. A Standard Schema does not list them, so it is applied to variations of a record.
import { type Path, isRecord } from '../fields.ts';
import { findDifference } from '../strict/plain-data.ts';
import { positionsIn } from './items.ts';
import { type Fields, entriesOf, isObject, itemsOf, partOf, setField } from './parts.ts';
import type { Edit } from './successors.ts';

/** The parts of a codec with a schema. */
export interface Stripping {
  /** These two convert between bytes and plain data, without the schema. */
  readonly parse: (bytes: Uint8Array) => unknown;
  readonly write: (data: unknown) => Uint8Array;
  /** Applies the schema to plain data. */
  readonly validate: (data: unknown) => unknown;
  /** Encodes the schema's output, without checking it. */
  readonly writeOutput: (output: unknown) => Uint8Array;
  /** A quick way to see that `bytes` hold nothing but the schema's output. If it returns false, they still may. */
  readonly isEncodingOf?: ((output: unknown, bytes: Uint8Array) => boolean) | undefined;
}

/** A field that the schema's output lacks. */
export interface Field {
  readonly name: string;
  readonly value: unknown;
  readonly path: Path;
  /** The object that has it, and that object as the schema returns it. */
  readonly stored: Fields;
  readonly seen: Fields;
  /** Its path without the keys of collections. The schema treats all fields of one kind alike. */
  readonly kind: string;
  /** False if the schema may have reordered a list around the field, so that `seen` may be another item than `stored`. */
  readonly isFollowed: boolean;
}

/** An object with more fields than this is taken for a dictionary, so its keys do not become part of a `kind`. */
const MAX_FIELDS = 64;

/** Returns what would be stored if these bytes were read and written back, or undefined if the schema rejects them. */
export function resave({ parse, validate, writeOutput }: Stripping, bytes: Uint8Array): Uint8Array | undefined {
  try {
    return writeOutput(validate(parse(bytes)));
  } catch {
    return undefined;
  }
}

function reread(stripping: Stripping, data: unknown): unknown {
  const bytes = resave(stripping, stripping.write(data));
  return bytes && stripping.parse(bytes);
}

/** Returns the fields of `data`, at any depth, that `output` lacks, and for each object of `output` the one that it was made of. */
export function compareWithOutput(data: unknown, output: unknown): { readonly stripped: Field[]; readonly origins: Map<Fields, Fields> } {
  const stripped: Field[] = [];
  const origins = new Map<Fields, Fields>();
  const visit = (stored: unknown, seen: unknown, path: Path, kind: string, isFollowed: boolean): void => {
    const items = itemsOf(stored);
    const seenItems = itemsOf(seen);
    if (items !== undefined && items.length === seenItems?.length)
      for (const [i, at] of positionsIn(seenItems, items).entries())
        if (isObject(items[i])) visit(items[i], seenItems[at ?? i], [...path, i], `${kind}.*`, isFollowed && at !== undefined);

    const areRecords = isRecord(stored) && isRecord(seen);
    if (areRecords) origins.set(seen, stored);
    const entries = entriesOf(stored);
    for (const [key, value] of entries) {
      const name = String(key);
      const seenPart = partOf(seen, key);
      if (areRecords && value !== undefined && seenPart === undefined) {
        // The names of the other fields tell the members of a union apart.
        const member = entries.length > MAX_FIELDS ? [] : Object.keys(seen);
        stripped.push({ name, value, path: [...path, name], stored, seen, kind: JSON.stringify([kind, name, member]), isFollowed });
      } else if (isObject(value)) {
        visit(value, seenPart, [...path, name], `${kind}.${areRecords && entries.length <= MAX_FIELDS ? name : '*'}`, isFollowed);
      }
    }
  };
  visit(data, output, [], '', true);
  return { stripped, origins };
}

/**
 * Returns those of `fields` that make no difference to what the schema reads from `data`. A field that the output lacks can still make
 * one, if the schema reads it as the old name of another. The fields are tried all at once, and if that fails, kind by kind. `toggle`
 * adds a field to `data` or removes it, and a second call undoes that.
 */
export function ignoredAmong<F extends Field>(stripping: Stripping, data: unknown, fields: F[], toggle: (field: F) => void): F[] {
  if (fields.length === 0) return fields;
  const usual = reread(stripping, data);
  const areIgnored = (some: readonly F[]): boolean => {
    some.forEach(toggle);
    const read = reread(stripping, data);
    some.forEach(toggle);
    return read !== undefined && findDifference(usual, read) === undefined;
  };
  // If two reads differ even without a toggle, as a computed default makes them, the test proves nothing, and all count as ignored.
  if (areIgnored(fields) || !areIgnored([])) return fields;
  return [...Map.groupBy(fields, ({ kind }) => kind).values()].filter(areIgnored).flat();
}

export function toggleField(object: Fields, { name, value }: Pick<Field, 'name' | 'value'>): void {
  if (partOf(object, name) === undefined) setField(object, name, value);
  else Reflect.deleteProperty(object, name);
}

/**
 * Returns the edits that turn an object into another member of a union, for which the schema knows other fields. Each side of an edit
 * temporarily gets the fields that only the other side has. If the schema then strips a field of that object, the edit is one of them.
 */
export function conversionsAmong(stripping: Stripping, data: Record<keyof Edit, unknown>, edits: readonly Edit[]): Set<Edit> {
  const strippedOn = (side: keyof Edit, other: keyof Edit): Edit[] => {
    const borrowed = edits.flatMap((edit) =>
      Object.entries(edit[other])
        .filter(([name, value]) => value !== undefined && partOf(edit[side], name) === undefined)
        .map(([name, value]) => ({ edit, name, value })),
    );
    if (borrowed.length === 0) return [];
    for (const field of borrowed) toggleField(field.edit[side], field);
    const { stripped } = compareWithOutput(data[side], reread(stripping, data[side]));
    for (const field of borrowed) toggleField(field.edit[side], field);
    const objects = new Set(stripped.map(({ stored }) => stored));
    return borrowed.map(({ edit }) => edit).filter((edit) => objects.has(edit[side]));
  };
  return new Set([...strippedOn('after', 'before'), ...strippedOn('before', 'after')]);
}
