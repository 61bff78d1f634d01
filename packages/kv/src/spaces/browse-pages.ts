// Pages through the results of DistroKV's Browse service, and detects servers such as etcd that do not implement it.
import { EMPTY } from '@distrokv/base';
import { type BrowseOptions, ClientError } from '@distrokv/client';
import type { etcdserverpb } from '@distrokv/proto';
import { KvError, orRolledBack } from '../errors/errors.ts';
import type { Session } from '../session/session.ts';
import type { Call } from '../api/call.ts';

interface Page {
  readonly header: etcdserverpb.ResponseHeader | undefined;
  readonly next: Uint8Array;
}

/** Sessions whose server has reported that it does not implement Browse. */
const unsupportedSessions = new WeakSet<Session>();

/**
 * Yields the items of each page, all read at the revision `at` (0 means that of the first page). Returns false, having
 * yielded nothing, if the server does not implement the call. The caller then falls back to range reads.
 */
export async function* browsePages<A extends Page, T>(
  session: Session,
  { at = 0, ...options }: { readonly at?: number } & Call,
  request: (from: BrowseOptions) => Promise<A>,
  itemsOf: (response: A) => readonly T[],
): AsyncGenerator<T, boolean, undefined> {
  if (unsupportedSessions.has(session)) return false;
  let [start, revision] = [EMPTY, at];
  do {
    let response: A;
    try {
      response = await session.readInBulk(options, (signal) => request({ start, revision, ...signal }));
    } catch (error) {
      if (start.length > 0 || !isUnimplemented(error)) throw at === 0 ? orRolledBack(error) : error;
      unsupportedSessions.add(session);
      return false;
    }
    yield* itemsOf(response);
    if (revision === 0) revision = response.header?.revision ?? 0;
    start = response.next;
  } while (start.length > 0);
  return true;
}

function isUnimplemented(error: unknown): boolean {
  return error instanceof KvError && error.cause instanceof ClientError && error.cause.status === 'unimplemented';
}
