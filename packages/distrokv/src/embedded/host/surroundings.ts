// What an embedded store needs to know of its application's process, beyond `env`.
import { isAbsolute, relative, resolve, sep } from 'node:path';
import { cgroupMemoryLimit } from '@distrokv/env';

/** Fixes a path, so that it keeps its meaning if the application changes its working directory. */
export function absolutePath(path: string): string {
  return resolve(path);
}

/** Whether `path` is `directory` or lies below it. */
export function isWithinDirectory(directory: string, path: string): boolean {
  const way = relative(directory, path);
  return way.split(sep)[0] !== '..' && !isAbsolute(way);
}

/** Returns the memory that the process may use, or Infinity. */
export function processMemoryLimit(): number {
  // Node's figure adds soft limits, which an embedded store can afford to respect. It is 0 or undefined without a limit.
  return Math.min(cgroupMemoryLimit(), process.constrainedMemory() || Infinity);
}
