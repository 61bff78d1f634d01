// Recognizes objects that a codec would store without their data. It calls none of their getters.

/** Returns a description of `value`, such as `Map`, if its enumerable properties hold none of its contents. */
export function describeIfOpaque(value: object): string | undefined {
  if (Object.getPrototypeOf(value) === Object.prototype) return undefined;
  if (Object.keys(value).length > 0 && !(value instanceof Map || value instanceof Set)) return undefined;
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  if (tag !== 'Object') return tag;
  return hasPrivateFields(value) ? `${value.constructor.name} with only private fields` : undefined;
}

/** Only the source of a class shows that it has private fields. */
export function hasPrivateFields(value: object): boolean {
  return sourceOf(value).includes('this.#');
}

/** What compilers make of a private field, and the WeakMap that people write by hand. */
const USES_WEAK_MAP = /private\w*\)?\(\s*this\b|\.set\(\s*this\s*,|\.get\(\s*this\s*\)/i;

/** An instance without properties must keep its state elsewhere. The WeakMap of MongoDB's ObjectId is only a cache. */
export function isPrivate(value: object): boolean {
  if (typeof value !== 'object') return false;
  return Object.keys(value).length === 0 || hasPrivateFields(value) || (!('_bsontype' in value) && USES_WEAK_MAP.test(sourceOf(value)));
}

/**
 * Returns whether an object may have state that its properties do not show: in private fields, closures or a WeakMap. A compiler
 * turns private fields into the last, so it is suspect to pass `this` on. With a `toJSON`, only `isPrivate` counts.
 * With a string after `this`, a compiler only names a class or defines a public field.
 */
export function mayHideState(value: object, hasToJson: boolean): boolean {
  const hasGetter = Reflect.ownKeys(value).some((name) => 'get' in (Object.getOwnPropertyDescriptor(value, name) ?? {}));
  if (typeof value === 'function' || hasGetter || isPrivate(value)) return true;
  return !hasToJson && /(?<!Object\.\w+)\(\s*this\s*(\)|,(?!\s*"))/.test(sourceOf(value));
}

/** Returns the source of an instance's class and of its ancestors. */
function sourceOf(value: object): string {
  let source = '';
  for (let type: unknown = value.constructor; typeof type === 'function'; type = Object.getPrototypeOf(type))
    source += Function.prototype.toString.call(type);
  return source;
}
