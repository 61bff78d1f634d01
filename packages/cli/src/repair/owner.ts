// Keeps root from replacing the files of a member that runs as another user. Only their owner can read the new files, so
// the command would succeed and leave a member that cannot start.
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { watchCall } from '../command-env.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';

/**
 * Throws CommandError `failed` if root runs the command on another user's member. That user is the owner of STARTS, a file that each
 * start rewrites, or else of the lock. The owner of the directory would not do, because a member that runs as root may have a volume
 * that belongs to another user.
 */
export async function checkOwner(host: Host, dataDirectory: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  // The command itself reports a directory that is missing or unreadable.
  const ownerOf = async (name: string): Promise<number | undefined> =>
    (await watchCall(host, 'stat', dataDirectory, stat(join(dataDirectory, name))).catch(() => undefined))?.uid;
  const uid = (await ownerOf('STARTS')) ?? (await ownerOf('LOCK')) ?? 0;
  if (uid === 0) return;
  throw new CommandError(
    'failed',
    `${dataDirectory} belongs to user ${uid}, who could not read files that root creates: nothing was changed; run this command as that user, as with "sudo -u '#${uid}'"`,
  );
}
