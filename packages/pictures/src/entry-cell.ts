// Draws one Raft log entry as a cell. The cell is an outline when the entry is proposed, half full when it is on disk,
// full when it is committed, and pale once it is applied.
import { type Shape, shape } from './shape.ts';

/**
 * How far an entry has progressed on one member.
 *
 * - `proposed`: in memory only.
 * - `disk`: on this member's disk.
 * - `majority`: committed, and on this member's disk.
 * - `applied`: applied to the store.
 */
export type EntryState = 'proposed' | 'disk' | 'majority' | 'applied';

export const CELL_WIDTH = 17;
export const CELL_HEIGHT = 30;

export interface EntryCell {
  readonly x: number;
  readonly y: number;
  readonly state: EntryState;
  /** Marks an entry that conflicts with the leader's log and will be overwritten. */
  readonly isCrossedOut?: boolean;
  /** A label inside the cell. */
  readonly text?: string;
}

export function entryCell({ x, y, state, isCrossedOut = false, text }: EntryCell): Shape {
  const cross = isCrossedOut
    ? shape('path', { d: `M${x} ${y + CELL_HEIGHT}l${CELL_WIDTH} ${-CELL_HEIGHT}`, stroke: 'var(--danger)', 'stroke-width': 2 })
    : undefined;
  return shape('g', {}, ...filling(x, y, state), text === undefined ? undefined : caption(x, y, state, text), cross);
}

function filling(x: number, y: number, state: EntryState): Shape[] {
  const [width, height] = [CELL_WIDTH, CELL_HEIGHT];
  const frame = { x: x + 0.8, y: y + 0.8, width: width - 1.6, height: height - 1.6, rx: 2 };
  const outline = shape('rect', { ...frame, fill: 'none', stroke: 'var(--sea)', 'stroke-width': 1.5 });
  const sea = 'var(--sea)';
  switch (state) {
    case 'proposed':
      return [outline];
    case 'disk':
      return [outline, shape('rect', { x, y: y + height / 2, width, height: height / 2, rx: 2, fill: sea })];
    case 'majority':
      return [shape('rect', { x, y, width, height, rx: 2, fill: sea })];
    case 'applied':
      return [
        shape('rect', { x, y, width, height, rx: 2, fill: 'var(--calm)' }),
        shape('rect', { x, y: y + height - 3, width, height: 3, rx: 1, fill: sea }),
      ];
  }
}

function caption(x: number, y: number, state: EntryState, text: string): Shape {
  const fill = state === 'majority' ? 'var(--paper)' : 'var(--ink)';
  return shape('text', { x: x + CELL_WIDTH / 2, y: y + 13, fill, 'text-anchor': 'middle', 'font-size': 11 }, text);
}
