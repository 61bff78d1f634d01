// Keeps users' text from controlling a terminal.
//
// Keys, values and names come from other users, and a terminal obeys the control characters in them: they can clear the
// screen, overwrite or reorder what it shows, or set the clipboard. Every write to a terminal therefore passes through
// `forTerminal`, so a command cannot forget to escape. Pipes and files get the exact bytes.
import { bytesToText } from '../byte-text.ts';

/** Tabs and line ends are kept. A lone surrogate stands for a byte that is not UTF-8 (see byte-text.ts). */
const controls = /(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}\p{Surrogate}]/gu;
const MAX_MESSAGE_CHARACTERS = 2000;

export interface WriteOptions {
  /**
   * The text has the program's own colors or cursor movements, so ESC and CR are kept. The caller must have escaped the
   * users' text in it.
   */
  readonly isStyled?: boolean;
}

export const STYLED: WriteOptions = { isStyled: true };

export function forTerminal(data: string | Uint8Array, { isStyled = false }: WriteOptions = {}): string {
  const text = typeof data === 'string' ? data : bytesToText(data);
  return text.replace(controls, (character) => (isStyled && (character === '\x1b' || character === '\r') ? character : escape(character)));
}

/** Writes C0 controls and raw bytes as \xNN, and all other characters as \uNNNN. JSON text has none of the former, so it stays valid. */
function escape(character: string): string {
  const code = character.charCodeAt(0);
  const isByte = code < 0x20 || (code >= 0xdc80 && code <= 0xdcff);
  return isByte ? `\\x${(code & 0xff).toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
}

/** Returns a message as one printable line of bounded length. Its end is kept, because that is where the remedy is. */
export function messageLine(message: string): string {
  const line = message.replace(/\s+/g, ' ');
  const omitted = line.length - MAX_MESSAGE_CHARACTERS;
  const half = MAX_MESSAGE_CHARACTERS / 2;
  return forTerminal(omitted <= 0 ? line : `${line.slice(0, half)}… (${omitted} characters omitted) …${line.slice(-half)}`);
}
