// A watch that survives connection and member failures.
//
// The client tracks the revision after the last event that it delivered. When the stream fails, it backs off and
// recreates the watch from that revision on any member, so each event is delivered exactly once and in order.
//
// Resuming is impossible in two cases, and both are reported as `compacted`: the revision has been compacted, or the
// store was replaced. DistroKV sends the ID of its store when it creates a watch, and the epochs that tell it from an old copy
// (seen-history.ts). etcd has neither, so there a replacement shows only if the revision has gone back. The stream carries
// etcd's `hasleader` metadata, so a member without a leader fails the watch instead of leaving it silent.
import { hex } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ClientError } from './errors.ts';
import { LinkedSignal } from './linked-signal.ts';
import { withOwnBuffers } from './own-buffers.ts';
import { summarizeRequest } from './request-summary.ts';
import { retryBackoff } from './retry.ts';
import { isTemporaryFailure } from './retry-policy.ts';
import { SeenHistory, sharedList } from './seen-history.ts';
import { sleep } from './sleep.ts';
import type { RoutedStream, Pool } from './pool.ts';
import { type BytesLike, type KeySelection, keyRange } from './key-range.ts';

/** Options for {@link Client.watch}. */
export interface WatchOptions extends KeySelection {
  /**
   * The first revision to report, which can be in the past.
   *
   * @defaultValue the next revision
   */
  readonly startRevision?: number;
  /**
   * Report the events after this revision, typically that of an earlier read. It overrides `startRevision`, and also
   * makes the watch fail with `compacted` if the store has been rolled back to before this revision.
   */
  readonly afterRevision?: number;
  /**
   * Include the previous key-value pair in each event, unless it has been compacted.
   *
   * @defaultValue `false`
   */
  readonly prevKv?: boolean;
  /**
   * Yield periodic progress notifications (responses without events) while the watch is idle.
   *
   * @defaultValue `false`
   */
  readonly progressNotify?: boolean;
  /**
   * Report only puts or only deletes.
   *
   * @defaultValue both
   */
  readonly only?: 'put' | 'delete';
  /**
   * Called with the store's revision when the watch is created, and again after each reconnect.
   *
   * Calling `askProgress` requests one progress notification, whose revision says how far the watch has got. A member
   * ignores the request while the watch is still catching up.
   */
  readonly onCreated?: (revision: number, askProgress: () => void) => void;
  /**
   * Called with the ID of the store, if the server sends one, each time that it creates the watch. That is before `onCreated`,
   * and before the watch fails because of the ID.
   *
   * @internal
   */
  readonly onStore?: (id: string | undefined) => void;
  /**
   * What earlier watches have seen of the store. `afterRevision` must belong to that history.
   *
   * @internal
   */
  readonly history?: SeenHistory;
  /** Called when a connection or a connection attempt fails. No events arrive until the next `onCreated`. */
  readonly onLost?: () => void;
  /** Ends the watch. The loop exits without an error. */
  readonly signal?: AbortSignal;
}

/** The watch ID of a response that is addressed to all watches of a stream. */
const BROADCAST_WATCH_ID = -1;
/** If a member has not created the watch after this long, the client tries another, provided that there is one. */
const CREATE_TIMEOUT_MS = 5000;

