// Checks the timing of per-key expiry against the simulator's true time:
//
// - Safety: a key does not expire until its TTL has passed since the start of the call that last set it.
// - Liveness: in a stable cluster, a key expires within a bounded time after its TTL.
//
// A deadline is either on the wall clock or on the cluster's running clock, which advances through ticks in the log. Only the
// second kind is checked, because faults make the members' wall clocks jump.
import type { KeyDeadlines } from '../api/key-deadlines.ts';
import { Violation } from '../violation.ts';
import type { LeaseTimes } from './leases.ts';

/** The second that a key may be late, and an allowance for one leader change. */
const SLACK_MS = 1000 + 4000;

/**
 * `ends` are the keys that have expired, and `live` those that still have a deadline. Their `setAt` and `endedAt` are log
 * positions. `startMs` returns when the client sent the command at a position, if that is known, and `seenMs` when it was
 * committed. The members' clocks drift, so each bound uses the rate of the fastest or the slowest one.
 */
export function checkKeyExpiry(
  { ends, live }: Pick<KeyDeadlines, 'ends' | 'live'>,
  startMs: (position: number) => number | undefined,
  { seenMs, clockRates: [slowest, fastest], stableSinceMs, endMs }: Omit<LeaseTimes, 'renewals' | 'ends'>,
): void {
  for (const { key, wallClock, ttlMs, setAt, endedAt } of ends) {
    const livedMs = seenMs(endedAt) - (startMs(setAt) ?? -Infinity);
    if (!wallClock && livedMs < ttlMs / fastest)
      throw new Violation('lease', `key ${key} with a TTL of ${ttlMs} ms expired only ${livedMs.toFixed(1)} ms after that was requested`);
  }
  for (const { key, wallClock, ttlMs, setAt } of live) {
    const idleMs = endMs - Math.max(seenMs(setAt), stableSinceMs);
    if (!wallClock && idleMs > (ttlMs + SLACK_MS) / slowest)
      throw new Violation('lease', `key ${key} with a TTL of ${ttlMs} ms has not expired after ${idleMs.toFixed(0)} ms`);
  }
}
