// Parses --memory-limit, a size such as 512MiB. If the flag is not set, the default is lowered to fit the container's
// memory limit.
import { defaultMemoryLimit, parseMemoryLimit } from 'distrokv/internal/memory-limit';
import { usage } from '../errors.ts';
import type { SettingsReader } from './settings-reader.ts';
import { CONTAINER_SHARE } from '../runtime/runtime-flags.ts';

/**
 * Returns the limit in bytes. `containerBytes` is the cgroup limit; 0 or a very large value means that there is none.
 * Throws CommandError `usage`.
 */
export function memoryLimitOf(read: SettingsReader, containerBytes: number): number {
  const text = read.text('memory-limit');
  if (text === undefined) return defaultMemoryLimit(containerBytes, CONTAINER_SHARE);
  return parseMemoryLimit(text, (problem) => usage(`memory-limit: ${problem}`));
}
