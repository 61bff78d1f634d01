// The only place that constructs a `Date`, which a lint rule forbids elsewhere. The current time always comes from
// `env`.
import { type TemporalInstant, notAnInstant, temporalTypeOf } from './temporal.ts';

/** A point in time: a `Date` or a `Temporal.Instant`. */
export type Time = Date | TemporalInstant;

/** `ms` is a Unix time in milliseconds. */
export function dateAt(ms: number): Date {
  return new Date(ms);
}

/** Unlike `instanceof`, this also recognizes the dates of another realm, such as a test runner's sandbox. */
export function isDate(value: unknown): value is Date {
  return typeof value === 'object' && Object.prototype.toString.call(value) === '[object Date]';
}

/** Returns the Unix time of a date, or of one that JSON has turned into a string. Returns NaN for anything else. */
export function unixMsOf(value: unknown): number {
  return isDate(value) || typeof value === 'string' ? new Date(value).getTime() : Number.NaN;
}

export function isTime(value: unknown): value is Time {
  return isDate(value) || temporalTypeOf(value) === 'Temporal.Instant';
}

/** Returns the Unix time. An instant keeps its microseconds as a fraction, because rounding would move it across a bound. */
export function timeMsOf(time: Time): number {
  if (isDate(time)) return time.getTime();
  const ms = time.epochMilliseconds;
  return ms + Number((time.epochNanoseconds - BigInt(ms) * 1_000_000n) / 1000n) / 1000;
}

/**
 * For an option that takes a time or a duration, returns the time in whole milliseconds, or undefined if the value is none. Throws
 * a TypeError for the types of Temporal that are neither.
 */
export function deadlineMsOf(value: unknown, optionName: string): number | undefined {
  if (isTime(value)) return Math.ceil(timeMsOf(value));
  const type = temporalTypeOf(value);
  if (type !== undefined && type !== 'Temporal.Duration') throw notAnInstant(optionName, type);
  return undefined;
}
