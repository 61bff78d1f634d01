// Lets the listings and counts of a queue read an embedded store without requests, which cost more than their short reads.
//
// Memory has only the current revision. A read of any other, or one that memory cannot answer whole, becomes a request.
import { EMPTY, copyOut } from '@distrokv/base';
import type { QueuePair, QueueReader, QueueSource } from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import type { Session } from '../../session/session.ts';

/** A longer range takes a request, which yields to the event loop. */
const MAX_KEYS = 128;

export function withMemory(session: Session, source: QueueSource<QueuePair>, call: Call): QueueSource<QueuePair> {
  const { shortRanges } = session;
  if (shortRanges === undefined) return source;

  const read: QueueReader = async (range, options = {}) => {
    const { revision: at = 0, limit = range.rangeEnd.length === 0 ? 1 : 0, sort, countOnly, jobGroup } = options;
    // A member finds the jobs of a group in its index, and memory would return those of all groups.
    const isShort = limit > 0 && countOnly !== true && jobGroup === undefined;
    session.throwIfStopped(call.signal);
    const short = { ...range, limit: Math.min(limit, MAX_KEYS), keysOnly: false, reverse: sort !== undefined };
    const peeking = isShort ? shortRanges.read(short) : undefined;
    // This keeps the process alive while the read yields.
    const peeked = peeking && (await session.read(call, () => peeking));
    if (peeked === undefined || (at !== 0 && at !== peeked.revision) || (peeked.more && limit > MAX_KEYS))
      return source.read(range, options);
    const kvs = peeked.pairs.map(({ key, value, createRevision, modRevision, version, lease }) => {
      return { key, value: options.keysOnly === true ? EMPTY : value, createRevision, modRevision, version, lease };
    });
    return { header: { revision: peeked.revision }, kvs, more: peeked.more, count: kvs.length };
  };

  /** The lookups are synchronous, so they see one revision. Only a key that exists tells which. */
  const peekAll = (keys: readonly Uint8Array[], at: number): { revision: number; pairs: (QueuePair | undefined)[] } | undefined => {
    const pairs: (QueuePair | undefined)[] = [];
    let current: number | undefined;
    for (const key of keys) {
      const peeked = session.peekAccepted(key, call.signal);
      if (peeked === 'absent') pairs.push(undefined);
      else {
        if (peeked === undefined) return undefined;
        const { bytes, start, end, createRevision, modRevision, version, lease, revision } = peeked;
        if (createRevision === undefined || version === undefined || lease === undefined) return undefined;
        if (at !== 0 && at !== revision) return undefined;
        current = revision;
        pairs.push({ key, value: copyOut(bytes, start, end), createRevision, modRevision, version, lease });
      }
    }
    return current === undefined ? undefined : { revision: current, pairs };
  };

  return { ...source, read, getAll: async (keys, at, options) => peekAll(keys, at) ?? source.getAll(keys, at, options) };
}
