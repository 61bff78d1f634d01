// Restore points: the ways to select a state for point-in-time restore. Each one resolves to a position in the log.
import type { Mark } from '../target/catalog.ts';

/**
 * A position in the log of a timeline: after the entry `index`, or after only the first `commands` commands of that
 * entry.
 */
export interface LogPosition {
  readonly index: number;
  readonly commands?: number | undefined;
}

/**
 * The state that a point-in-time restore recovers. The restore stops at the first bound that it reaches, or at the end
 * of the backup if no bound is given.
 */
export interface RestorePoint {
  /**
   * Restores the state at this time, in milliseconds since the Unix epoch. The result may be up to `TIME_TOLERANCE_MS`
   * older, but never includes a later write.
   */
  readonly timeMs?: number | undefined;
  /** Restores the state immediately after the command that created this revision. */
  readonly revision?: number | undefined;
  /** Restores the state at this log position. */
  readonly position?: LogPosition | undefined;
  /** The ID of the timeline. Required if the target has several candidates. */
  readonly cluster?: string | undefined;
  /**
   * If the backup does not contain the requested point, restores the latest earlier state instead of failing.
   * @defaultValue `false`
   */
  readonly allowsIncomplete?: boolean | undefined;
}

/**
 * The precision of a restore by time, in milliseconds. Entries are timestamped once a second, after a round trip to the
 * leader.
 */
export const TIME_TOLERANCE_MS = 3000;

/** Formats a position as `--position` accepts it: "1234" or "1234.2". */
export function formatPosition({ index, commands }: LogPosition): string {
  return commands === undefined ? `${index}` : `${index}.${commands}`;
}

const TIME_FIELDS = { year: 'numeric', month: '2-digit', day: '2-digit', hour: '2-digit', minute: '2-digit', second: '2-digit' } as const;

/** Formats a time as `--at` accepts it: "2026-03-01T12:30:00Z". */
export function formatTime(timeMs: number): string {
  const parts = new Intl.DateTimeFormat('en-US', { ...TIME_FIELDS, hourCycle: 'h23', timeZone: 'UTC' }).formatToParts(timeMs);
  const { year, month, day, hour, minute, second } = Object.fromEntries(parts.map(({ type, value }) => [type, value]));
  return `${year}-${month}-${day}T${hour}:${minute}:${second}Z`;
}

/** Formats the position, revision and time of a mark for display. */
export function describeMark({ index, revision, timeMs }: Mark): string {
  return `position ${index} (revision ${revision}, ${formatTime(timeMs)})`;
}
