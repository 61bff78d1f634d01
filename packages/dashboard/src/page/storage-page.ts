// The Storage page: free space, live data and history, the shape of the LSM tree, and whether compaction is keeping up.
// Each SSTable is a bar that spans its key range.
import {
  formatNumber,
  fillBar,
  levelRows,
  type Measure,
  type Sample,
  formatBytes,
  type StorageTable,
  type StorageReport,
  summarizeStorage,
  type TableBar,
  type HealthSummary,
  measureText,
} from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Connection } from './connection.ts';
import { ResponsiveSvg } from './svg.ts';
import type { PageProps } from './page-props.ts';
import { Summary, plainSummary } from './summary.ts';
import { Figure, errorMessage } from './text.ts';

const POLL_INTERVAL_MS = 1_000;
/** The growth rate is estimated only from at least two minutes of samples. */
const MIN_GROWTH_WINDOW_MS = 120_000;

export function StoragePage({ state, connection }: PageProps): JSX.Element | null {
  const [result, setResult] = useState<PollResult>();
  useEffect(() => pollStorage(connection, setResult), [connection]);
  if (result === undefined) return null;
  if (typeof result === 'string') return h(Summary, { summary: plainSummary('Storage details are unavailable.', result) });
  const { report, isLagging } = result;
  return h(
    'div',
    {},
    h(Summary, { summary: summarize(report, state.samples, isLagging) }),
    h(Contents, { report }),
    h(Levels, { report }),
    h(StorageMetrics, { report }),
  );
}

/** A string is the error message from the server. `isLagging` means that writes have stalled for compaction since the previous poll. */
type PollResult = string | { readonly report: StorageReport; readonly isLagging: boolean };

/** Polls every second while the tab is visible. Returns a function that stops polling. */
function pollStorage(connection: Connection, onResult: (result: PollResult) => void): () => void {
  let delayMs = Infinity;
  const poll = async (): Promise<void> => {
    if (document.hidden) return;
    try {
      const report = await connection.get<StorageReport>('storage');
      onResult({ report, isLagging: report.delayMs > delayMs });
      delayMs = report.delayMs;
    } catch (error) {
      // A TypeError means that the member is unreachable. The last report then stays on screen.
      if (!(error instanceof TypeError)) onResult(errorMessage(error));
    }
  };
  void poll();
  const timer = setInterval(() => void poll(), POLL_INTERVAL_MS);
  return () => clearInterval(timer);
}

function summarize(report: StorageReport, samples: readonly Sample[], isLagging: boolean): HealthSummary {
  const [first, last] = [samples[0], samples.at(-1)];
  const ms = first && last ? last.atMs - first.atMs : 0;
  const growth = first && last && ms >= MIN_GROWTH_WINDOW_MS ? { bytes: last.bytes - first.bytes, ms } : undefined;
  return summarizeStorage(report, growth, isLagging);
}

function figure(name: string, caption: string, measure: Measure): JSX.Element {
  return h('div', {}, h('strong', {}, name), h(Figure, { measure }), h('small', {}, caption));
}

function Contents({ report: { liveBytes, historyBytes, quotaBytes } }: { readonly report: StorageReport }): JSX.Element | null {
  if (liveBytes === undefined || historyBytes === undefined) return null;
  return h(
    'section',
    { class: 'figures', 'aria-label': 'Live data, history and quota' },
    figure('Live on disk', 'current values and their overhead, estimated', formatBytes(liveBytes)),
    figure('History on disk', 'old versions and their overhead, estimated', formatBytes(historyBytes)),
    quotaBytes === undefined
      ? figure('Quota', 'the store can fill the disk', ['none', ''])
      : figure('Quota', `${Math.floor((100 * (liveBytes + historyBytes)) / quotaBytes)}% used`, formatBytes(quotaBytes)),
  );
}

function Levels({ report }: { readonly report: StorageReport }): JSX.Element {
  const { tables, mergedPercent, leftOut: omitted, memtableBytes, memtableLimitBytes } = report;
  const rows = levelRows(tables.map(barOf), mergedPercent);
  const caption =
    omitted === 0 ? 'Each bar is an SSTable and spans its key range.' : `${formatNumber(omitted)} older SSTables are not shown.`;
  const drawMemtable = (width: number) =>
    fillBar(memtableBytes / memtableLimitBytes, width, `memtables: ${measureText(formatBytes(memtableBytes))}`);
  return h(
    'section',
    { 'aria-label': 'Levels' },
    h('div', { class: 'row top' }, h('h2', {}, 'LSM tree'), h('p', {}, caption), h('small', {}, 'size')),
    h(
      'div',
      { class: 'row level' },
      h('div', {}, h('strong', {}, 'Memtables'), h('small', {}, 'recent writes')),
      h(ResponsiveSvg, { draw: drawMemtable }),
      h('div', {}, h(Figure, { measure: formatBytes(memtableBytes) })),
    ),
    rows.map(({ level, bytes, description, draw }) =>
      h(
        'div',
        { class: 'row level', key: level },
        h('div', {}, h('strong', {}, `Level ${level}`), h('small', {}, description)),
        h(ResponsiveSvg, { draw }),
        h('div', {}, h(Figure, { measure: formatBytes(bytes) })),
      ),
    ),
  );
}

function StorageMetrics({ report }: { readonly report: StorageReport }): JSX.Element {
  const { arrivedBytes, writtenBytes, tables, memory, memtableBytes } = report;
  const runs = new Map<string, number>();
  for (const { level, run, bytes } of tables) runs.set(`${level}/${run}`, (runs.get(`${level}/${run}`) ?? 0) + bytes);
  const totalBytes = [...runs.values()].reduce((sum, bytes) => sum + bytes, 0);
  const factor = (value: number): Measure => [`${value.toFixed(1)}×`, ''];
  return h(
    'section',
    { class: 'figures', 'aria-label': 'Storage metrics' },
    figure(
      'Write amplification',
      'SSTable bytes written per byte flushed or ingested',
      factor(arrivedBytes === 0 ? 1 : writtenBytes / arrivedBytes),
    ),
    figure(
      'Space amplification',
      'total size relative to the largest sorted run',
      factor(totalBytes === 0 ? 1 : totalBytes / Math.max(...runs.values())),
    ),
    figure('Memtables', 'recent writes', formatBytes(memtableBytes)),
    figure('Block cache', 'cached SSTable blocks', formatBytes(memory.blocks)),
    figure('Row cache', 'frequently read keys', formatBytes(memory.rows)),
    figure('Indexes and filters', 'SSTable metadata in memory', formatBytes(memory.indexes)),
  );
}

function barOf({ level, run, bytes, entries, tombstones, isMerging, from, to }: StorageTable): TableBar {
  const description = `${displayKey(from)} to ${displayKey(to)}: ${measureText(formatBytes(bytes))}, ${formatNumber(entries)} entries`;
  return { level, run, bytes, from, to, isMerging, isMostlyDeleted: 2 * tombstones > entries, description };
}

/** Decodes a hexadecimal key for display, without the first byte, which identifies its keyspace. */
function displayKey(hex: string): string {
  const bytes = Uint8Array.from(hex.slice(2).match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
  return new TextDecoder().decode(bytes).replace(/\p{C}/gu, '·');
}
