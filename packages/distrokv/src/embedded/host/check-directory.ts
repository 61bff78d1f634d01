// Decides, without changing anything, whether a visitor may open a directory as an embedded store. A visitor is a command or a
// read-only `open`. Marker files tell the cases apart: every store has `VERSION`, a standby has `STANDBY` or `STANDBY.json`,
// and a member of a cluster lists the other members in `PEERS`.
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { StoreUse } from '../visit/visit-options.ts';

export interface Obstacle {
  /** It completes a sentence that begins with the path. */
  readonly reason: string;
  readonly isNoStore?: true;
}

const NO_STORE: Obstacle = { reason: 'is not the directory of a store', isNoStore: true };

/** Returns undefined if the directory is fit. `clusterAdvice` says how this visitor can reach a cluster. */
export async function findObstacle(path: string, use: StoreUse, clusterAdvice: string): Promise<Obstacle | undefined> {
  /** Resolves to the code of the error with which reading the file fails, or to undefined if the file can be read. */
  const errorOf = (name: string): Promise<string | undefined> =>
    readFile(join(path, name)).then(
      () => undefined,
      (error: NodeJS.ErrnoException) => error.code,
    );
  const versionError = await errorOf('VERSION');
  if (versionError === 'EACCES') {
    const owner = await stat(join(path, 'VERSION')).catch(() => stat(path).catch(() => undefined));
    const isOfOther = owner !== undefined && owner.uid !== process.geteuid?.();
    return {
      reason: `cannot be read: ${isOfOther ? `run the command as its user, as with "sudo -u '#${owner.uid}'"` : 'check its permissions'}`,
    };
  }
  if ((await errorOf('STANDBY')) === undefined || (await errorOf('STANDBY.json')) === undefined)
    return {
      reason: 'is a standby, which could not follow its backup once it had been opened: read the backup with "distrokv backup get"',
    };
  if (use !== 'may-create' && (versionError === 'ENOENT' || versionError === 'ENOTDIR')) return NO_STORE;
  // Other programs have a `VERSION` too. A store whose own is damaged passes, because opening it says how to restore the file.
  const isForeign = versionError === undefined || versionError === 'EISDIR' ? await lacksStore(path) : false;
  if (isForeign) return NO_STORE;
  if ((await readFile(join(path, 'PEERS'), 'utf8').catch(() => '')).trim() !== '')
    return { reason: `belongs to a member of a cluster, which cannot work without the others: ${clusterAdvice}` };
  return undefined;
}

async function lacksStore(path: string): Promise<boolean> {
  const version = await readFile(join(path, 'VERSION'), 'utf8').catch(() => '');
  return !version.startsWith('distrokv ') && (await stat(join(path, 'db/manifest')).catch(() => undefined)) === undefined;
}
