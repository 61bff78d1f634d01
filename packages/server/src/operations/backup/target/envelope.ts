// The envelope around every object of layout 2. It adds compression, and either a checksum (key ID 0) or authenticated
// encryption. Sizes are in bytes:
//
//   "DKVB" | layout (1) | is deflated (1) | key ID (4) | payload | SHA-256 of the preceding bytes (32)
//   "DKVB" | layout (1) | is deflated (1) | key ID (4) | salt (32) | ciphertext | GCM tag (16)
//
// Each object has its own AES-256-GCM key, derived with HKDF-SHA-256 from the operator's key and the salt, so the fixed
// nonce is never reused with a key. The header and the object's name are authenticated too, so an encrypted object
// cannot be renamed or moved to another timeline.
import { createCipheriv, createDecipheriv, createHash, hkdfSync } from 'node:crypto';
import { promisify } from 'node:util';
import { deflateRaw, deflateRawSync, inflateRaw, inflateRawSync } from 'node:zlib';
import { type Env, sha256 } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import { KEY_BYTES } from './encryption-keys.ts';
import { keyIdOf } from './key-id.ts';

export const LAYOUT = 2;
const MAGIC = 'DKVB';
const HEADER_BYTES = 10;
const SALT_BYTES = 32;
const TAG_BYTES = 16;
const HASH_BYTES = 32;
const NONCE = new Uint8Array(12);
/** The amount of data to encrypt per event-loop iteration. It takes well under a millisecond. */
const SLICE_BYTES = 512 << 10;
/** If a sample of this size does not shrink by a tenth, the object is stored uncompressed. */
const SAMPLE_BYTES = 64 << 10;
/** A whole part of a base backup fits. */
const MAX_CHUNK_BYTES = 5 << 20;
/** Few objects shrink by a larger factor. */
const HIGH_RATIO = 32;
const MAX_PLAIN_BYTES = 2 ** 31;

/** Wraps `plain` in an envelope: compresses it and, if a key is given, encrypts it. */
export async function seal(env: Env, name: string, plain: Uint8Array, key: Uint8Array | undefined): Promise<Uint8Array> {
  const deflated = await deflateIfSmaller(env, plain);
  const header = Buffer.concat([Buffer.from(MAGIC), Uint8Array.of(LAYOUT, deflated ? 1 : 0), Buffer.from(keyIdOf(key), 'hex')]);
  const payload = deflated ?? plain;
  if (key === undefined) {
    const object = Buffer.concat([header, payload, new Uint8Array(HASH_BYTES)]);
    object.set(await sha256(env, object.subarray(0, -HASH_BYTES)), object.length - HASH_BYTES);
    return object;
  }
  const salt = env.random.bytes(SALT_BYTES);
  const cipher = createCipheriv('aes-256-gcm', objectKey(key, salt), NONCE).setAAD(Buffer.concat([header, Buffer.from(name)]));
  const ciphertext = await inSlices(env, payload, (slice) => cipher.update(slice));
  return Buffer.concat([header, salt, ...ciphertext, cipher.final(), cipher.getAuthTag()]);
}

/**
 * Returns the ID of the key that an object needs. `title` names the object in errors. Throws `ServerError` with code
 * `corrupt` or `newer-format`.
 */
export function readKeyId(object: Uint8Array, title: string): string {
  const header = Buffer.from(object.subarray(0, HEADER_BYTES));
  if (header.length < HEADER_BYTES || header.toString('latin1', 0, MAGIC.length) !== MAGIC)
    throw new ServerError('corrupt', `${title} is corrupt: it does not have a backup object header`);
  if ((header[4] ?? 0) > LAYOUT)
    throw new ServerError(
      'newer-format',
      `${title} has backup layout ${header[4]}, but this version supports up to ${LAYOUT}: use a newer version`,
    );
  return header.toString('hex', 6);
}

