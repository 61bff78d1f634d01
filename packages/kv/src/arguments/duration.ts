// Durations as strings with an explicit unit, so that seconds and milliseconds cannot be confused.
import { type TemporalDuration, temporalTypeOf } from './temporal.ts';

/**
 * A non-negative number followed by a unit, such as `'500ms'`, `'1.5s'`, `'5m'`, `'12h'` or `'7d'`, or a `Temporal.Duration`
 * without years, months or weeks. A day is always 24 hours.
 */
export type Duration = `${number}${'ms' | 's' | 'm' | 'h' | 'd'}` | TemporalDuration;

const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/;
const units: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Converts a duration to milliseconds. Throws a TypeError that names `optionName` if the duration is malformed. */
export function toMs(duration: Duration, optionName: string): number {
  const type = temporalTypeOf(duration);
  if (type === 'Temporal.Duration') return temporalMs(duration as TemporalDuration, optionName);
  if (type !== undefined)
    throw new TypeError(`${optionName}: expected a duration, got a ${type}; pass one such as Temporal.Now.instant().until(instant)`);
  const [, number = '', unit = ''] = (typeof duration === 'string' ? DURATION.exec(duration) : null) ?? [];
  const ms = Number(number) * (units[unit] ?? Number.NaN);
  if (!(ms <= Number.MAX_SAFE_INTEGER))
    throw new TypeError(
      `${optionName}: invalid duration ${describe(duration)}; expected a string such as '500ms', '30s', '5m', '12h' or '7d'`,
    );
  return ms;
}

/** Never throws, although JSON refuses a bigint or a cycle. */
function describe(value: unknown): string {
  try {
    return typeof value === 'object' || typeof value === 'string' ? JSON.stringify(value) : String(value as number);
  } catch {
    return `of the type ${typeof value}`;
  }
}

function temporalMs(duration: TemporalDuration, optionName: string): number {
  const refusal = (problem: string): TypeError => new TypeError(`${optionName}: the Temporal.Duration ${duration.toString()} ${problem}`);
  const calendarUnit = (['years', 'months', 'weeks'] as const).find((unit) => duration[unit] !== 0);
  if (calendarUnit !== undefined)
    throw refusal(
      `has ${calendarUnit}, which need a calendar; pass its round({ largestUnit: 'days', relativeTo: Temporal.Now.plainDateISO() })`,
    );
  if (duration.sign < 0) throw refusal('is negative');
  const ms = duration.total('milliseconds');
  if (ms > Number.MAX_SAFE_INTEGER) throw refusal('is too long');
  return ms;
}

export function isDuration(value: unknown): value is Duration {
  return typeof value === 'string' ? DURATION.test(value) : temporalTypeOf(value) === 'Temporal.Duration';
}

/** Like `toMs`, for a duration that makes no sense at zero. */
export function toPositiveMs(duration: Duration, optionName: string): number {
  const ms = toMs(duration, optionName);
  if (ms === 0) throw new TypeError(`${optionName}: must be greater than zero`);
  return ms;
}
