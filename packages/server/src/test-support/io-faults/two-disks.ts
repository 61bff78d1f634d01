// Joins two simulated disks into one file system.
import type { FileSystem } from '@distrokv/env';

/** Returns a file system that is `disk`, with `backups` mounted at /backup. */
export function mountBackups(disk: FileSystem, backups: FileSystem): FileSystem {
  return new Proxy(disk, {
    get(_, name) {
      const member: unknown = Reflect.get(disk, name);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => Reflect.apply(member, String(args[0]).startsWith('/backup') ? backups : disk, args);
    },
  });
}
