// Reads the backup encryption keys from the file given by --backup-key-file.
import { messageOf } from '@distrokv/base';
import { parseBackupKeys } from '@distrokv/server';
import { readFileSync, statSync } from 'node:fs';
import { usage } from '../errors.ts';

const MAX_BYTES = 1 << 20;

/** Throws CommandError `usage` if the file is unreadable or malformed. */
export function readBackupKeys(path: string): Uint8Array[] {
  try {
    if (statSync(path).size > MAX_BYTES) throw new Error(`${path} is larger than 1 MiB, so it is not a key file`);
    return parseBackupKeys(readFileSync(path), path);
  } catch (error) {
    throw usage(`backup-key-file: ${messageOf(error)}`);
  }
}
