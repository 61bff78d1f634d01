import assert from 'node:assert/strict';
import { test } from 'node:test';
import { expiryWarning } from './certificate-expiry.ts';

const DAY_MS = 86_400_000;

test('the warning comes 30 days ahead, or in the last fifth of a short lifetime', () => {
  const warns = (lifetimeDays: number, leftDays: number): string | undefined =>
    expiryWarning({ path: 'a.pem', notBeforeMs: 0, notAfterMs: lifetimeDays * DAY_MS }, (lifetimeDays - leftDays) * DAY_MS);
  assert.deepEqual([warns(365, 31), warns(1, 0.3)], [undefined, undefined]);
  assert.match(warns(365, 29) ?? '', /^the certificate in a.pem expires at 1971-01-01/);
  assert.match(warns(1, 0.1) ?? '', /expires at/);
  assert.match(warns(1, -1) ?? '', /expired at/);
});
