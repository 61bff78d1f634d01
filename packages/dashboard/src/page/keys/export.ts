// Exports the keys, values and expiries of a folder as CSV or JSON, with the fields of `distrokv export`. A key or value
// that is not valid UTF-8 is written as base64 in a separate field. As with that command, the keys of queue jobs that belong to a
// group come last, sorted by create revision, which is the order in which an import must create them.
import { groupOfKey } from '@distrokv/queue-store';
import type { ExpiringPair } from './store-client.ts';
import { decodeUtf8, toBytes } from './bytes.ts';

/** The size is limited because the file is built in the browser's memory. */
export const MAX_EXPORT_BYTES = 100_000_000;

export interface ExportFormat {
  readonly name: 'CSV' | 'JSON';
  readonly type: string;
  readonly header: string;
  readonly row: (pair: ExpiringPair, isFirst: boolean) => string;
  readonly footer: string;
}

const columns = ['key', 'value', 'key_base64', 'value_base64', 'ttl_ms', 'expires'] as const;

export const csv: ExportFormat = {
  name: 'CSV',
  type: 'text/csv',
  header: columns.join(','),
  row(pair: ExpiringPair): string {
    const fields = fieldsOf(pair);
    return `\r\n${columns.map((column) => csvCell(String(fields[column] ?? ''))).join(',')}`;
  },
  footer: '\r\n',
};

export const json: ExportFormat = {
  name: 'JSON',
  type: 'application/json',
  header: '[',
  row: (pair: ExpiringPair, isFirst: boolean): string => `${isFirst ? '' : ','}\n${JSON.stringify(fieldsOf(pair))}`,
  footer: '\n]\n',
};

export interface ExportedFile {
  readonly blob: Blob;
  readonly count: number;
  /** False if the size limit was reached, in which case the file holds only the first keys. */
  readonly isComplete: boolean;
}

/**
 * Builds the file and reports the number of keys after each page. Returns undefined if `onProgress` cancels the export
 * by returning false.
 */
export async function buildExportFile(
  pages: AsyncIterable<readonly ExpiringPair[]>,
  { type, header, row, footer }: ExportFormat,
  onProgress: (count: number) => boolean,
  maxBytes: number = MAX_EXPORT_BYTES,
): Promise<ExportedFile | undefined> {
  const parts = [new Blob([header])];
  const grouped: ExpiringPair[] = [];
  let count = 0;
  let written = 0;
  let bytes = 0;
  let isComplete = true;
  const append = (pairs: readonly ExpiringPair[]): number => parts.push(new Blob(pairs.map((pair) => row(pair, written++ === 0))));
  for await (const pairs of pages) {
    // A page is measured as a whole, including the jobs of groups, whose rows are written only at the end.
    bytes += new Blob(pairs.map((pair) => row(pair, false))).size;
    isComplete = bytes <= maxBytes;
    if (!isComplete) break;
    const others: ExpiringPair[] = [];
    for (const pair of pairs) (groupOfKey(toBytes(pair.key)) === undefined ? others : grouped).push(pair);
    append(others);
    count += pairs.length;
    if (!onProgress(count)) return undefined;
  }
  append(grouped.sort((a, b) => Number(a.create_revision) - Number(b.create_revision)));
  return { blob: new Blob([...parts, footer], { type }), count, isComplete };
}

function fieldsOf({
  key,
  value = '',
  ttl_ms,
  expires,
}: ExpiringPair): Partial<Record<(typeof columns)[number], string | number | undefined>> {
  const [keyText, valueText] = [decodeUtf8(toBytes(key)), decodeUtf8(toBytes(value))];
  return {
    ...(keyText === undefined ? { key_base64: key } : { key: keyText }),
    ...(valueText === undefined ? { value_base64: value } : { value: valueText }),
    ttl_ms,
    expires,
  };
}

/**
 * Quotes a CSV cell. Text that a spreadsheet would run as a formula gets a leading apostrophe, which prevents CSV
 * injection. Such text that already has apostrophes gets one more, so that `distrokv import` can always remove one.
 */
function csvCell(text: string): string {
  return `"${(/^'*[=+\-@\t\r]/.test(text) ? `'${text}` : text).replaceAll('"', '""')}"`;
}
