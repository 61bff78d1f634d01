// Turns the files that people write into text. Editors and shells add a byte order mark, end lines with CR, LF or both,
// and in the case of Windows PowerShell write UTF-16. As in the WHATWG Encoding Standard, the mark decides the encoding,
// and nothing is guessed.
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

declare class TextDecoder {
  constructor(label: string, options: DecodeOptions);
  decode(bytes: Uint8Array): string;
}

interface DecodeOptions {
  /** Throw `TypeError` for an invalid sequence, instead of replacing it. */
  readonly fatal?: boolean;
}

/** Returns the encoding of a file that starts with `head`: the one that its byte order mark names, or else `fallback`. */
export function textFileEncoding(head: Uint8Array, fallback = 'utf-8'): string {
  return getBOMEncoding(head) ?? fallback;
}

/** Returns the text without its byte order mark. */
export function decodeTextFile(bytes: Uint8Array, options: DecodeOptions = {}): string {
  return new TextDecoder(textFileEncoding(bytes), options).decode(bytes);
}

/** Returns the lines without their endings. */
export function textFileLines(bytes: Uint8Array, options?: DecodeOptions): string[] {
  return decodeTextFile(bytes, options).split(/\r\n|\r|\n/);
}

/** Removes what a shell leaves of such a file in a value: the mark before it, and the CR after it. */
export function withoutFileMarks(value: string): string {
  return value.replace(/^\uFEFF|\r$/g, '');
}
