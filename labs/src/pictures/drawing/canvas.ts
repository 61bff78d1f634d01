// The elements that all pictures of the course are made of, and the SVG file around them.
import { type Shape, paletteCss, shape, shapeToString } from '@distrokv/pictures';

/** Every picture has this width, so that text has one size throughout the course. */
export const WIDTH = 760;
export const MARGIN = 16;

export interface Drawing {
  readonly height: number;
  readonly shapes: readonly Shape[];
}

/** The names of the palette's colors. */
export type Color = 'ink' | 'quiet' | 'sea' | 'warning' | 'danger' | 'paper' | 'calm' | 'rule';
export type Tone = 'plain' | 'calm' | 'strong' | 'danger' | 'absent';
export type Point = readonly [x: number, y: number];

export interface TextStyle {
  readonly color?: Color;
  readonly anchor?: 'middle' | 'end' | undefined;
  readonly isBold?: boolean;
  readonly isSmall?: boolean;
}

const paint = (color: Color): string => `var(--${color})`;

/** The point is at half the height of the letters. */
export function text([x, y]: Point, words: string, { color = 'ink', anchor, isBold, isSmall }: TextStyle = {}): Shape {
  const font = { 'font-weight': isBold ? 700 : undefined, 'font-size': isSmall ? 12 : undefined };
  return shape('text', { x, y: y + 4.5, fill: paint(color), 'text-anchor': anchor, ...font }, words);
}

/** An upper bound for common fonts. The picture cannot know which one its viewer has. */
export const textWidth = (words: string): number => words.length * 7.2;

/** Tones differ in their fill or their outline as well as in hue, so that they do not depend on color vision. */
const TONES: Readonly<Record<Tone, Readonly<Record<'fill' | 'stroke' | 'color', Color>>>> = {
  plain: { fill: 'paper', stroke: 'quiet', color: 'ink' },
  calm: { fill: 'calm', stroke: 'sea', color: 'ink' },
  strong: { fill: 'sea', stroke: 'sea', color: 'paper' },
  danger: { fill: 'danger', stroke: 'danger', color: 'paper' },
  absent: { fill: 'paper', stroke: 'quiet', color: 'quiet' },
};

export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly tone?: Tone | undefined;
  readonly label: string;
  /** A second line, in smaller letters. */
  readonly detail?: string | undefined;
}

export function box({ x, y, width, height, tone = 'plain', label, detail }: Box): Shape[] {
  const { fill, stroke, color } = TONES[tone];
  const dashes = tone === 'absent' ? '4 3' : undefined;
  const frame = shape('rect', { x, y, width, height, rx: 4, fill: paint(fill), stroke: paint(stroke), 'stroke-dasharray': dashes });
  const line = (words: string, dy: number, isSmall: boolean): Shape =>
    text([x + width / 2, y + height / 2 + dy], words, { color, anchor: 'middle', isSmall });
  if (detail !== undefined) return [frame, line(label, -8, false), line(detail, 9, true)];
  return label === '' ? [frame] : [frame, line(label, 0, false)];
}

export function line(points: readonly Point[], color: Color, isDashed = false): Shape {
  const stroke = { stroke: paint(color), 'stroke-width': 1.5, 'stroke-dasharray': isDashed ? '5 4' : undefined };
  return shape('polyline', { points: listOf(points), fill: 'none', ...stroke });
}

/** A line with a head at its last point. */
export function arrow(points: readonly Point[], color: Color = 'ink'): Shape[] {
  const [[fromX, fromY], [x, y]] = points.slice(-2) as [Point, Point];
  const angle = Math.atan2(y - fromY, x - fromX);
  const barb = (turn: number): Point => [x - 10 * Math.cos(angle + turn), y - 10 * Math.sin(angle + turn)];
  return [line(points, color), shape('polygon', { points: listOf([[x, y], barb(0.4), barb(-0.4)]), fill: paint(color) })];
}

const listOf = (points: readonly Point[]): string => points.map((point) => point.map((each) => Math.round(each)).join()).join(' ');

/**
 * Returns the text of an SVG file, with an element on each line. The picture follows the viewer's color scheme. It has
 * a background of its own, because the page around it may use the other scheme.
 */
export function svgFile({ height, shapes }: Drawing): string {
  const background = shape('rect', { width: WIDTH, height, rx: 8, fill: paint('paper') });
  const font = { 'font-family': 'system-ui, sans-serif', 'font-size': 13 };
  const lines = [shape('style', {}, paletteCss), background, ...shapes].flatMap((each) => ['\n', each]);
  return `${shapeToString(shape('svg', { width: WIDTH, height, viewBox: `0 0 ${WIDTH} ${height}`, ...font }, ...lines, '\n'), true)}\n`;
}
