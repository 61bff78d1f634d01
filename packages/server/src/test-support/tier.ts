// Tells long tests how much to run in `npm test`, in CI and in the soak.
import { type TestFn, test } from 'node:test';

/** True in a plain `npm test`, where long tests run a sample of their cases. */
export const isSampled: boolean = process.env['DISTROKV_TEST_TIER'] === 'default';
/** True in the soak, which adds the cases that take too long for CI. It runs only the files that name this constant. */
export const isSoak: boolean = process.env['DISTROKV_TEST_TIER'] === 'soak';

/** Defines a test that a plain `npm test` leaves out, because it is expensive and cannot be sampled. */
export function slowTest(title: string, body: TestFn): void {
  if (!isSampled) void test(title, body);
}
