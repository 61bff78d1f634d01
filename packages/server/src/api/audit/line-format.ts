// The format of a line in the audit log. It is a stable interface, which FORMAT.md in this directory specifies.
//
// Keys, names and paths come from clients, including anonymous ones. They are always quoted and escaped, so that they
// can neither forge a line nor control a terminal, and they are truncated, so that a line has a bounded size.
import { createHash } from 'node:crypto';
import { fromUtf8Strict, utf8 } from '@distrokv/base';
import { latin1 } from '@distrokv/mvcc';
import { mayHaveSecret, secretOffset } from './secret-keys.ts';

/** Longer keys and names are truncated. */
export const MAX_TEXT_BYTES = 1024;
/** Once the `keys` of a line exceed this size, further ones are only counted. */
export const MAX_KEYS_BYTES: number = 512 << 10;
/** The same for a request that had no effect, so that an anonymous client cannot cheaply fill the log. */
export const MAX_REJECTED_KEYS_BYTES = 4096;

/** `http` is a request that was denied before it reached a gRPC handler. A `removal` is not a call, and has no method. */
export type CallKind = 'read' | 'write' | 'admin' | 'login' | 'http' | 'removal';

/** `denied` and `failed` mean that the call had no effect. With `unknown` it may have had one, or may still have. */
export type Outcome = 'ok' | 'denied' | 'failed' | 'unknown';

/** An operation on a key or a key range. */
export interface KeyOperation {
  readonly op: 'get' | 'put' | 'delete' | 'increment' | 'touch';
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array | undefined;
  /** The number of keys that a delete has removed. */
  readonly deleted?: number | undefined;
  /** How a write sets the end of the key's life. */
  readonly lifetime?: Fields | undefined;
}

/** The fields that are specific to a method. Undefined ones are omitted. */
export type Fields = Readonly<Record<string, string | Uint8Array | number | boolean | undefined>>;

/** A call that has ended. */
export interface AuditEvent {
  readonly kind: CallKind;
  /** Undefined if the caller has not proved an identity, or if authentication is disabled. */
  readonly user: string | undefined;
  /** The common name of the client's certificate. */
  readonly certificate: string | undefined;
  readonly address: string;
  readonly method: string;
  readonly outcome: Outcome;
  /** An error code. It is never a message, which could quote the request. */
  readonly error: string | undefined;
  readonly revision: number | undefined;
  readonly keys: readonly KeyOperation[] | undefined;
  readonly fields: Fields | undefined;
}

/** Returns the members of the event's JSON object, from `kind` on, each with a leading comma. */
export function formatEvent({ kind, user, certificate, address, method, outcome, error, revision, keys, fields }: AuditEvent): string {
  let line = `,"kind":"${kind}"${user === undefined ? ',"user":null' : textField('user', user)}`;
  if (certificate !== undefined) line += textField('certificate', certificate);
  if (kind !== 'removal') line += textField('address', address) + textField('method', method);
  line += `,"outcome":"${outcome}"`;
  if (error !== undefined) line += textField('error', error);
  if (revision !== undefined) line += `,"revision":${revision}`;
  if (keys !== undefined) line += formatKeys(keys, outcome === 'ok' || outcome === 'unknown' ? MAX_KEYS_BYTES : MAX_REJECTED_KEYS_BYTES);
  return fields === undefined ? line : line + formatFields(fields);
}

/** Returns the fields as members of a JSON object, each with a leading comma. */
export function formatFields(fields: Fields): string {
  let text = '';
  for (const [name, value] of Object.entries(fields)) {
    // The name of a lock or an election is the start of a key.
    if (name === 'name' && value instanceof Uint8Array) text += keyField(name, value);
    else if (typeof value === 'string' || value instanceof Uint8Array) text += textField(name, value);
    else if (value !== undefined) text += `,"${name}":${JSON.stringify(value)}`;
  }
  return text;
}

function formatKeys(keys: readonly KeyOperation[], maxBytes: number): string {
  let text = '';
  let bytes = 0;
  let count = 0;
  for (const { op, key, rangeEnd, deleted, lifetime } of keys) {
    if (bytes > maxBytes) return `,"keys":[${text}],"omittedKeys":${keys.length - count}`;
    const isRange = rangeEnd !== undefined && rangeEnd.length > 0;
    // The bounds of a deleted range are needed to tell which keys it covers.
    const field = isRange && op === 'delete' ? textField : keyField;
    let entry = `${count++ === 0 ? '' : ','}{"op":"${op}"${field('key', key)}`;
    if (isRange) entry += field('rangeEnd', rangeEnd);
    if (lifetime !== undefined) entry += formatFields(lifetime);
    entry += deleted === undefined ? '}' : `,"deleted":${deleted}}`;
    if (count < keys.length) bytes += Buffer.byteLength(entry);
    text += entry;
  }
  return `,"keys":[${text}]`;
}

/** Printable ASCII without quotation marks and backslashes, which needs no escaping. */
const PLAIN = /^[ !#-[\]-~]*$/;
/** Characters that `JSON.stringify` does not escape, but that are invisible, reorder text or can end a line. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Cuts a key before a secret. Someone who knows the key can still find its lines by the digest. */
function keyField(name: string, key: Uint8Array): string {
  // The search looks past the limit, because a secret that begins before the limit may end after it.
  const start = key.length > 2 * MAX_TEXT_BYTES ? key.subarray(0, 2 * MAX_TEXT_BYTES) : key;
  const offset = mayHaveSecret(start) ? secretOffset(latin1(start)) : undefined;
  if (offset === undefined || offset >= MAX_TEXT_BYTES) return textField(name, key);
  const digest = createHash('sha256').update(key).digest('hex');
  return `${textField(name, key.subarray(0, offset))},"${name}Length":${key.length},"${name}Sha256":"${digest}"`;
}

/** Formats a member with a string value. A truncated value also gets `<name>Length`, and one that is not UTF-8 becomes `<name>Base64`. */
function textField(name: string, value: string | Uint8Array): string {
  if (value.length <= MAX_TEXT_BYTES) {
    const text = typeof value === 'string' ? value : latin1(value);
    if (PLAIN.test(text)) return `,"${name}":"${text}"`;
  }
  const bytes = typeof value === 'string' ? utf8(value) : value;
  const kept = truncate(bytes);
  const length = kept.length < bytes.length ? `,"${name}Length":${bytes.length}` : '';
  try {
    return `,"${name}":${JSON.stringify(fromUtf8Strict(kept)).replace(INVISIBLE, escape)}${length}`;
  } catch {
    return `,"${name}Base64":"${Buffer.from(kept).toString('base64')}"${length}`;
  }
}

/** Cuts before a UTF-8 character, so that truncated text is still text. */
function truncate(bytes: Uint8Array): Uint8Array {
  let end = MAX_TEXT_BYTES;
  // A character has at most three continuation bytes, which have the form 10xxxxxx.
  while (end > MAX_TEXT_BYTES - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--;
  return bytes.subarray(0, end);
}

function escape(character: string): string {
  return character.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
