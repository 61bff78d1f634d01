// Draws a space-time diagram of the messages between members.
//
// Each member is a row, time runs to the right, and each message is a stroke from the sender's row to the receiver's.
// This shows causality without needing animation.
import { picture, type Shape, shape } from './shape.ts';

/** A member's state during an interval. `none` means that the member is not running. */
export interface StateInterval {
  readonly fromMs: number;
  readonly toMs: number;
  readonly state: 'leader' | 'follower' | 'pre-candidate' | 'candidate' | 'learner' | 'paused' | 'none';
}

/** Log entries are drawn thick, votes dashed and heartbeats faint. */
export type StrokeKind = 'entries' | 'vote' | 'heartbeat' | 'snapshot' | 'other';

export interface Stroke {
  readonly from: number;
  readonly to: number;
  readonly atMs: number;
  /** When the message arrives, or would have arrived if it had not been lost. */
  readonly arrivesMs: number;
  /** When the message was lost. */
  readonly lostMs?: number | undefined;
  /** The row that a lost message did not reach. Its cross is drawn just before that row, which is `to` by default. */
  readonly lostBefore?: number | undefined;
  readonly kind: StrokeKind;
  readonly isChosen?: boolean;
}

/** A client operation, from its request to its response. */
export interface Bar {
  readonly row: number;
  readonly fromMs: number;
  /** Undefined while the client is still waiting. */
  readonly toMs: number | undefined;
  readonly text: string;
  /** `unknown` means that the operation may or may not have taken effect. */
  readonly outcome: 'answered' | 'refused' | 'unknown' | undefined;
}

/** A span of time in which links are cut between two rows. */
export interface Barrier {
  readonly belowRow: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** Whether no message can cross it. Otherwise its text says which links are cut. */
  readonly isComplete: boolean;
  readonly text: string;
}

export interface Timeline {
  readonly fromMs: number;
  readonly toMs: number;
  /** One row per member, from top to bottom. */
  readonly rows: readonly (readonly StateInterval[])[];
  /** Member names to draw inside the rows, for layouts that have no space beside them. */
  readonly names?: readonly string[];
  /** The number of client rows below the member rows. */
  readonly clients: number;
  readonly strokes: readonly Stroke[];
  readonly barriers?: readonly Barrier[];
  readonly bars: readonly Bar[];
  /** Vertical markers for events such as a new term or a fault. */
  readonly cuts: readonly { readonly atMs: number; readonly text: string; readonly isFault?: boolean }[];
}

const TIMELINE_ROW = 72;
const CLIENT_ROW = 28;
const RULER = 26;
const CHAR_WIDTH = 6.4;

function timelineHeight(members: number, clients: number): number {
  return RULER + members * TIMELINE_ROW + clients * CLIENT_ROW + 4;
}

/** Returns the y coordinate of the center of a member's row. */
export const timelineRowY = (row: number): number => RULER + (row + 0.5) * TIMELINE_ROW;

export function timeline(data: Timeline, width: number, label: string): Shape {
  const { fromMs, toMs, rows, clients, strokes, bars, cuts } = data;
  const height = timelineHeight(rows.length, clients);
  const x = (ms: number): number => ((ms - fromMs) / (toMs - fromMs)) * width;
  return picture(
    { width, height, label },
    ...ruler(data, width, height),
    ...cutsOf(cuts, x, height),
    ...rows.flatMap((intervals, row) => intervals.map((interval) => rowLine(interval, x, timelineRowY(row), width))),
    ...strokesOf(strokes, toMs, x),
    ...(data.barriers ?? []).map((each) => barrier(each, x)),
    ...(data.names ?? []).map((name, row) =>
      shape('text', { x: 0, y: timelineRowY(row) - 8, fill: 'var(--ink)', 'font-weight': 700 }, name),
    ),
    ...bars.map((bar) => clientBar(bar, x, width, RULER + rows.length * TIMELINE_ROW + (bar.row + 0.5) * CLIENT_ROW)),
  );
}

/** A lost message ends between two rows, because a cross on a row would seem to be about that member. */
function endOf({ from, to, arrivesMs, lostMs, lostBefore = to }: Stroke): { readonly ms: number; readonly y: number } {
  if (lostMs === undefined) return { ms: arrivesMs, y: timelineRowY(to) };
  return { ms: lostMs, y: timelineRowY(lostBefore - Math.sign(to - from) / 2) };
}

