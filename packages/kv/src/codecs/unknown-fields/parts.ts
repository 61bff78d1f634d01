// The parts of plain data. The items of an array or a set have no identity, whereas the parts of an object or a map have keys.
import { isDate } from '../../arguments/date.ts';
import { temporalParts, temporalTypeOf } from '../../arguments/temporal.ts';
import { errorFields, isError } from '../error-fields.ts';
import { fieldOf, isRecord } from '../fields.ts';
import { tagOf } from '../strict/plain-data.ts';

export type Fields = Readonly<Record<string, unknown>>;

export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

export const itemsOf = (value: unknown): readonly unknown[] | undefined =>
  Array.isArray(value) ? value : value instanceof Set ? [...value] : undefined;

export const entriesOf = (value: unknown): readonly (readonly [unknown, unknown])[] =>
  value instanceof Map ? [...value] : isRecord(value) ? Object.entries(value) : [];

export const partOf = (value: unknown, key: unknown): unknown => (value instanceof Map ? value.get(key) : fieldOf(value, String(key)));

/** Returns the plain objects in `data`, at any depth. */
export const recordsIn = (data: unknown): Fields[] => [
  ...(isRecord(data) ? [data] : []),
  ...(itemsOf(data) ?? entriesOf(data).map(([, part]) => part)).flatMap(recordsIn),
];

/** Unlike an assignment, this cannot set the prototype. */
export function setField(object: Fields, name: string, value: unknown): void {
  Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
}

/** Gives equal data the same number, so that it can be matched in linear time. The data must not change meanwhile. */
export class Fingerprints {
  readonly #byContents = new Map<string, number>();
  readonly #byObject = new Map<object, number>();

  of(value: unknown): number {
    if (!isObject(value)) return this.#numberOf(`${typeof value} ${String(value)}`);
    return this.#byObject.getOrInsertComputed(value, () => this.#numberOf(`${tagOf(value)} ${this.#contentsOf(value)}`));
  }

  #numberOf(contents: string): number {
    return this.#byContents.getOrInsert(contents, this.#byContents.size);
  }

  #contentsOf(value: object): string {
    if (isDate(value)) return String(value.getTime());
    if (temporalTypeOf(value) !== undefined) return temporalParts(value).join();
    if (value instanceof RegExp) return String(value);
    if (isError(value)) return this.#contentsOf(errorFields(value));
    if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).join();
    const items = itemsOf(value);
    if (items !== undefined) return items.map((item) => this.of(item)).join();
    const entries = entriesOf(value).filter(([, part]) => part !== undefined);
    return entries
      .map(([key, part]) => `${this.of(key)}:${this.of(part)}`)
      .sort()
      .join();
  }
}
