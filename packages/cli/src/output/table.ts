// The `-w table` format, for reading on a terminal. Keys and values are shown as text, with unprintable bytes escaped
// and long values truncated. The columns for endpoints and members are etcdctl's; etcdctl has no table for keys.
import { EMPTY, hexId, messageOf } from '@distrokv/base';
import type { etcdserverpb, mvccpb } from '@distrokv/client';
import Table from 'cli-table3';
import { formatElapsed } from '../duration.ts';
import { hexBytes, escapeBytes } from './escape.ts';
import { type EndpointStatus, type Format, type FormatOptions, formatSize, isLeader } from './formatter.ts';
import { type RecordValue, isRows } from './record.ts';
import { changeLine, memberStatus } from './simple.ts';
import { forTerminal } from './terminal.ts';

const maxCellChars = 100;

export function tableFormat({ hex, columns = Infinity }: FormatOptions): Format {
  const cell = (bytes: Uint8Array): string => {
    // A character takes at most four bytes, so this many bytes always fill the cell.
    const head = bytes.subarray(0, maxCellChars * 4);
    const text = hex ? hexBytes(head) : escapeBytes(head);
    return text.length > maxCellChars ? `${text.slice(0, maxCellChars - 1)}… (${bytes.length} bytes)` : text;
  };
  const pairs = (kvs: readonly mvccpb.KeyValue[]): string =>
    kvs.length === 0
      ? ''
      : renderTable(
          ['KEY', 'VALUE', 'CREATED', 'MODIFIED', 'VERSION', 'LEASE'],
          kvs.map((kv) => [cell(kv.key), cell(kv.value), kv.createRevision, kv.modRevision, kv.version, leaseOf(kv)]),
        );
  const formatValue = (value: RecordValue): string | number => {
    if (typeof value === 'number') return value;
    // The table library would interpret escape sequences, and measure the text before a terminal's escaping.
    if (typeof value === 'string') return forTerminal(value);
    if (typeof value === 'bigint') return hexId(BigInt.asUintN(64, value));
    if (typeof value === 'boolean') return String(value);
    if (value instanceof Uint8Array) return cell(value);
    if (isRows(value)) return value.rows.map((row) => row.map((field) => formatValue(field.value)).join(' ')).join(', ');
    return value.map(formatValue).join(', ');
  };
  return {
    put: ({ header, prevKv }) => renderTable(['RESULT', 'REVISION'], [['OK', header?.revision ?? 0]]) + pairs(prevKv ? [prevKv] : []),
    get: ({ kvs, count }, { countOnly }) => (countOnly ? renderTable(['COUNT'], [[count]]) : pairs(kvs)),
    delete: ({ header, deleted, prevKvs }) => renderTable(['DELETED', 'REVISION'], [[deleted, header?.revision ?? 0]]) + pairs(prevKvs),
    endpointStatus: (list) =>
      renderToFit(
        [...statusHead],
        list.map((each) => statusRow(each, formatSize)),
        columns,
      ),
    endpointHealth: (list) =>
      renderTable(
        ['ENDPOINT', 'HEALTH', 'TOOK', 'ERROR'],
        list.map(({ endpoint, tookMs, error }) => [
          endpoint,
          String(error === undefined),
          formatElapsed(tookMs),
          error ? messageOf(error) : '',
        ]),
      ),
    watch: ({ events }) =>
      events.length === 0
        ? ''
        : renderTable(
            ['EVENT', 'KEY', 'VALUE', 'MODIFIED'],
            events.map(({ type, kv }) => [
              type === 1 ? 'DELETE' : 'PUT',
              cell(kv?.key ?? EMPTY),
              cell(kv?.value ?? EMPTY),
              kv?.modRevision ?? 0,
            ]),
          ),
    txn: ({ header, succeeded, responses }) =>
      renderTable(['RESULT', 'REVISION'], [[succeeded ? 'SUCCESS' : 'FAILURE', header?.revision ?? 0]]) +
      responses.map(({ response }) => (response?.case === 'responseRange' ? pairs(response.value.kvs) : '')).join(''),
    record: ({ fields }) =>
      renderTable(
        fields.map(({ name }) => name.toUpperCase()),
        [fields.map(({ value }) => formatValue(value))],
      ),
    memberList: ({ members }) => renderToFit([...memberHead], members.map(memberRow), columns),
    memberChange: (change) => changeLine(change) + renderToFit([...memberHead], change.members.map(memberRow), columns),
  };
}

