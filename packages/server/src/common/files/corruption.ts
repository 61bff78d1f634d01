// Distinguishes data corruption from other errors.
import { FsError } from '@distrokv/env';
import { LsmError } from '@distrokv/lsm';
import { StoreError } from '@distrokv/mvcc';
import { DamageError } from '../errors.ts';

/**
 * Returns which of the member's files the error shows to be corrupt, or undefined if it does not indicate corruption.
 */
export function damagedPart(error: unknown): DamageError['part'] | undefined {
  if (error instanceof DamageError) return error.part;
  // After it has found corruption, the storage engine fails every write with the corruption as the cause.
  if (error instanceof LsmError && error.code === 'failed') return damagedPart(error.cause);
  const isCorrupt = (error instanceof LsmError || error instanceof StoreError) && error.code === 'corrupt';
  return isCorrupt || isUnreadableTable(error) ? 'db' : undefined;
}

/**
 * Whether the error is an I/O error on an SSTable or value file, which indicates a bad sector. Such an error can only
 * come from a read, because SSTables are written under a temporary name.
 */
export function isUnreadableTable(error: unknown): error is FsError {
  return error instanceof FsError && error.code === 'io' && /\.(sst|val)$/.test(error.path);
}
