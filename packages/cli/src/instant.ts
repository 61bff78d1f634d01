// Parses a point in time on the command line. `Date.parse` would move February 30 into March, and drop microseconds.
import type { Time } from '@distrokv/kv';

type Instant = Exclude<Time, Date>;
declare const Temporal: { readonly Instant: { from(text: string): Instant } };

/** Returns undefined unless the text is a valid time in ISO 8601, with an offset. */
export function tryParseInstant(text: string): Instant | undefined {
  try {
    return Temporal.Instant.from(text);
  } catch {
    return undefined;
  }
}
