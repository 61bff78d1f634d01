import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseDuration } from './duration.ts';

test('durations are parsed in Go syntax', () => {
  assert.deepEqual(
    ['5s', '300ms', '1m30s', '1.5s', '.5s', '1h', '10us', '999999h'].map((text) => parseDuration(text, 'x')),
    [5000, 300, 90_000, 1500, 500, 3_600_000, 1, 2 ** 31 - 1],
  );
});

test('a duration may exceed the timer limit if the caller allows it', () => {
  assert.equal(parseDuration('2160h', 'x', Infinity), 90 * 86_400_000);
});

test('an invalid duration is rejected with the name of the flag', () => {
  for (const bad of ['', '5', '5x', 's', '-1s', '0s', '1s ', '1s2', 'x1s'])
    assert.throws(() => parseDuration(bad, '--dial-timeout'), {
      code: 'usage',
      message: `--dial-timeout: invalid duration ${JSON.stringify(bad)}: expected a value such as 5s, 300ms or 1m30s`,
    });
});
