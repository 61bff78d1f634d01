// Draws the end of one member's Raft log as a ribbon of cells, with the newest entry on the right. The ribbons of all
// members share one scale and one line that marks the commit index.
import { CELL_HEIGHT, CELL_WIDTH, type EntryState, entryCell } from './entry-cell.ts';
import { formatNumber } from './format.ts';
import { picture, type Shape, shape } from './shape.ts';

/** A member's log indexes. Each is at most the one listed before it, except that `commit` can exceed `onDisk`. */
export interface LogPosition {
  readonly last: number;
  readonly onDisk: number;
  /** The commit index known to this member. */
  readonly commit: number;
  readonly applied: number;
}

/** The scale that all ribbons on a page share. */
export interface RibbonScale {
  readonly width: number;
  /** The highest log index in the cluster, which is drawn at the right edge. */
  readonly newest: number;
  /** The leader's commit index. */
  readonly committed: number;
}

const GAP = 6;
const RIBBON_HEIGHT = 60;
/** The width at the left that is kept free for the text of `farBehind`. */
const FAR_BEHIND_WIDTH = 260;
/** The width that the label "in flight" needs to the right of the commit line. */
const IN_FLIGHT_WIDTH = 70;

/** Draws one member's ribbon. If `log` is a string, it is shown as the reason that the position is unknown. */
export function ribbon(log: LogPosition | string, scale: RibbonScale, label: string): Shape {
  const { width, newest } = scale;
  const line = commitLine(scale, 0, RIBBON_HEIGHT);
  if (typeof log === 'string') {
    const reason = shape('text', { x: 0, y: 34, fill: 'var(--quiet)', 'font-size': 12 }, log);
    return picture({ width, height: RIBBON_HEIGHT, label }, reason, line);
  }
  const count = Math.min(cellsIn(width), newest);
  const y = (RIBBON_HEIGHT - CELL_HEIGHT) / 2;
  const cells: Shape[] = [];
  const isOffScreen = log.last <= newest - count;
  for (let index = newest - count + 1; index <= newest; index++) {
    const x = xOf(index, scale);
    const state = stateOf(index, log);
    if (state !== undefined) cells.push(entryCell({ x, y, state }));
    else if (!isOffScreen || x > FAR_BEHIND_WIDTH) cells.push(missing(x, y));
  }
  const end = isOffScreen && newest > 0 ? farBehind(newest - log.last) : undefined;
  return picture({ width, height: RIBBON_HEIGHT, label }, ...cells, end, line);
}

/** Draws the caption of the commit line, above the ribbons. `quorum` is a phrase such as "2 of 3 disks". */
export function ribbonRuler(scale: RibbonScale, quorum: string): Shape {
  const x = commitX(scale);
  const textStyle = { y: 14, 'font-size': 12 };
  const labelFits = scale.width - x > IN_FLIGHT_WIDTH;
  return picture(
    { width: scale.width, height: 24 },
    shape('text', { x: x - 8, ...textStyle, fill: 'var(--ink)', 'text-anchor': 'end' }, `committed on ${quorum}`),
    labelFits ? shape('text', { x: x + 8, ...textStyle, fill: 'var(--quiet)' }, 'in flight') : undefined,
    commitLine(scale, 4, 24),
  );
}

export function stateOf(index: number, { last, onDisk, commit, applied }: LogPosition): EntryState | undefined {
  if (index <= applied) return 'applied';
  if (index <= Math.min(commit, onDisk)) return 'majority';
  if (index <= onDisk) return 'disk';
  return index <= last ? 'proposed' : undefined;
}

/** Returns the number of cells that fit in `width`. */
function cellsIn(width: number): number {
  return Math.max(1, Math.floor((width + GAP) / (CELL_WIDTH + GAP)));
}

/** Returns the distance from one cell to the next, which is stretched so that the cells fill `width`. */
function stepIn(width: number): number {
  return (width + GAP) / cellsIn(width);
}

function xOf(index: number, { width, newest }: RibbonScale): number {
  return width - CELL_WIDTH - (newest - index) * stepIn(width);
}

/**
 * Returns the x coordinate between the last committed entry and the next, or the nearest edge if that is off screen.
 */
function commitX(scale: RibbonScale): number {
  const gap = stepIn(scale.width) - CELL_WIDTH;
  return Math.min(scale.width - 1, Math.max(1, xOf(scale.committed, scale) + CELL_WIDTH + gap / 2));
}

function commitLine(scale: RibbonScale, from: number, to: number): Shape {
  return shape('path', { d: `M${commitX(scale).toFixed(1)} ${from}V${to}`, stroke: 'var(--ink)', 'stroke-width': 1.5 });
}

/** Draws a dot in place of an entry that the member does not have. */
function missing(x: number, y: number): Shape {
  return shape('rect', { x: x + CELL_WIDTH / 2 - 1, y: y + CELL_HEIGHT - 3, width: 2, height: 2, fill: 'var(--quiet)', opacity: 0.7 });
}

/** Draws an arrow and a text for a member whose log ends before the first cell. */
function farBehind(entries: number): Shape {
  const arrow = shape('path', { d: 'M8 25l-6 5 6 5', fill: 'none', stroke: 'var(--danger)', 'stroke-width': 2 });
  const text = `log is ${formatNumber(entries)} entries behind`;
  return shape('g', {}, arrow, shape('text', { x: 18, y: 34, fill: 'var(--ink)', 'font-size': 12 }, text));
}
