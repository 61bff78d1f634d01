// Recognizes objects that a codec would store without their data. It calls none of their getters.
//
// No reflection API reveals private fields or entries in a WeakMap. So several of these tests are heuristics, which search the source
// text of the object's class with a regular expression.

/** Returns a description of `value`, such as `Map`, if its enumerable properties hold none of its contents. */
export function describeIfOpaque(value: object): string | undefined {
  if (Object.getPrototypeOf(value) === Object.prototype) return undefined;
  if (Object.keys(value).length > 0 && !(value instanceof Map || value instanceof Set)) return undefined;
  // The slice turns `[object Map]` into `Map`.
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  if (tag !== 'Object') return tag;
  return hasPrivateFields(value) ? `${value.constructor.name} with only private fields` : undefined;
}

/** Only the source of a class shows that it has private fields. */
const hasPrivateFields: (value: object) => boolean = sourceTest(/this\.#/);

/**
 * Detects state that is kept in a WeakMap. The alternatives match a compiler's helper for private fields, as in `__privateAdd(this`,
 * then `map.set(this, …)`, `map.get(this)`, and `internal(this).name = name`.
 */
const usesWeakMap = sourceTest(
  /private\w*\)?\(\s*this\b|(?<!Reflect)\.set\(\s*this\s*,|\.get\(\s*this\s*\)|(?<![.\w])\w+\(this\)\.\w+\s*=(?!=)/i,
);

/**
 * Detects a call whose first argument is `this`, because the callee may keep state for the object. Calls of `Object.…` do not count.
 * Nor do those with a string after `this`, with which a compiler only names a class or defines a public field.
 */
const passesThisOn = sourceTest(/(?<!Object\.\w+)\(\s*this\s*(\)|,(?!\s*"))/);

/** Whether the class has private fields or uses a WeakMap. The WeakMap of MongoDB's ObjectId (`_bsontype`) is only a cache. */
export const hasPrivateState = (value: object): boolean => hasPrivateFields(value) || (!('_bsontype' in value) && usesWeakMap(value));

/**
 * Returns whether an instance may have state that its properties do not show: in private fields, getters or a WeakMap. One without
 * properties must keep its state elsewhere. Without a `toJSON`, it is already suspect to pass `this` on.
 */
export function mayHideState(instance: object, hasToJson: boolean): boolean {
  return Object.keys(instance).length === 0 || hasGetter(instance) || hasPrivateState(instance) || (!hasToJson && passesThisOn(instance));
}

function hasGetter(value: object): boolean {
  return Reflect.ownKeys(value).some((name) => 'get' in (Object.getOwnPropertyDescriptor(value, name) ?? {}));
}

/** Returns a test of the source of an instance's class and of its ancestors. It searches each class only once. */
function sourceTest(pattern: RegExp): (value: object) => boolean {
  const results = new WeakMap<object, boolean>();
  const matches = (type: unknown): boolean => {
    if (typeof type !== 'function') return false;
    if (!results.has(type)) results.set(type, pattern.test(Function.prototype.toString.call(type)) || matches(Object.getPrototypeOf(type)));
    return results.get(type) === true;
  };
  return (value) => matches(value.constructor);
}
