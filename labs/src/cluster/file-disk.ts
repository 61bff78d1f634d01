// The disk of chapter 15 on a real directory. It rejects the same arguments as the simulated one.
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { checked, checkedName } from '../engine/disk.ts';
import type { Disk } from '../engine/interface.ts';

function withFile<T>(path: string, flags: string, use: (fd: number) => T): T {
  const fd = fs.openSync(path, flags);
  try {
    return use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** Windows cannot sync a directory. */
function syncDirectory(path: string): void {
  if (process.platform !== 'win32') withFile(path, 'r', fs.fsyncSync);
}

/** Creates a directory and its missing parents, durably. */
export function makeDirectory(path: string): void {
  if (fs.existsSync(path)) return;
  makeDirectory(dirname(path));
  fs.mkdirSync(path, { recursive: true });
  syncDirectory(dirname(path));
}

export function openDisk(directory: string): Disk {
  const pathOf = (method: keyof Disk, name: string): string => join(directory, checkedName(method, name));
  const disk: Disk = {
    list: () => fs.readdirSync(directory).sort(),
    size: (name) => fs.statSync(pathOf('size', name)).size,
    read(name, offset, length) {
      const available = Math.max(0, disk.size(name) - checked('read', 'offset', offset));
      const bytes = Buffer.alloc(Math.min(available, checked('read', 'length', length)));
      return withFile(pathOf('read', name), 'r', (fd) => bytes.subarray(0, fs.readSync(fd, bytes, 0, bytes.length, offset)));
    },
    create: (name) => fs.writeFileSync(pathOf('create', name), ''),
    append: (name, bytes) => disk.write(name, disk.size(name), bytes),
    write(name, offset, bytes) {
      checked('write', 'offset', offset, disk.size(name));
      withFile(pathOf('write', name), 'r+', (fd) => {
        for (let at = 0; at < bytes.length;) at += fs.writeSync(fd, bytes, at, bytes.length - at, offset + at);
      });
    },
    truncate: (name, size) => fs.truncateSync(pathOf('truncate', name), checked('truncate', 'size', size, disk.size(name))),
    sync: (name) => withFile(pathOf('sync', name), 'r+', fs.fsyncSync),
    rename: (from, to) => fs.renameSync(pathOf('rename', from), pathOf('rename', to)),
    remove: (name) => fs.unlinkSync(pathOf('remove', name)),
    syncDirectory: () => syncDirectory(directory),
  };
  makeDirectory(directory);
  // An engine may assume that what it finds is durable, but a killed process leaves its unsynced writes visible.
  for (const name of disk.list()) disk.sync(name);
  disk.syncDirectory();
  return disk;
}

/** Replaces a file atomically and durably. */
export function replaceFile(disk: Disk, name: string, bytes: Uint8Array): void {
  const next = `${name}.next`;
  disk.create(next);
  disk.append(next, bytes);
  disk.sync(next);
  disk.rename(next, name);
  disk.syncDirectory();
}
