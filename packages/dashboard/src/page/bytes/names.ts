// Shows bytes on one line, in the notation of the command line. Different bytes never give the same text.
import { escapeCodePoint, escapedCharacters, hex, readTuple, utf8 } from '@distrokv/base';
import { toBytes } from '../keys/bytes.ts';

/** Each part of a `tuple()` key begins with a byte that gives its type. None is higher than this. */
const MAX_TYPE_CODE = 0x27;
/** U+2800 is the blank Braille pattern. */
const INVISIBLE = /[\p{Default_Ignorable_Code_Point}\u2800]/u;

export function displayText(base64: string): string {
  return escapeBytes(toBytes(base64));
}

export function displayString(text: string): string {
  return escapeBytes(utf8(text));
}

/**
 * Shows a key or a folder without `folder`, which it begins with. A key that ends in a `tuple()` is decoded, as in
 * `orders/⟨"ada", 7⟩`.
 */
export function displayName(base64: string, folder = ''): string {
  const bytes = toBytes(base64);
  const start = atob(folder).length;
  const { offset = bytes.length, text = '' } = findTuple(bytes) ?? {};
  // A literal `⟨` is escaped, so that text cannot pass for a tuple. So is a space at either end or after another space, because a
  // browser would not show it.
  return (escapeBytes(bytes.subarray(start, offset)).replaceAll('⟨', '\\u27e8') + text).replace(/^ | $|(?<= ) /g, '\\x20');
}

export function escapeBytes(bytes: Uint8Array): string {
  let text = '';
  for (const part of visibleCharacters(bytes)) text += part === '\\' ? '\\\\' : part;
  return text;
}

/** Also escapes the characters that count as printable, but that a browser does not draw. */
export function* visibleCharacters(bytes: Uint8Array): Generator<string> {
  for (const part of escapedCharacters(bytes)) yield INVISIBLE.test(part) ? escapeCodePoint(part) : part;
}

export function isEscape(part: string): boolean {
  return part.length > 1 && part.startsWith('\\');
}

/**
 * Finds the first offset from which the rest of a key decodes as a tuple. A key that is printable as a whole is text. In any other,
 * a tuple begins at the first unprintable byte at the latest.
 */
function findTuple(bytes: Uint8Array): { readonly offset: number; readonly text: string } | undefined {
  const parts = [...escapedCharacters(bytes)];
  const firstEscape = parts.findIndex(isEscape);
  if (firstEscape < 0) return undefined;
  const lastOffset = utf8(parts.slice(0, firstEscape).join('')).length;
  for (let offset = 0; offset <= lastOffset; offset++) {
    if ((bytes[offset] as number) > MAX_TYPE_CODE) continue;
    try {
      return { offset, text: `⟨${readTuple(bytes.subarray(offset)).map(formatPart).join(', ')}⟩` };
    } catch {
      // No tuple begins here.
    }
  }
  return undefined;
}

function formatPart(part: ReturnType<typeof readTuple>[number]): string {
  if (typeof part === 'string') return quoteString(part);
  if (typeof part === 'bigint') return `${part}n`;
  return part instanceof Uint8Array ? `h'${hex(part)}'` : `${part}`;
}

export function quoteString(text: string): string {
  return `"${displayString(text).replaceAll('"', '\\"')}"`;
}