/** Returns the stroke nearest to a point, if one is within 7 pixels. */
export function strokeAt({ fromMs, toMs, strokes }: Timeline, width: number, atX: number, atY: number): Stroke | undefined {
  const x = (ms: number): number => ((ms - fromMs) / (toMs - fromMs)) * width;
  let [nearest, minDistance]: [Stroke | undefined, number] = [undefined, 7];
  for (const stroke of strokes) {
    const [startX, startY] = [x(stroke.atMs), timelineRowY(stroke.from)];
    const end = endOf(stroke);
    const [dx, dy] = [x(end.ms) - startX, end.y - startY];
    const fraction = Math.min(1, Math.max(0, ((atX - startX) * dx + (atY - startY) * dy) / (dx * dx + dy * dy)));
    const distance = Math.hypot(startX + fraction * dx - atX, startY + fraction * dy - atY);
    if (distance < minDistance) [nearest, minDistance] = [stroke, distance];
  }
  return nearest;
}

function ruler({ fromMs, toMs }: Timeline, width: number, height: number): Shape[] {
  const step =
    [0.1, 0.5, 1, 5, 10, 50, 100, 500, 1000, 5000, 10_000, 60_000].find((each) => ((toMs - fromMs) / each) * 90 < width) ?? 300_000;
  const marks: Shape[] = [];
  for (let tick = Math.max(0, Math.ceil(fromMs / step)); tick * step <= toMs; tick++) {
    const x = ((tick * step - fromMs) / (toMs - fromMs)) * width;
    marks.push(shape('path', { d: `M${x.toFixed(1)} 20V${height}`, stroke: 'var(--rule)' }));
    const text = step < 1000 ? `${Number(((tick * step) / 1000).toFixed(4))} s` : `${(tick * step) / 1000} s`;
    if (x < width - 40) marks.push(shape('text', { x: x + 3, y: 12, fill: 'var(--quiet)', 'font-size': 12 }, text));
  }
  return marks;
}

/** Draws the event markers. A label takes the first of two lines that has room for it, and is left out if neither has. */
function cutsOf(cuts: Timeline['cuts'], x: (ms: number) => number, height: number): Shape[] {
  const freeFrom = [0, 0];
  return cuts
    .toSorted((a, b) => a.atMs - b.atMs)
    .map(({ atMs, text, isFault }) => {
      const at = x(atMs);
      const line = freeFrom.findIndex((free) => at >= free);
      if (line < 0) return cut(at, height, '', 0, isFault === true);
      freeFrom[line] = at + (text.length + 1) * CHAR_WIDTH;
      return cut(at, height, text, line, isFault === true);
    });
}

function cut(x: number, height: number, text: string, line: number, isFault: boolean): Shape {
  const color = isFault ? 'var(--danger)' : 'var(--quiet)';
  return shape(
    'g',
    {},
    shape('path', { d: `M${x.toFixed(1)} ${RULER - 6}V${height}`, stroke: color, 'stroke-dasharray': '2 3' }),
    shape('text', { x: x + 4, y: RULER + 6 + 14 * line, fill: color, 'font-size': 12 }, text),
  );
}

const LINES: Readonly<Record<StateInterval['state'], Readonly<Record<string, string | number>>>> = {
  leader: { stroke: 'var(--ink)', 'stroke-width': 6 },
  follower: { stroke: 'var(--ink)', 'stroke-width': 1.5 },
  'pre-candidate': { stroke: 'var(--ink)', 'stroke-width': 1.5, 'stroke-dasharray': '7 4' },
  candidate: { stroke: 'var(--ink)', 'stroke-width': 4, 'stroke-dasharray': '7 4' },
  learner: { stroke: 'var(--quiet)', 'stroke-width': 1.5 },
  paused: { stroke: 'var(--warning)', 'stroke-width': 2, 'stroke-dasharray': '1 5' },
  none: { stroke: 'var(--danger)', 'stroke-width': 1, 'stroke-dasharray': '1 9' },
};

function rowLine({ fromMs, toMs, state }: StateInterval, x: (ms: number) => number, y: number, width: number): Shape {
  return shape('path', {
    d: `M${Math.max(0, x(fromMs)).toFixed(1)} ${y}H${Math.min(width, x(toMs)).toFixed(1)}`,
    fill: 'none',
    ...LINES[state],
  });
}

/** A barrier lies where the crosses of lost messages do. Its text is left out if it has no room. */
function barrier({ belowRow, fromMs, toMs, isComplete, text }: Barrier, x: (ms: number) => number): Shape {
  const [from, to, y] = [Math.max(0, x(fromMs)), x(toMs), timelineRowY(belowRow + 0.5)];
  const line = isComplete ? { 'stroke-width': 14, opacity: 0.2 } : { 'stroke-width': 6, opacity: 0.3, 'stroke-dasharray': '10 8' };
  const halo = { stroke: 'var(--paper)', 'stroke-width': 4, 'paint-order': 'stroke' };
  return shape(
    'g',
    {},
    shape('path', { d: `M${from.toFixed(1)} ${y}H${to.toFixed(1)}`, stroke: 'var(--danger)', ...line }),
    to - from < (text.length + 1) * CHAR_WIDTH
      ? undefined
      : shape('text', { x: from + 4, y: y - 11, fill: 'var(--danger)', 'font-size': 12, ...halo }, text),
  );
}

