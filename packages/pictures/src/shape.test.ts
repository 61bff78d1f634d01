import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatNumber, formatDuration, formatBytes, measureText } from './format.ts';
import { picture, shape, shapeToString } from './shape.ts';

test('user-supplied text is escaped in elements and attributes', () => {
  const text = shapeToString(picture({ width: 10, height: 10, label: '"><script>' }, shape('text', {}, '<b>&\u0007')));
  assert.equal(
    text,
    '<svg width="10" height="10" viewBox="0 0 10 10" role="img" aria-label="&#34;&#62;&#60;script&#62;"><text>&#60;b&#62;&#38;\ufffd</text></svg>',
  );
});

test('numbers, durations and sizes are formatted for display', () => {
  assert.deepEqual([0, 0.64, 9.96, 1_842, 4_212_903].map(formatNumber), ['0', '0.6', '10', '1\u202f842', '4\u202f212\u202f903']);
  const times = [0.64, 9.84, 412, 1_340, 41_000, 900_000, 10_800_000, 777_600_000];
  assert.deepEqual(
    times.map((ms) => measureText(formatDuration(ms))),
    ['0.6 ms', '9.8 ms', '412 ms', '1.3 s', '41 s', '15 min', '3 h', '9 days'],
  );
  assert.deepEqual(
    [12, 256 * 2 ** 20, 2 ** 30 - 1, 1.5 * 2 ** 30].map((bytes) => measureText(formatBytes(bytes))),
    ['12 B', '256 MiB', '1.0 GiB', '1.5 GiB'],
  );
});
