// Durations as strings with an explicit unit, so that seconds and milliseconds cannot be confused.

/** A non-negative number followed by a unit, such as `'500ms'`, `'1.5s'`, `'5m'`, `'12h'` or `'7d'`. */
export type Duration = `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;

const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/;
const units: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Converts a duration to milliseconds. Throws a TypeError that names `optionName` if the duration is malformed. */
export function toMs(duration: Duration, optionName: string): number {
  const [, number = '', unit = ''] = DURATION.exec(duration) ?? [];
  const ms = Number(number) * (units[unit] ?? Number.NaN);
  if (!(ms <= Number.MAX_SAFE_INTEGER))
    throw new TypeError(
      `${optionName}: invalid duration ${JSON.stringify(duration)}; expected a string such as '500ms', '30s', '5m', '12h' or '7d'`,
    );
  return ms;
}

export function isDuration(value: unknown): value is Duration {
  return typeof value === 'string' && DURATION.test(value);
}

/** Like `toMs`, for a duration that makes no sense at zero. */
export function toPositiveMs(duration: Duration, optionName: string): number {
  const ms = toMs(duration, optionName);
  if (ms === 0) throw new TypeError(`${optionName}: must be greater than zero`);
  return ms;
}
