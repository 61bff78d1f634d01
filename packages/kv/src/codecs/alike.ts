// Compares the outputs of a schema field by field, without calling a getter.
import { dateAt } from '../date.ts';
import { mayHideState } from './hidden-state.ts';

type Pairs = Map<object, object>;

const DATE_PROTOTYPE: unknown = Object.getPrototypeOf(dateAt(0));
export const isObject = (value: unknown): value is object => (typeof value === 'object' && value !== null) || typeof value === 'function';
export const isPlain = (value: object): boolean => [Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null);

/** Returns the enumerable properties that are defined, without those that have a getter. */
export function propertiesOf(value: object): (readonly [string, unknown])[] {
  const properties = Object.keys(value).map((name) => [name, Object.getOwnPropertyDescriptor(value, name)?.value as unknown] as const);
  return properties.filter(([, item]) => item !== undefined);
}

/** Returns all that an object contains, or undefined if it may hide something. It runs none of the application's code. */
export function partsOf(value: object): readonly unknown[] | undefined {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Array.prototype || prototype === Set.prototype || prototype === Map.prototype) return [...(value as unknown[])];
  if (prototype === DATE_PROTOTYPE) return [(value as Date).getTime()];
  if (prototype === URL.prototype || prototype === RegExp.prototype) return [(value as URL | RegExp).toString()];
  if (Object.prototype.toString.call(value).startsWith('[object Temporal.')) return [(value as { toString(): string }).toString()];
  if (ArrayBuffer.isView(value)) return [Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('latin1')];
  if (!isPlain(value)) return undefined;
  const parts: unknown[] = [];
  // A default moves to its declared position once it is stored, so the order of properties must not count.
  for (const name of [...Object.getOwnPropertyNames(value).sort(), ...Object.getOwnPropertySymbols(value)]) {
    const property = Object.getOwnPropertyDescriptor(value, name);
    if (property?.enumerable !== true || !('value' in property)) return undefined;
    if (property.value !== undefined) parts.push(name, property.value);
  }
  return parts;
}

export function isData(value: unknown): boolean {
  return !isObject(value) || partsOf(value)?.every(isData) === true;
}

export function containsHidden(value: unknown): boolean {
  return isObject(value) && (partsOf(value)?.some(containsHidden) ?? mayHideState(value, 'toJSON' in value));
}

/**
 * Compares data by its contents, and anything else by its class and its properties. An object for which `mayHide` is true is like
 * no other. `hasToJson` says that the values are parts of an instance with a `toJSON`.
 */
export function isAlike(a: unknown, b: unknown, mayHide?: typeof mayHideState, hasToJson = false, compared: Pairs = new Map()): boolean {
  if (!isObject(a) || !isObject(b)) return a === b || Object.is(a, b);
  // Instances may share their class's tables, or refer back to their owner.
  if (a === b || compared.get(a) === b) return true;
  compared.set(a, b);
  hasToJson ||= 'toJSON' in a;
  if (partsOf(a) === undefined && mayHide?.(a, hasToJson) === true) return false;
  const [x = [], y = []] = [a, b].map(
    (each) => partsOf(each) ?? [Object.fromEntries(propertiesOf(each)), mayHide !== undefined && unlistedOf(each)],
  );
  const haveSameType = Object.getPrototypeOf(a) === Object.getPrototypeOf(b) || (a instanceof Uint8Array && b instanceof Uint8Array);
  return haveSameType && x.length === y.length && x.every((part, i) => isAlike(part, y[i], mayHide, hasToJson, compared));
}

/** Returns the values of the properties that `Object.keys` omits. */
function unlistedOf(value: object): unknown[] {
  const listed = new Set<string | symbol>(Object.keys(value));
  const names = Reflect.ownKeys(value).filter((name) => !listed.has(name));
  return names.map((name) => Object.getOwnPropertyDescriptor(value, name)?.value as unknown);
}
