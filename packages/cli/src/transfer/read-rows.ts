// Reads the rows of an import file. The format is detected from the contents, because names are unreliable and standard
// input has none.
import { ForeignDump } from './foreign-dump.ts';
import { headerIn, readCsv } from './read-csv.ts';
import { readJson } from './read-json.ts';
import { FIELDS, LineError, type RawRow, type Row, base64MarkOf, parseRow } from './row.ts';

/** A CSV file's header must lie within this many characters. */
const START_CHARACTERS = 16 << 10;
/** How a spreadsheet saves a long number, such as an ID or a timestamp, after dropping its last digits. */
const ROUNDED_NUMBER = /^-?\d([.,]\d+)?E\+\d\d$/;
/** How spreadsheets label a row of sums. A key can have such a name too, so the row is imported. */
const TOTAL_LABEL = /^\s*((grand |sub)?totals?|sum):?\s*$/i;
/** Matches the start of an object or an array, or an empty file. A CSV title such as "[draft]" does not match. */
const JSON_START = /^\s*(\{|\[\s*[[{\]"\d]|\[?\s*$)/;
/** Comments are skipped only to detect the format. The JSON reader then refuses them, and the CSV reader takes them for a title. */
const LEADING_COMMENTS = /^(\s*((#|\/\/).*[\r\n]|\/\*([^*]|\*(?!\/))*\*\/))+/;
const LEASED_ROW =
  'this key was on a lease, and would never expire: give such rows a ttl_ms, remove them, or remove their field lease to keep them forever';

/**
 * Yields several rows at a time. `encoding` is the one that `text` was decoded from. Calls `warn` at most once for each kind of doubt.
 * Throws LineError.
 */
export async function* readRows(
  text: AsyncGenerator<string>,
  encoding: string,
  warn: (line: number, message: string) => void,
): AsyncGenerator<(Row & { readonly line: number })[]> {
  let start = '';
  for (let next = await text.next(); next.done !== true; next = await text.next())
    if ((start += next.value).length >= START_CHARACTERS) break;
  if (start.slice(0, 2).includes('\0'))
    throw new LineError(1, 'the file starts with a zero byte: if it is UTF-16, pass --encoding utf-16le or --encoding utf-16be');
  async function* whole(): AsyncGenerator<string> {
    yield start;
    yield* text;
  }
  const isJson = JSON_START.test(start) || (JSON_START.test(start.replace(LEADING_COMMENTS, '')) && headerIn(start) === undefined);
  const ignored = new Set<string>();
  // This recognizes a dump of etcd or Consul, and then throws an error that says how to convert it.
  const dump = new ForeignDump(encoding);
  let hasRounded = false;
  let hasTotal = false;
  const rowOf = (raw: RawRow): Row & { readonly line: number } => {
    if (isJson) dump.add(raw);
    if (!('value' in raw.fields || 'value_base64' in raw.fields)) dump.check();
    const row = parseRow(raw);
    for (const name of unknownFields(raw)) {
      if (!ignored.has(name)) warn(raw.line, `ignoring the field ${JSON.stringify(name)}`);
      ignored.add(name);
    }
    if (row.ttl === undefined && namesLease(raw)) {
      // If the file is a dump, report that instead, because its conversion also removes such rows.
      dump.check();
      throw new LineError(raw.line, LEASED_ROW);
    }
    if (!isJson && !hasRounded && [raw.fields['key'], raw.fields['value']].some((cell) => ROUNDED_NUMBER.test(String(cell)))) {
      warn(raw.line, 'a spreadsheet may have rounded this number: format the columns as text before you open the file');
      hasRounded = true;
    }
    if (!isJson && !hasTotal && TOTAL_LABEL.test(String(raw.fields['key']))) {
      warn(raw.line, `${JSON.stringify(raw.fields['key'])} is taken as a key: if this is a spreadsheet's row of totals, remove it`);
      hasTotal = true;
    }
    return { key: row.key, value: row.value, ttl: row.ttl, line: raw.line };
  };
  for await (const raws of isJson ? readJson(whole()) : readCsv(start, text)) yield Array.from(raws, rowOf);
  dump.check();
}

/** Whether the row has a nonzero `lease`. An object or an array is not converted to a number, because that can throw. */
function namesLease({ fields: { lease = 0 } }: RawRow): boolean {
  return typeof lease === 'object' ? lease !== null : Number(lease) !== 0;
}

/** Throws LineError for a field that seems to be an expiry, because ignoring it would keep the key forever. */
function unknownFields({ line, fields }: RawRow): string[] {
  const isKnown = (name: string): boolean => FIELDS.includes(name) || (name === 'base64' && base64MarkOf(fields) !== undefined);
  const names = Object.keys(fields).filter((name) => !isKnown(name) && fields[name] !== '');
  const expiry = names.find((name) => /^p?ttl|expir/i.test(name));
  if (expiry === undefined) return names;
  throw new LineError(line, `unknown field ${JSON.stringify(expiry)}: use ttl_ms for milliseconds, or expires for a time`);
}
