// One key in an exported file, and its fields. JSON and CSV use the same fields, as does the dashboard's export:
//
//   key, value                  text
//   key_base64, value_base64    in their place, for bytes that are not UTF-8
//   ttl_ms                      the remaining TTL in milliseconds, which starts again at the import
//   expires                     in its place, an absolute expiry in ISO 8601 format
import { EMPTY } from '@distrokv/base';
import type { Duration } from '@distrokv/kv';
import { isWellFormed } from '../byte-text.ts';

export interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttl: Duration | Date | undefined;
}

/** The fields of one row as a file has them, with the number of the line on which the row starts. */
export interface RawRow {
  readonly line: number;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** A problem at a line of the input. The message continues "FILE, line N: ". */
export class LineError extends Error {
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

export const FIELDS: readonly string[] = ['key', 'value', 'key_base64', 'value_base64', 'ttl_ms', 'expires'];
/** Bounds the memory that a missing quote or brace can take. */
export const MAX_ROW_CHARACTERS: number = 128 << 20;
const MAX_SHOWN_CHARACTERS = 100;
/** The longest TTL of a lease. */
const MAX_TTL_MS = 9e12;
const BASE64 = /^[\w+/-]*={0,2}$/;
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;

export function markdownFence(line: number): LineError {
  return new LineError(line, 'this line is a Markdown code fence: remove the fences, and any text outside them');
}

export function rowTooLong(line: number): LineError {
  const limit = `${MAX_ROW_CHARACTERS >> 20} MiB`;
  return new LineError(
    line,
    `the row that starts here is longer than the limit of ${limit}: split its value, or add its closing quote or brace if that is missing`,
  );
}

/** Throws LineError. */
export function parseRow(raw: RawRow): Row {
  const key = bytesOf(raw, 'key');
  if (key.length === 0) throw new LineError(raw.line, 'the key is empty');
  return { key, value: bytesOf(raw, 'value'), ttl: ttlOf(raw) };
}

/** A table has no other way to omit a field than to leave its cell empty, and tools convert that to null. */
function isBlank(field: unknown): boolean {
  return field === undefined || field === null || field === '';
}

/** A field may be too long to show, or nested too deeply to serialize. */
function describe(field: unknown): string {
  if (typeof field === 'object') return Array.isArray(field) ? 'an array' : 'an object';
  if (typeof field !== 'string') return String(field as number | boolean);
  return JSON.stringify(field.length > MAX_SHOWN_CHARACTERS ? `${field.slice(0, MAX_SHOWN_CHARACTERS)}…` : field);
}

function bytesOf({ line, fields }: RawRow, name: 'key' | 'value'): Uint8Array {
  const [text, base64] = [fields[name], fields[name === 'key' ? 'key_base64' : 'value_base64']];
  if (!isBlank(base64)) {
    if (!isBlank(text)) throw new LineError(line, `both ${name} and ${name}_base64 are set: remove one`);
    return decodeBase64(line, `${name}_base64`, base64);
  }
  if (text === undefined && base64 === undefined) {
    const similar = Object.keys(fields).find((each) => each.toLowerCase() === name);
    throw new LineError(line, `the field ${name} is missing${similar === undefined ? '' : `: write "${similar}" in lower case`}`);
  }
  if (text === undefined) return EMPTY;
  if (typeof text !== 'string')
    throw new LineError(line, `${name} must be a string: to store JSON, put its text in quotes, as in "42" or "{\\"a\\":1}"`);
  if (name === 'value' && base64MarkOf(fields) === true) return decodeBase64(line, 'the field base64 is true, but value', text);
  if (!isWellFormed(text)) throw new LineError(line, `${name} contains a lone surrogate: use ${name}_base64 for bytes that are not UTF-8`);
  return Buffer.from(text);
}

/** The bulk files of Cloudflare's Workers KV mark an encoded value with `"base64": true`. In a table, the mark is text. */
export function base64MarkOf({ base64 }: RawRow['fields']): boolean | undefined {
  if (typeof base64 === 'string' && /^(true|false)$/i.test(base64)) return base64.toLowerCase() === 'true';
  return typeof base64 === 'boolean' ? base64 : undefined;
}

function decodeBase64(line: number, subject: string, field: unknown): Uint8Array {
  const digits = typeof field === 'string' ? field.replace(/\s/g, '') : '?';
  if (!BASE64.test(digits) || digits.replace(/=+$/, '').length % 4 === 1) throw new LineError(line, `${subject} is not valid base64`);
  return Buffer.from(digits, 'base64');
}

function ttlOf({ line, fields: { ttl_ms: ttlMs, expires } }: RawRow): Row['ttl'] {
  if (!isBlank(expires)) {
    if (!isBlank(ttlMs)) throw new LineError(line, 'both ttl_ms and expires are set: remove one');
    const text = typeof expires === 'string' ? expires.trim() : '';
    const [, day] = TIMESTAMP.exec(text) ?? [];
    // Date.parse accepts a day such as February 30, and moves it into the next month.
    if (day !== undefined && !Number.isNaN(Date.parse(text)) && new Date(day).toISOString().startsWith(day)) return new Date(text);
    throw new LineError(line, `expires is ${describe(expires)}: expected a time with a zone, such as 2030-01-31T12:00:00Z`);
  }
  if (isBlank(ttlMs)) return undefined;
  // "60.000" is sixty thousand in some locales, so only the ".0" that data frames append is accepted.
  const ms = typeof ttlMs === 'string' && /^\s*\d+(\.0)?\s*$/.test(ttlMs) ? Number(ttlMs) : ttlMs;
  if (typeof ms === 'number' && Number.isInteger(ms) && ms > 0 && ms <= MAX_TTL_MS) return `${ms}ms`;
  throw new LineError(line, `ttl_ms is ${describe(ttlMs)}: expected a positive whole number of milliseconds, such as 60000`);
}
