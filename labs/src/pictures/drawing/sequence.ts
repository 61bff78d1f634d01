// Draws a sequence diagram: each participant is a vertical line, time runs down, and each event has a row of its own.
import type { Shape } from '@distrokv/pictures';
import { type Color, type Drawing, MARGIN, type Point, type Tone, WIDTH, arrow, box, line, text, textWidth } from './canvas.ts';

/** Participants are identified by their position, counting from 0. */
export type SequenceEvent =
  | { readonly kind: 'note'; readonly lane: number; readonly label: string; readonly tone: Tone }
  /** Something that concerns all participants, such as a partition. */
  | { readonly kind: 'divider'; readonly label: string }
  | {
      readonly kind: 'message';
      readonly from: number;
      readonly to: number;
      readonly label: string;
      /** For a delayed message, the row of the event that sent it. */
      readonly sentAt: number | undefined;
    };

const ROW = 30;
const HEAD = 28;

export function drawSequence(lanes: readonly string[], events: readonly SequenceEvent[]): Drawing {
  const xOf = (lane: number): number => MARGIN + ((lane + 0.5) * (WIDTH - 2 * MARGIN)) / lanes.length;
  const yOf = (row: number): number => MARGIN + HEAD + (row + 0.8) * ROW;
  const height = yOf(events.length - 1) + ROW;
  const heads = lanes.flatMap((label, lane) => [
    line(
      [
        [xOf(lane), MARGIN + HEAD],
        [xOf(lane), height - 10],
      ],
      'rule',
    ),
    text([xOf(lane), MARGIN + 12], label, { anchor: 'middle', isBold: true }),
  ]);
  const [messages, notes]: [Shape[], Shape[]] = [[], []];
  for (const [row, event] of events.entries()) {
    const y = yOf(row);
    if (event.kind === 'note') notes.push(...centered([xOf(event.lane), y], event.label, event.tone));
    else if (event.kind === 'divider') notes.push(horizontal(y, 'warning'), ...centered([WIDTH / 2, y], event.label, 'absent'));
    else {
      const { from, to, label, sentAt = row } = event;
      // The label stands in the gap between the receiver and its neighbor, where it crosses no line.
      const middle = xOf(to + Math.sign(from - to) / 2);
      const [start, end]: [Point, Point] = [
        [xOf(from), yOf(sentAt) + 6],
        [xOf(to), y + 6],
      ];
      const bend: Point[] = sentAt === row ? [] : [[xOf(from + Math.sign(to - from) / 3), y + 6]];
      const color = sentAt === row ? 'ink' : 'warning';
      messages.push(...arrow([start, ...bend, end], color));
      messages.push(text([middle + (bend.length * (xOf(to) - middle)) / 3, y - 5], label, { color, anchor: 'middle', isSmall: true }));
    }
  }
  return { height, shapes: [...heads, ...messages, ...notes] };
}

function centered([x, y]: Point, label: string, tone: Tone): Shape[] {
  const width = textWidth(label) + 16;
  return box({ x: Math.min(Math.max(4, x - width / 2), WIDTH - 4 - width), y: y - 11, width, height: 22, tone, label });
}

function horizontal(y: number, color: Color): Shape {
  const ends = [MARGIN, WIDTH - MARGIN].map((x): Point => [x, y]);
  return line(ends, color, true);
}
