// The ID of a backup encryption key. It is apart from `encryption-keys.ts`, which every server loads, because it needs
// `node:crypto`.
import { createHash } from 'node:crypto';
import { NO_KEY } from './encryption-keys.ts';

/** Returns eight hexadecimal digits that identify a key in objects and messages without revealing it. */
export function keyIdOf(key: Uint8Array | undefined): string {
  return key === undefined ? NO_KEY : createHash('sha256').update('distrokv backup key id').update(key).digest('hex').slice(0, 8);
}
