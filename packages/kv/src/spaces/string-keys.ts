// The keys of a JavaScript codec that returns strings instead of bytes.
//
// After a prefix, every release has stored each digit of such a string as its number, and any other character as zero. That
// works for numbers, for UUIDs in practice, and for a few words of different lengths. UTF-8 would hide those records, so the
// rule stays. A store warns of it, and rejects a key that it has seen to collide with another.
import { concatBytes, fromUtf8, quote, utf8 } from '@distrokv/base';
import { USE_STRICT, isSchema } from '../codecs/codec.ts';
import { mapKeyOf } from '../key-range.ts';
import type { Session } from '../session.ts';
import { warn } from '../warnings.ts';

/** Keys that collide at all do so early. */
const MAX_REMEMBERED_KEYS = 1000;

/** For each store, the first string that was encoded as each full key. */
const seenKeys = new WeakMap<Session, Map<string, string>>();

export function keyFromString(session: Session, prefix: Uint8Array, codec: object, text: string): Uint8Array {
  if (prefix.length === 0) return utf8(text);
  const bytes = Uint8Array.from(text.split(''), Number);
  if (/^\d*$/.test(text)) return bytes;
  const describe = (effect: string): string =>
    `the key codec of the space ${quote(prefix)} returns a string instead of a Uint8Array, so ${effect}; ` +
    `${isSchema(codec) ? USE_STRICT : 'convert it with text.encode'}, and move the records`;
  let seen = seenKeys.get(session);
  if (seen === undefined) {
    seenKeys.set(session, (seen = new Map<string, string>()));
    const message = describe('keys that differ only in their letters overwrite each other');
    warn(session.env, { code: 'lossy-key', message, fields: { space: fromUtf8(prefix) } });
  }
  const id = mapKeyOf(concatBytes([prefix, bytes]));
  const first = seen.get(id) ?? text;
  if (first !== text) throw new TypeError(describe(`${JSON.stringify(text)} would be the same key as ${JSON.stringify(first)}`));
  if (seen.size < MAX_REMEMBERED_KEYS) seen.set(id, text);
  return bytes;
}
