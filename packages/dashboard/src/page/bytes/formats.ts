// The forms in which a value is shown besides its text: indented JSON, decoded CBOR and hexadecimal digits.
import { hex } from '@distrokv/base';
import { Tokenizer, Type } from 'cborg';
import { quoteString } from './names.ts';

/** Deeper levels are not indented further, or the text would grow with the square of the depth. */
const MAX_INDENT = 32;
/** Matches a string, an empty array, an empty object, a punctuation mark, or a bare word such as a number or `true`. */
const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\[\s*\]|\{\s*\}|[[\]{},:]|[^\s"[\]{},:]+/g;
const STARTS_WITH_BRACKET = /^\s*[[{]/;

/** The CBOR tags whose meaning is shown (RFC 8949 §3.4). A bignum is a byte string n, which stands for n or, if negative, -1 - n. */
const TAG_EPOCH_SECONDS = 1;
const TAG_POSITIVE_BIGNUM = 2;
const TAG_NEGATIVE_BIGNUM = 3;
/** A byte string in diagnostic notation, such as `h'01ff'`. It captures the hexadecimal digits. */
const BYTE_STRING = /^h'(\w+)'$/;

/** A line of a hex dump shows 16 bytes. */
const DIGITS_PER_LINE = 32;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Returns undefined unless the text is a JSON object or array. Only white space changes, so numbers and order stay as stored. */
export function indentJson(text: string): string | undefined {
  if (!STARTS_WITH_BRACKET.test(text) || !isJson(text)) return undefined;
  let depth = 0;
  const format = (token: string): string => {
    if (token === '[' || token === '{') return token + newLine(++depth);
    if (token === ']' || token === '}') return newLine(--depth) + token;
    return token === ',' ? `,${newLine(depth)}` : token === ':' ? ': ' : token;
  };
  return (text.match(JSON_TOKEN) ?? []).map(format).join('');
}

/** Returns the diagnostic notation of RFC 8949, or undefined unless the bytes are exactly one item of CBOR. */
export function describeCbor(bytes: Uint8Array): string | undefined {
  // The token of an array or a map holds its number of entries, which `list` relies on. An item of indefinite length has no such
  // number, so the tokenizer is told to reject it.
  const tokens = new Tokenizer(bytes, { allowBigInt: true, allowUndefined: true, allowIndefinite: false });
  const item = (depth: number): string => {
    const token = tokens.next();
    const value: unknown = token.value;
    const list = (open: string, entry: () => string, close: string): string => {
      const entries: string[] = [];
      while (entries.length < Number(value)) entries.push(newLine(depth + 1) + entry());
      return entries.length === 0 ? open + close : open + entries.join(',') + newLine(depth) + close;
    };
    if (token.type === Type.array) return list('[', () => item(depth + 1), ']');
    if (token.type === Type.map) return list('{', () => `${item(depth + 1)}: ${item(depth + 1)}`, '}');
    if (token.type === Type.tag) return describeTagged(Number(value), item(depth));
    if (value instanceof Uint8Array) return `h'${hex(value)}'`;
    return typeof value === 'string' ? quoteString(value) : Object.is(value, -0) ? '-0.0' : String(value);
  };
  try {
    const text = item(0);
    return tokens.pos() === bytes.length ? text : undefined;
  } catch {
    return undefined;
  }
}

/** Formats a tag with its content, and adds the meaning of a date or a large integer as a comment, as in `2(h'0100') / 256 /`. */
function describeTagged(tag: number, content: string): string {
  const digits = BYTE_STRING.exec(content)?.[1];
  const meanings: Record<number, () => unknown> = {
    [TAG_EPOCH_SECONDS]: () => new Date(Math.round(1000 * Number(content))).toJSON(),
    [TAG_POSITIVE_BIGNUM]: () => digits && BigInt(`0x${digits}`),
    [TAG_NEGATIVE_BIGNUM]: () => digits && -1n - BigInt(`0x${digits}`),
  };
  const meaning = meanings[tag]?.() as string | bigint | null | undefined;
  return `${tag}(${content})${meaning === undefined || meaning === null ? '' : ` / ${meaning} /`}`;
}

/** Returns two digits for each byte. Every byte but the last is followed by a space, or by a line break at the end of its line. */
export function hexDump(bytes: Uint8Array): string {
  return hex(bytes).replace(/..(?!$)/g, (pair, at: number) => pair + ((at + pair.length) % DIGITS_PER_LINE === 0 ? '\n' : ' '));
}

function newLine(depth: number): string {
  return `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`;
}
