// Converts a value to the text of a text area and back. A text area turns every carriage return into a line feed.
import { decodeUtf8, toBytes } from './bytes.ts';

const CARRIAGE_RETURN = '↵';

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
  if (!/\r(?!\n)|(?<!\r)\n/.test(value))
    return { text: value.replaceAll('\r', ''), note: 'Every line ends in CRLF.', stored: (edited) => edited.replaceAll('\n', '\r\n') };
  if (value.includes(CARRIAGE_RETURN)) return undefined;
  return {
    text: value.replaceAll('\r', CARRIAGE_RETURN),
    note: `${CARRIAGE_RETURN} stands for a carriage return.`,
    stored: (edited) => edited.replaceAll(CARRIAGE_RETURN, '\r'),
  };
}
