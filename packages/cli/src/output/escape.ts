// Formats bytes for display. Printable UTF-8 is kept and everything else is escaped as by Go's %q, so that no key or
// value can send control sequences to a terminal.
import { escapedCharacters, hex } from '@distrokv/base';

/** Escapes unprintable bytes in Go's notation, without adding quotes. */
export function escapeBytes(bytes: Uint8Array): string {
  let out = '';
  for (const part of escapedCharacters(bytes)) out += part;
  return out;
}

/** Quotes like Go's strconv.Quote, which etcdctl's `fields` format uses. */
export function goQuote(bytes: Uint8Array): string {
  let out = '"';
  for (const part of escapedCharacters(bytes)) out += part === '"' || part === '\\' ? `\\${part}` : part;
  return `${out}"`;
}

/** Formats every byte as \xNN, for `--hex`. */
export function hexBytes(bytes: Uint8Array): string {
  return hex(bytes).replace(/../g, (digits) => `\\x${digits}`);
}
