// The keys of a JavaScript codec that returns strings instead of bytes.
//
// After a prefix, every release has stored each digit of such a string as its number, and any other character as zero. That
// works for numbers and, in practice, for UUIDs. UTF-8 would hide those records, so the rule stays, and what it loses is reported.
import { fromUtf8, quote, utf8 } from '@distrokv/base';
import { USE_STRICT, isSchema } from '../codecs/codec.ts';
import type { Session } from '../session.ts';
import { warn } from '../warnings.ts';

const warnedStores = new WeakSet<Session>();

export function keyFromString(session: Session, prefix: Uint8Array, codec: object, text: string): Uint8Array {
  if (prefix.length === 0) return utf8(text);
  if (!/^\d*$/.test(text)) {
    const remedy = isSchema(codec) ? USE_STRICT : 'convert it with text.encode';
    const problem = `the key codec of the space ${quote(prefix)} returns a string instead of a Uint8Array`;
    if (!/\d/.test(text)) throw new TypeError(`${problem}, so all keys of one length would overwrite each other; ${remedy}`);
    const message = `${problem}, so keys that differ only in their letters overwrite each other; ${remedy}, and move the records`;
    if (!warnedStores.has(session)) warn(session.env, { code: 'lossy-key', message, fields: { space: fromUtf8(prefix) } });
    warnedStores.add(session);
  }
  return Uint8Array.from(text.split(''), Number);
}
