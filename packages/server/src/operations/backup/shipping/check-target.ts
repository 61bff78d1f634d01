// Refuses a backup target that shows a mistake of the operator, before a store serves anybody or writes to the target.
//
// A backup without its store shows that the store was lost, or that its volume is not mounted. An encrypted backup without a
// key shows that a setting was lost.
import type { Env } from '@distrokv/env';
import type { BackupSettings } from '../../../common/files/backup-target.ts';
import { ServerError, messageIn } from '../../../common/errors.ts';
import { TIMELINE_ID, type TimelineRecord } from '../../../data-dir/timeline-record.ts';
import { Archive, callTimeoutMs } from '../target/archive.ts';
import { listBaseBackups } from '../target/catalog.ts';
import { NO_KEY } from '../target/encryption-keys.ts';
import { readKeyId } from '../target/envelope.ts';
import { unlessUnreadable } from './log-shipper.ts';
import { forEachConcurrently } from '../target/prefetch.ts';
import { readHead } from '../target/timeline-head.ts';
import { noBackupError, timelineIds } from '../target/timelines.ts';
import { type Terms, type Wording, word } from '../../../common/terms.ts';

/** The target can be read, and must not be used with these settings. */
export class RefusedTargetError extends ServerError {
  constructor(message: Wording) {
    super('invalid-config', message);
  }
}

/**
 * For a first start: whether the target holds the backup of an earlier store. Throws `invalid-config` if it cannot be read, because
 * that never counts as empty.
 */
export function hasEarlierBackup(env: Env, { place, keys, restores }: BackupSettings, dataDirectory: string): Promise<boolean> {
  return holdsBackup(new Archive(place, { env, keys, timeoutMs: callTimeoutMs(place) })).catch((cause: unknown) => {
    const problem = `${dataDirectory} has no store, and ${place.title} may hold its backup, but cannot be read`;
    const ways = (terms: Terms): string =>
      restores === true ? 'repair that, and start again' : `repair that, or if this store is new, start it once without ${terms.backup}`;
    throw new ServerError('invalid-config', (terms) => `${problem} (${messageIn(terms, cause)}): ${ways(terms)}`, { cause });
  });
}

/** Throws `invalid-config` unless a new, empty store may be created for this target. `ways` says how to get the old one back. */
export async function checkNoEarlierBackup(env: Env, settings: BackupSettings, dataDirectory: string, ways: Wording): Promise<void> {
  if (await hasEarlierBackup(env, settings, dataDirectory))
    throw new RefusedTargetError(
      (terms) =>
        `${dataDirectory} has no store, but ${settings.place.title} holds the backup of one: ${word(ways, terms)}; to start empty, choose another ${terms.backupTo}`,
    );
}

/** Throws `RefusedTargetError` if a store with this timeline must not write to the target, and propagates the target's errors. */
export async function checkTarget(archive: Archive, { id, origin, run }: TimelineRecord): Promise<void> {
  const ownKey = id === undefined ? undefined : await keyOfHead(archive, id);
  if (ownKey !== undefined) return checkKey(archive, ownKey);
  const ids = await timelineIds(archive);
  // A process without the backup's settings has created the store, so the check of its first start was left out.
  if (origin === 'first-start' && run === undefined && !ids.some((each) => each === id) && (await holdsBackup(archive, id)))
    throw anotherStoreError(archive);
  if (archive.keyId === NO_KEY)
    await forEachConcurrently(ids, archive.concurrency, async (each) => checkKey(archive, (await keyOfHead(archive, each)) ?? NO_KEY));
}

export function anotherStoreError({ title }: Archive): RefusedTargetError {
  return new RefusedTargetError(
    (terms) =>
      `${title} holds the backup of another store: if this store was created in its place by mistake, move the data directory aside and restore that one; otherwise choose another ${terms.backupTo}`,
  );
}

/** For a target without a backup of its own: throws `RefusedTargetError` if one lies below it, which a restore was meant to find. */
export async function checkNoBackupBelow(archive: Archive): Promise<void> {
  const { code, message } = await noBackupError(archive);
  if (code === 'invalid-config')
    throw new RefusedTargetError((terms) => `${message}: name that as ${terms.backupTo}, or for a new store, a place that is empty`);
}

function checkKey(archive: Archive, usedKey: string): void {
  if (usedKey !== NO_KEY && archive.keyId === NO_KEY)
    throw new RefusedTargetError(
      (terms) =>
        `${archive.title} holds an encrypted backup, but no key was given: set ${terms.backupKeyFile}; to back up without encryption, choose another ${terms.backupTo}`,
    );
}

function keyOfHead(archive: Archive, timeline: string): Promise<string | undefined> {
  return unlessUnreadable(archive.get(`${timeline}/head`).then((object) => readKeyId(object, timeline)));
}

/** Whether any timeline but `own` has ever completed a base backup, even if it has been damaged or renamed since. */
async function holdsBackup(archive: Archive, own?: string): Promise<boolean> {
  for (const folder of await archive.directories()) {
    if (folder === own) continue;
    // The target is itself the directory of a timeline.
    if (folder === 'copy' && (await archive.list('copy/')).some(({ name }) => name.endsWith('/files'))) return true;
    if ((await listBaseBackups(archive, folder)).length > 0 || (TIMELINE_ID.test(folder) && (await claimsBackup(archive, folder))))
      return true;
  }
  return false;
}

async function claimsBackup(archive: Archive, timeline: string): Promise<boolean> {
  try {
    return ((await readHead(archive, timeline))?.index ?? 0) > 0;
  } catch (error) {
    if (error instanceof ServerError) return true;
    throw error;
  }
}