/**
 * Reverses `seal`, using the key that `readKeyId` identifies. Without `env`, all work blocks the event loop. Throws
 * `ServerError` with code `corrupt`.
 */
export async function unseal(
  env: Env | undefined,
  { name, title }: { readonly name: string; readonly title: string },
  object: Uint8Array,
  key: Uint8Array | undefined,
): Promise<Uint8Array> {
  const payload = key === undefined ? await verifyChecksum(env, object) : await decrypt(env, name, object, key);
  if (payload === undefined)
    throw new ServerError(
      'corrupt',
      `${title} ${key ? 'fails authentication: it was modified, renamed or corrupted' : 'is corrupt: its checksum does not match'}`,
    );
  if (object[5] === 0) return payload;
  const limit = { maxOutputLength: MAX_PLAIN_BYTES };
  if (env?.fs.isHost !== true) return inflateRawSync(payload, limit);
  // A result that fits in one chunk takes one trip to the thread pool, and is not copied on the event loop.
  const chunkSize = Math.max(1024, Math.min(HIGH_RATIO * payload.length, MAX_CHUNK_BYTES));
  return promisify(inflateRaw)(payload, { ...limit, chunkSize });
}

async function verifyChecksum(env: Env | undefined, object: Uint8Array): Promise<Uint8Array | undefined> {
  const body = object.subarray(0, -HASH_BYTES);
  const hash = env ? await sha256(env, body) : createHash('sha256').update(body).digest();
  return hash.equals(object.subarray(-HASH_BYTES)) ? body.subarray(HEADER_BYTES) : undefined;
}

async function decrypt(env: Env | undefined, name: string, object: Uint8Array, key: Uint8Array): Promise<Uint8Array | undefined> {
  const start = HEADER_BYTES + SALT_BYTES;
  if (object.length < start + TAG_BYTES) return undefined;
  const decipher = createDecipheriv('aes-256-gcm', objectKey(key, object.subarray(HEADER_BYTES, start)), NONCE, {
    authTagLength: TAG_BYTES,
  });
  decipher.setAAD(Buffer.concat([object.subarray(0, HEADER_BYTES), Buffer.from(name)])).setAuthTag(object.subarray(-TAG_BYTES));
  const plain = await inSlices(env, object.subarray(start, -TAG_BYTES), (slice) => decipher.update(slice));
  try {
    return Buffer.concat([...plain, decipher.final()]);
  } catch {
    return undefined; // The tag does not match.
  }
}

function objectKey(key: Uint8Array, salt: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', key, salt, 'distrokv backup object', KEY_BYTES));
}

async function inSlices(env: Env | undefined, bytes: Uint8Array, transform: (slice: Uint8Array) => Uint8Array): Promise<Uint8Array[]> {
  const slices: Uint8Array[] = [];
  for (let offset = 0; offset < bytes.length; offset += SLICE_BYTES) {
    if (offset > 0) await env?.timers.yield();
    slices.push(transform(bytes.subarray(offset, offset + SLICE_BYTES)));
  }
  return slices;
}

async function deflateIfSmaller(env: Env, plain: Uint8Array): Promise<Uint8Array | undefined> {
  const options = { level: 1, chunkSize: Math.max(1024, Math.min(plain.length, SLICE_BYTES)) };
  const attempt = async (bytes: Uint8Array): Promise<Uint8Array | undefined> => {
    // The simulator cannot wait for the thread pool, so it compresses synchronously.
    const deflated = env.fs.isHost ? await promisify(deflateRaw)(bytes, options) : deflateRawSync(bytes, options);
    return deflated.length < 0.9 * bytes.length ? deflated : undefined;
  };
  const middle = Math.floor(plain.length / 2);
  if (plain.length > 4 * SAMPLE_BYTES && (await attempt(plain.subarray(middle, middle + SAMPLE_BYTES))) === undefined) return undefined;
  return attempt(plain);
}
