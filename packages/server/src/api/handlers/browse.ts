// distrokv.Browse: lists, counts and searches keys for interactive use. Each call works for up to half a second, in
// time slices so that it does not block the event loop.
import { compareBytes, prefixEnd } from '@distrokv/base';
import type { ServerCall } from '@distrokv/grpc';
import { type BrowseScope, type Steps, countSteps, listSteps, searchSteps } from '@distrokv/mvcc';
import { type browse, etcdserverpb as pb } from '@distrokv/proto';
import type { ReadMemory } from '../../admission/read-queue.ts';
import { type ServiceContext, header } from './context.ts';
import { encodingCost } from './read/encode.ts';
import type { Principal } from '../auth/principal.ts';
import type { ServiceHandlers } from '../pipeline/chain.ts';
import { browseRows } from '../pipeline/methods.ts';
import { type Policy, authorize } from '../pipeline/policy.ts';

/** The time limit of one call, measured from its first step. */
const TIME_LIMIT_MS = 500;
/** About the largest response. */
const RESPONSE_BYTES = 1 << 20;

export function browseHandlers(context: ServiceContext): ServiceHandlers<typeof browse.Browse> {
  return {
    list: (request, call) => serveBrowse(context, call, browseRows.list, request, listSteps),
    count: (request, call) => serveBrowse(context, call, browseRows.count, request, countSteps),
    search: (request, call) =>
      serveBrowse(context, call, browseRows.search, request, searchSteps).then((result) =>
        context.admission.admitResponse(result, encodingCost(result.kvs), call),
      ),
    author: (request, call) => authorOf(context, request, call),
  };
}

/**
 * Returns the user who wrote the version that a key has at `revision`. The lookup goes through the key's own mod revision, so
 * that a caller learns nothing about writes to keys that it may not read.
 */
async function authorOf(
  context: ServiceContext,
  { key, revision }: browse.AuthorRequest,
  call: ServerCall,
): Promise<browse.AuthorResponse> {
  const { admission, store } = context;
  const request = pb.RangeRequest.create({ key, revision, keysOnly: true });
  const { steps, toResponse } = store.reads.rangeSteps(request);
  const { header: storeHeader, kvs } = toResponse(await admission.runAsync(steps, call));
  const modRevision = kvs[0]?.modRevision ?? 0;
  await store.authors.prefetch(modRevision);
  return { header: header(context, storeHeader?.revision ?? 0), modRevision, user: store.authors.of(modRevision) ?? '' };
}

/** The fields that all Browse requests share. */
type BrowseRequest = Pick<browse.CountRequest, 'prefix' | 'start' | 'revision' | 'serializable'>;

type WithHeader<T> = T & { readonly header: pb.ResponseHeader };

/**
 * Runs the scan that `stepsOf` returns over the keys that the caller may read. The scan may have to wait for its turn, and for
 * large deletes of its keys, so the caller is authorized again and the time limit begins only when it starts.
 */
function serveBrowse<R extends BrowseRequest, T>(
  context: ServiceContext,
  call: ServerCall,
  row: Pick<Policy<R, unknown>, 'access'>,
  request: R,
  stepsOf: (scope: BrowseScope, request: R) => Steps<T>,
): Promise<WithHeader<T>> {
  const { admission, env, store } = context;
  let revision = 0;
  const start = (memory: ReadMemory): Steps<T> => {
    const spans = readableSpans(authorize(context, row, request, call), request);
    const deadlineMs = env.clock.monotonicMs() + TIME_LIMIT_MS;
    const isPastDeadline = (): boolean => env.clock.monotonicMs() >= deadlineMs;
    const walk = store.reads.walk(request.revision, (kv, at, gaps) => stepsOf({ kv, at, gaps, spans, isPastDeadline }, request), spans);
    ({ revision } = walk);
    memory.reserve(RESPONSE_BYTES);
    return walk.steps;
  };
  const deleted = store.deletions.waitFor(readableSpans(undefined, request), request.revision || store.state.revision);
  return admission.scan(call, start, deleted).then((found) => ({ ...found, header: header(context, revision) }));
}

/** Returns the requested key spans without those that the caller may not read. */
function readableSpans(principal: Principal | undefined, { prefix, start }: BrowseRequest): BrowseScope['spans'] {
  const requested = { from: prefix, to: prefixEnd(prefix) };
  const readable = principal?.rights.readable(requested) ?? [requested];
  return readable.flatMap(({ from, to }) => {
    if (to !== undefined && compareBytes(start, to) >= 0) return [];
    return [{ from: compareBytes(start, from) > 0 ? start : from, to }];
  });
}
