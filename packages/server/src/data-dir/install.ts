// Installs a received Raft snapshot. It replaces the storage engine's directory `db/` and the Raft log `raft/`, which
// restarts after the snapshot's last entry.
//
// The member is stopped during the installation, and then starts on the new state as after any restart. Two directories
// cannot be replaced atomically, so a marker file records the progress. A crash at any point leaves either the old
// state intact, or an installation that the next start finishes:
//
// 1. `snapshot.in/db` and `snapshot.in/raft` are made complete and durable.
// 2. The file INSTALL is written with the content `clear`. This is the commit point.
// 3. `db/` and `raft/` are emptied.
// 4. INSTALL is rewritten with the content `move`.
// 5. Every file in `snapshot.in` is hard-linked into `db/` or `raft/`.
// 6. The ID file is removed, so that no transfer resumes on files that now belong to the engine. Then INSTALL is
//    removed, and then `snapshot.in`.
import { type LogIndex, type Term, fromUtf8, logIndex } from '@distrokv/base';
import type { Env, FileSystem, Logger } from '@distrokv/env';
import type { HardState } from '@distrokv/raft';
import { ServerError } from '../common/errors.ts';
import type { LogIdentity } from '../raft-log/codec.ts';
import { RaftLog } from '../raft-log/raft-log.ts';
import { emptyDirectory, linkOrCopy, linkTree, listDirectory, removeTree, writeFileAtomically } from '../common/files.ts';

const INSTALL = 'INSTALL';
/** The file in `snapshot.in` that identifies the snapshot being received. */
export const ID_FILE = 'ID';
const DIRECTORIES = ['db', 'raft'] as const;

export function incomingDirectory(dataDirectory: string): string {
  return `${dataDirectory}/snapshot.in`;
}

export function incomingDb(dataDirectory: string): string {
  return `${incomingDirectory(dataDirectory)}/db`;
}

/** Whether an installation has been committed, and must be finished on the next start. */
export async function isInstalling(fs: FileSystem, dataDirectory: string): Promise<boolean> {
  return (await fs.sizeOf(`${dataDirectory}/${INSTALL}`)) !== undefined;
}

export interface InstallOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly dataDirectory: string;
  readonly identity: LogIdentity;
  /** The last durable hard state. The member's term and vote must survive the installation. */
  readonly hardState: HardState;
  /** The index and term of the last entry that the snapshot covers. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Whether to keep the existing log, which must contain that entry. Defaults to false. */
  readonly keepsLog?: boolean;
}

/** Performs steps 1 and 2, which commit the member to the snapshot. The store and the log must be closed. */
export async function beginInstall(options: InstallOptions): Promise<void> {
  const { env, dataDirectory } = options;
  const incoming = incomingDirectory(dataDirectory);
  const directory = `${incoming}/raft`;
  await removeTree(env.fs, directory);
  if (options.keepsLog === true) await linkTree(env.fs, `${dataDirectory}/raft`, directory);
  else await createLog(options, directory);
  await env.fs.syncDirectory(incomingDb(dataDirectory));
  await env.fs.syncDirectory(incoming);
  await writeFileAtomically(env.fs, dataDirectory, INSTALL, 'clear');
}

/** Creates an empty log that starts after the snapshot. */
async function createLog({ env, logger, identity, hardState, index, term }: InstallOptions, directory: string): Promise<void> {
  const isNewTerm = hardState.term < term;
  const initialState = { term: isNewTerm ? term : hardState.term, vote: isNewTerm ? undefined : hardState.vote, commit: logIndex(index) };
  const start = { previousIndex: index, previousTerm: term, hardState: initialState };
  const onFatal = (): void => {};
  const log = await RaftLog.open({ env, logger, directory, identity, start, onFatal });
  await log.close();
}

/** Performs whatever remains of steps 3 to 6. Does nothing if no installation is in progress. */
export async function finishInstall(fs: FileSystem, dataDirectory: string): Promise<void> {
  if (!(await isInstalling(fs, dataDirectory))) return;
  const marker = `${dataDirectory}/${INSTALL}`;
  const step = fromUtf8(await fs.readFile(marker, 100));
  if (step !== 'clear' && step !== 'move')
    throw new ServerError('corrupt', `${marker}: unknown snapshot installation step ${JSON.stringify(step)}: nothing was changed`);
  const incoming = incomingDirectory(dataDirectory);
  if (step === 'clear') {
    for (const name of DIRECTORIES) await resetDirectory(fs, `${dataDirectory}/${name}`);
    await writeFileAtomically(fs, dataDirectory, INSTALL, 'move');
  }
  for (const name of DIRECTORIES) await linkAll(fs, `${incoming}/${name}`, `${dataDirectory}/${name}`);
  await removeIdFile(fs, incoming);
  await fs.removeFile(marker);
  await fs.syncDirectory(dataDirectory);
  await removeTree(fs, incoming);
}

/**
 * Removes the ID file, so that a later transfer does not resume on the files that a crash leaves behind. They are hard
 * links to the engine's files.
 */
async function removeIdFile(fs: FileSystem, incoming: string): Promise<void> {
  if ((await fs.sizeOf(`${incoming}/${ID_FILE}`)) === undefined) return;
  await fs.removeFile(`${incoming}/${ID_FILE}`);
  await fs.syncDirectory(incoming);
}

async function resetDirectory(fs: FileSystem, directory: string): Promise<void> {
  await emptyDirectory(fs, directory);
  await fs.makeDirectory(directory);
  await fs.syncDirectory(directory);
}

async function linkAll(fs: FileSystem, from: string, to: string): Promise<void> {
  await fs.makeDirectory(to);
  const existing = new Set(await listDirectory(fs, to));
  for (const name of await listDirectory(fs, from)) if (!existing.has(name)) await linkOrCopy(fs, `${from}/${name}`, `${to}/${name}`);
  await fs.syncDirectory(to);
}
