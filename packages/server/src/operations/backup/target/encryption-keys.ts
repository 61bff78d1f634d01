// Backup encryption keys, and the format of the key file.
import { textFileLines } from '@distrokv/base';
import { ServerError } from '../../../common/errors.ts';

export const KEY_BYTES = 32;
/** The key ID of objects that are not encrypted. */
export const NO_KEY = '00000000';

/**
 * Parses a backup key file, which holds one 32-byte key per line in hexadecimal or base64. The first key encrypts, and
 * any of them can decrypt. Empty lines and lines that start with `#` are ignored.
 * @param file - The name of the file, for error messages.
 * @throws `ServerError` with code `invalid-config` if a line is malformed or the file has no key. The message never
 * includes the contents of the file.
 */
export function parseBackupKeys(contents: Uint8Array, file: string): Uint8Array[] {
  const advice = 'generate a key with "openssl rand -hex 32"';
  const keys = textFileLines(contents).flatMap((rawLine, i) => {
    const line = rawLine.trim();
    if (line === '' || line.startsWith('#')) return [];
    if (/^[0-9a-f]{64}$/i.test(line)) return [Buffer.from(line, 'hex')];
    if (/^[\w+/-]{43}=?$/.test(line)) return [Buffer.from(line, 'base64')];
    throw new ServerError(
      'invalid-config',
      `${file}: line ${i + 1} is not a key of ${KEY_BYTES} bytes in hexadecimal or base64: ${advice}`,
    );
  });
  if (keys.length === 0) throw new ServerError('invalid-config', `${file}: contains no key: ${advice}`);
  return keys;
}
