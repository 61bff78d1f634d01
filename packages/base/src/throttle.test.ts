// The throttle of recurring log messages.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Throttle } from './throttle.ts';

/** Each event is a key of one letter, followed by its time. */
const play = (throttle: Throttle, events: string): string =>
  events
    .split(' ')
    .map((event) => throttle.admit(Number(event.slice(1)), event[0])?.suppressed ?? '-')
    .join(' ');

test('each key is admitted at once, and then once per interval with the number of those dropped', () => {
  assert.equal(play(new Throttle(10), 'a0 a1 b2 a9 a10 b11 b12 a20'), '0 - 0 - 2 - 1 0');
});

test('beyond the limit, a new key waits until the oldest admission is an interval old', () => {
  assert.equal(play(new Throttle(10, 2), 'a0 b5 c9 a10 c14 c15 b16 a19'), '0 0 - 0 - 0 - -');
});

test('a key that was not kept is admitted at once', () => {
  const throttle = new Throttle(10);
  play(throttle, 'a0 b0');
  throttle.keepOnly(['b']);
  assert.equal(play(throttle, 'a1 b1'), '0 -');
});
