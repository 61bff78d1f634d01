// Detects whether a path is on a local file system, which no other machine can have mounted.
import fs from 'node:fs';
import { promisify } from 'node:util';
import type { FileCalls } from './file-thread.ts';

/** The Linux magic numbers (see statfs(2)) of file systems that only one kernel mounts at a time. */
const LOCAL: ReadonlySet<number> = new Set([
  0xef53, // ext2, ext3, ext4
  0x58465342, // XFS
  0x9123683e, // Btrfs
  0xf2f52010, // F2FS
  0x2fc12fc1, // ZFS
  0xca451a4e, // bcachefs
  0x01021994, // tmpfs
  0x794c7630, // overlayfs, a container's writable layer
]);

/** Returns false if the file system is shared or of an unknown type. */
export async function isLocal(path: string, calls: FileCalls = fs): Promise<boolean> {
  const { type } = await promisify(calls.statfs)(path).catch(() => ({ type: 0 }));
  return LOCAL.has(type);
}
