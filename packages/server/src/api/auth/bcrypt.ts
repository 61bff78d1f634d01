// Password hashing in etcd's format: bcrypt with the "$2a$" prefix. By design, one hash takes tens of milliseconds.
import { compareSync, encodeBase64, hashSync } from 'bcryptjs';

const SALT_BYTES = 16;

export type PasswordWork =
  | { readonly kind: 'hash'; readonly password: string; readonly salt: Uint8Array; readonly cost: number }
  | { readonly kind: 'match'; readonly password: string; readonly hash: string };

/**
 * Returns the hash for a `hash` job. For a `match` job, returns the hash if the password matches, and an empty string
 * otherwise.
 */
export function doPasswordWork(work: PasswordWork): string {
  if (work.kind === 'match') return compareSync(work.password, work.hash) ? work.hash : '';
  const salt = encodeBase64(Array.from(work.salt.subarray(0, SALT_BYTES)), SALT_BYTES);
  return hashSync(work.password, `$2a$${String(work.cost).padStart(2, '0')}$${salt}`);
}
