// The keys of a JavaScript codec that returns strings, or lists of them, instead of bytes.
//
// After a prefix, every release has stored each digit of such a string as its number, and any other character as zero. That
// works for numbers, for UUIDs in practice, and for a few words of different lengths. UTF-8 would hide those records, so the
// rule stays, and a store warns of it. It cannot reject a collision, because a record does not say which string its key was.
import { concatBytes, fromUtf8, holdsBytes, quote } from '@distrokv/base';
import { USE_STRICT, isSchema } from '../codecs/codec.ts';
import type { Session } from '../session.ts';
import { warn } from '../warnings.ts';

type LossyKey = string | readonly unknown[];

interface Owner {
  readonly session: Session;
  readonly prefix: Uint8Array;
  readonly keys: object;
}

const warnedStores = new WeakSet<Session>();

/** The list that a schema returns is the key itself, whose numbers need not fit into bytes. */
export function isLossyKey({ prefix, keys }: Owner, encoded: unknown): encoded is LossyKey {
  return typeof encoded === 'string' ? prefix.length > 0 : Array.isArray(encoded) && (isSchema(keys) || !holdsBytes(encoded));
}

/** Returns the full key. */
export function encodeLossyKey({ session, prefix, keys }: Owner, encoded: LossyKey): Uint8Array {
  const isText = typeof encoded === 'string';
  if (!warnedStores.has(session) && !(isText && /^\d*$/.test(encoded))) {
    warnedStores.add(session);
    const message =
      `the key codec of the space ${quote(prefix)} returns ${isText ? 'a string' : 'an array'} instead of a Uint8Array, ` +
      `so keys ${isText ? 'that differ only in their letters' : 'whose items are not bytes can'} overwrite each other; ` +
      `${isSchema(keys) ? USE_STRICT : 'convert it with text.encode'}, and move the records`;
    warn(session.env, { code: 'lossy-key', message, fields: { space: fromUtf8(prefix) } });
  }
  return concatBytes([prefix, Uint8Array.from(isText ? encoded.split('') : encoded, Number)]);
}
