// Splits a line into words as etcdctl does. Words are separated by whitespace; single quotes keep their contents
// literally, and double quotes allow Go's escapes. An escape can denote any byte, so words use the encoding of
// byte-text.ts.
import { textToBytes, rawByte } from '../byte-text.ts';
import { usage } from '../errors.ts';
import { goQuote, escapeBytes } from '../output/escape.ts';

/** Only ASCII whitespace separates words. */
const whitespace = ' \t\r\n\f\v';
/** Matches the next word, and captures it as double-quoted, single-quoted or bare. */
const pattern = /[ \t\r\n\f\v]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|([^ \t\r\n\f\v"'][^ \t\r\n\f\v]*))/gsy;

/** Throws CommandError `usage` on an unterminated quote or an invalid escape. */
export function splitWords(line: string): string[] {
  const words: string[] = [];
  let end = 0;
  for (const match of line.matchAll(pattern)) {
    const [whole, double, single, bare] = match;
    words.push(double === undefined ? (single ?? bare ?? '') : unescape(double));
    end = match.index + whole.length;
  }
  const rest = trimWhitespace(line.slice(end));
  if (rest !== '') throw usage(`unterminated quote: ${quote(rest)}`);
  return words;
}

const namedEscapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  '"': '"',
};

/** Decodes the contents of a double-quoted Go string. Throws CommandError `usage`. */
export function unescape(text: string): string {
  return text.replace(
    /\\(?:([0-7]{3})|x([\da-fA-F]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|(.))/gsu,
    (escape: string, octal?: string, byte?: string, short?: string, long?: string, letter = '') => {
      const value = octal === undefined ? parseInt(byte ?? short ?? long ?? '', 16) : parseInt(octal, 8);
      const isByte = octal !== undefined || byte !== undefined;
      if (isByte && value <= 0xff) return rawByte(value);
      // Go rejects surrogates: it writes \U0001f600 where JSON writes \ud83d\ude00.
      if (!isByte && value <= 0x10_ffff && (value < 0xd800 || value > 0xdfff)) return String.fromCodePoint(value);
      const known = namedEscapes[letter];
      if (known !== undefined) return known;
      throw usage(
        `invalid escape ${escape} in "${escapeBytes(textToBytes(text))}": expected one of \\n \\t \\r \\a \\b \\f \\v \\\\ \\" \\xHH \\OOO (octal) \\uHHHH \\UHHHHHHHH`,
      );
    },
  );
}

/** Like `String.trim`, but removes only ASCII whitespace. */
export function trimWhitespace(line: string): string {
  let [from, to] = [0, line.length];
  while (from < to && whitespace.includes(line[from] as string)) from++;
  while (to > from && whitespace.includes(line[to - 1] as string)) to--;
  return line.slice(from, to);
}

/** Quotes a word for an error message, escaping unprintable bytes. */
export function quote(text: string): string {
  return goQuote(textToBytes(text));
}
