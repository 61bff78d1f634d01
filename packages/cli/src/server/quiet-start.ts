// Keeps the routine log lines of a start out of the banner that a person sees on a terminal.
import type { Logger } from '@distrokv/env';

/** A member without peers logs each of these once whenever it starts, and the banner says as much. */
const ROUTINE_MESSAGES: readonly string[] = [
  'opened the storage engine',
  'became leader',
  'all members support the feature level of this version',
];

/** Omits the first occurrence of each routine message. A later one is news, such as a restart after corruption. */
export function withQuietStart(logger: Logger): Logger {
  const expected = new Set(ROUTINE_MESSAGES);
  return { ...logger, info: (message, fields) => void (expected.delete(message) || logger.info(message, fields)) };
}
