// Finds the memory limit that Linux control groups impose on this process. `process.constrainedMemory()` is not enough:
// it ignores the limits of parent groups (a systemd slice, a Kubernetes pod), and it mistakes cgroup v1's soft limit
// (`docker run --memory-reservation`), which a process may exceed, for a hard one.
import { readFileSync } from 'node:fs';

const MOUNT_POINT = '/sys/fs/cgroup';

/** The lowest limit, in bytes, of this process's cgroup and its ancestors; Infinity if none has one. */
export function cgroupMemoryLimit(read: (path: string) => string = readOrEmpty): number {
  const membership = read('/proc/self/cgroup');
  // Each line is `ID:CONTROLLERS:PATH`. In cgroup v1 the group is on the line that lists `memory`, and in v2 on the line `0::PATH`.
  const [, v1] = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(membership) ?? [];
  const [, v2] = /^0::(.*)$/m.exec(membership) ?? [];
  const limits =
    v1 === undefined
      ? // Above memory.high the kernel throttles the process heavily, so that counts as a limit.
        lineage(MOUNT_POINT, v2).flatMap((group) => [read(`${group}/memory.max`), read(`${group}/memory.high`)])
      : lineage(`${MOUNT_POINT}/memory`, v1).flatMap((group) => [
          read(`${group}/memory.limit_in_bytes`),
          // This value includes the limits of ancestor groups that a container cannot see.
          /^hierarchical_memory_limit (\d+)$/m.exec(read(`${group}/memory.stat`))?.[1],
        ]);
  // An unlimited group reports "max" in v2 and nearly 2^63 in v1.
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0 && Number.isSafeInteger(bytes)));
}

/**
 * The directories of `group` and its ancestors. In a container the mount point is often the group itself, and the
 * others do not exist. A group outside this process's cgroup namespace (`/../x`) is not below the mount point at all.
 */
function lineage(mountPoint: string, group: string | undefined): string[] {
  const names = group?.split('/').filter((name) => name !== '');
  if (names === undefined || names.includes('..')) return [];
  return Array.from({ length: names.length + 1 }, (_, depth) => [mountPoint, ...names.slice(0, depth)].join('/'));
}

export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
