// Finds out what a change has made of each object in a record, by comparing the data before and after it.
//
// 1. An object that is still under its key, or unchanged in its list, has stayed. It may have been edited, unless its old contents
//    have turned up elsewhere, its new ones come from elsewhere, or the schema takes it for another member of a union.
// 2. An object that has left its place has moved, if an equal one has arrived in a place that was empty.
// 3. Otherwise it has been removed, unless an object has arrived that it may have become: one in its list, or with one of its fields.
//
// Whatever fits none of these is in doubt, and so is everything within it.
import { isRecord } from '../fields.ts';
import { type Fields, Fingerprints, entriesOf, isObject, itemsOf, partOf } from './parts.ts';

/** The object after the change, or the objects that it may be. Many objects share a group of candidates. One that is gone has none. */
export type Successor = { readonly certain: Fields } | { readonly candidates: readonly (readonly Fields[])[] };

export interface Edit {
  readonly before: Fields;
  readonly after: Fields;
}

export interface Evidence {
  /** Returns an object with its unknown fields, in which two equal ones may differ. */
  readonly storedOf: (before: Fields) => unknown;
  /** Returns whether an object is a copy of another. */
  readonly isCopy: (after: Fields) => boolean;
  /** Returns the edits that turn an object into another member of a union. */
  readonly conversionsAmong: (edits: readonly Edit[]) => ReadonlySet<Edit>;
}

interface Place {
  readonly object: Fields;
  readonly parent: Place | undefined;
  /** The list, after the change, that the object has left or joined. */
  readonly list?: unknown;
}

/** Returns the successor of each object in `before`. It takes linear time. */
export function findSuccessors(before: unknown, after: unknown, evidence: Evidence): ReadonlyMap<Fields, Successor> {
  return new Comparison(before, after, evidence).successors;
}

class Comparison {
  readonly successors = new Map<Fields, Successor>();
  readonly #evidence: Evidence;
  readonly #prints = new Fingerprints();
  /** In each of these, a parent precedes its children. */
  readonly #stayed: (Place & Edit)[] = [];
  readonly #left: Place[] = [];
  readonly #arrived: Place[] = [];
  readonly #doubted = new Set<Place | undefined>();

  constructor(before: unknown, after: unknown, evidence: Evidence) {
    this.#evidence = evidence;
    this.#pair(before, after, undefined);
    const edits = this.#stayed.filter((place) => this.#prints.of(place.before) !== this.#prints.of(place.after));
    const editedTo = this.#byContents(edits.map((edit) => edit.after));
    const arrivals = this.#byContents(this.#arrived.map(({ object }) => object));
    const departures = this.#byContents(this.#left.map(({ object }) => object));
    this.#followStayed(edits, [editedTo, arrivals], [this.#byContents(edits.map((edit) => edit.before)), departures]);
    this.#followLeft(editedTo, arrivals, departures);
  }

  #pair(before: unknown, after: unknown, parent: Place | undefined): void {
    const items = itemsOf(before);
    if (items !== undefined && itemsOf(after) !== undefined) return this.#pairItems(items, after, parent);
    if (isRecord(before) && isRecord(after)) {
      const place = { object: before, parent, before, after };
      this.#stayed.push(place);
      this.#pairEntries(before, after, place);
    } else if (before instanceof Map && after instanceof Map) {
      this.#pairEntries(before, after, parent);
    } else {
      collect(this.#left, before, parent);
      collect(this.#arrived, after, undefined);
    }
  }

  #pairEntries(before: object, after: object, parent: Place | undefined): void {
    for (const [key, part] of entriesOf(before)) this.#pair(part, partOf(after, key), parent);
    for (const [key, part] of entriesOf(after)) if (partOf(before, key) === undefined) collect(this.#arrived, part, undefined);
  }

  #pairItems(items: readonly unknown[], list: unknown, parent: Place | undefined): void {
    const unpaired = this.#byContents((itemsOf(list) ?? []).filter(isObject));
    for (const [print, equals] of this.#byContents(items.filter(isObject))) {
      // If some of several equal items are gone, their order does not tell which.
      const others = unpaired.get(print) ?? [];
      if (others.length < equals.length) for (const item of equals) collect(this.#left, item, parent, list);
      else others.splice(0, equals.length).forEach((other, i) => this.#pair(equals[i], other, parent));
    }
    for (const others of unpaired.values()) for (const other of others) collect(this.#arrived, other, undefined, list);
  }

  #followStayed(edits: readonly Edit[], gained: readonly Groups[], lost: readonly Groups[]): void {
    const isAmong = (groups: readonly Groups[], object: Fields): boolean => groups.some((each) => each.has(this.#prints.of(object)));
    const edited = new Set(edits);
    const conversions = this.#evidence.conversionsAmong(edits);
    const converted = new Set<Place | undefined>();
    for (const place of this.#stayed) {
      const { before, after, parent } = place;
      const isEdited = edited.has(place);
      const isReplaced = isEdited && (isAmong(gained, before) || isAmong(lost, after) || this.#evidence.isCopy(after));
      if (isReplaced || this.#doubted.has(parent)) this.#doubted.add(place);
      // An unchanged object is still itself, whatever its parent has become.
      if (isEdited && (conversions.has(place) || converted.has(parent))) converted.add(place);
      this.successors.set(before, this.#doubted.has(place) || converted.has(place) ? { candidates: [[after]] } : { certain: after });
    }
  }

  #followLeft(editedTo: Groups, arrivals: Groups, departures: Groups): void {
    const moves = new Map<Fields, Fields | undefined>();
    for (const [print, equals] of departures) {
      const others = arrivals.get(print) ?? [];
      const areAlike = new Set(equals.map((object) => this.#prints.of(this.#evidence.storedOf(object)))).size === 1;
      if (areAlike && others.length <= equals.length) equals.forEach((object, i) => moves.set(object, others[i]));
    }

    const moved = new Set(moves.values());
    const newByTrait = new Map<unknown, Fields[]>();
    for (const place of this.#arrived)
      if (!moved.has(place.object)) for (const trait of traitsOf(place)) newByTrait.getOrInsert(trait, []).push(place.object);

    for (const place of this.#left) {
      const { object, parent } = place;
      const print = this.#prints.of(object);
      const move = moves.get(object);
      if (move !== undefined && !this.#doubted.has(parent)) {
        this.successors.set(object, { certain: move });
        continue;
      }
      // Of several objects that are alike in every field, any may count as the one that was removed.
      const isSurplus = moves.has(object) && move === undefined;
      const equals = [isSurplus ? undefined : arrivals.get(print), editedTo.get(print)];
      const candidates = [...equals, ...traitsOf(place).map((trait) => newByTrait.get(trait))].filter((group) => group !== undefined);
      if (candidates.length > 0) this.#doubted.add(place);
      this.successors.set(object, { candidates });
    }
  }

  #byContents<T>(values: readonly T[]): Map<number, T[]> {
    return Map.groupBy(values, (value) => this.#prints.of(value));
  }
}

/** Equal objects, by their fingerprint. */
type Groups = ReadonlyMap<number, readonly Fields[]>;

const traitsOf = ({ object, list }: Place): unknown[] => [...Object.keys(object), ...(list === undefined ? [] : [list])];

/** Adds all objects in `value` to `places`. */
function collect(places: Place[], value: unknown, parent: Place | undefined, list?: unknown): void {
  const place = isRecord(value) ? { object: value, parent, list } : undefined;
  if (place !== undefined) places.push(place);
  for (const item of itemsOf(value) ?? []) collect(places, item, parent, list);
  for (const [, part] of entriesOf(value)) collect(places, part, place ?? parent);
}
