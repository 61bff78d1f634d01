// Computes free disk space from statfs(2). Block counts are in units of `frsize`, while `bsize` is the preferred
// transfer size. They are equal on most file systems, but Docker Desktop's shared directories report 4 KiB and 1 MiB.

/** Node 26.15 reports `frsize`, and 26.0 does not. */
interface FileSystemStats {
  readonly type: number;
  readonly bavail: number;
  readonly bsize: number;
  readonly frsize?: number;
}

/** Linux's type for FUSE, which includes virtiofs. The driver chooses the two sizes independently. */
const FUSE = 0x65735546;
const USUAL_BLOCK_BYTES = 4096;

/** Returns the bytes that an unprivileged process can still write, or undefined if the unit of the count is unknown. */
export function freeBytesOf(stats: FileSystemStats): number | undefined {
  return bytesOfBlocks(stats, stats.bavail);
}

/** Converts one of the block counts of `stats` to bytes. Returns undefined if their unit is unknown. */
export function bytesOfBlocks({ type, bsize, frsize = 0 }: FileSystemStats, blocks: number): number | undefined {
  if (frsize > 0) return blocks * frsize;
  return type === FUSE && bsize > USUAL_BLOCK_BYTES ? undefined : blocks * bsize;
}
