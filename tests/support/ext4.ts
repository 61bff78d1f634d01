// An ext4 file system on a loop device that can simulate a power loss.
//
// The EXT4_IOC_SHUTDOWN ioctl stops the file system as a power failure would: unsynced data never reaches the device,
// and every later call fails. Remounting it is the equivalent of a reboot. This requires root, mkfs.ext4, mount and
// python3.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, rmdirSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** _IOR('X', 125, uint32), defined in fs/ext4/ext4.h of the Linux source. */
const EXT4_IOC_SHUTDOWN = 0x8004587d;
/** EXT4_GOING_FLAGS_NOLOGFLUSH: shut down without flushing the journal. */
const NO_LOG_FLUSH = 2;
/** Python issues the ioctl, because Node has no API for it and a native addon would need a build step. */
const SHUTDOWN = `import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), ${EXT4_IOC_SHUTDOWN}, struct.pack('I', ${NO_LOG_FLUSH}))`;

export class Ext4 {
  /** The mount point. */
  readonly directory: string;
  readonly #base: string;
  readonly #image: string;

  /** Creates and mounts an empty file system of `bytes` bytes. Returns a skip reason if this host cannot do that. */
  static create(bytes: number): Ext4 | string {
    if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'mounting a file system requires root on Linux';
    for (const program of ['mkfs.ext4', 'mount', 'umount', 'python3'])
      if (spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0) return `install ${program}`;
    const base = mkdtempSync(join(tmpdir(), 'distrokv-ext4-'));
    const ext4 = new Ext4(base);
    try {
      writeFileSync(ext4.#image, '');
      truncateSync(ext4.#image, bytes);
      mkdirSync(ext4.directory);
      execFileSync('mkfs.ext4', ['-q', '-F', ext4.#image], { stdio: 'pipe' });
      ext4.mount();
      // Check that the shutdown ioctl works before a test relies on it.
      ext4.losePower();
      ext4.unmount();
      ext4.mount();
      return ext4;
    } catch (error) {
      ext4.remove();
      return `cannot mount ext4 on a loop device: ${error instanceof Error ? error.message : String(error)}`;
    }
  }

  private constructor(base: string) {
    this.#base = base;
    this.#image = join(base, 'image');
    this.directory = join(base, 'mounted');
  }

  mount(): void {
    execFileSync('mount', ['-o', 'loop', this.#image, this.directory], { stdio: 'pipe' });
  }

  /** Shuts the file system down. Every call fails until it is remounted. */
  losePower(): void {
    execFileSync('python3', ['-c', SHUTDOWN, this.directory], { stdio: 'pipe' });
  }

  /** Unmounts the file system. No process may have a file open on it. */
  unmount(): void {
    execFileSync('umount', [this.directory], { stdio: 'pipe' });
    // A mount namespace that another test has created meanwhile has a copy of the mount, so `mount` would return to the
    // file system that was shut down. Removing the mount point detaches every copy.
    rmdirSync(this.directory);
    mkdirSync(this.directory);
  }

  remove(): void {
    spawnSync('umount', ['-l', this.directory]);
    rmSync(this.#base, { recursive: true, force: true });
  }
}
