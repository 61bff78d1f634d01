// Gives the files that root creates in another user's store to that user, whose application could not open it otherwise.
// Refusing to run, as `repair` does, would break the scripts that export a copy of a store, or that call chown afterward.
//
// The directory is under that user's control, so root must not be tricked into giving away anything else. A file is handed over only
// if it has appeared since `prepareHandBack`, has a name that a store uses, and has no hard link outside the store.
import fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDataFile } from '@distrokv/server';

type Owner = Pick<fs.Stats, 'uid' | 'gid'>;
type IsOwnName = (name: string) => boolean;

/** The names that a store uses below the top level of its directory. */
const INNER_NAMES: readonly RegExp[] = [
  /^(\d+\.(sst|val|wal|raftlog)|manifest|reserve)(\.tmp)?$/,
  // Checkpoints, and the data that a recovery sets aside.
  /^(\d+|db|raft)$/,
  /^(LOCK|processes|address|evicted|\.gitignore)$/,
  // The claim file and the heartbeat of a directory lock (env/src/node/lock/claim.ts).
  /^(\d+\.\d*\.[\w-]*\.\d*\.[0-9a-f]{16}|[0-9a-f]{16}\.\d+)$/,
];
const isInnerName: IsOwnName = (name) => INNER_NAMES.some((pattern) => pattern.test(name));

/** Both methods are synchronous, so that they can run at exit. */
export interface HandBack {
  /** Hands over the store's files that root has created so far. */
  run(): void;
  /** Also warns of what remains root's. */
  finish(): void;
}

/** Returns undefined unless root runs this process and the store belongs to another user. */
export function prepareHandBack(dataDir: string, warn: (message: string) => void): HandBack | undefined {
  // Each start rewrites STARTS, so it shows who runs the store. A new store is meant for the owner of its directory.
  const owner = process.geteuid?.() === 0 ? (statOf(join(dataDir, 'STARTS')) ?? statOf(dataDir)) : undefined;
  if (owner === undefined || owner.uid === 0) return undefined;
  const top = fs.realpathSync(dataDir);
  const { linked, foreignLinks } = followLinks(top, owner);
  /** Visits everything in the store that root owns. `isOwn` means that a store uses that name. Returns the message of a failure. */
  const forEachOfRoot = (visit: (path: string, isOwn: boolean) => void): string | undefined => {
    try {
      walk(top, isDataFile, owner, visit);
      for (const directory of linked) walk(directory, isInnerName, owner, visit);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  };
  const earlier = new Set<string>();
  forEachOfRoot((path) => earlier.add(identityOf(fs.lstatSync(path))));
  const run = (): string[] => {
    const problems = foreignLinks.map((link) => `${link} links to a directory of another user`);
    // A checkpoint has hard links to the files of `db`. A file is handed over once all its names have been seen.
    const linkedFiles = new Map<string, string[]>();
    const failure = forEachOfRoot((path, isOwn) => {
      const identity = identityOf(fs.lstatSync(path));
      if (earlier.has(identity)) return;
      if (!isOwn) return void problems.push(`${path} is not one of the store's files`);
      const names = [...(linkedFiles.get(identity) ?? []), path];
      if (give(path, identity, names.length, owner)) linkedFiles.delete(identity);
      else linkedFiles.set(identity, names);
    });
    for (const [path] of linkedFiles.values()) problems.push(`${path} has another name too`);
    return failure === undefined ? problems : [...problems, failure];
  };
  return {
    run,
    finish() {
      const [problem, ...more] = run();
      if (problem === undefined) return;
      const reason = `${problem}${more.length === 0 ? '' : `, and ${more.length} more`}`;
      warn(`not all new files were given to user ${owner.uid} (${reason}); if that user needs them, run chown ${owner.uid} on them`);
    },
  };
}

/** The command itself reports a directory that is missing or unreadable. */
const statOf = (path: string): fs.Stats | undefined => (fs.existsSync(path) ? fs.statSync(path) : undefined);

const identityOf = ({ dev, ino }: fs.Stats): string => `${dev}.${ino}`;

/** Parts of a store may be links to other volumes. Only those that lead to the owner's own directories are followed. */
function followLinks(top: string, owner: Owner): { readonly linked: string[]; readonly foreignLinks: string[] } {
  const [linked, foreignLinks]: [string[], string[]] = [[], []];
  for (const link of ['db', 'raft', 'LOCK', '.shared', 'snapshot.out'].map((name) => join(top, name))) {
    const target = fs.existsSync(link) ? fs.realpathSync(link) : link;
    if (target === link) continue;
    if (statOf(target)?.uid === owner.uid) linked.push(target);
    else foreignLinks.push(link);
    // The directory of --wal-dir has a lock of its own.
    const lock = join(dirname(target), 'LOCK');
    if (basename(link) === 'raft' && statOf(lock)?.uid === owner.uid) linked.push(lock);
  }
  return { linked, foreignLinks };
}

/** Visits the files and directories of root, and enters only the store's directories that then belong to the owner. */
function walk(directory: string, isOwnName: IsOwnName, owner: Owner, visit: (path: string, isOwn: boolean) => void): void {
  for (const entry of fs.readdirSync(directory, { withFileTypes: true })) {
    const [path, isOwn] = [join(directory, entry.name), isOwnName(entry.name)];
    try {
      if ((entry.isFile() || entry.isDirectory()) && fs.lstatSync(path).uid === 0) visit(path, isOwn);
      if (isOwn && entry.isDirectory() && fs.lstatSync(path).uid === owner.uid) walk(path, isInnerName, owner, visit);
    } catch (error) {
      // A running store deletes files.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

/**
 * Changes the owner of a file, and returns whether it did. The store's user can plant links meanwhile, so this first checks that the
 * opened file lies at `path`, and has no more hard links than the `nameCount` that were found in the store.
 */
function give(path: string, identity: string, nameCount: number, { uid, gid }: Owner): boolean {
  const file = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
  try {
    const stats = fs.fstatSync(file);
    const location = fs.existsSync('/proc/self/fd') ? fs.readlinkSync(`/proc/self/fd/${file}`) : fs.realpathSync(path);
    if (location !== path || identityOf(stats) !== identity || (!stats.isDirectory() && stats.nlink > nameCount)) return false;
    fs.fchownSync(file, uid, gid);
    return true;
  } finally {
    fs.closeSync(file);
  }
}
