// The storage report that a member sends to the dashboard, and its summary: how much disk space is left, and whether
// LSM compaction is keeping up.
import { formatNumber, type Measure, formatBytes, measureText } from './format.ts';
import type { Span, HealthSummary } from './health-summary.ts';

export interface StorageTable {
  readonly level: number;
  readonly run: number;
  readonly bytes: number;
  readonly entries: number;
  readonly tombstones: number;
  readonly isMerging: boolean;
  /** Prefixes of the table's first and last key (`from` and `to`), in hexadecimal. */
  readonly from: string;
  readonly to: string;
}

/** The response to `GET /dashboard/storage`. */
export interface StorageReport {
  /** The name of the reporting member. */
  readonly from: string;
  /** The free space on its disk. */
  readonly freeBytes?: number;
  /** Estimates of the two parts of the store's size. Undefined if the store could not be read. */
  readonly liveBytes?: number;
  readonly historyBytes?: number;
  /** Undefined if there is no quota. */
  readonly quotaBytes?: number;
  /** Set while the store is approaching its quota or the size of the disk. */
  readonly warning?: string;
  /** Describes the disk-full condition. Undefined while there is free space. */
  readonly trouble?: string;
  readonly tables: readonly StorageTable[];
  /** The percentage of its input that the running compaction has read. Undefined if no compaction is running. */
  readonly mergedPercent?: number;
  /** The number of tables omitted from `tables` because there are too many. */
  readonly leftOut: number;
  readonly memtableBytes: number;
  /** The size at which a memtable is flushed. */
  readonly memtableLimitBytes: number;
  /** In bytes: the engine's memory limit, and what its block cache, its row cache and the indexes of its SSTables take. */
  readonly memory: { readonly limit: number; readonly blocks: number; readonly rows: number; readonly indexes: number };
  /** The bytes that flushes and ingestion have added to the store. */
  readonly arrivedBytes: number;
  /** The bytes of all files written, including compaction output. Divided by `arrivedBytes`, this is the write amplification. */
  readonly writtenBytes: number;
  /** The total duration of write stalls caused by compaction falling behind, since the member started. */
  readonly delayMs: number;
}

const DAY_MS = 86_400_000;
/** Forecasts beyond this many days are not shown. */
const MAX_FORECAST_DAYS = 999;

/**
 * Summarizes a storage report. `growth` is how many bytes the store grew by over a period, and `isLagging` is whether
 * writes have stalled recently.
 */
export function summarizeStorage(
  { from, freeBytes, liveBytes = 0, historyBytes = 0, quotaBytes = Infinity, trouble, warning, tables }: StorageReport,
  growth: { readonly bytes: number; readonly ms: number } | undefined,
  isLagging: boolean,
): HealthSummary {
  const storedBytes = tables.reduce((sum, { bytes }) => sum + bytes, 0);
  const usage: Span = {
    text: `${from} stores ${measureText(formatBytes(storedBytes))} in ${formatNumber(tables.length)} ${tables.length === 1 ? 'SSTable' : 'SSTables'}.`,
  };
  if (trouble !== undefined)
    return {
      headline: [{ text: `The disk on ${from} is full.`, tone: 'danger' }],
      detail: [{ text: sentence(trouble) }],
      steps: [],
    };
  const belowQuotaBytes = Math.max(0, quotaBytes - liveBytes - historyBytes);
  const leftBytes = Math.min(freeBytes ?? Infinity, belowQuotaBytes);
  const left = (): string => `${measureText(formatBytes(leftBytes))} ${leftBytes === belowQuotaBytes ? 'left in the quota' : 'free'}`;
  const headline: Span[] = [{ text: leftBytes === Infinity ? 'Disk space is available' : left() }];
  const days = daysLeft(leftBytes, growth);
  headline.push({ text: days === undefined ? '.' : `: full in ${days.join(' ')} at the current rate.` });
  const lag: Span[] = isLagging
    ? [{ text: ' ' }, { text: 'Compaction is falling behind', tone: 'warning' }, { text: ', causing write stalls.' }]
    : [];
  const nearlyFull: Span[] = warning === undefined ? [] : [{ text: ' ' }, { text: sentence(warning), tone: 'warning' }];
  return { headline, detail: [usage, ...nearlyFull, ...lag], steps: [] };
}

function sentence(message: string): string {
  return `${message[0]?.toUpperCase()}${message.slice(1)}.`;
}

function daysLeft(freeBytes: number, growth: { readonly bytes: number; readonly ms: number } | undefined): Measure | undefined {
  if (growth === undefined || growth.bytes <= 0) return undefined;
  const days = freeBytes / ((growth.bytes / growth.ms) * DAY_MS);
  if (days > MAX_FORECAST_DAYS) return undefined;
  return days < 2 ? [formatNumber(Math.round(days * 24)), 'hours'] : [formatNumber(Math.round(days)), 'days'];
}
