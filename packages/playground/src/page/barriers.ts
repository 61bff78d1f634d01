// Turns the links that are cut into the barriers that the timeline draws between its rows.
//
// Members keep their rows, so only some partitions are a line between two rows. Any other cut link gets a weaker barrier
// that names it, because messages between other members still cross that line.
import type { Barrier } from '@distrokv/pictures';
import type { CutInterval, Link } from '../recording.ts';

export const nameOf = (member: number): string => `n${member + 1}`;

export function barriersOf({ fromMs, toMs, links }: CutInterval, members: number): Barrier[] {
  const all = Array.from({ length: members }, (_, member) => member);
  const isCut = (from: number, to: number): boolean => links.some((link) => link.from === from && link.to === to);
  const sidesOf = (row: number): [number[], number[]] => [all.slice(0, row + 1), all.slice(row + 1)];
  const rowsWithGapBelow = all.slice(0, -1);
  // A wall is a gap at which every member above is cut off from every member below, in both directions. It is named by the row above
  // it.
  const walls = rowsWithGapBelow.filter((row) => {
    const [upper, lower] = sidesOf(row);
    return upper.every((a) => lower.every((b) => isCut(a, b) && isCut(b, a)));
  });
  // Names a cut link with the directions that are cut. A link that crosses a wall needs no name.
  const describe = ({ from, to }: Link): string[] => {
    if (walls.some((row) => from <= row && row < to)) return [];
    const [down, up] = [isCut(from, to), isCut(to, from)];
    return down || up ? [`${nameOf(from)} ${down && up ? '↔' : down ? '→' : '←'} ${nameOf(to)}`] : [];
  };
  return rowsWithGapBelow.flatMap((row): Barrier[] => {
    const place = { belowRow: row, fromMs, toMs };
    if (walls.includes(row)) return [{ ...place, isComplete: true, text: 'partition' }];
    const names = sidesOf(row)[1].flatMap((to) => describe({ from: row, to }));
    return names.length === 0 ? [] : [{ ...place, isComplete: false, text: `cut: ${names.join(', ')}` }];
  });
}
