// The notation for bytes that the command line and the dashboard share. Printable UTF-8 is kept, and everything else is
// escaped as by Go's %q.
import { equalBytes, fromUtf8, utf8 } from './bytes.ts';

/** The characters that Go considers printable: letters, marks, numbers, punctuation, symbols and the ASCII space. */
const printable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;
const namedEscapes: Readonly<Record<string, string>> = {
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
};

/** The output for each byte that is ASCII or is not part of a valid UTF-8 sequence. */
const escapedBytes: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  return byte >= 0x20 && byte < 0x7f ? character : (namedEscapes[character] ?? `\\x${byte.toString(16).padStart(2, '0')}`);
});

/** Escapes a non-ASCII character. */
export function escapeCodePoint(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  return code < 0x1_0000 ? `\\u${code.toString(16).padStart(4, '0')}` : `\\U${code.toString(16).padStart(8, '0')}`;
}

/** Yields each UTF-8 character or invalid byte, escaped if necessary. */
export function* escapedCharacters(bytes: Uint8Array): Generator<string> {
  for (let at = 0; at < bytes.length;) {
    const lead = bytes[at] as number;
    // The lead byte of a UTF-8 sequence gives its length. Each continuation byte has the form 10xxxxxx.
    const length = lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    // Binary values can have millions of invalid bytes. Checking the next byte rejects most of them without decoding.
    const character = length > 1 && ((bytes[at + 1] ?? 0) & 0xc0) === 0x80 ? decoded(bytes.subarray(at, at + length)) : undefined;
    yield character === undefined ? (escapedBytes[lead] as string) : printable.test(character) ? character : escapeCodePoint(character);
    at += character === undefined ? 1 : length;
  }
}

/** Returns undefined for invalid UTF-8. The round trip tells a real U+FFFD from one that the decoder has substituted. */
function decoded(bytes: Uint8Array): string | undefined {
  const text = fromUtf8(bytes);
  return !text.includes('\ufffd') || equalBytes(utf8(text), bytes) ? text : undefined;
}
