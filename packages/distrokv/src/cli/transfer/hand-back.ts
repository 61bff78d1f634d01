// Gives the files that root creates in another user's store to that user, whose application could not open it otherwise.
// Refusing to run, as `repair` does, would break the scripts that export a copy of a store, or that call chown afterward.
import fs from 'node:fs';
import { dirname, join } from 'node:path';

type Owner = Pick<fs.Stats, 'uid' | 'gid'>;

/** Returns a function that hands over what root has created since this call. It is synchronous, so that it can run at exit. */
export function prepareHandBack(dataDir: string, warn: (message: string) => void): () => void {
  // Each start rewrites STARTS, so it shows who runs the store. A new store is meant for the owner of its directory.
  const owner = process.geteuid?.() === 0 ? (statOf(join(dataDir, 'STARTS')) ?? statOf(dataDir)) : undefined;
  if (owner === undefined || owner.uid === 0) return () => undefined;
  const directories = new Set([fs.realpathSync(dataDir)]);
  // With --wal-dir, `raft` is a link into another directory, which has a lock of its own.
  if (statOf(join(dataDir, 'raft'))?.uid === owner.uid) {
    const log = fs.realpathSync(join(dataDir, 'raft'));
    for (const path of [log, join(dirname(log), 'LOCK')]) if (statOf(path)?.uid === owner.uid) directories.add(path);
  }
  const forEachOfRoot = (visit: (path: string) => void): void => {
    try {
      for (const directory of directories) walk(directory, owner, visit);
    } catch (error) {
      warn(`user ${owner.uid} may be unable to open ${dataDir} (${(error as Error).message}); run chown -R ${owner.uid} on it`);
    }
  };
  const earlier = new Set<number>();
  forEachOfRoot((path) => earlier.add(fs.lstatSync(path).ino));
  return () => forEachOfRoot((path) => give(path, owner, earlier));
}

/** The command itself reports a directory that is missing or unreadable. */
const statOf = (path: string): fs.Stats | undefined => (fs.existsSync(path) ? fs.statSync(path) : undefined);

/** Visits the files and directories of root, and enters only those directories that then belong to the owner. */
function walk(directory: string, owner: Owner, visit: (path: string) => void): void {
  for (const entry of fs.readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    try {
      if ((entry.isFile() || entry.isDirectory()) && fs.lstatSync(path).uid === 0) visit(path);
      if (entry.isDirectory() && fs.lstatSync(path).uid === owner.uid) walk(path, owner, visit);
    } catch (error) {
      // A running store deletes files.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

/** The owner can plant links meanwhile, so this checks that the opened file lies at `path`, and nowhere else. */
function give(path: string, { uid, gid }: Owner, earlierInodes: ReadonlySet<number>): void {
  const file = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
  try {
    const stats = fs.fstatSync(file);
    const location = fs.existsSync('/proc/self/fd') ? fs.readlinkSync(`/proc/self/fd/${file}`) : fs.realpathSync(path);
    if (location === path && !earlierInodes.has(stats.ino) && (stats.isDirectory() || stats.nlink === 1)) fs.fchownSync(file, uid, gid);
  } finally {
    fs.closeSync(file);
  }
}
