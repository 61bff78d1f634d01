// Reads a file as text, in the encoding that editors, spreadsheets or PowerShell saved it in.
import { isAscii } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { TextDecoder } from 'node:util';
import { textFileEncoding } from '@distrokv/base';
import { LineError } from './row.ts';

const CHUNK_BYTES = 256 << 10;
/** The first bytes of formats that people mistake for an export. */
const OTHER_FORMATS: readonly (readonly [magic: string, advice: string])[] = [
  ['PK\x03\x04', 'this is a workbook or a ZIP archive: save the sheet as "CSV UTF-8", or unpack the archive'],
  ['\xd0\xcf\x11\xe0', 'this is an Excel workbook: save the sheet as "CSV UTF-8"'],
  ['\x1f\x8b', 'this file is compressed: run "gunzip -c FILE | distrokv import -"'],
];

/**
 * Yields the file's text in chunks, without its byte order mark, and calls `onRead` with the number of bytes so far.
 * Throws LineError for bytes that the encoding does not allow, because replacing them would corrupt values silently.
 */
export async function* readText(path: string, encoding: string, onRead: (bytes: number) => void): AsyncGenerator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let line = 1;
  let bytes = 0;
  /** Whether the decoder has seen the start, where a byte order mark may be, and holds no part of a character. */
  let isBetweenCharacters = false;
  const decode = (chunk?: Buffer): string => {
    // ASCII bypasses the decoder, whose strings take two bytes per character and slow down everything that follows.
    if (isBetweenCharacters && chunk !== undefined && isAscii(chunk)) return chunk.toString('latin1');
    isBetweenCharacters = decoder.encoding === 'utf-8' && chunk !== undefined && isAscii(chunk.subarray(-1));
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      // To find the line, decode again without `fatal`, and look for the first U+FFFD. Up to three at the start are skipped, because a
      // chunk can begin within a valid character.
      const lossy = new TextDecoder(encoding).decode(chunk).replace(bytes > 0 ? /^\uFFFD{1,3}/ : /^/, '');
      const advice = 'save the file as UTF-8, or name its encoding, as in --encoding windows-1252';
      throw new LineError(line + countLines(lossy.split('\uFFFD', 1).join('')), `the text is not valid ${encoding}: ${advice}`);
    }
  };
  for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES }) as AsyncIterable<Buffer>) {
    const text = decode(chunk);
    line += countLines(text);
    onRead((bytes += chunk.length));
    yield text;
  }
  yield decode();
}

/** Returns the standard name of the encoding that the file's byte order mark names, or else of `fallback`. Throws LineError. */
export async function encodingOf(path: string, fallback: string): Promise<string> {
  const head = await buffer(createReadStream(path, { end: 3 }));
  for (const [magic, advice] of OTHER_FORMATS) if (head.toString('latin1').startsWith(magic)) throw new LineError(1, advice);
  return new TextDecoder(textFileEncoding(head, fallback)).encoding;
}

function countLines(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) count++;
  return count;
}
