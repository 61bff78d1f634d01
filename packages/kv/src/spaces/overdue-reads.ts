// Keeps expired keys out of a transaction that does not commit, because it only reads or because its function throws.
//
// A read of the present waits until the server has deleted the overdue keys that it would see, but not for other keys. After
// an outage or in a mass expiry, its revision can therefore hold keys whose TTL ended long ago, and a later read at that
// revision returns them. A commit notices that, because it compares what was read.
import { EMPTY } from '@distrokv/base';
import type { BrowseOptions, browse } from '@distrokv/client';
import type { mvccpb } from '@distrokv/proto';
import type { Call } from '../call.ts';
import type { Session } from '../session.ts';
import { browsePages } from './browse-pages.ts';
import { isAnyDeleted } from './reads.ts';

/**
 * Resolves to true if one of `expiring` is gone, and so may have been overdue when it was read. No key that the caller may read
 * is overdue any more then, so the next attempt needs no check, and a transaction whose keys keep being deleted cannot starve.
 */
export async function mayHaveReadOverdue(session: Session, expiring: readonly mvccpb.KeyValue[], { signal }: Call): Promise<boolean> {
  if (!(await isAnyDeleted(session, expiring, { signal }))) return false;
  // Unlike a range read, a listing of everything needs no permission for the whole store.
  const request = (from: BrowseOptions): Promise<browse.ListResponse> => session.client.list(EMPTY, { ...from, limit: 1 });
  await browsePages(session, { signal }, request, () => [undefined]).next();
  return true;
}
