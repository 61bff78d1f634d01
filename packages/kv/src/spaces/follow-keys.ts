// Reports which keys of a space change, to a caller that cannot handle the error of a watch, such as the driver for unstorage.
//
// It keeps the mod revision of every key, but no values. If the watch cannot resume because the history was compacted, it lists the
// keys again and reports the differences, as a live map does. Unlike a live map, it reports every event that the watch delivers.
import { retryBackoff } from '@distrokv/client';
import { KvError, isPassing } from '../errors/errors.ts';
import type { Change, Space, Watch } from '../api/space.ts';
import { SKIPPED, decodeOrSkip, pages } from './listing.ts';
import { type Namespace, namespaceOf } from './namespace.ts';

const MAX_BACKOFF_MS = 10_000;
/** A key that is no text is left out, as it is in a watch. */
const SKIP = { onUnreadable: (): void => undefined };

type OnChange = (type: 'set' | 'delete', key: string) => unknown;

/**
 * Resolves, once the watch is established, to a function that stops it. A failure that no retry can mend becomes an unhandled
 * rejection, like an `error` event without a listener. Otherwise a dead watch would look like a space in which nothing changes.
 */
export async function followKeys<V>(space: Space<V>, onChange: OnChange): Promise<() => Promise<void>> {
  const ns = namespaceOf(space);
  const lifetime = new AbortController();
  const { signal } = lifetime;
  const first = await listRevisions(ns, signal);
  let known = first.revisions;
  let watch: Watch<Change<string, V>> | undefined = space.watch({ from: first.revision + 1, signal });
  await watch.ready;

  const report: OnChange = (type, key) => signal.aborted || onChange(type, key);
  const catchUp = async (): Promise<Watch<Change<string, V>>> => {
    const { revisions, revision } = await listRevisions(ns, signal);
    for (const key of known.keys()) if (!revisions.has(key)) report('delete', key);
    for (const [key, modRevision] of revisions) if (known.get(key) !== modRevision) report('set', key);
    known = revisions;
    return space.watch({ from: revision + 1, signal });
  };
  const follow = async (): Promise<void> => {
    const backoff = retryBackoff(ns.session.env.random, MAX_BACKOFF_MS);
    while (!signal.aborted) {
      try {
        for await (const change of watch ?? (await catchUp())) {
          if (change.type === 'unreadable') continue;
          if (change.type === 'set') known.set(change.key, change.revision);
          else known.delete(change.key);
          report(change.type, change.key);
          backoff.reset();
        }
        return;
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (error.code === 'closed' || error.code === 'cancelled') return;
        if (error.code !== 'compacted' && !isPassing(error)) throw error;
      }
      watch = undefined;
      await ns.session.keepProcessAlive(() => ns.session.sleep(backoff.nextMs(), signal));
    }
  };
  void follow();
  return async () => lifetime.abort();
}

/** Returns the mod revision of each key, and the revision at which they were read. */
async function listRevisions<V>(
  ns: Namespace<V, string>,
  signal: AbortSignal,
): Promise<{ readonly revisions: Map<string, number>; readonly revision: number }> {
  const revisions = new Map<string, number>();
  let revision = 0;
  for await (const page of pages(ns, { signal }, true)) {
    revision = page.revision;
    for (const pair of page.pairs) {
      const key = decodeOrSkip(ns.session, () => ns.decodeKey(pair), pair, SKIP);
      if (key !== SKIPPED) revisions.set(key, pair.modRevision);
    }
  }
  return { revisions, revision };
}
