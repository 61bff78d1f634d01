// Converts a value to the text of a text area and back. A text area turns every carriage return into a line feed.
import { decodeUtf8, toBytes } from './bytes.ts';

/** The symbol that the editor shows for a carriage return, in a value that mixes line endings. */
const CARRIAGE_RETURN = '↵';
/** A carriage return or a line feed that is not part of a CRLF pair. */
const LONE_CR_OR_LF = /\r(?!\n)|(?<!\r)\n/;

export interface EditableText {
  readonly text: string;
  /** What the user has to know about the line endings. */
  readonly note?: string;
  /** Returns the value for an edited text. The parts that were not edited keep their bytes. */
  stored(edited: string): string;
}

/** Returns undefined if the value could not be edited without changing other bytes. */
export function editableText(base64 = ''): EditableText | undefined {
  const value = decodeUtf8(toBytes(base64));
  if (value === undefined) return undefined;
  if (!value.includes('\r')) return { text: value, stored: (edited) => edited };
  if (!LONE_CR_OR_LF.test(value))
    return { text: value.replaceAll('\r', ''), note: 'Every line ends in CRLF.', stored: (edited) => edited.replaceAll('\n', '\r\n') };
  if (value.includes(CARRIAGE_RETURN)) return undefined;
  return {
    text: value.replaceAll('\r', CARRIAGE_RETURN),
    note: `${CARRIAGE_RETURN} stands for a carriage return.`,
    stored: (edited) => edited.replaceAll(CARRIAGE_RETURN, '\r'),
  };
}
