// Charts of up to the last 15 minutes on a shared time axis: leaders, write and read throughput, and write latency.
import {
  formatNumber,
  type LeaderlessPeriod,
  formatDuration,
  lineChart,
  type Measure,
  type LeaderChange,
  picture,
  type LeaderTerm,
  leaderHistory,
  roundAxisMax,
  type Sample,
  type Shape,
  shape,
  measureText,
} from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import type { ClusterState } from './connection.ts';
import { ResponsiveSvg } from './svg.ts';
import { Figure } from './text.ts';

/** The interval between samples. */
const SLOT_MS = 5_000;
/**
 * The possible time windows. The charts use the shortest one that holds all samples, so that a new cluster's charts are
 * not mostly empty.
 */
const WINDOW_MINUTES = [1, 2, 5, 15];

export function HistorySection({ state }: { readonly state: ClusterState }): JSX.Element {
  const { samples, leaders } = state;
  // The time axis advances only with new samples, so that the charts do not jitter in between.
  const endMs = Math.max(samples.at(-1)?.atMs ?? state.status.atMs, leaders.at(-1)?.atMs ?? 0);
  const minutes = WINDOW_MINUTES.find((each) => (samples[0]?.atMs ?? endMs) >= endMs - each * 60_000) ?? 15;
  const timeWindow: TimeWindow = { endMs, lengthMs: minutes * 60_000 };
  const gaps = leaderlessPeriods(leaders, timeWindow);
  const marks = gaps.map(({ at }) => at);
  const rate = (value: number | undefined): Measure => [formatNumber(value ?? 0), '/s'];
  /** Each of `lines` picks one series from the samples. The vertical axis reaches at least `minAxisTop`. */
  const chartRow = (
    name: string,
    caption: string,
    lines: readonly ((sample: Sample) => number | undefined)[],
    format: Formatter,
    minAxisTop: number,
  ): JSX.Element => {
    const series = lines.map((line) => slotsOf(samples, timeWindow, line));
    const newest = lines[0] && samples.at(-1) ? lines[0](samples.at(-1) as Sample) : undefined;
    const top = roundAxisMax(series.flat(), minAxisTop);
    const draw = (width: number): Shape =>
      lineChart({ lines: series, top, topLabel: measureText(format(top)), marks }, width, `${name}: ${measureText(format(newest))}`);
    const figure: Measure = newest === undefined ? ['–', ''] : format(newest);
    return h(
      'div',
      { class: 'row chart' },
      h('div', {}, h('strong', {}, name), h('small', {}, caption)),
      h(ResponsiveSvg, { draw }),
      h('div', {}, h(Figure, { measure: figure })),
    );
  };
  return h(
    'section',
    { 'aria-label': `The last ${minutes} minutes` },
    h(
      'div',
      { class: 'row top' },
      h('h2', {}, minutes === 1 ? 'Last minute' : `Last ${minutes} minutes`),
      h('p', {}),
      h('small', {}, 'now'),
    ),
    h(
      'div',
      { class: 'row chart leaders' },
      h('strong', {}, 'Leader'),
      h(ResponsiveSvg, { draw: (width) => leaderHistory(leaderTerms(state, timeWindow), gaps, width, describeLeader(state)) }),
      h('span', {}),
    ),
    chartRow('Writes', 'committed', [({ writes }) => writes], rate, 10),
    chartRow('Reads', 'served', [({ reads }) => reads], rate, 10),
    chartRow('Write latency', 'p50, p99', [({ writeMs }) => writeMs, ({ slowWriteMs }) => slowWriteMs], (ms) => formatDuration(ms ?? 0), 4),
    h('div', { class: 'row axis' }, h('span', {}), h(ResponsiveSvg, { draw: (width) => timeAxis(timeWindow, width) }), h('span', {})),
  );
}

type Formatter = (value: number | undefined) => Measure;

interface TimeWindow {
  readonly endMs: number;
  readonly lengthMs: number;
}

/** Maps a time to the axis, from 0 at the start of the window to 1 at its end. */
function positionOf(atMs: number, { endMs, lengthMs }: TimeWindow): number {
  return 1 - (endMs - atMs) / lengthMs;
}

/** Returns one value per five-second slot, or undefined for a slot without data. */
function slotsOf(
  samples: readonly Sample[],
  timeWindow: TimeWindow,
  value: (sample: Sample) => number | undefined,
): (number | undefined)[] {
  const count = timeWindow.lengthMs / SLOT_MS;
  const slots = new Array<number | undefined>(count + 1).fill(undefined);
  for (const sample of samples) {
    const slot = Math.round(positionOf(sample.atMs, timeWindow) * count);
    if (slot >= 0) slots[slot] = value(sample);
  }
  // Timer jitter can put two samples in one slot and none in the next, so single gaps are filled.
  return slots.map((each, i) => each ?? (slots[i + 1] === undefined ? undefined : slots[i - 1]));
}

/** Returns the stretch of the time axis, from 0 to 1, during which each leader in the window was in office. */
export function leaderTerms(state: Pick<ClusterState, 'leaders' | 'status'>, timeWindow: TimeWindow): LeaderTerm[] {
  const { leaders, status } = state;
  return leaders.flatMap(({ id, term, atMs }, i) => {
    const next = leaders[i + 1];
    // A leadership ends where the time without a leader begins: the pause before the next leader, or the current outage.
    const lostMs = next ? next.atMs - next.pauseMs : status.leaderlessMs === undefined ? Infinity : status.atMs - status.leaderlessMs;
    const to = Math.min(1, positionOf(lostMs, timeWindow));
    return to <= 0 ? [] : [{ name: nameOf(state, id), term, from: Math.min(to, Math.max(0, positionOf(atMs, timeWindow))), to }];
  });
}

function leaderlessPeriods(leaders: readonly LeaderChange[], timeWindow: TimeWindow): LeaderlessPeriod[] {
  return leaders.flatMap(({ atMs, pauseMs }, i) => {
    const at = positionOf(atMs, timeWindow);
    // The time before the first leader is not an outage.
    if (i === 0 || at <= 0) return [];
    return [{ at, label: pauseMs === 0 ? 'leadership transfer' : `${measureText(formatDuration(pauseMs))} without a leader` }];
  });
}

/** Falls back to the ID for a member that has been removed. */
function nameOf({ status }: Pick<ClusterState, 'status'>, id: string): string {
  return status.members.find((member) => member.id === id)?.name ?? id;
}

function describeLeader(state: ClusterState): string {
  const last = state.leaders.at(-1);
  if (last === undefined) return 'no leader yet';
  return state.status.leaderlessMs !== undefined
    ? 'no leader now'
    : `${nameOf(state, last.id)} has been the leader since ${formatClockTime(last.atMs)}`;
}

function formatClockTime(atMs: number, withSeconds = false): string {
  const minutes = { hour: '2-digit', minute: '2-digit', hour12: false } as const;
  return new Date(atMs).toLocaleTimeString([], withSeconds ? { ...minutes, second: '2-digit' } : minutes);
}

function timeAxis({ endMs, lengthMs }: TimeWindow, width: number): Shape {
  const anchors = ['start', 'middle', 'middle', 'end'];
  const times = anchors.map((anchor, i) => {
    const fraction = i / (anchors.length - 1);
    const attributes = { x: fraction * width, y: 16, fill: 'var(--quiet)', 'font-size': 12, 'text-anchor': anchor };
    return shape('text', attributes, formatClockTime(endMs - (1 - fraction) * lengthMs, lengthMs < 300_000));
  });
  return picture({ width, height: 24 }, ...times);
}
