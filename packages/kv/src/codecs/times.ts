// Times in a schema's output. Two readings of the clock are equal within their millisecond, so a value that a schema takes from the
// clock at each read looks stable to a write that reads it back at once.
import { isDate } from '../date.ts';
import { findDifference, somePart } from './strict/plain-data.ts';

/** Recognizes a date, a Unix time, and either of them or a time of day as text. */
export const mayBeTime = (part: unknown): boolean =>
  isDate(part) ||
  ((typeof part === 'string' || typeof part === 'number' || typeof part === 'bigint') &&
    /\d{10}|\d[-/]\d+[-/]\d|\d\.\d+\.\d{4}|\d:\d\d/.test(String(part)));

/** The schemas whose output has read back equal in a later millisecond. */
const stableSchemas = new WeakSet<object>();
const TICK_MS = 1.5;

/**
 * Runs `check`, which reads `data` back and throws if it has changed. If the schema may have added a time to `input`, the clock first
 * gets to tick. That blocks the thread, so it is done only until the schema has passed once.
 */
export function checkAfterTick<A>(schema: object, pass: () => { readonly input: unknown; readonly data: unknown }, check: () => A): A {
  if (stableSchemas.has(schema)) return check();
  const { input, data } = pass();
  if (findDifference(data, input) === undefined || !somePart(data, mayBeTime)) return check();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TICK_MS);
  const result = check();
  stableSchemas.add(schema);
  return result;
}
