// Controls the length of randomized and exhaustive tests. DISTROKV_TEST_SCALE=10 runs ten times as many iterations, and
// DISTROKV_TEST_SEED=1000 starts at that seed instead of 1.
import { type TestFn, test } from 'node:test';

export const scale: number = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
export const firstSeed: number = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);

/** True in a plain `npm test`, where long tests run a sample of their cases. */
export const isSampled: boolean = process.env['DISTROKV_TEST_TIER'] === 'default';
/** True in the soak, which adds the cases that take too long for CI. */
export const isSoak: boolean = process.env['DISTROKV_TEST_TIER'] === 'soak';

/** Returns how many of `count` random cases to run in the current tier. */
export function sampled(count: number): number {
  return isSampled ? Math.ceil(count / 10) : count;
}

/** Defines a test that a plain `npm test` leaves out, because it is expensive and cannot be sampled. */
export function slowTest(title: string, body: TestFn): void {
  if (!isSampled) void test(title, body);
}
