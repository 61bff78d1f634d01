// Finds out what a change has made of each object in a record, by comparing the data before and after it. The result is the
// object's successor, which inherits the stored fields that the schema does not know (index.ts).
//
// An object that the caller has received and passed back is itself, wherever it is now. The others are compared by their contents:
//
// 1. An object that is still under its key, or unchanged at its position in a list, has stayed. It may have been edited, unless its old
//    contents have turned up elsewhere, its new ones come from elsewhere, or the schema takes it for another member of a union.
// 2. An object that has left its place has moved, if an equal one has arrived in a place that was empty.
// 3. Otherwise it has been removed, unless an object has arrived that it may have become: one with one of its values, one at
//    its position in a list, or, if the call has handed out no objects, any in that list.
//
// Whatever fits none of these is in doubt, and so is everything within it.
import { isRecord } from '../fields.ts';
import { type Fields, Fingerprints, entriesOf, isObject, itemsOf, partOf, recordsIn } from './parts.ts';

/** The object after the change, or the objects that it may be. Many objects share a group of candidates. One that is gone has none. */
export type Successor = { readonly certain: readonly Fields[] } | { readonly candidates: readonly (readonly Fields[])[] };

export interface Edit {
  readonly before: Fields;
  readonly after: Fields;
}

export interface Evidence {
  /** The objects that the caller has passed back, each with its places after the change. Undefined if the call has handed out none. */
  readonly passedBack: ReadonlyMap<Fields, readonly Fields[]> | undefined;
  /** The places of the objects that the caller has received as parts of other records. */
  readonly foreign: readonly Fields[];
  /** Whether the change is to another record, in which only the objects that were passed back, and their parts, have successors. */
  readonly isElsewhere: boolean;
  /** Returns whether the caller may have put an item at another position than the one that it has after the change. */
  readonly isDisplaced: (item: unknown) => boolean;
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
  /** The key of the object, or of its list, if its parent has left or arrived too. */
  readonly key?: unknown;
}

/** Returns the successor of each object in `before`. It takes linear time. */
export function findSuccessors(before: unknown, after: unknown, evidence: Evidence): ReadonlyMap<Fields, Successor> {
  return new Comparison(before, after, evidence).successors;
}

/**
 * The constructor does all the work. It first walks both versions side by side, and sorts their objects into those that have stayed in
 * their place, left it, or newly arrived (`#pair`). It then finds the successors of those that have stayed (rule 1), and of those that
 * have left (rules 2 and 3). Contents are compared by fingerprints, which are equal for equal data.
 */
class Comparison {
  readonly successors = new Map<Fields, Successor>();
  readonly #evidence: Evidence;
  readonly #prints = new Fingerprints();
  /** In each of these, a parent precedes its children. */
  readonly #stayed: (Place & Edit)[] = [];
  readonly #left: Place[] = [];
  readonly #arrived: Place[] = [];
  readonly #doubted = new Set<Place | undefined>();
  /** The objects that were passed back, before and after the change. They take no part in the comparison of contents. */
  readonly #identified: Set<unknown>;
  /** The lists with a new item that may be an edit of an old one. */
  readonly #editedLists = new Set<unknown>();
  /** Maps an item of a list, and the one that is at its position after the change, to the former. */
  readonly #positions = new Map<unknown, object>();
  /** For an object that was passed back in another place, the new one under its old key, if that may be its edited copy. */
  readonly #forks = new Map<Fields, Fields>();

