// What the value that a caller writes says beyond its encoding: which object is which, and which fields it sets to `undefined`. Both
// decide whether a stored field that the schema does not know is kept, and in which object.
import { isRecord } from '../fields.ts';
import { positionsIn } from './items.ts';
import { type Fields, entriesOf, isObject, itemsOf, partOf, recordsIn } from './parts.ts';

/**
 * Walks two trees side by side: the caller's `value`, and the `data` that results from encoding and parsing it. The methods take
 * objects of the data, and tell what the caller had in their place.
 */
export class Given {
  /** The caller's object for each object of the encoded data. */
  readonly #sources = new Map<Fields, object>();
  readonly #visited = new Set<object>();
  /** The caller's objects that occur more than once in the value. */
  readonly #shared = new Set<object>();
  /** The names that are `undefined` in objects which the codec stores in another place, or in another form. */
  readonly #strays = new Set<string>();

  /** The objects of the data where the caller's value has nothing, such as defaults, and whether it says `undefined` there. */
  readonly #filledIn = new Map<Fields, boolean>();
  /** The items that the schema may have moved. */
  readonly #displaced = new Set<unknown>();

  constructor(value: unknown, data: unknown) {
    this.#visit(value, data);
  }

  get sources(): ReadonlyMap<Fields, object> {
    return this.#sources;
  }

  /** Returns the objects in a value, at any depth. */
  static objectsIn(value: unknown): ReadonlySet<object> {
    return new Given(value, undefined).#visited;
  }

  /** Returns whether a value sets any field to `undefined`. */
  static hasUndefined(value: unknown): boolean {
    return new Given(value, undefined).#strays.size > 0;
  }

  /** Returns whether the caller has set a field of this object of the data to `undefined`, or a parent of that field. */
  removes(object: Fields, name: string): boolean {
    const source = this.#sources.get(object);
    return source === undefined ? this.#filledIn.get(object) === true : isSetToUndefined(source, name);
  }

  /** Returns whether the caller's value has nothing in the place of this object, so that the schema has filled it in. */
  lacks(object: Fields): boolean {
    return this.#filledIn.has(object);
  }

  isDisplaced(item: unknown): boolean {
    return this.#displaced.has(item);
  }

  /**
   * Returns whether the caller may have meant to remove this field. That is so if the object cannot be traced to one of the caller's,
   * and the caller has set the name to `undefined` in an object that cannot be traced either.
   */
  mayRemove(object: Fields, name: string): boolean {
    return !this.#sources.has(object) && this.#strays.has(name);
  }

  isShared(object: Fields): boolean {
    const source = this.#sources.get(object);
    return source !== undefined && this.#shared.has(source);
  }

  #visit(value: unknown, data: unknown): void {
    if (!isObject(value) || ArrayBuffer.isView(value)) return;
    if (this.#visited.has(value)) {
      this.#shared.add(value);
      // The value may have a cycle, but the data has none.
      if (!isObject(data)) return;
    }
    this.#visited.add(value);
    if (isRecord(data)) this.#sources.set(data, value);

    const items = itemsOf(value);
    if (items !== undefined) return this.#visitItems(items, itemsOf(data) ?? []);
    for (const [key, part] of value instanceof Map ? entriesOf(value) : Object.entries(value)) {
      if (part === undefined && !isRecord(data)) this.#strays.add(String(key));
      this.#visit(part, partOf(data, key));
    }
    for (const [key, part] of entriesOf(data))
      if (partOf(value, key) === undefined)
        for (const object of recordsIn(part)) this.#filledIn.set(object, isSetToUndefined(value, String(key)));
  }

  #visitItems(items: readonly unknown[], dataItems: readonly unknown[]): void {
    for (const [i, at] of positionsIn(dataItems, items).entries()) {
      if (at !== i) this.#displaced.add(dataItems[i]);
      this.#visit(items[i], at === undefined ? undefined : dataItems[at]);
    }
  }
}

const isSetToUndefined = (object: object, name: string): boolean => Object.hasOwn(object, name) && Reflect.get(object, name) === undefined;
