// The keys of a JavaScript codec that returns strings, or lists of them, instead of bytes.
//
// After a prefix, every release has stored each digit of such a string as its number, and any other character as zero. That
// works for numbers, for UUIDs in practice, and for a few words of different lengths. UTF-8 would hide those records, so the
// rule stays. A store warns of it, and rejects a write that would overwrite another key which it has written.
import { compareBytes, concatBytes, fromUtf8, holdsBytes, quote } from '@distrokv/base';
import { USE_STRICT, isSchema } from '../codecs/codec.ts';
import { type Range, mapKeyOf } from '../key-range.ts';
import type { Session } from '../session.ts';
import { warn } from '../warnings.ts';

/** Keys that collide at all do so early. */
const MAX_REMEMBERED_KEYS = 1000;

type LossyKey = string | readonly unknown[];

interface Owner {
  readonly session: Session;
  readonly prefix: Uint8Array;
  readonly keys: object;
}

const warnedStores = new WeakSet<Session>();
/** For each store, the full keys that it has written, and what the codec had returned for each. */
const writtenKeys = new WeakMap<Session, Map<string, { readonly key: Uint8Array; readonly name: string }>>();

/** The list that a schema returns is the key itself, whose numbers need not fit into bytes. */
export function isLossyKey({ prefix, keys }: Owner, encoded: unknown): encoded is LossyKey {
  return typeof encoded === 'string' ? prefix.length > 0 : Array.isArray(encoded) && (isSchema(keys) || !holdsBytes(encoded));
}

/** Returns the full key. It throws only for a key that is about to be written. */
export function encodeLossyKey(space: Owner, encoded: LossyKey, isWritten: boolean): Uint8Array {
  const { session, prefix } = space;
  const isText = typeof encoded === 'string';
  const key = concatBytes([prefix, Uint8Array.from(isText ? encoded.split('') : encoded, Number)]);
  const describe = (effect: string): string =>
    `the key codec of the space ${quote(prefix)} returns ${isText ? 'a string' : 'an array'} instead of a Uint8Array, so ${effect}; ` +
    `${isSchema(space.keys) ? USE_STRICT : 'convert it with text.encode'}, and move the records`;
  if (!warnedStores.has(session) && !(isText && /^\d*$/.test(encoded))) {
    warnedStores.add(session);
    const message = describe(`keys ${isText ? 'that differ only in their letters' : 'whose items are not bytes can'} overwrite each other`);
    warn(session.env, { code: 'lossy-key', message, fields: { space: fromUtf8(prefix) } });
  }
  if (!isWritten) return key;
  let written = writtenKeys.get(session);
  if (written === undefined) writtenKeys.set(session, (written = new Map()));
  const [id, name] = [mapKeyOf(key), JSON.stringify(encoded)];
  const first = written.get(id)?.name ?? name;
  if (first !== name) throw new TypeError(describe(`${name} would be the same key as ${first}`));
  if (written.size < MAX_REMEMBERED_KEYS) written.set(id, { key, name });
  return key;
}

/** Frees the place of a deleted key for another one. */
export function forgetKey(session: Session, key: Uint8Array): void {
  writtenKeys.get(session)?.delete(mapKeyOf(key));
}

export function forgetRange(session: Session, { key: start, rangeEnd }: Range): void {
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  for (const { key } of writtenKeys.get(session)?.values() ?? [])
    if (compareBytes(key, start) >= 0 && (isOpen || compareBytes(key, rangeEnd) < 0)) forgetKey(session, key);
}
