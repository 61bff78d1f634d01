// What the caller's value says beyond its encoding: which fields it sets to `undefined`, and which objects it has in two places.
import { isRecord } from '../fields.ts';
import { type Fields, entriesOf, isObject, itemsOf, partOf } from './parts.ts';

export class Given {
  /** The caller's object for each object of the encoded data. */
  readonly #sources = new Map<Fields, object>();
  readonly #visited = new Set<object>();
  readonly #shared = new Set<object>();
  /** The names that are `undefined` in objects which the codec stores in another place, or in another form. */
  readonly #strays = new Set<string>();

  constructor(value: unknown, data: unknown) {
    this.#visit(value, data);
  }

  /** Returns whether the caller has removed a field from this object of the data. */
  removes(object: Fields, name: string): boolean {
    const source = this.#sources.get(object);
    return source !== undefined && Object.hasOwn(source, name) && Reflect.get(source, name) === undefined;
  }

  /** Returns whether the caller may have meant to. */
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

    const dataItems = itemsOf(data);
    const items = itemsOf(value);
    if (items !== undefined) return items.forEach((item, i) => this.#visit(item, dataItems?.[i]));
    for (const [key, part] of value instanceof Map ? entriesOf(value) : Object.entries(value)) {
      if (part === undefined && !isRecord(data)) this.#strays.add(String(key));
      this.#visit(part, partOf(data, key));
    }
  }
}
