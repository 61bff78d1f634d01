// Names the messages of elections and of replication on the timeline, where there is room.
import { type Timeline, timelineRowY } from '@distrokv/pictures';
import { type ComponentChild, h } from 'preact';
import type { RecordedMessage } from '../recording.ts';

/**
 * Patterns in the simulator's description of a message, with their labels. A stroke, which is one line on the timeline, can carry
 * several messages. The first pattern that matches names it.
 */
const NAMES: readonly (readonly [RegExp, string])[] = [
  [/request-vote /, 'vote?'],
  [/pre-vote /, 'pre-vote?'],
  [/\(granted/, 'yes'],
  [/\(refused/, 'no'],
  [/ [1-9]\d* entries/, 'append'],
  [/\(rejected/, 'reject'],
  [/\(matches/, 'ack'],
];
/** At a smaller scale, it is unclear which stroke a label belongs to. */
const MIN_PIXELS_PER_MS = 3;
const CHAR_WIDTH = 7;
const LINE_HEIGHT = 14;
/** The vertical distances from the sender's line at which a label may stand. */
const OFFSETS = [22, 37, 52];

interface Label {
  readonly x: number;
  readonly y: number;
  readonly name: string;
}

const overlap = (a: Label, b: Label): boolean =>
  Math.abs(a.y - b.y) <= LINE_HEIGHT && Math.abs(a.x - b.x) <= ((a.name.length + b.name.length) * CHAR_WIDTH) / 2;

/** Places each label on its stroke, at the first of `OFFSETS` where it overlaps no earlier label. A label that fits nowhere is left out. */
export function messageLabels({ fromMs, toMs, strokes }: Timeline, width: number): ComponentChild[] {
  const scale = width / (toMs - fromMs);
  if (scale < MIN_PIXELS_PER_MS) return [];
  const placed: Label[] = [];
  for (const { from, to, atMs, arrivesMs, lostMs, description } of strokes as readonly RecordedMessage[]) {
    const name = NAMES.find(([pattern]) => pattern.test(description))?.[1];
    if (name === undefined || lostMs !== undefined) continue;
    const heightToReceiver = timelineRowY(to) - timelineRowY(from);
    const halfWidth = (name.length * CHAR_WIDTH) / 2;
    const places = OFFSETS.map((offset) => ({
      x: (atMs - fromMs + ((arrivesMs - atMs) * offset) / Math.abs(heightToReceiver)) * scale,
      y: timelineRowY(from) + Math.sign(heightToReceiver) * offset,
      name,
    }));
    // The strokes of a broadcast share one label.
    if (placed.some((other) => other.name === name && places.some((each) => overlap(each, other)))) continue;
    const place = places.find((each) => !placed.some((other) => overlap(each, other)));
    if (place !== undefined && place.x > halfWidth && place.x < width - halfWidth) placed.push(place);
  }
  return placed.map(({ x, y, name }) =>
    h('span', { class: 'message-label', 'aria-hidden': true, style: { left: `${x}px`, top: `${y}px` } }, name),
  );
}