export const statusHead: readonly string[] = [
  'ENDPOINT',
  'ID',
  'VERSION',
  'DB SIZE',
  'IS LEADER',
  'IS LEARNER',
  'RAFT TERM',
  'RAFT INDEX',
  'RAFT APPLIED INDEX',
  'ERRORS',
];

const memberHead = ['ID', 'STATUS', 'NAME', 'PEER ADDRS', 'CLIENT ADDRS', 'IS LEARNER'] as const;

export type Row = (string | number)[];

export function statusRow({ endpoint, status }: EndpointStatus, sizeText: (bytes: number) => string): Row {
  if (status instanceof Error) return [endpoint, ...statusHead.slice(2).map(() => ''), messageOf(status)];
  const { version, isLearner, raftTerm, raftIndex, raftAppliedIndex, errors } = status;
  const id = hexId(status.header?.memberId ?? 0n);
  const roles = [String(isLeader(status)), String(isLearner)];
  return [endpoint, id, version, sizeText(status.dbSize), ...roles, raftTerm, raftIndex, raftAppliedIndex, errors.join(', ')];
}

function memberRow(member: etcdserverpb.Member): Row {
  const { id, name, peerURLs, clientURLs, isLearner } = member;
  return [hexId(id), memberStatus(member), name, peerURLs.join(), clientURLs.join(), String(isLearner)];
}

function leaseOf(kv: mvccpb.KeyValue): string {
  return kv.lease === 0n ? '' : hexId(BigInt.asUintN(64, kv.lease));
}

/**
 * Renders a table within `columns` characters. A table that is too wide is transposed, and split into as many tables as
 * it takes to fit.
 */
export function renderToFit(head: string[], rows: readonly Row[], columns: number): string {
  const fits = (table: string): boolean => table.indexOf('\n') <= columns;
  const upright = renderTable(head, rows);
  if (fits(upright)) return upright;
  const transposed = (subset: readonly Row[]): string => {
    const [first = [], ...others] = head.map((name, column): Row => [name, ...subset.map((row) => row[column] ?? '')]);
    return renderTable(first.map(String), others);
  };
  for (let count = rows.length; count > 0; count--) {
    const tables = Array.from({ length: Math.ceil(rows.length / count) }, (_, i) => transposed(rows.slice(i * count, (i + 1) * count)));
    if (count === 1 || tables.every(fits)) return tables.join('');
  }
  return upright;
}

/**
 * Renders a table with ASCII borders, which work in every terminal, pager and grep. Numeric columns are right-aligned.
 */
export function renderTable(head: string[], rows: readonly Row[]): string {
  const numeric = head.map((_, column) => rows.every((row) => typeof row[column] === 'number'));
  const table = new Table({
    head,
    chars: ascii,
    style: { head: [], border: [] },
    colAligns: numeric.map((right) => (right ? 'right' : 'left')),
  });
  for (const row of rows) table.push(row);
  return `${withoutInnerRules(table.toString())}\n`;
}

const ascii = {
  top: '-',
  'top-mid': '+',
  'top-left': '+',
  'top-right': '+',
  bottom: '-',
  'bottom-mid': '+',
  'bottom-left': '+',
  'bottom-right': '+',
  left: '|',
  'left-mid': '+',
  mid: '-',
  'mid-mid': '+',
  right: '|',
  'right-mid': '+',
  middle: '|',
};

/** Keeps the rule under the header and removes those between rows. */
function withoutInnerRules(table: string): string {
  const lines = table.split('\n');
  return lines.filter((line, i) => !line.startsWith('+-') || i <= 2 || i === lines.length - 1).join('\n');
}
