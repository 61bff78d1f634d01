// Validates the base64 in protobuf's JSON mapping, which allows the standard and the URL-safe alphabet, with or without
// padding.

const standard = /^[A-Za-z0-9+/]*$/;
const urlSafe = /^[A-Za-z0-9_-]*$/;

/** Returns the length of `text` without its padding, or undefined if it is not valid base64. */
export function base64Length(text: string): number | undefined {
  let length = text.length;
  // Padding is valid only if it makes the length a multiple of four.
  if (length % 4 === 0 && text.charCodeAt(length - 1) === EQUALS) length -= text.charCodeAt(length - 2) === EQUALS ? 2 : 1;
  if (length % 4 === 1) return undefined;
  const digits = length === text.length ? text : text.slice(0, length);
  return standard.test(digits) || urlSafe.test(digits) ? length : undefined;
}

const EQUALS = 0x3d;
