// Keeps the stored fields that a schema does not know when a record is read, changed and written back, as SQL keeps a column
// that a statement does not name. Another release of the application may need them.
//
// Three versions of the record are compared:
//
//   stored     { name: 'Ada', plan: 'pro' }    what the store has
//   seen       { name: 'Ada' }                 what this release would store if it changed nothing
//   changed    { name: 'Eve' }                 what it wants to store, to which `plan` is added
//
// A field is unknown if `seen` lacks it and the schema reads the same without it (probes.ts). It goes wherever its object has gone
// (successors.ts), unless the caller has set it to `undefined` there (given.ts). If that place is in doubt, the change is refused.
// Nothing is ever kept from the value that the caller has passed.
import { equalBytes, quote } from '@distrokv/base';
import { KvError } from '../../errors/errors.ts';
import { nameOf } from '../fields.ts';
import { findDifference } from '../strict/plain-data.ts';
import { Given } from './given.ts';
import { type Fields, partOf, recordsIn, setField } from './parts.ts';
import { type Field, type Stripping, compareWithOutput, conversionsAmong, ignoredAmong, resave, toggleField } from './probes.ts';
import { findSuccessors } from './successors.ts';

/** A registered symbol, so that a store also recognizes the codec of another copy of the package. */
const STRIPPING = Symbol.for('distrokv.stripping');

type Encoding = { readonly encode: object };
type Pair = { readonly key: Uint8Array; readonly value: Uint8Array };

/** The value that a caller wants to store, and its encoding. */
export interface Change {
  readonly given: unknown;
  readonly encoded: Uint8Array;
  /** Absent if the caller has read the record in another call. */
  readonly received?: Received | undefined;
  /** Returns whether the caller has received an object as a part of another record. */
  readonly isForeign?: (object: object) => boolean;
}

/** A record from which the caller has taken objects into the value that it stores. */
export interface Source extends Pick<Change, 'received' | 'isForeign'> {
  readonly stored: Pair;
}

/** A value as it was handed to the caller, who may modify it. */
export interface Received {
  readonly seen: unknown;
  /** For each of the caller's objects, its part of `seen`. */
  readonly parts: Map<object, Fields>;
}

/** A fault of a `rewrite`, rather than of one record. */
export class UnnamedFieldError extends TypeError {}

/** Marks the encoder of a codec whose schema may strip fields, and attaches the functions that this module needs of it. */
export function markStripping<E extends object>(encode: E, stripping: Stripping): E {
  return Object.assign(encode, { [STRIPPING]: stripping });
}

const strippingOf = (codec: Encoding): Stripping | undefined => (codec.encode as { readonly [STRIPPING]?: Stripping })[STRIPPING];

export function isStripping(codec: Encoding): boolean {
  return strippingOf(codec) !== undefined;
}

/** Call this before the caller gets `value`, which was read from `bytes`. Returns undefined if the record has no unknown fields. */
export function receive(codec: Encoding, bytes: Uint8Array, value: unknown): Received | undefined {
  const stripping = strippingOf(codec);
  if (stripping === undefined) return undefined;
  let seenBytes: Uint8Array;
  try {
    if (stripping.isEncodingOf?.(value, bytes) === true) return undefined;
    seenBytes = stripping.writeOutput(value);
  } catch {
    return undefined;
  }
  return equalBytes(seenBytes, bytes) ? undefined : receiveEncoded(codec, seenBytes, value);
}

/** Like `receive`, for a value whose encoding is known. */
export function receiveEncoded(codec: Encoding, encoded: Uint8Array, value: unknown): Received {
  const seen = strippingOf(codec)?.parse(encoded);
  return { seen, parts: new Map(new Given(value, seen).sources.entries().map(([part, object]) => [object, part])) };
}

/** Adds the objects of `value`, which was read from the same bytes. Returns false if it differs, as a computed default makes it. */
export function receiveAgain(earlier: Received | undefined, later: Received | undefined, value: unknown): boolean {
  if (earlier === undefined || later === undefined) return earlier === later;
  if (findDifference(earlier.seen, later.seen) !== undefined) return false;
  for (const [part, object] of new Given(value, earlier.seen).sources) earlier.parts.set(object, part);
  return true;
}

/**
 * Returns the encoded value with the unknown fields of `stored`, and with those that its objects bring from `sources`.
 * Throws KvError `refused` if it cannot tell where one belongs.
 */
export function keepUnknownFields(codec: Encoding, stored: Pair | undefined, change: Change, sources: readonly Source[] = []): Uint8Array {
  const stripping = strippingOf(codec);
  if (stripping === undefined) return change.encoded;
  let data: unknown;
  const changed = (): unknown => (data ??= stripping.parse(change.encoded));
  const keptOf = (record: Pair, seenAs: Change, isElsewhere: boolean): Placement['kept'] => {
    const { kept, doubtful } = placeUnknownFields(stripping, record.value, seenAs, changed, isElsewhere);
    if (doubtful === undefined) return kept;
    const problem = `${describe(record, doubtful)}, and this change may have moved or replaced the object that has it`;
    throw new KvError('refused', `${problem}; ${REMEDIES} in the new value`, { key: record.key });
  };
  const kept = [
    ...sources.flatMap((source) => keptOf(source.stored, { ...change, ...source }, true)),
    ...(stored === undefined ? [] : keptOf(stored, change, false)),
  ];
  for (const { target, name, value } of kept) setField(target, name, value);
  return kept.length === 0 ? change.encoded : stripping.write(changed());
}

