// Renders the screen of `top`: a terminal version of the dashboard's Cluster page, with the same summary and member
// rows.
import {
  formatNumber,
  conditionOf,
  formatDuration,
  type LogPosition,
  type LogRow,
  logTable,
  type StatusHistory,
  plainText,
  type ClusterStatus,
  type Sample,
  type Span,
  stateOf,
  summarizeCluster,
  measureText,
} from '@distrokv/pictures';
import type { Colors } from '../output/colors.ts';

export interface ClusterView {
  readonly history: StatusHistory;
  readonly status: ClusterStatus;
  readonly samples: readonly Sample[];
}

/** A member's row draws the newest entries of its Raft log, each as one character (a cell) that shows how far it has got. */
const MAX_CELLS = 30;
/** If fewer log cells than this would fit, the disk column is dropped instead. */
const MIN_CELLS_WITH_DISK = 10;
/** The widths of a row's other columns: the member's name and role, its replication lag, and its disk status. */
const [MEMBER_WIDTH, LAG_WIDTH, DISK_WIDTH] = [26, 10, 14];
const BARS = '▁▂▃▄▅▆▇█';
const marks = { leader: '◉', follower: '○', candidate: '◔', learner: '□', silent: '✕' } as const;
const cells = { applied: '▁', majority: '█', disk: '▄', proposed: '▯' } as const;
const legend = `${cells.proposed} proposed  ${cells.disk} on disk  ${cells.majority} committed  ${cells.applied} applied`;

/** Returns the lines of the screen, without line endings, each at most `columns` characters wide. */
export function renderScreen({ history, status, samples }: ClusterView, colors: Colors, columns: number = Infinity): string[] {
  const { headline, detail, steps } = summarizeCluster(conditionOf(history.from, status));
  const { rows, newest } = logTable(status);
  const hasDisks = columns >= MEMBER_WIDTH + MIN_CELLS_WITH_DISK + LAG_WIDTH + DISK_WIDTH;
  const cellCount = Math.max(1, Math.min(MAX_CELLS, columns - MEMBER_WIDTH - LAG_WIDTH - (hasDisks ? DISK_WIDTH : 0)));
  const margin = ' '.repeat(Math.max(2, Math.min(MEMBER_WIDTH - 1, columns - legend.length)));
  const chart = (name: string, value: (sample: Sample) => number | undefined, format: (value: number) => string): string =>
    renderSparkline(name, samples.slice(-cellCount).map(value), cellCount, format);
  return [
    ...renderSpans(headline, colors, columns).map((line) => colors.bold(line)),
    ...renderSpans(detail, colors, columns),
    ...steps.flatMap((step, i) => renderSpans(step, colors, columns - 5).map((line, j) => (j === 0 ? `  ${i + 1}. ` : '     ') + line)),
    '',
    ...rows.map((row) => renderRow(hasDisks ? row : { ...row, disk: '' }, newest, cellCount, colors)),
    ...wrap(legend, columns - 2)
      .split('\n')
      .map((line) => colors.dim(margin + line)),
    '',
    chart('writes', ({ writes }) => writes, rate),
    chart('reads', ({ reads }) => reads, rate),
    chart(
      'write latency',
      ({ writeMs }) => writeMs,
      (ms) => measureText(formatDuration(ms)),
    ),
  ];
}

/** Wraps the spans as one text, and then colors each by its tone. In the other order, color codes would count toward the width. */
function renderSpans(spans: readonly Span[], colors: Colors, columns: number): string[] {
  const texts = spans.map((span) => sanitize(plainText([span])));
  const whole = wrap(texts.join(''), columns);
  let at = 0;
  const parts = texts.map(({ length }, i) => {
    const text = whole.slice(at, (at += length));
    if (spans[i]?.tone === 'danger') return colors.red(text);
    return spans[i]?.tone === 'warning' ? colors.yellow(text) : text;
  });
  return parts.join('').split('\n');
}

/** Wraps text by replacing spaces with newlines. The length does not change, so offsets into the text stay valid. */
function wrap(text: string, columns: number): string {
  let lines = '';
  let rest = text;
  while (rest.length > columns) {
    const last = rest.lastIndexOf(' ', columns);
    const end = last > 0 ? last : rest.indexOf(' ', 1);
    if (end < 0) break;
    lines += `${rest.slice(0, end)}\n`;
    rest = rest.slice(end + 1);
  }
  return lines + rest;
}

function renderRow({ name, role, log, lag, disk }: LogRow, newest: number, count: number, colors: Colors): string {
  const member = `${marks[role]} ${fit(sanitize(name), 12)} ${role.padEnd(9)}`;
  const lagText = measureText(lag).trimEnd().padStart(8);
  return `  ${role === 'silent' ? colors.red(member) : member}${renderCells(log, newest, count)}  ${lagText}  ${colors.dim(disk)}`;
}

function renderCells(log: LogPosition | string, newest: number, count: number): string {
  if (typeof log === 'string') return fit(log, count);
  return Array.from({ length: count }, (_, i) => {
    const index = newest - count + 1 + i;
    if (index < 1) return ' ';
    const state = stateOf(index, log);
    return state === undefined ? '·' : cells[state];
  }).join('');
}

/** Pads the text to `columns` characters, or truncates it with an ellipsis. */
function fit(text: string, columns: number): string {
  return text.length > columns ? `${text.slice(0, columns - 1)}…` : text.padEnd(columns);
}

function rate(value: number): string {
  return `${formatNumber(value)} /s`;
}

function renderSparkline(name: string, values: readonly (number | undefined)[], count: number, format: (value: number) => string): string {
  const max = Math.max(...values.map((each) => each ?? 0), Number.MIN_VALUE);
  const bars = values.map((each) => (each === undefined ? ' ' : BARS[Math.min(BARS.length - 1, Math.floor((each / max) * BARS.length))]));
  const newest = values.at(-1);
  return `  ${name.slice(0, 22).padEnd(23)}${bars.join('').padStart(count)}  ${newest === undefined ? '' : format(newest)}`;
}

/**
 * Replaces control characters, so that names received from the cluster cannot send escape sequences to the terminal.
 */
function sanitize(text: string): string {
  return text.replace(/\p{Cc}/gu, '\ufffd');
}