const STROKES: readonly (readonly [StrokeKind, Readonly<Record<string, string | number>>])[] = [
  ['heartbeat', { stroke: 'var(--quiet)', 'stroke-width': 1, opacity: 0.35 }],
  ['other', { stroke: 'var(--sea)', 'stroke-width': 1, opacity: 0.6 }],
  ['snapshot', { stroke: 'var(--sea)', 'stroke-width': 1, 'stroke-dasharray': '2 2' }],
  ['entries', { stroke: 'var(--sea)', 'stroke-width': 3 }],
  ['vote', { stroke: 'var(--ink)', 'stroke-width': 1.75, 'stroke-dasharray': '9 5' }],
];

/** Draws a sample stroke of one kind, for a legend. */
export function strokeSample(kind: StrokeKind): Shape {
  const attributes = STROKES.find(([each]) => each === kind)?.[1];
  return picture({ width: 26, height: 12 }, shape('path', { d: 'M1 10L25 2', fill: 'none', ...attributes }));
}

/** Draws all messages of a kind as one path, so that hundreds of messages need only a few elements. */
function strokesOf(strokes: readonly Stroke[], nowMs: number, x: (ms: number) => number): Shape[] {
  const paths = new Map<string, string[]>();
  const add = (name: string, d: string): void => void (paths.get(name)?.push(d) ?? paths.set(name, [d]));
  for (const stroke of strokes) {
    const { from, atMs, arrivesMs, lostMs, kind, isChosen } = stroke;
    const end = endOf(stroke);
    const endMs = Math.min(nowMs, end.ms);
    const fraction = end.ms > atMs ? (endMs - atMs) / (end.ms - atMs) : 1;
    const [startY, wholeY] = [timelineRowY(from), end.y - timelineRowY(from)];
    const [endX, endY] = [x(endMs), startY + fraction * wholeY];
    const line = `M${x(atMs).toFixed(1)} ${startY}L${endX.toFixed(1)} ${endY.toFixed(1)}`;
    add(kind, line);
    if (isChosen === true) add('chosen', line);
    if (lostMs !== undefined && lostMs <= nowMs)
      add(kind === 'heartbeat' ? 'lost-heartbeat' : 'lost', `M${(endX - 4).toFixed(1)} ${(endY - 4).toFixed(1)}l8 8m0-8l-8 8`);
    else if (arrivesMs <= nowMs && (kind === 'entries' || kind === 'vote')) add('arrived', `M${endX.toFixed(1)} ${endY.toFixed(1)}h0`);
  }
  const drawn = (name: string, attributes: Readonly<Record<string, string | number>>): Shape[] => {
    const d = paths.get(name);
    return d === undefined ? [] : [shape('path', { d: d.join(''), fill: 'none', ...attributes })];
  };
  return [
    ...drawn('chosen', { stroke: 'var(--warning)', 'stroke-width': 9, opacity: 0.35 }),
    ...STROKES.flatMap(([kind, attributes]) => drawn(kind, attributes)),
    ...drawn('arrived', { stroke: 'var(--ink)', 'stroke-width': 7, 'stroke-linecap': 'round' }),
    ...drawn('lost-heartbeat', { stroke: 'var(--danger)', 'stroke-width': 1, opacity: 0.35 }),
    ...drawn('lost', { stroke: 'var(--danger)', 'stroke-width': 2 }),
  ];
}

function clientBar({ fromMs, toMs, text, outcome }: Bar, x: (ms: number) => number, width: number, y: number): Shape {
  const from = Math.max(0, x(fromMs));
  const to = Math.min(width, toMs === undefined ? width : x(toMs));
  const barWidth = Math.max(2, to - from);
  const color = outcome === 'unknown' ? 'var(--warning)' : outcome === 'refused' ? 'var(--danger)' : 'var(--sea)';
  const fill = outcome === 'answered' ? 'var(--calm)' : 'none';
  const maxChars = Math.floor((barWidth - 8) / CHAR_WIDTH);
  const caption = maxChars < 4 ? undefined : text.length > maxChars ? `${text.slice(0, maxChars - 1)}…` : text;
  return shape(
    'g',
    {},
    shape('rect', {
      x: from,
      y: y - 9,
      width: barWidth,
      height: 18,
      rx: 2,
      fill,
      stroke: color,
      'stroke-dasharray': outcome === undefined ? '3 2' : undefined,
    }),
    caption === undefined ? undefined : shape('text', { x: from + 5, y: y + 4, fill: 'var(--ink)', 'font-size': 12 }, caption),
  );
}
