// Opens a backup target from its URL. Credentials come from the environment, never from the URL.
import { messageOf } from '@distrokv/base';
import { type BackupPlace, DirectoryBackupTarget } from '@distrokv/server';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { processWatch } from '../command-env.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { openS3 } from 'distrokv/internal/s3/s3';

/**
 * Opens `url`, which is a directory or `s3://BUCKET/PREFIX`. Throws CommandError `usage`. The message starts with
 * `label` and omits the URL, which may contain a secret.
 */
export function openTarget(url: string, variables: Host['env'], label = 'backup-to'): BackupPlace {
  const env = processWatch().env;
  // A scheme needs at least two characters: "s3:/BUCKET" is a mistyped URL rather than a directory, but "C:" is a
  // Windows drive.
  if (!/^\w{2,}:/.test(url)) return new DirectoryBackupTarget(env, resolve(url));
  if (url.startsWith('file:///')) return new DirectoryBackupTarget(env, fileURLToPath(url));
  try {
    return openS3(url, { env, variables }, 'a directory or s3://BUCKET/PREFIX');
  } catch (error) {
    throw usage(`${label}: ${messageOf(error)}`);
  }
}

export interface BackupLocation {
  readonly target: BackupPlace;
  /** The timeline ID, if the URL ended in a timeline's subdirectory. */
  readonly cluster: string | undefined;
}

/**
 * Opens a backup for reading. `url` is the servers' `--backup-to` value, or the subdirectory of one timeline in it.
 * Throws the same errors as `openTarget`.
 */
export function openBackup(url: string, variables: Host['env']): BackupLocation {
  // The lookahead keeps a bucket name of 32 hex digits from being mistaken for a timeline ID.
  const [, parent = url, cluster] = /^(?!s3:\/\/[^/]*\/*$)(.+)[/\\]([0-9a-f]{32})[/\\]*$/.exec(url) ?? [];
  return { target: openTarget(parent, variables, 'backup target'), cluster };
}
