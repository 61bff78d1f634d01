// Aborts an etcd snapshot before it fills the disk. The snapshot is written next to the member's data, and a full disk
// would make the cluster reject writes.
import type { Env } from '@distrokv/env';
import { ServerError } from '../../common/errors.ts';

/**
 * The free space to preserve. If less than twice this amount is free at the start, half of the free space is preserved.
 */
const MIN_FREE_BYTES = 256 << 20;
const CHECK_INTERVAL_MS = 200;

/**
 * Returns a function to call frequently while writing. It checks the free space at most every `CHECK_INTERVAL_MS`, and
 * rejects with `ServerError` code `disk` if too little is left.
 */
export async function createFreeSpaceGuard(env: Env, path: string): Promise<() => Promise<void> | undefined> {
  const { fs, clock } = env;
  const directory = path.slice(0, path.lastIndexOf('/'));
  const initialFree = (await fs.freeBytes(directory)) ?? Infinity;
  const threshold = Math.min(MIN_FREE_BYTES, initialFree / 2);
  let nextMs = clock.monotonicMs() + CHECK_INTERVAL_MS;
  const check = async (): Promise<void> => {
    const free = (await fs.freeBytes(directory)) ?? Infinity;
    if (free < threshold)
      throw new ServerError('disk', `not enough disk space in ${directory} for a snapshot: ${mib(initialFree)} were free at the start`);
  };
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs < nextMs) return undefined;
    nextMs = nowMs + CHECK_INTERVAL_MS;
    return check();
  };
}

function mib(bytes: number): string {
  return `${Math.floor(bytes / (1 << 20))} MiB`;
}