  constructor(before: unknown, after: unknown, evidence: Evidence) {
    this.#evidence = evidence;
    this.#identified = new Set(evidence.foreign);
    const passedBack = [...(evidence.passedBack ?? [])];
    for (const [object, places] of passedBack) for (const each of [object, ...places]) this.#identified.add(each);
    if (!evidence.isElsewhere) this.#pair(before, after, undefined);
    for (const [object, [place]] of passedBack) if (place !== undefined) this.#stay(object, place, undefined);
    const allEdits = this.#stayed.filter((place) => this.#prints.of(place.before) !== this.#prints.of(place.after));
    const edits = allEdits.filter((edit) => !this.#identified.has(edit.before));
    const editedTo = this.#byContents(edits.map((edit) => edit.after));
    const arrivals = this.#byContents(this.#arrived.map(({ object }) => object));
    const departures = this.#byContents(this.#left.map(({ object }) => object));
    this.#followStayed(allEdits, [editedTo, arrivals], [this.#byContents(edits.map((edit) => edit.before)), departures]);
    this.#followLeft(editedTo, arrivals, departures);
  }

  #pair(before: unknown, after: unknown, parent: Place | undefined): void {
    const items = itemsOf(before);
    if (items !== undefined && itemsOf(after) !== undefined) return this.#pairItems(items, after, parent);
    if (isRecord(before) && isRecord(after) && !this.#identified.has(before) && !this.#identified.has(after)) {
      this.#stay(before, after, parent);
    } else if (before instanceof Map && after instanceof Map) {
      this.#pairEntries(before, after, parent);
    } else {
      if (isRecord(before) && isRecord(after) && !this.#identified.has(after) && this.#shareValue(before, after))
        this.#forks.set(before, after);
      this.#collect(this.#left, before, parent);
      this.#collect(this.#arrived, after, undefined);
    }
  }

  #stay(before: Fields, after: Fields, parent: Place | undefined): void {
    const place = { object: before, parent, before, after };
    this.#stayed.push(place);
    this.#pairEntries(before, after, place);
  }

