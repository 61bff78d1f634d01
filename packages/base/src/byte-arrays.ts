// Recognizes what a JavaScript caller may pass for bytes. Copying anything else into a byte array silently yields zeros, or nothing.

/** Returns whether a value is empty, or a list that a byte array holds without loss, such as `[isAdmin, isActive]` or `ip.split('.')`. */
export function holdsBytes(value: unknown): value is ArrayLike<number> {
  if (value instanceof Uint8Array || value === '') return true;
  if (typeof value !== 'object' || value === null) return false;
  const items = value as ArrayLike<unknown> & { readonly byteLength?: number; readonly BYTES_PER_ELEMENT?: number };
  // A typed array with wider elements is ambiguous: the caller may mean its elements or the bytes of its buffer.
  if ((items.BYTES_PER_ELEMENT ?? 1) > 1) return false;
  // An ordinary object may have a field `length` too, so an array-like one must also have its last index.
  const isList = Array.isArray(value) || items.length - 1 in items;
  return isList ? Array.from(items).every(isByte) : items.byteLength === 0;
}

/** Whether the item is a primitive that converts to an integer from 0 to 255. */
const isByte = (item: unknown): boolean => Object(item) !== item && Number(item) === (Number(item) & 0xff);

/** Names the type of a value for an error message, such as `number`, `null` or `Promise`. It never shows the value. */
export function typeNameOf(value: unknown): string {
  // Takes "Promise" out of "[object Promise]".
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  return value === null ? 'null' : typeof value !== 'object' || tag === 'Object' ? typeof value : tag;
}
