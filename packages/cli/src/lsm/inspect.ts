// The `lsm inspect` command, which summarizes the keyspaces, levels and SSTables of a store.
import { type LevelSummary, type StoreSummary, type TableSummary, inspectStore } from '@distrokv/lsm';
import { commandEnv } from '../command-env.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { formatSize } from '../output/format.ts';
import { renderTable } from '../output/table.ts';
import { formatKey } from './format-key.ts';
import { type LsmFormat, toJson } from './json.ts';

export async function runInspect(host: Host, directory: string, format: LsmFormat | 'html'): Promise<void> {
  const store = await inspectStore(commandEnv(host), directory);
  if (format === 'html') host.stdout.write((await import('./html-report.ts')).renderHtmlReport(directory, store));
  else host.stdout.write(format === 'json' ? `${toJson(store)}\n` : formatSummary(store));
  const { length } = store.unreadable;
  if (length > 0)
    throw new CommandError('failed', `unreadable tables: ${length}; run "distrokv lsm verify ${directory}" for recovery advice`);
}

function formatSummary(store: StoreSummary): string {
  const { keyspaces, levels, tables, unreadable, segments, sequence, rangeDeletes, writeAmplification, spaceAmplification } = store;
  const { valueFiles } = store;
  const bytes = tables.reduce((sum, table) => sum + table.bytes, 0);
  const userBytes = tables.reduce((sum, table) => sum + table.keyBytes + table.valueBytes, 0);
  const logBytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  const summary = [
    ['tables', `${tables.length}; ${formatSize(bytes)}, keys and values ${formatSize(userBytes)}`],
    ...(valueFiles.files === 0
      ? []
      : [['value files', `${valueFiles.files}; ${formatSize(valueFiles.bytes)}, garbage ${formatSize(valueFiles.garbageBytes)}`]]),
    ['WAL', `${formatSize(logBytes)}, segments: ${segments.length}`],
    ['sequence', `${sequence} at the last flush`],
    ['range deletes', `${rangeDeletes}`],
    ['write amplification', formatRatio(writeAmplification)],
    ['space amplification', formatRatio(spaceAmplification)],
  ];
  const lines = summary.map(([name = '', value = '']) => `${name.padEnd(20)} ${value}\n`).join('');
  const sizes = ['BYTES', 'BLOCKS', 'ENTRIES', 'TOMBSTONES', 'FIRST KEY', 'LAST KEY'];
  return (
    lines +
    renderTable(
      ['KEYSPACE', 'ID', 'VERSIONS'],
      keyspaces.map(({ name, id, versions }) => [name, id, versions]),
    ) +
    renderTable(
      ['LEVEL', 'RUNS', 'TABLES', 'W-AMP', ...sizes],
      levels.map((level) => [level.level, level.runs, level.tables, formatRatio(level.writeAmplification), ...sizeColumns(level)]),
    ) +
    renderTable(
      ['TABLE', 'LEVEL', ...sizes],
      tables.map((table) => [table.number, table.level, ...sizeColumns(table)]),
    ) +
    unreadable.map(({ number, level, bytes, reason }) => `table ${number} at level ${level}, ${formatSize(bytes)}: ${reason}\n`).join('')
  );
}

function formatRatio(value: number | undefined): string {
  return value === undefined ? '-' : value.toFixed(2);
}

function sizeColumns(value: LevelSummary | TableSummary): (string | number)[] {
  return [value.bytes, value.blocks, value.entries, value.tombstones, formatKey(value.smallestKey), formatKey(value.largestKey)];
}
