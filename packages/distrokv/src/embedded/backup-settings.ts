// Translates the option `backup` of `open` into the settings of the server's continuous backup. It is loaded on demand.
import { messageOf } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { KvError, checkOptions, toPositiveMs, warn } from '@distrokv/kv';
import { type BackupPlace, type BackupSettings, DirectoryBackupTarget, parseBackupKeys, serverDefaults } from '@distrokv/server';
import { shellSyntaxIn } from '../shell-syntax.ts';
import { absolutePath, isWithinDirectory } from './host/surroundings.ts';
import type { BackupOptions } from './options.ts';

const MAX_KEY_FILE_BYTES = 1 << 20;
/** A key of 32 bytes, in hexadecimal or in base64. */
const LOOKS_LIKE_KEY = /^([0-9a-f]{64}|[\w+/-]{43}=)$/i;
const NOTICE_CODES = { progress: 'open-waiting', 'set-aside': 'directory-set-aside', replaced: 'replaced' } as const;

/**
 * Throws a TypeError if the options are invalid, or a KvError if the key file is. If a successor, which is a later start from the
 * same backup, takes the store over, the settings abort `replaced` and then report a warning.
 */
export async function backupSettings(
  env: Env,
  dataDirectory: string,
  options: BackupOptions,
  replaced: AbortController,
): Promise<BackupSettings> {
  const names = { to: true, every: true, keep: true, keyFile: true, restore: true, wait: true } as const;
  const { to, every, keep, keyFile, restore = false, wait } = checkOptions('backup', options, names);
  if (typeof restore !== 'boolean') throw new TypeError(`backup.restore: expected true or false, got ${JSON.stringify(restore)}`);
  if (wait !== undefined && typeof wait !== 'boolean')
    throw new TypeError(`backup.wait: expected true or false, got ${JSON.stringify(wait)}`);
  if (wait === true && !restore) throw new TypeError('backup.wait: writes wait for the target only with backup.restore');
  const place = typeof to === 'string' && to !== '' ? directoryTarget(env, to, dataDirectory) : checkTarget(to);
  return {
    place,
    everyMs: every === undefined ? serverDefaults.backupEveryMs : toPositiveMs(every, 'backup.every'),
    keepMs: keep === undefined ? serverDefaults.backupKeepMs : toPositiveMs(keep, 'backup.keep'),
    keys: keyFile === undefined ? undefined : await readKeys(env, keyFile),
    restores: restore,
    waits: wait,
    onNotice: ({ kind, message }) => {
      if (kind === 'replaced') {
        // In a shared store, each attempt to take over finds the successor again.
        if (replaced.signal.aborted) return;
        replaced.abort(new KvError('replaced', message, { reason: 'stopped' }));
      }
      warn(env, { code: NOTICE_CODES[kind], message, fields: { path: dataDirectory, to: place.title } });
    },
    onFailure: ({ message, error, isAtStop }) =>
      warn(env, {
        code: isAtStop ? 'backup-incomplete' : 'backup-failed',
        message: isAtStop
          ? `the backup to ${place.title} may lack the last writes, which are copied when the store runs again: ${message}`
          : `the backup to ${place.title} is failing, and will be retried: ${message}`,
        fields: { to: place.title },
        error,
      }),
  };
}

function directoryTarget(env: Env, to: string, dataDirectory: string): BackupPlace {
  const problem = shellSyntaxIn(to);
  if (problem !== undefined) throw new TypeError(`backup.to: ${problem}`);
  // "C:" is a Windows drive. The message omits the URL, which may contain a secret.
  if (/^\w{2,}:/.test(to)) throw new TypeError("backup.to: expected a directory, not a URL; for S3, pass s3Target(url) from 'distrokv/s3'");
  if (isWithinDirectory(dataDirectory, to))
    throw new TypeError(`backup.to: ${to} would be lost with the data directory; choose a directory outside ${dataDirectory}`);
  return new DirectoryBackupTarget(env, absolutePath(to));
}

function checkTarget(to: unknown): BackupPlace {
  if (typeof (to as Partial<BackupPlace> | undefined)?.put === 'function') return to as BackupPlace;
  throw new TypeError("backup.to: expected a directory path such as './backups', or the result of s3Target");
}

async function readKeys({ fs }: Env, path: string): Promise<Uint8Array[]> {
  // An error about a missing file would print the key.
  if (typeof path !== 'string' || LOOKS_LIKE_KEY.test(path.trim()))
    throw new TypeError('backup.keyFile: expected the path of a file, not its contents');
  try {
    return parseBackupKeys(await fs.readFile(path, MAX_KEY_FILE_BYTES), path);
  } catch (cause) {
    throw new KvError('refused', `cannot open the store: backup.keyFile: ${messageOf(cause)}`, { cause });
  }
}
