// Draws which member was the leader when, on the same time axis as the charts below it.
import { timeMarker } from './chart.ts';
import { picture, type Shape, shape } from './shape.ts';

export interface LeaderTerm {
  readonly name: string;
  readonly term: number;
  /** The position on the time axis, from 0 (the oldest sample) to 1 (now). */
  readonly from: number;
  readonly to: number;
}

export interface LeaderlessPeriod {
  readonly at: number;
  /** A label such as "1.3 s without a leader". */
  readonly label: string;
}

const HEIGHT = 46;
const CHAR_WIDTH = 7;
/** The width that a bar needs beyond that of its caption. */
const CAPTION_PADDING = 12;
/** Beyond this position on the time axis, the label of a leaderless period goes to the left of its marker. */
const LABEL_FLIPS_AT = 0.7;

export function leaderHistory(leaders: readonly LeaderTerm[], gaps: readonly LeaderlessPeriod[], width: number, label: string): Shape {
  const bars = leaders.flatMap(({ name, term, from, to }) => {
    const x = from * width;
    const barWidth = Math.max(1, (to - from) * width);
    // A bar gets the longest caption that fits in it, or none.
    const caption = [`${name}, term ${term}`, name].find((text) => text.length * CHAR_WIDTH + CAPTION_PADDING < barWidth);
    return [
      shape('rect', { x, y: 18, width: barWidth, height: 20, rx: 2, fill: 'var(--calm)' }),
      caption === undefined ? undefined : shape('text', { x: x + 8, y: 32, fill: 'var(--ink)', 'font-size': 12 }, caption),
    ];
  });
  const marks = gaps.map(({ at }) => timeMarker(at * width, 4, HEIGHT));
  return picture({ width, height: HEIGHT, label }, ...bars, ...marks, latestGapLabel(gaps, width));
}

/** Labels only the most recent leaderless period, because several labels would overlap. */
function latestGapLabel(gaps: readonly LeaderlessPeriod[], width: number): Shape | undefined {
  const newest = gaps.at(-1);
  if (newest === undefined) return undefined;
  const isRight = newest.at > LABEL_FLIPS_AT;
  const x = newest.at * width + (isRight ? -7 : 7);
  return shape('text', { x, y: 12, fill: 'var(--quiet)', 'font-size': 12, 'text-anchor': isRight ? 'end' : 'start' }, newest.label);
}
