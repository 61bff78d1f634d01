// A lossless mapping between bytes and strings.
//
// Keys and values may be any bytes, but arguments and input lines reach the commands as strings. Each byte that is not
// part of valid UTF-8 is therefore mapped to the lone surrogate U+DC00 + byte, which decoding UTF-8 never produces.
// This is Python's "surrogateescape" (PEP 383). Commands handle such strings like any other, and convert them back with
// `textToBytes`.
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { concatBytes, fromUtf8, utf8 } from '@distrokv/base';
import { usage } from './errors.ts';

const rawBytes = /([\uDC80-\uDCFF]+)/u;
/** Marks a position where invalid UTF-8 was replaced and the original bytes cannot be recovered. */
const unknownByte = '\uDC00';

export function bytesToText(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return fromUtf8(bytes);
  let text = '';
  let from = 0;
  for (let offset = 0; offset < bytes.length;) {
    const length = characterLength(bytes, offset);
    if (length > 0) offset += length;
    else {
      text += fromUtf8(bytes.subarray(from, offset)) + rawByte(bytes[offset] as number);
      from = ++offset;
    }
  }
  return text + fromUtf8(bytes.subarray(from));
}

/** Returns the length of the UTF-8 sequence at `offset`, or 0 if no valid sequence starts there. */
function characterLength(bytes: Uint8Array, offset: number): number {
  const lead = bytes[offset] as number;
  if (lead < 0x80) return 1;
  const length = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  return offset + length <= bytes.length && isUtf8(bytes.subarray(offset, offset + length)) ? length : 0;
}

/** Returns the string for exactly this byte, which never combines with its neighbors into a character. */
export function rawByte(byte: number): string {
  return byte < 0x80 ? String.fromCharCode(byte) : String.fromCharCode(0xdc00 + byte);
}

/** The inverse of `bytesToText`. Throws CommandError `usage` if the original bytes are unknown. */
export function textToBytes(text: string): Uint8Array {
  if (isWellFormed(text)) return utf8(text);
  if (text.includes(unknownByte)) throw usage(`${JSON.stringify(text.replaceAll(unknownByte, '\uFFFD'))} ${unknownBytesMessage}`);
  return concatBytes(
    text
      .split(rawBytes)
      .map((part, i) => (i % 2 === 0 ? utf8(part) : Uint8Array.from(part, (surrogate) => surrogate.charCodeAt(0) & 0xff))),
  );
}

const unknownBytesMessage = 'is not valid UTF-8, and its raw bytes are not available on this platform: pass the value on standard input';

/** Returns whether `text` is ordinary Unicode text, without escaped bytes. */
export function isWellFormed(text: string): boolean {
  return (text as string & { isWellFormed(): boolean }).isWellFormed();
}

/**
 * Recovers the exact bytes of the arguments. Node replaces invalid UTF-8 with U+FFFD, but Linux keeps the original in
 * /proc/self/cmdline. `commandLine` returns that file's contents: all arguments of the process, each followed by a zero
 * byte.
 */
export function exactArguments(argv: readonly string[], commandLine: () => Uint8Array | undefined = readCommandLine): string[] {
  if (!argv.some((word) => word.includes('\uFFFD'))) return [...argv];
  const bytes = commandLine();
  // Latin-1 maps each byte to one character, so `split` preserves the bytes.
  const words = bytes === undefined ? [] : Buffer.from(bytes).toString('latin1').split('\0').slice(0, -1).slice(-argv.length);
  return argv.map((word, i) => {
    if (!word.includes('\uFFFD')) return word;
    const exact = Buffer.from(words[i] ?? '', 'latin1');
    return fromUtf8(exact) === word ? bytesToText(exact) : word.replaceAll('\uFFFD', unknownByte);
  });
}

function readCommandLine(): Uint8Array | undefined {
  try {
    return readFileSync('/proc/self/cmdline');
  } catch {
    return undefined; // Only Linux has this file.
  }
}
