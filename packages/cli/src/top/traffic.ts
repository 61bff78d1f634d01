// Renders the busiest clients and prefixes for `top`: as two tables on a terminal, and as a record for other programs.
import { utf8 } from '@distrokv/base';
import type { usage as pb } from '@distrokv/client';
import { formatNumber } from '@distrokv/pictures';
import type { Colors } from '../output/colors.ts';
import { escapeBytes } from '../output/escape.ts';
import { sizeText } from '../output/size.ts';
import type { OutputRecord, RecordField } from '../output/record.ts';
import { nameText, shorten, tabSeparated } from '../usage/level.ts';

/** Reads, bytes read, writes and bytes written, each per second. */
type Rates = readonly [number, number, number, number];

const RATE_COLUMNS = 11;
const [MIN_NAME_COLUMNS, MAX_NAME_COLUMNS] = [8, 34];

function ratesOf({ windowMs }: pb.TrafficResponse, counts: pb.TrafficCounts | undefined): Rates {
  // Per second, rounded to one decimal.
  const rate = (count = 0): number => Math.round((count * 10_000) / windowMs) / 10;
  return [rate(counts?.reads), Math.round(rate(counts?.readBytes)), rate(counts?.writes), Math.round(rate(counts?.writeBytes))];
}

function clientName({ user, address }: pb.ClientTraffic): string {
  return escapeBytes(utf8(user || address));
}

/** Returns a sentence for each member whose traffic is not included. */
export function missingMembers({ missing }: pb.TrafficResponse): string[] {
  return missing.map(({ name }) => `${escapeBytes(utf8(name))} is not included: it did not respond.`);
}

export interface TrafficLayout {
  readonly colors: Colors;
  readonly hex: boolean;
  readonly columns: number;
  /** The tables are shortened to fit into this many lines, but keep one row each. */
  readonly lines: number;
}

export function renderTraffic(traffic: pb.TrafficResponse, { colors, hex, columns, lines }: TrafficLayout): string[] {
  const { clients, prefixes, estimated, windowMs } = traffic;
  const period = `the last ${windowMs / 1000} s`;
  const summary =
    clients.length === 0 ? `No requests in ${period}.` : `Averages over ${period}${estimated ? ', estimated from a sample' : ''}.`;
  const notes = [summary, ...missingMembers(traffic)].map((note) => colors.dim(`  ${note}`.slice(0, columns)));
  if (clients.length === 0) return notes;
  const nameColumns = Math.max(MIN_NAME_COLUMNS, Math.min(MAX_NAME_COLUMNS, columns - 2 - 4 * RATE_COLUMNS));
  const line = (name: string, cells: readonly string[]): string =>
    `  ${shorten(name, nameColumns).padEnd(nameColumns)}${cells.map((cell) => cell.padStart(RATE_COLUMNS)).join('')}`.slice(0, columns);
  const row = (name: string, counts: pb.TrafficCounts | undefined): string => {
    const [reads, readBytes, writes, writeBytes] = ratesOf(traffic, counts);
    return line(name, [formatNumber(reads), sizeText(readBytes), formatNumber(writes), sizeText(writeBytes)]);
  };
  const head = (title: string): string => colors.bold(line(title, ['reads/s', 'read/s', 'writes/s', 'written/s']));
  // Three lines go to the two headings and the gap between the tables. The clients get half of the rest, or more if the prefixes need
  // less, and the prefixes get what remains.
  const spareLines = lines - notes.length - 3;
  const clientRows = Math.max(1, Math.floor(spareLines / 2), spareLines - prefixes.length);
  const prefixRows = Math.max(1, spareLines - Math.min(clientRows, clients.length));
  return [
    head('client'),
    ...clients.slice(0, clientRows).map((client) => row(clientName(client), client.counts)),
    ...(prefixes.length === 0 ? [] : ['', head('prefix')]),
    ...prefixes.slice(0, prefixRows).map(({ prefix, counts }) => row(nameText(prefix, hex) || '(keys in no folder)', counts)),
    ...notes,
  ];
}

export function trafficRecord(traffic: pb.TrafficResponse, hex: boolean): OutputRecord {
  const { header, clients, prefixes, total, estimated, missing, windowMs } = traffic;
  const line = (kind: string, counts: pb.TrafficCounts | undefined, name: string) => [
    kind,
    ...ratesOf(traffic, counts),
    estimated ? 'all' : 'none',
    name,
  ];
  const rateFields = (counts: pb.TrafficCounts | undefined): RecordField[] => {
    const [reads, readBytes, writes, writeBytes] = ratesOf(traffic, counts);
    return [
      { name: 'ReadsPerSecond', json: 'reads_per_second', value: reads },
      { name: 'ReadBytesPerSecond', json: 'read_bytes_per_second', value: readBytes },
      { name: 'WritesPerSecond', json: 'writes_per_second', value: writes },
      { name: 'WriteBytesPerSecond', json: 'write_bytes_per_second', value: writeBytes },
    ];
  };
  const clientRows = clients.map(({ user, address, counts }) => [
    { name: 'User', json: 'user', value: user },
    { name: 'Address', json: 'address', value: address },
    ...rateFields(counts),
  ]);
  const prefixRows = prefixes.map(({ prefix, counts }) => [{ name: 'Prefix', json: 'prefix', value: prefix }, ...rateFields(counts)]);
  return {
    text: tabSeparated([
      ['KIND', 'READS/S', 'READ_BYTES/S', 'WRITES/S', 'WRITE_BYTES/S', 'ESTIMATED', 'NAME'],
      ...clients.map((client) => line(client.user === '' ? 'address' : 'user', client.counts, clientName(client))),
      ...prefixes.map(({ prefix, counts }) => line('prefix', counts, nameText(prefix, hex))),
      line('total', total, ''),
    ]),
    header,
    fields: [
      { name: 'WindowMs', json: 'window_ms', value: windowMs },
      { name: 'Estimated', json: 'estimated', value: estimated },
      ...rateFields(total),
      { name: 'Clients', json: 'clients', value: { rows: clientRows } },
      { name: 'Prefixes', json: 'prefixes', value: { rows: prefixRows } },
      { name: 'MissingMembers', json: 'missing_members', value: missing.map(({ name }) => name) },
    ],
  };
}
