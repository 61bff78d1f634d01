// Draws the last entries of one member's log, each with its term inside and its index below. Entries that conflict with
// the leader's log are crossed out.
import { CELL_HEIGHT, CELL_WIDTH, entryCell } from './entry-cell.ts';
import { type LogPosition, stateOf } from './log-ribbon.ts';
import { picture, type Shape, shape } from './shape.ts';

export interface LogTail {
  readonly log: LogPosition;
  /** `[first index, term]` for each run of entries with the same term. */
  readonly terms: readonly (readonly [from: number, term: number])[];
}

export interface TailScale {
  /** The highest log index of any member, which is the rightmost cell. */
  readonly newest: number;
  readonly cells: number;
  /** The current leader's log. Entries that conflict with it will be overwritten. */
  readonly leader: LogTail | undefined;
}

const STEP = CELL_WIDTH + 5;

export const tailWidth = (cells: number): number => cells * STEP;

/** A member that is far behind still shows this many of its entries. */
const MIN_SHOWN = 3;
const INDEX_HEIGHT = 13;

export function tail(member: LogTail, { newest, cells, leader }: TailScale, label: string): Shape {
  const { last } = member.log;
  // All members normally show the same indexes, from `aligned` to `newest`, so that their cells line up. A member that is too far
  // behind for that shows its own last entries instead, followed by how far behind it is.
  const aligned = Math.max(1, newest - cells + 1);
  const first = Math.min(aligned, Math.max(1, last - MIN_SHOWN + 1));
  const end = first === aligned ? Math.max(newest, 1) : last;
  // An index of more than three digits is wider than its cell. Then only some cells get a label, and none at either edge.
  const labelEvery = Math.ceil(String(newest).length / 3);
  const drawn: Shape[] = [];
  for (let index = first; index <= end; index++) {
    const x = (index - first) * STEP + 1;
    const state = stateOf(index, member.log);
    const term = termOf(index, member.terms);
    if (state === undefined) {
      drawn.push(shape('rect', { x: x + CELL_WIDTH / 2 - 1, y: CELL_HEIGHT - 2, width: 2, height: 2, fill: 'var(--quiet)' }));
      continue;
    }
    drawn.push(
      entryCell({ x, y: 1, state, isCrossedOut: isReplaced(index, term, leader), ...(term !== undefined && { text: String(term) }) }),
    );
    const isAtEdge = index === first || index === first + cells - 1;
    if (labelEvery === 1 || (index % labelEvery === 0 && !isAtEdge))
      drawn.push(caption(x + CELL_WIDTH / 2, CELL_HEIGHT + INDEX_HEIGHT, String(index), 'middle'));
  }
  if (first < aligned) drawn.push(caption((end - first + 1) * STEP + 4, CELL_HEIGHT / 2 + 5, `${newest - last} entries behind`));
  return picture({ width: tailWidth(cells), height: CELL_HEIGHT + 2 + INDEX_HEIGHT, label }, ...drawn);
}

function caption(x: number, y: number, text: string, anchor?: 'middle'): Shape {
  return shape('text', { x, y, fill: 'var(--quiet)', 'font-size': 10.5, 'text-anchor': anchor }, text);
}

function termOf(index: number, terms: LogTail['terms']): number | undefined {
  return terms.findLast(([from]) => from <= index)?.[1];
}

/**
 * Returns whether an entry conflicts with the leader's log: the leader has another term at its index, or the leader's log ends before
 * it with a later term.
 */
function isReplaced(index: number, term: number | undefined, leader: LogTail | undefined): boolean {
  if (leader === undefined || term === undefined) return false;
  if (index > leader.log.last) return term < (leader.terms.at(-1)?.[1] ?? 0);
  return term !== (termOf(index, leader.terms) ?? term);
}
