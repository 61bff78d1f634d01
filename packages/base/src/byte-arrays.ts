// Recognizes what a JavaScript caller may pass for bytes. Copying anything else into a byte array silently yields zeros, or nothing.

/** Returns whether a value is an array or a typed array, of any realm, whose items are all bytes, signed or not. */
export function holdsBytes(value: unknown): value is ArrayLike<number> {
  if (value instanceof Uint8Array) return true;
  if (!Array.isArray(value) && !(ArrayBuffer.isView(value) && 'length' in value)) return false;
  const items = value as ArrayLike<number> & { readonly BYTES_PER_ELEMENT?: number };
  if (items.BYTES_PER_ELEMENT === 1) return true;
  return Array.from(items).every((item) => Number.isInteger(item) && item >= -128 && item <= 255);
}

/** Names the type of a value for an error message, such as `number`, `null` or `Promise`. It never shows the value. */
export function typeNameOf(value: unknown): string {
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  return value === null ? 'null' : typeof value !== 'object' || tag === 'Object' ? typeof value : tag;
}
