// Draws the levels of an LSM tree. Each SSTable is a bar whose position and width show its key range, which makes hot
// and deleted ranges visible. All levels share one key scale.
import { formatList, formatBytes, measureText } from './format.ts';
import { picture, type Shape, shape } from './shape.ts';

export interface TableBar {
  readonly level: number;
  /** The sorted run that the table belongs to. Tables in one run do not overlap, and level 0 can have many runs. */
  readonly run: number;
  readonly bytes: number;
  /** The first and last key (`from` and `to`), as strings that sort in key order. */
  readonly from: string;
  readonly to: string;
  readonly isMerging: boolean;
  readonly isMostlyDeleted: boolean;
  /** The tooltip, such as "users/ada to users/bob, 4.1 MB". */
  readonly description: string;
}

export interface LevelRow {
  readonly level: number;
  readonly bytes: number;
  /** A summary such as "42 SSTables, 2 being compacted". */
  readonly description: string;
  readonly draw: (width: number) => Shape;
}

const ROW_HEIGHT = 14;
const BAR = 10;
const BASELINE_HEIGHT = 2;

/**
 * Returns one row per non-empty level. `compactedPercent` is the share of the running compaction's input that has been
 * read, in key order.
 */
export function levelRows(tables: readonly TableBar[], compactedPercent?: number): LevelRow[] {
  const scale = scaleOf(tables);
  const inputs = tables.filter(({ isMerging }) => isMerging);
  const from = Math.min(...inputs.map((table) => scale(table.from)));
  const to = Math.max(...inputs.map((table) => scale(table.to)));
  // The position on the key scale up to which the running compaction has read its inputs.
  const front = from + ((to - from) * (compactedPercent ?? 0)) / 100;
  const levels = [...new Set(tables.map(({ level }) => level))].sort((a, b) => a - b);
  return levels.map((level) => {
    const levelTables = tables.filter((table) => table.level === level);
    const bytes = levelTables.reduce((sum, table) => sum + table.bytes, 0);
    const description = describeLevel(levelTables, compactedPercent);
    const label = `level ${level}: ${measureText(formatBytes(bytes))}, ${description}`;
    return { level, bytes, description, draw: (width) => levelPicture(levelTables, scale, front, width, label) };
  });
}

function levelPicture(tables: readonly TableBar[], scale: KeyScale, front: number, width: number, label: string): Shape {
  const runs = [...new Set(tables.map(({ run }) => run))].sort((a, b) => b - a);
  const bars = tables.map((table) => {
    const [from, to] = [scale(table.from) * width, scale(table.to) * width];
    const box = { x: from, y: runs.indexOf(table.run) * ROW_HEIGHT + (ROW_HEIGHT - BAR) / 2, width: Math.max(1, to - from - 1) };
    return bar(table, box, front * width);
  });
  return picture({ width, height: runs.length * ROW_HEIGHT, label }, ...bars);
}

/**
 * Draws one table. A normal table is pale with a solid baseline, and a mostly deleted one is a dashed outline. A table
 * being compacted is solid to the right of `front`, where the compaction has yet to read.
 */
function bar(
  { isMerging, isMostlyDeleted, description }: TableBar,
  { x, y, width }: { readonly x: number; readonly y: number; readonly width: number },
  front: number,
): Shape {
  const title = shape('title', {}, description);
  const whole = { x, y, width, height: BAR, rx: 1 };
  if (isMerging) {
    const read = Math.min(width, Math.max(0, front - x));
    const rest = shape('rect', { ...whole, x: x + read, width: width - read, fill: 'var(--sea)' });
    return shape('g', {}, title, shape('rect', { ...whole, fill: 'var(--calm)' }), rest);
  }
  if (isMostlyDeleted) {
    const dashed = { fill: 'var(--paper)', stroke: 'var(--quiet)', 'stroke-dasharray': '2 2' };
    return shape('g', {}, title, shape('rect', { ...whole, ...dashed }));
  }
  const foot = shape('rect', { x, y: y + BAR - BASELINE_HEIGHT, width, height: BASELINE_HEIGHT, fill: 'var(--sea)' });
  return shape('g', {}, title, shape('rect', { ...whole, fill: 'var(--calm)' }), foot);
}

