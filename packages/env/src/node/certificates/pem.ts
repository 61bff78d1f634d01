// Reads and writes PEM files (RFC 7468). The reader tolerates what editors, shells and templates produce: any line
// ending, a byte order mark, UTF-16, indentation, text around the blocks, and no newline between concatenated files.
import { decodeTextFile, textFileEncoding } from '@distrokv/base';

export interface PemBlock {
  /** The block type, such as "CERTIFICATE". */
  readonly label: string;
  readonly der: Uint8Array;
}

/**
 * A boundary starts a line or directly follows another boundary, so a block that is commented out stays ignored.
 * Concatenation leaves byte order marks in the middle of a file.
 */
const BOUNDARY = /(?<=(?:^|-----)[ \t\uFEFF]*)-----(BEGIN|END) ([A-Z0-9 ]+)-----/gm;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

/** Throws RangeError if a block is in another encoding than the file, because it would be skipped as if it were a comment. */
function textOf(file: Uint8Array, what: string): string {
  const foreignDashes = textFileEncoding(file) === 'utf-8' ? '-\0-\0-\0-\0-' : '-----';
  if (Buffer.from(file).includes(foreignDashes))
    throw new RangeError(`${what} mixes encodings, or is UTF-16 without a byte order mark: save all of it as UTF-8`);
  return decodeTextFile(file);
}

/**
 * Whether a file is text rather than DER. Every DER structure in use here contains both the INTEGER tag (0x02) and the
 * OBJECT IDENTIFIER tag (0x06), so a file that lacks either byte is taken to be text.
 */
export function isText(file: Uint8Array): boolean {
  return !file.includes(0x02) || !file.includes(0x06);
}

/**
 * Returns all blocks of a file except encrypted keys, which are not supported. Throws RangeError if a block is
 * truncated or corrupt. `what` names the file in the message.
 */
export function pemBlocks(file: Uint8Array, what: string): PemBlock[] {
  const text = textOf(file, what);
  const boundaries = [...text.matchAll(BOUNDARY)];
  const blocks: PemBlock[] = [];
  for (const [i, begin] of boundaries.entries()) {
    if (i % 2 === 1) continue;
    const [line, kind, label = ''] = begin;
    const end = boundaries[i + 1];
    const name = `in ${what}, PEM block ${i / 2 + 1} (${label})`;
    if (kind !== 'BEGIN') throw new RangeError(`${name} has no BEGIN line`);
    if (end?.[1] !== 'END' || end[2] !== label) throw new RangeError(`${name} has no END line`);
    const body = text.slice(begin.index + line.length, end.index).replace(/\s/g, '');
    if (label.startsWith('ENCRYPTED') || body.startsWith('Proc-Type:')) continue;
    if (!BASE64.test(body)) throw new RangeError(`${name} is not valid base64`);
    blocks.push({ label, der: Buffer.from(body, 'base64') });
  }
  return blocks;
}

export function encodePem({ label, der }: PemBlock): string {
  const base64 = Buffer.from(der).toString('base64');
  return `-----BEGIN ${label}-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`;
}

/**
 * Returns the blocks of a file in the strict form that OpenSSL reads. `what` names the file in errors.
 * Throws RangeError if the file has no block, or one that cannot be read.
 */
export function normalizePem(file: Uint8Array, what: string): string {
  const blocks = pemBlocks(file, what);
  if (blocks.length === 0 && textOf(file, what).includes('ENCRYPTED'))
    throw new RangeError(`${what} is encrypted: remove the passphrase with "openssl pkey"`);
  if (blocks.length === 0) throw new RangeError(`${what} has no PEM block ("-----BEGIN ..."): convert DER or PKCS #12 with openssl`);
  return blocks.map(encodePem).join('');
}