/** A rewrite that leaves out an unknown field may mean to remove it, or may never have heard of it. So it must remove each by name. */
export function checkRewriteNamesFields(codec: Encoding, stored: Pair, change: Change): void {
  const stripping = strippingOf(codec);
  if (stripping === undefined) return;
  const { kept, doubtful } = placeUnknownFields(stripping, stored.value, change, () => stripping.parse(change.encoded), false);
  const field = doubtful ?? kept[0];
  if (field !== undefined) throw new UnnamedFieldError(`rewrite: ${describe(stored, field)}; ${REMEDIES} in the function's result`);
}

const describe = ({ key }: Pair, { path }: Field): string => `${quote(key)} has the field ${nameOf(path)}, which the schema does not know`;
const REMEDIES = 'to keep the field, add it to the schema, and to remove it, set it to undefined';

interface Placement {
  readonly kept: readonly (Field & { readonly target: Fields })[];
  readonly doubtful?: Field;
}

/**
 * Finds the unknown fields of a stored record, and for each the object of the changed data to which it must be added. If that is
 * unclear for some field, it returns that field as `doubtful`. `changedData` returns the parsed `change.encoded`. `isElsewhere` means
 * that the stored record is not the one being written, but one from which the caller has taken objects.
 */
function placeUnknownFields(
  stripping: Stripping,
  storedBytes: Uint8Array,
  change: Change,
  changedData: () => unknown,
  isElsewhere: boolean,
): Placement {
  const { received, isForeign } = change;
  const seen = received === undefined ? readAgain(stripping, storedBytes) : received.seen;
  if (seen === undefined) return { kept: [] };
  const stored = stripping.parse(storedBytes);
  const { stripped, origins } = compareWithOutput(stored, seen);
  const unknown = ignoredAmong(stripping, stored, stripped, (field) => toggleField(field.stored, field));
  if (unknown.length === 0) return { kept: [] };

  // Find out what the change has made of each object that the caller has seen.
  const changed = changedData();
  const given = new Given(change.given, changed);
  const successors = findSuccessors(seen, changed, {
    passedBack: received && passedBack(received, given),
    foreign: isForeign === undefined ? [] : [...given.sources].flatMap(([place, object]) => (isForeign(object) ? [place] : [])),
    isElsewhere,
    isDisplaced: (item) => given.isDisplaced(item),
    storedOf: (object) => origins.get(object),
    isCopy: (object) => given.isShared(object),
    conversionsAmong: (edits) => conversionsAmong(stripping, { before: seen, after: changed }, edits),
  });

  // It does not matter which candidate is the successor if the caller has removed the field from all of them.
  const removals = new Map<readonly Fields[], Map<string, boolean>>();
  const isRemovedFromAll = (group: readonly Fields[], name: string): boolean =>
    removals.getOrInsert(group, new Map()).getOrInsertComputed(name, () => group.every((object) => given.removes(object, name)));
  const kept: Placement['kept'][number][] = [];
  const handedOut = new Set(received?.parts.values());
  // If the schema has reordered a list, a field's object may be unknown. Any object that shares a field name with it is then a
  // candidate.
  const lookalikes = new Map<string, Fields[]>();
  const lookalikesOf = (field: Field): Fields[] =>
    lookalikes.getOrInsertComputed(field.kind, () =>
      recordsIn(changed).filter((object) => Object.keys(field.seen).some((name) => name in object)),
    );
  for (const field of unknown) {
    const successor = field.isFollowed ? (successors.get(field.seen) ?? { candidates: [] }) : { candidates: [lookalikesOf(field)] };
    if ('candidates' in successor) {
      if (!successor.candidates.every((group) => isRemovedFromAll(group, field.name))) return { kept: [], doubtful: field };
      continue;
    }
    for (const target of successor.certain) {
      // The schema has put a default in the place of an object that the caller has removed.
      if (given.removes(target, field.name) || (given.lacks(target) && handedOut.has(field.seen))) continue;
      if (given.mayRemove(target, field.name)) return { kept: [], doubtful: field };
      if (partOf(target, field.name) === undefined) kept.push({ ...field, target });
    }
  }
  // A kept field must not alter what the schema reads from the new value. It could if it is the old name of a renamed field.
  return { kept: ignoredAmong(stripping, changed, kept, (field) => toggleField(field.target, field)) };
}

/** Returns undefined if the record has no unknown fields. One that the schema rejects has not been read, and is being replaced. */
function readAgain(stripping: Stripping, storedBytes: Uint8Array): unknown {
  const seenBytes = resave(stripping, storedBytes);
  return seenBytes === undefined || equalBytes(seenBytes, storedBytes) ? undefined : stripping.parse(seenBytes);
}

/** Maps each object of `seen` that the caller has received and put into the new value to its places in the changed data. */
function passedBack({ parts }: Received, given: Given): Map<Fields, Fields[]> {
  const places = new Map<Fields, Fields[]>();
  for (const [place, object] of given.sources) {
    const part = parts.get(object);
    if (part !== undefined) places.getOrInsert(part, []).push(place);
  }
  return places;
}