function describeLevel(tables: readonly TableBar[], compactedPercent: number | undefined): string {
  const done = compactedPercent === undefined ? '' : ` (${compactedPercent} % done)`;
  const count = (number: number, what: string): string[] => (number === 0 ? [] : [`${number} ${what}`]);
  const parts = [
    ...count(tables.filter(({ isMerging }) => isMerging).length, `being compacted${done}`),
    ...count(tables.filter(({ isMostlyDeleted }) => isMostlyDeleted).length, 'mostly tombstones'),
  ];
  return [`${tables.length} ${tables.length === 1 ? 'SSTable' : 'SSTables'}`, formatList(parts)].filter((part) => part !== '').join(', ');
}

/** Maps a table's first or last key to a horizontal position between 0 and 1. */
type KeyScale = (bound: string) => number;

/** Enough rounds to shrink the gap between two tables of a run to less than a pixel. */
const ROUNDS = 16;

/**
 * Builds a scale on which the distance between adjacent table boundaries is roughly proportional to the bytes stored
 * between them.
 *
 * A table reports only its first and last key, so the distribution of its bytes is estimated from the other tables: a
 * range that is empty in one run is assumed to be sparse in the others. Each round refines the previous estimate
 * (expectation maximization).
 */
function scaleOf(tables: readonly TableBar[]): KeyScale {
  const bounds = [...new Set(tables.flatMap(({ from, to }) => [from, to]))].sort((a, b) => (a < b ? -1 : 1));
  const indexes = new Map(bounds.map((bound, i) => [bound, i]));
  const spans = tables.map(({ from, to, bytes }) => ({ start: indexes.get(from) ?? 0, end: indexes.get(to) ?? 0, bytes }));
  // `widths[i]` estimates the bytes between the bounds `i` and `i + 1`. In each round, every table spreads its bytes over the intervals
  // that it covers, in proportion to their widths. `change` has the differences between the factors of adjacent intervals, so its
  // prefix sums are the factors by which the widths grow.
  let widths = bounds.map(() => 1);
  for (let round = 0; round < ROUNDS; round++) {
    const sums = prefixSums(widths);
    const change = bounds.map(() => 0);
    for (const { start, end, bytes } of spans) {
      const span = (sums[end] ?? 0) - (sums[start] ?? 0);
      if (span === 0) continue;
      change[start] = (change[start] ?? 0) + bytes / span;
      change[end] = (change[end] ?? 0) - bytes / span;
    }
    const factors = prefixSums(change);
    widths = widths.map((width, i) => width * Math.max(0, factors[i + 1] ?? 0));
  }
  const sums = prefixSums(widths);
  const total = sums[bounds.length - 1] ?? 0;
  return (bound) => (total === 0 ? 0 : (sums[indexes.get(bound) ?? 0] ?? 0) / total);
}

/** Returns the prefix sums, starting with 0. The result has one more element than `values`. */
function prefixSums(values: readonly number[]): number[] {
  let sum = 0;
  return [0, ...values.map((value) => (sum += value))];
}

/** Draws a progress bar. `share` is the filled fraction, from 0 to 1. */
export function fillBar(share: number, width: number, label: string): Shape {
  const whole = { x: 0, y: (ROW_HEIGHT - BAR) / 2, height: BAR, rx: 1 };
  const filled = shape('rect', { ...whole, width: Math.min(1, share) * width, fill: 'var(--sea)' });
  return picture({ width, height: ROW_HEIGHT, label }, shape('rect', { ...whole, width, fill: 'var(--calm)' }), filled);
}
