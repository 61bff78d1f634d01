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
  for (let type: unknown = value.constructor; typeof type === 'function'; type = Object.getPrototypeOf(type))
    if (Function.prototype.toString.call(type).includes('this.#')) return true;
  return false;
}
