// Reads a CSV file as the dashboard writes it, or as a spreadsheet saves it again: with another delimiter, a title above
// the header, empty rows, or more columns.
import { Readable, pipeline } from 'node:stream';
import { CsvError, parse } from 'csv-parse';
import { FIELDS, LineError, MAX_ROW_CHARACTERS, type RawRow, markdownFence, rowTooLong } from './row.ts';

const DELIMITERS = [',', ';', '\t', '|'];
/** The dashboard puts an apostrophe before text that a spreadsheet would run as a formula. */
const ESCAPED_FORMULA = /^'('*[=+\-@\t\r])/;
const LINE_BREAKS = /\r\n|\r|\n/g;

export interface Header {
  readonly line: number;
  readonly delimiter: string;
  /** Whether the file pads its cells, as in "key, value". Otherwise spaces are part of a value. */
  readonly isPadded: boolean;
  readonly columns: readonly string[];
  /** The offset of the next line in the text. */
  readonly end: number;
}

/** `start` is the beginning of the text, which must include the header, and `rest` continues it. Throws LineError. */
export async function* readCsv(start: string, rest: AsyncIterable<string>): AsyncGenerator<Iterable<RawRow>> {
  const header = headerIn(start) ?? noHeader(start);
  /** The line on which the next row starts. The parser's own count is off after a CRLF within quotes. */
  let line = header.line + 1;
  const parser = parse({
    delimiter: header.delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    trim: header.isPadded,
    relax_column_count: true,
    max_record_size: MAX_ROW_CHARACTERS,
    on_record: (cells: string[]) => {
      const row = rowOf(header, cells, line);
      line += 1 + (cells.join().match(LINE_BREAKS)?.length ?? 0);
      // The parser emits whatever this returns, although its types allow only cells. Each row is emitted as a batch of one.
      return (row && [row]) as unknown as string[] | undefined;
    },
  });
  async function* body(): AsyncGenerator<string> {
    yield start.slice(header.end);
    yield* rest;
  }
  try {
    // An error destroys the parser, whose iterator then throws it.
    yield* pipeline(Readable.from(body()), parser, () => {}) as AsyncIterable<RawRow[]>;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    if (error.code === 'CSV_MAX_RECORD_SIZE') throw rowTooLong(line);
    throw new LineError(
      line,
      'a quote in this row is misplaced or not closed: enclose the cell in quotes, and double the quotes within it',
    );
  }
}

/**
 * Finds the first line that has the columns key and value, with any of the delimiters. Throws LineError if that header is faulty, or if
 * a Markdown fence precedes it.
 */
export function headerIn(text: string): Header | undefined {
  let line = 0;
  for (const match of text.matchAll(/([^\r\n]*)(?:\r\n|\r|\n|$)/g)) {
    const [whole, content = ''] = match;
    line++;
    // An opening fence would otherwise pass for a title, and the closing fence for a row.
    if (/^\s*```/.test(content)) throw markdownFence(line);
    for (const delimiter of DELIMITERS) {
      const cells = content.split(delimiter);
      const columns = cells.map(columnOf);
      if (!['key', 'value'].every((name) => columns.includes(name) || columns.includes(`${name}_base64`))) continue;
      const repeated = FIELDS.find((name) => columns.indexOf(name) !== columns.lastIndexOf(name));
      if (repeated !== undefined) throw new LineError(line, `the column ${repeated} appears twice: remove one`);
      const isPadded = cells.slice(1).every((cell) => cell.startsWith(' '));
      return { line, delimiter, isPadded, columns, end: match.index + whole.length };
    }
  }
  return undefined;
}

function noHeader(text: string): never {
  const found = JSON.stringify(/.{0,40}/.exec(text.trimStart())?.[0]);
  throw new LineError(
    1,
    `expected JSON objects, or CSV with a header that has the columns key and value, but the file starts with ${found}`,
  );
}

function columnOf(cell: string): string {
  return cell
    .replaceAll('"', '')
    .trim()
    .toLowerCase()
    .replace(/[\s-]+/g, '_');
}

/** Returns undefined for an empty row, and for a header that is repeated because files were concatenated. */
function rowOf({ columns, delimiter }: Header, cells: readonly string[], line: number): RawRow | undefined {
  if (cells.every((cell) => cell === '') || (cells.length === 1 && cells.join().trim() === '')) return undefined;
  if (cells.length > 2 && cells.every((cell, i) => columnOf(cell) === columns[i])) return undefined;
  // A delimiter within an unquoted value would otherwise cut the value short.
  if (cells.slice(columns.length).some((cell) => cell !== ''))
    throw new LineError(line, `the row has more cells than the header: enclose text that contains ${JSON.stringify(delimiter)} in quotes`);
  const entries = cells.slice(0, columns.length).map((cell, i) => [columns[i], cell.replace(ESCAPED_FORMULA, '$1')]);
  // If the value column was deleted, an empty value_base64 must not pass for an empty value.
  const present = entries.filter(([column, cell]) => cell !== '' || column !== 'value_base64');
  return { line, fields: Object.fromEntries(present) as RawRow['fields'] };
}
