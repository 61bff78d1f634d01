// Decides, without changing anything, whether a command may open a directory as an embedded store.
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { CommandError, usage } from '../errors.ts';
import type { VisitOptions } from './visit-options.ts';

/** Throws CommandError. */
export async function checkDirectory({ path, use }: VisitOptions): Promise<void> {
  const errorOf = (name: string): Promise<string | undefined> =>
    readFile(join(path, name)).then(
      () => undefined,
      (error: NodeJS.ErrnoException) => error.code,
    );
  const refuse = (reason: string): CommandError => new CommandError('failed', `--data-dir: ${path} ${reason}`);
  const versionError = await errorOf('VERSION');
  if (versionError === 'EACCES') {
    const owner = await stat(join(path, 'VERSION')).catch(() => stat(path).catch(() => undefined));
    const isOfOther = owner !== undefined && owner.uid !== process.geteuid?.();
    throw refuse(
      `cannot be read: ${isOfOther ? `run the command as its user, as with "sudo -u '#${owner.uid}'"` : 'check its permissions'}`,
    );
  }
  if ((await errorOf('STANDBY')) === undefined || (await errorOf('STANDBY.json')) === undefined)
    throw refuse('is a standby, which could not follow its backup once it had been opened: read the backup with "distrokv backup get"');
  if (use !== 'may-create' && (versionError === 'ENOENT' || versionError === 'ENOTDIR'))
    throw usage(`--data-dir: ${path} is not the directory of a store`);
  // Other programs have files of that name too. If the store's own is damaged, opening it says how to restore it.
  const isForeign = versionError === undefined || versionError === 'EISDIR' ? await lacksStore(path) : false;
  if (isForeign) throw usage(`--data-dir: ${path} is not the directory of a store`);
  if ((await readFile(join(path, 'PEERS'), 'utf8').catch(() => '')).trim() !== '')
    throw refuse('belongs to a member of a cluster, which cannot work without the others: use --endpoints instead');
}

async function lacksStore(path: string): Promise<boolean> {
  const version = await readFile(join(path, 'VERSION'), 'utf8').catch(() => '');
  return !version.startsWith('distrokv ') && (await stat(join(path, 'db/manifest')).catch(() => undefined)) === undefined;
}
