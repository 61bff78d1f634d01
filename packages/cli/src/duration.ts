// Parses and formats durations in Go's syntax ("5s", "1m30s", "300ms"), which etcd's flags use.
import { usage } from './errors.ts';

/** Go accepts both the micro sign and the Greek letter mu. */
const unitMs: Readonly<Record<string, number>> = { ns: 1e-6, us: 1e-3, µs: 1e-3, μs: 1e-3, ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const component = /(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|μs|ms|s|m|h)/gy;

/** The longest delay that `setTimeout` supports. */
const maxMs = 2 ** 31 - 1;

/**
 * Parses a positive duration into milliseconds, clamped to `limitMs`. The default limit is the longest timer delay;
 * pass Infinity for a duration that is not used as a timer, such as an age. Throws CommandError `usage`, naming
 * `source`.
 */
export function parseDuration(text: string, source: string, limitMs: number = maxMs): number {
  const ms = tryParseDuration(text);
  if (ms === undefined || ms <= 0)
    throw usage(`${source}: invalid duration ${JSON.stringify(text)}: expected a value such as 5s, 300ms or 1m30s`);
  return Math.min(ms, limitMs);
}

/**
 * Parses a duration into milliseconds, allowing zero ("0", "0h") and negative values. Returns undefined if the text is
 * not a duration.
 */
export function tryParseDuration(text: string): number | undefined {
  const unsigned = text.replace(/^[+-]/, '');
  if (unsigned === '0') return 0;
  let ms = 0;
  let end = 0;
  for (const match of unsigned.matchAll(component)) {
    const [whole, amount, unit] = match as unknown as [string, string, string];
    ms += Number(amount) * (unitMs[unit] as number);
    end = match.index + whole.length;
  }
  if (unsigned === '' || end !== unsigned.length) return undefined;
  return text.startsWith('-') ? 0 - Math.ceil(ms) : Math.ceil(ms);
}

/** Formats an elapsed time in Go's style: "3.412ms", "1.25s". */
export function formatElapsed(ms: number): string {
  return ms < 1000 ? `${Number(ms.toFixed(3))}ms` : `${Number((ms / 1000).toFixed(3))}s`;
}