  #pairEntries(before: object, after: object, parent: Place | undefined): void {
    for (const [key, part] of entriesOf(before)) this.#pair(part, partOf(after, key), parent);
    for (const [key, part] of entriesOf(after)) if (partOf(before, key) === undefined) this.#collect(this.#arrived, part, undefined);
  }

  /** Pairs the items of a list that are unchanged, and counts the others as having left or arrived. `list` is the list after the change. */
  #pairItems(items: readonly unknown[], list: unknown, parent: Place | undefined): void {
    const isCompared = (item: unknown): boolean => isObject(item) && !this.#identified.has(item);
    const itemsNow = itemsOf(list) ?? [];
    const [old, now] = [items.filter(isCompared), itemsNow.filter(isCompared)];
    for (const [i, item] of items.entries())
      if (isCompared(item) && isCompared(itemsNow[i])) this.#positions.set(item, item as object).set(itemsNow[i], item as object);
    // An item with equal contents at another position may be an edit of another item, and so is normally not paired. The exception is a
    // call that has handed out no objects, and so can only pass copies, if its list differs by insertions alone or by removals alone.
    const isShifted = this.#evidence.passedBack === undefined && (this.#isWithin(old, now) || this.#isWithin(now, old));
    const successors = new Map(old.map((item, i) => [item, now[i]]));
    const unpaired = this.#byContents(now);
    for (const [print, equals] of this.#byContents(old)) {
      const others = unpaired.get(print) ?? [];
      const isInPlace = (item: unknown, i: number): boolean => successors.get(item) === others[i] && !this.#evidence.isDisplaced(others[i]);
      // If some of several equal items are gone, their order does not tell which.
      if (others.length >= equals.length && (isShifted || equals.every(isInPlace)))
        others.splice(0, equals.length).forEach((other, i) => this.#pair(equals[i], other, parent));
      else for (const item of equals) this.#collect(this.#left, item, parent, list);
    }
    const added = [...unpaired.values()].flat();
    for (const item of added) this.#collect(this.#arrived, item, undefined, list);
    if (added.length > 0 && !isShifted) this.#editedLists.add(list);
  }

  /** Returns whether insertions alone turn `some` into `all`. */
  #isWithin(some: readonly unknown[], all: readonly unknown[]): boolean {
    let found = 0;
    for (const item of all) if (found < some.length && this.#prints.of(item) === this.#prints.of(some[found])) found++;
    return found === some.length && !all.some(this.#evidence.isDisplaced) && !some.some(this.#evidence.isDisplaced);
  }

  /** Applies rule 1. `gained` has the contents that are new in some place, and `lost` those that have disappeared from one. */
  #followStayed(edits: readonly Edit[], gained: readonly Groups[], lost: readonly Groups[]): void {
    const isAmong = (groups: readonly Groups[], object: Fields): boolean => groups.some((each) => each.has(this.#prints.of(object)));
    const edited = new Set(edits);
    const conversions = this.#evidence.conversionsAmong(edits);
    const converted = new Set<Place | undefined>();
    for (const place of this.#stayed) {
      const { before, after, parent } = place;
      const isEdited = edited.has(place);
      const passedBack = this.#evidence.passedBack?.get(before);
      const isReplaced =
        isEdited && passedBack === undefined && (isAmong(gained, before) || isAmong(lost, after) || this.#evidence.isCopy(after));
      const fork = this.#forks.get(before);
      if (isReplaced || fork !== undefined || this.#doubted.has(parent)) this.#doubted.add(place);
      // An unchanged object is still itself, whatever its parent has become.
      if (isEdited && (conversions.has(place) || converted.has(parent))) converted.add(place);
      const places = [...(passedBack ?? [after]), ...(fork === undefined ? [] : [fork])];
      this.successors.set(before, this.#doubted.has(place) || converted.has(place) ? { candidates: [places] } : { certain: places });
    }
  }

  /** Applies rules 2 and 3. `editedTo` has the new contents of the objects that were edited in their place. */
  #followLeft(editedTo: Groups, arrivals: Groups, departures: Groups): void {
    // Rule 2. Equal objects are paired in order, but only if their unknown fields are equal too, and no more have arrived than left.
    const moves = new Map<Fields, Fields | undefined>();
    const mayBeEdited = new Set(this.#left.filter(({ list }) => this.#editedLists.has(list)).map(({ object }) => object));
    for (const [print, equals] of departures) {
      if (equals.some((object) => mayBeEdited.has(object))) continue;
      const others = arrivals.get(print) ?? [];
      const areAlike = new Set(equals.map((object) => this.#prints.of(this.#evidence.storedOf(object)))).size === 1;
      if (areAlike && others.length <= equals.length) equals.forEach((object, i) => moves.set(object, others[i]));
    }

    // Rule 3. The remaining arrivals are indexed, so that the candidates of each object are found without a scan.
    const moved = new Set(moves.values());
    const newByTrait = new Map<unknown, Fields[]>();
    const newByKey = new Map<unknown, Fields[]>();
    for (const place of this.#arrived.filter(({ object }) => !moved.has(object))) {
      for (const trait of this.#traitsOf(place)) newByTrait.getOrInsert(trait, []).push(place.object);
      if (place.key !== undefined) newByKey.getOrInsert(place.key, []).push(place.object);
    }

    for (const place of this.#left) {
      const { object, parent } = place;
      const print = this.#prints.of(object);
      const move = moves.get(object);
      if (move !== undefined && !this.#doubted.has(parent)) {
        this.successors.set(object, { certain: [move] });
        continue;
      }
      // Of several objects that are alike in every field, any may count as the one that was removed.
      const isSurplus = moves.has(object) && move === undefined;
      const equals = [isSurplus ? undefined : arrivals.get(print), editedTo.get(print)];
      // If the parent may have been copied, so may this part, even with other values.
      const namesakes = this.#doubted.has(parent) ? newByKey.get(place.key) : undefined;
      const candidates = [...equals, namesakes, ...this.#traitsOf(place).map((trait) => newByTrait.get(trait))].filter(
        (group) => group !== undefined,
      );
      if (candidates.length > 0) this.#doubted.add(place);
      this.successors.set(object, { candidates });
    }
  }

  #shareValue(one: Fields, other: Fields): boolean {
    return Object.entries(one).some(([name, value]) => this.#prints.of(value) === this.#prints.of(partOf(other, name)));
  }

  /** What an object shares with one that it may have become. */
  #traitsOf({ object, list }: Place): unknown[] {
    const valuesOf = (each: Fields): string[] => Object.entries(each).map(([name, value]) => `${this.#prints.of(value)} ${name}`);
    if (list === undefined) return valuesOf(object);
    if (this.#evidence.passedBack === undefined) return [...valuesOf(object), list];
    return [...recordsIn(object).flatMap(valuesOf), this.#positions.get(object) ?? object];
  }

  /** Adds the objects in `value` to `places`, except those that were passed back. */
  #collect(places: Place[], value: unknown, parent: Place | undefined, list?: unknown, key?: unknown): void {
    if (this.#identified.has(value)) return;
    const place = isRecord(value) ? { object: value, parent, list, key } : undefined;
    if (place !== undefined) places.push(place);
    for (const item of itemsOf(value) ?? []) this.#collect(places, item, parent, list, key);
    for (const [name, part] of entriesOf(value)) this.#collect(places, part, place ?? parent, undefined, name);
  }

  #byContents<T>(values: readonly T[]): Map<number, T[]> {
    return Map.groupBy(values, (value) => this.#prints.of(value));
  }
}

/** Equal objects, by their fingerprint. */
type Groups = ReadonlyMap<number, readonly Fields[]>;