/** Implements `Client.watch`, which documents the responses and the errors. `ended` acts like `options.signal`. */
export async function* watch(
  pool: Pool,
  key: BytesLike,
  options: WatchOptions,
  ended?: AbortSignal,
): AsyncGenerator<pb.WatchResponse, void, undefined> {
  const { afterRevision, history = new SeenHistory() } = options;
  let nextRevision = afterRevision === undefined ? (options.startRevision ?? 0) : afterRevision + 1;
  /** The highest revision that the store is known to have reached. */
  let highestRevision = afterRevision ?? 0;
  history.revision = highestRevision;
  let firstStoreId: string | undefined;
  const backoff = retryBackoff(pool.random);
  using cancel = new LinkedSignal(options.signal, ended);
  const isAborted = (): boolean => cancel.signal.aborted;
  using stop = new LinkedSignal(cancel.signal, pool.closed);
  while (!isAborted()) {
    let routed: RoutedStream<pb.WatchRequest, pb.WatchResponse> | undefined;
    /** Set if the server rejected the token. The watch then retries at once with a new one. */
    let tokenExpired = false;
    let epochs: readonly pb.Epoch[] = [];
    let sentMetadata: Readonly<Record<string, string>> | undefined;
    try {
      sentMetadata = await pool.tokenSource?.metadata();
      const metadata = { hasleader: 'true', 'distrokv-store-id': 'true', 'distrokv-epochs': 'true' };
      routed = await pool.openStream(pb.Watch.methods.watch, { metadata, signal: cancel.signal });
      for await (const response of readResponses(pool, routed, createRequest(key, options, nextRevision))) {
        const revision = response.header?.revision ?? 0;
        highestRevision = Math.max(highestRevision, revision);
        backoff.reset();
        if (response.canceled) {
          tokenExpired = (await pool.tokenSource?.invalidateIfRejected(response.cancelReason, sentMetadata ?? {})) === true;
          if (tokenExpired) break;
          throw cancellationError(response, keyRange(key, options));
        }
        if (response.epochs !== undefined) epochs = sharedList(response.epochs.list);
        const isSameHistory = history.continuesWith(epochs, revision);
        if (response.created) {
          const storeId = response.storeId.length > 0 ? hex(response.storeId) : undefined;
          options.onStore?.(storeId);
          if (isAborted()) return;
          // The first ID is remembered, and every later one must equal it.
          if (storeId !== undefined && storeId !== (firstStoreId ??= storeId)) throw replacedError(revision);
        }
        if (!isSameHistory) throw replacedError(revision);
        if (response.created) {
          if (revision < highestRevision) await checkNotRolledBack(pool, keyRange(key, options).key, highestRevision, stop.signal);
          if (nextRevision === 0) nextRevision = revision + 1;
          const { stream } = routed;
          options.onCreated?.(revision, () => stream.send({ requestUnion: { case: 'progressRequest', value: {} } }));
          continue;
        }
        // This response only announces a new epoch, and is not for the caller.
        if (response.epochs !== undefined) continue;
        const last = response.events.at(-1)?.kv?.modRevision ?? revision;
        // Before 3.4.25 and 3.5.8, etcd can send a requested progress notification ahead of the events that it covers,
        // so the watch must not resume from it.
        if (response.watchId !== BROADCAST_WATCH_ID) nextRevision = Math.max(nextRevision, last + 1);
        yield pool.sharesBuffers ? response : withOwnBuffers(response);
      }
    } catch (error) {
      if (isAborted()) return;
      // A member fails the stream if authentication is enabled after the watch was created.
      if (error instanceof GrpcError)
        tokenExpired = (await pool.tokenSource?.invalidateIfRejected(error.message, sentMetadata ?? {})) === true;
      const failure = routed?.translateError(error) ?? error;
      if (!tokenExpired && !isTransient(failure)) throw failure;
    } finally {
      routed?.end();
    }
    if (tokenExpired) continue;
    routed?.reportFailure();
    options.onLost?.();
    await sleep(pool.timers, backoff.nextMs(), stop.signal);
  }
}

function createRequest(key: BytesLike, options: WatchOptions, startRevision: number): pb.WatchRequest {
  const { prevKv = false, progressNotify = false, only } = options;
  const filters = only === 'put' ? [pb.FilterType.NODELETE] : only === 'delete' ? [pb.FilterType.NOPUT] : [];
  const value = pb.WatchCreateRequest.create({ ...keyRange(key, options), startRevision, prevKv, progressNotify, filters });
  return { requestUnion: { case: 'createRequest', value } };
}

async function* readResponses(
  pool: Pool,
  { stream }: RoutedStream<pb.WatchRequest, pb.WatchResponse>,
  request: pb.WatchRequest,
): AsyncGenerator<pb.WatchResponse, void, undefined> {
  const createTimeout = pool.canFailOver ? pool.timers.after(CREATE_TIMEOUT_MS, () => stream.cancel()) : undefined;
  try {
    stream.send(request);
    for await (const response of stream.responses) {
      createTimeout?.cancel();
      yield response;
    }
  } finally {
    createTimeout?.cancel();
  }
}

function cancellationError({ compactRevision, cancelReason }: pb.WatchResponse, range: object): ClientError {
  if (compactRevision === 0) return new ClientError('refused', cancelReason, { request: summarizeRequest(range) });
  const message = `the required revision has been compacted: the oldest revision that can be watched is ${compactRevision}`;
  return new ClientError('compacted', message, { compactRevision });
}

function replacedError(revision: number): ClientError {
  const message = 'the watched store was replaced, for example by a restore or an old copy; read the keys again, and start a new watch';
  return new ClientError('compacted', message, { compactRevision: revision + 1 });
}

/**
 * Called when a member reports a revision lower than one that the watch has seen. Either the member lags, or the store
 * was replaced by an older one, such as a restored backup. A linearizable read tells the two apart. Without this check,
 * the watch would stay silent until the restored store caught up.
 */
async function checkNotRolledBack(pool: Pool, key: Uint8Array, highestRevision: number, signal: AbortSignal): Promise<void> {
  const { header } = await pool.call(pb.KV.methods.range, pb.RangeRequest.create({ key, countOnly: true }), 'read', { signal });
  const revision = header?.revision ?? 0;
  if (revision >= highestRevision) return;
  const message = `the watched store was rolled back, for example by a restore: it is at revision ${revision}, but had reached ${highestRevision}`;
  throw new ClientError('compacted', message, { compactRevision: revision + 1 });
}

/** Whether a retry, on another member or later, may succeed. etcd cancels its watches when it shuts down. */
function isTransient(error: unknown): boolean {
  return isTemporaryFailure(error) || (error instanceof ClientError && error.code === 'refused' && error.status === 'cancelled');
}
