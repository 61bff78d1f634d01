// Recognizes what a JavaScript caller may pass for bytes. Copying anything else into a byte array silently yields zeros, or nothing.

/**
 * Returns whether a value is empty, or a list whose items a byte array converts as numbers. Programs rely on that conversion,
 * as in `[n >> 8, n]`, `[isAdmin, isActive]` or `ip.split('.')`. A word or a record in the list would be lost.
 */
export function holdsBytes(value: unknown): value is ArrayLike<number> {
  if (value instanceof Uint8Array || value === '') return true;
  if (typeof value !== 'object' || value === null) return false;
  const items = value as ArrayLike<unknown> & { readonly byteLength?: number };
  // A record may have a field `length` too.
  const isList = Array.isArray(value) || items.length - 1 in items;
  return isList ? Array.from(items).every(isNumeric) : items.byteLength === 0;
}

const isNumeric = (item: unknown): boolean => (typeof item === 'string' ? !Number.isNaN(Number(item)) : Object(item) !== item);

/** Names the type of a value for an error message, such as `number`, `null` or `Promise`. It never shows the value. */
export function typeNameOf(value: unknown): string {
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  return value === null ? 'null' : typeof value !== 'object' || tag === 'Object' ? typeof value : tag;
}
