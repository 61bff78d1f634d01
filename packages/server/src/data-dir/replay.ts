// Applies log entries to a store offline, without a running member.
import { type LogIndex } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { Store } from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import { Applier } from '../consensus/replica/applier.ts';

/**
 * Applies `entries`, which must directly follow the store's applied index. Rejects with any error that would be fatal
 * to a member.
 */
export async function replay(env: Env, store: Store, entries: readonly Entry[]): Promise<void> {
  const last: LogIndex | undefined = entries.at(-1)?.index;
  if (last === undefined) return;
  const done = Promise.withResolvers<void>();
  const applier = new Applier({
    env,
    store,
    // No client is waiting for these entries.
    proposals: { commandsOf: () => undefined, settle: () => {}, termApplied: () => {} },
    onApplied: (index) => index === last && done.resolve(),
    onLevel: () => Promise.resolve(),
    onConfiguration: () => {},
    onFatal: (error) => done.reject(error),
  });
  applier.add(entries);
  await done.promise;
  await applier.stop();
}
