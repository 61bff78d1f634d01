// The `status --memory` command: each endpoint's memory usage by component, next to that component's limit.
import { memoryOf } from '@distrokv/client';
import { CommandError } from '../errors.ts';
import type { Host, Output } from '../host.ts';
import { loadFormat } from '../output/format.ts';
import type { OutputRecord } from '../output/record.ts';
import { defaultFormat } from './endpoints.ts';
import { type EndpointReport, queryUsage } from './usage.ts';
import type { Globals } from '../client/globals.ts';

type EndpointMemory = EndpointReport<Awaited<ReturnType<typeof memoryOf>>>;

/** The label that a terminal shows for each part. Scripts get the name of the part instead, as does a part that has no label here. */
const descriptions: ReadonlyMap<string, string> = new Map([
  ['process', 'Whole process (soft limit)'],
  ['heap', 'JavaScript heap'],
  ['heads', 'Cache of key metadata'],
  ['log', 'Cache of Raft log entries'],
  ['proposals', 'Queued writes'],
  ['peers', 'Messages to peers (limit per peer)'],
  ['requests', 'Partly received requests'],
  ['lists', 'Reads in progress'],
  ['calls', 'Calls of tenants'],
  ['events', 'Unread watch events'],
  ['answers', 'Unsent responses'],
  ['engine', 'Storage engine'],
  ['engine/memtables', '  Memtables'],
  ['engine/blocks', '  Block cache'],
  ['engine/indexes', '  Indexes and filters'],
  ['engine/rows', '  Row cache'],
  ['engine/held_by_readers', '  Held by open reads'],
]);

export async function runMemory(host: Host, globals: Globals): Promise<void> {
  const name = globals.format ?? defaultFormat(host);
  const format = await loadFormat(name, globals);
  const { reports, failures } = await queryUsage(globals, memoryOf);
  if (name !== 'table') for (const report of reports) host.stdout.write(format.record(memoryRecord(report)));
  else if (reports.length > 0) host.stdout.write(await memoryTable(reports, host.stdout));
  if (failures.length > 0) throw new CommandError('failed', `failed to get the memory usage of ${failures.join('; ')}`);
}

function memoryRecord({ endpoint, header, parts }: EndpointMemory): OutputRecord {
  const rows = parts.map(({ name, bytes, limitBytes }) => [
    { name: 'Part', json: 'name', value: name },
    { name: 'Bytes', json: 'bytes', value: bytes },
    { name: 'LimitBytes', json: 'limit_bytes', value: limitBytes },
  ]);
  return {
    text: parts.map(({ name, bytes, limitBytes }) => `${endpoint}, ${name}, ${bytes}, ${limitBytes}\n`).join(''),
    header,
    fields: [
      { name: 'Endpoint', json: 'Endpoint', value: endpoint },
      { name: 'Parts', json: 'parts', value: { rows } },
    ],
  };
}

/** Renders one row per component and one column per endpoint. Sizes are in MiB, the usual unit of `--memory-limit`. */
async function memoryTable(reports: readonly EndpointMemory[], { isTerminal, columns = Infinity }: Output): Promise<string> {
  const { renderTable } = await import('../output/table.ts');
  const mib = (bytes: number): string => (bytes / 2 ** 20).toFixed(1).padStart(6);
  const cell = ({ parts }: EndpointMemory, name: string): string => {
    const part = parts.find((candidate) => candidate.name === name);
    if (part === undefined) return '';
    // The limit on unsent responses is that of one connection, and would seem to exceed the process's.
    return part.limitBytes === 0 || (isTerminal && name === 'answers')
      ? mib(part.bytes)
      : `${mib(part.bytes)} of ${Math.round(part.limitBytes / 2 ** 20)}`;
  };
  const names = new Set(reports.flatMap(({ parts }) => parts.map(({ name }) => name)));
  const labelOf = (name: string): string => (isTerminal ? descriptions.get(name) : undefined) ?? name.replace(/^\w+\//, '  ');
  const tableOf = (some: readonly EndpointMemory[]): string =>
    renderTable(
      ['MEMORY (MiB)', ...some.map(({ endpoint }) => endpoint)],
      [...names].map((name) => [labelOf(name), ...some.map((report) => cell(report, name))]),
    );
  const table = tableOf(reports);
  // If the table is wider than the terminal, print one table for each endpoint.
  return table.indexOf('\n') <= columns ? table : reports.map((report) => tableOf([report])).join('');
}
