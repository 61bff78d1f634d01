// Writes that are durable when they return, through a second descriptor with `O_DSYNC`. Such a write takes one trip to the
// thread pool, where a write and a sync take two. The file's other writes keep the first descriptor, and do not wait for the disk.
//
// It is used only where it promises as much as `fdatasync`. On macOS, it leaves the data in the drive's cache. A network or
// FUSE file system may leave the flag to its server, and Bun and Deno translate flags and calls in their own ways.
import fs from 'node:fs';
import { promisify } from 'node:util';
import type { FileCalls } from './file-thread.ts';
import { isLocal } from './local-file-system.ts';

export interface DurableDescriptor {
  readonly fd: number;
  /** The descriptor must be closed through this. */
  readonly opener: FileCalls;
}

/** Opens the file behind `fd` again, for durable writes. Resolves to undefined if that is not possible, or not safe. */
export async function openDurable(fd: number, opener: FileCalls): Promise<DurableDescriptor | undefined> {
  if (process.platform !== 'linux' || 'bun' in process.versions || 'deno' in process.versions) return undefined;
  // The file's name may have changed, or may lead to the copy of a process that has taken the directory over.
  const path = `/proc/self/fd/${fd}`;
  if (!(await isLocal(path, opener))) return undefined;
  return promisify(opener.open)(path, fs.constants.O_WRONLY | fs.constants.O_DSYNC).then(
    (durableFd) => ({ fd: durableFd, opener }),
    () => undefined,
  );
}

/**
 * Splits the bytes of a durable write in two, which makes libuv call `pwritev` instead of `pwrite`. Nothing else here makes that
 * system call, and neither does etcd. A tracer can therefore count or delay exactly the syncs of both, by the names of the calls.
 */
export function asVector(bytes: Uint8Array): Uint8Array[] {
  return [bytes.subarray(0, 1), bytes.subarray(1)];
}
