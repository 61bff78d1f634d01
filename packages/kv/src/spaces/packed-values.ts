// The request that `getMany` normally makes: `Keys.Values`, which returns the values in one buffer instead of a range for each key.
//
// The first request names all keys, so the server checks every permission and deletes any key whose TTL has passed before it
// picks the revision. If the values are too large for one response, the rest is read at that revision.
import { assert, readUint64 } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import type { Call } from '../api/call.ts';
import { KvError, orRolledBack } from '../errors/errors.ts';
import type { Session } from '../session/session.ts';

type Value = Pick<mvccpb.KeyValue, 'key' | 'value' | 'modRevision'>;

/**
 * With fewer keys, packing gains nothing. A transaction is then better, because a server lets a short one overtake its sender's long
 * reads.
 */
const MIN_KEYS = 5;
const MAX_KEYS = 4096;
const REVISION_BYTES = 8;

/** Reads keys at one revision, where 0 means the current one. Resolves to undefined if the caller must use transactions. */
export async function readPacked(
  session: Session,
  keys: readonly Uint8Array[],
  at: number,
  call: Call,
): Promise<(Value | undefined)[] | undefined> {
  if (keys.length < MIN_KEYS || keys.length > MAX_KEYS) return undefined;
  const found: (Value | undefined)[] = [];
  try {
    for (let revision = at; found.length < keys.length;) {
      const response = await session.keys.values({ keys: keys.slice(found.length), revision }, call);
      if (response === undefined) return undefined;
      const { header, modRevisions, lengths, values } = response;
      assert(header !== undefined && lengths.length > 0, 'a response must cover some keys');
      assert(modRevisions.length === REVISION_BYTES * lengths.length, 'a response must have a revision for each value');
      revision ||= header.revision;
      let end = 0;
      for (const [i, length] of lengths.entries()) {
        const modRevision = readUint64(modRevisions, REVISION_BYTES * i);
        const start = end;
        end += length;
        found.push(
          modRevision === 0 ? undefined : { key: keys[found.length] as Uint8Array, value: values.subarray(start, end), modRevision },
        );
      }
      assert(end === values.length && found.length <= keys.length, 'a response must have the values of its keys, and no others');
    }
    return found;
  } catch (error) {
    const failure = at === 0 ? orRolledBack(error) : error;
    // The caller's transactions can handle both: they send long keys a few at a time, and they start again at the current revision.
    if (failure instanceof KvError && (failure.code === 'too-large' || (failure.code === 'compacted' && at === 0))) return undefined;
    throw failure;
  }
}
