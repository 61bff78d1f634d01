// Helpers for byte strings. Keys are ordered lexicographically as unsigned bytes, as in etcd and LevelDB.
//
// This package is compiled without Node's types, so `TextEncoder` and `TextDecoder`, which every JavaScript runtime
// provides, are declared here.
import { untransferable } from './untransferable.ts';

declare class TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>;
}
declare class TextDecoder {
  constructor(label: string, options: { fatal: boolean; ignoreBOM: boolean });
  decode(bytes: Uint8Array): string;
}

const encoder = new TextEncoder();
const lenient = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });
const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const EMPTY: Uint8Array = untransferable(new Uint8Array(0));

/** V8 allocates typed arrays up to this length on its own heap, at about a tenth of the cost of larger ones. */
const SMALL_BYTES = 64;

export function utf8(text: string): Uint8Array {
  if (text.length > SMALL_BYTES) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < bytes.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 0x7f) return encoder.encode(text);
    bytes[i] = unit;
  }
  return bytes;
}

/** Decodes UTF-8, replacing invalid sequences with U+FFFD. */
export function fromUtf8(bytes: Uint8Array): string {
  return lenient.decode(bytes);
}

/** Decodes UTF-8. Throws `TypeError` on an invalid sequence. */
export function fromUtf8Strict(bytes: Uint8Array): string {
  return strict.decode(bytes);
}

type Utf8Slice = (this: Uint8Array, start: number, end: number) => string;
declare const Buffer: { readonly prototype: { readonly utf8Slice?: Utf8Slice } } | undefined;
/**
 * Node's internal decoder accepts offsets. `TextDecoder` needs a subarray, which costs as much as decoding a short
 * string. Invalid sequences become U+FFFD.
 */
const utf8Slice: Utf8Slice | undefined = typeof Buffer === 'undefined' ? undefined : Buffer.prototype.utf8Slice;

/** Like `fromUtf8Strict`, for `bytes[start, end)`. */
export function fromUtf8Range(bytes: Uint8Array, start: number, end: number): string {
  const text = utf8Slice?.call(bytes, start, end);
  return text === undefined || text.includes('\uFFFD') ? strict.decode(bytes.subarray(start, end)) : text;
}

/**
 * Compares lexicographically as unsigned bytes. The result is negative if `a < b`, zero if they are equal and positive
 * if `a > b`.
 */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const n = a.length < b.length ? a.length : b.length;
  for (let i = 0; i < n; i++) {
    const d = (a[i] as number) - (b[i] as number);
    if (d !== 0) return d;
  }
  return a.length - b.length;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const out = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}

/** Returns the smallest key that is greater than `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/**
 * Returns the exclusive end of a prefix range: the smallest key greater than every key that starts with `prefix`.
 * Returns undefined if there is no such key, because the prefix is empty or consists only of 0xff bytes.
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const byte = prefix[i] as number;
    if (byte < 0xff) {
      // Copy explicitly, because `slice` on a Buffer returns a view.
      const end = new Uint8Array(prefix.subarray(0, i + 1));
      end[i] = byte + 1;
      return end;
    }
  }
  return undefined;
}

export function hex(bytes: Uint8Array): string {
  let out = '';
  for (const byte of bytes) out += (byte < 16 ? '0' : '') + byte.toString(16);
  return out;
}

const printable = /^[\x20-\x21\x23-\x5b\x5d-\x7e]$/;

/** Formats a key or value for a message: quoted, with unprintable bytes as \xNN, and truncated after `max` bytes. */
export function quote(bytes: Uint8Array, max = 64): string {
  let out = '"';
  for (const byte of bytes.subarray(0, max)) {
    const c = String.fromCharCode(byte);
    out += printable.test(c) ? c : c === '"' || c === '\\' ? `\\${c}` : `\\x${hex(Uint8Array.of(byte))}`;
  }
  return `${out}"${bytes.length > max ? `… (${bytes.length} bytes)` : ''}`;
}
