// etcdserverpb.Watch: streams changes to clients.
//
// A watch delivers every change to a key range from a start revision on, in revision order and without gaps. A client
// multiplexes many watchers over one gRPC stream. The watch hub (`mvcc/src/watch/`) decides which events each watcher
// gets. This file implements the stream protocol: watch IDs, authorization, cancellation, fragments and progress
// notifications.
//
// Ordering. All responses of a stream pass through one queue, so a progress notification or a cancellation never
// overtakes the events before it. Clients depend on this, because they resume after the last revision that they saw.
//
// Fan-out. One write can reach thousands of watchers. Its events and the response header are encoded once, and only the
// watch ID differs between responses. Streams are flushed together at the end of each round of deliveries, so that they
// can share the encoded bytes.
//
// Backpressure. A slow client must neither exhaust memory nor lose events. While its connection is blocked, a stream
// queues up to `watchQueueBytes`. Beyond that, the hub parks its watchers, and they catch up from the history once the
// queue drains. A watcher whose next revision has been compacted by then is canceled, and the client must read the keys
// again.
//
// A watch is served from the local store, so it can lag behind the leader. Permissions are checked when a watcher is
// created, and again when those of its user change (`auth/revocations.ts`).
import { type Deferred, Histogram, concatBytes, deferred, exponentialBounds } from '@distrokv/base';
import { TimeSlice, type Timer } from '@distrokv/env';
import { type Encoded, FanOut, GrpcError, type ServerStream, SharedCopies } from '@distrokv/grpc';
import { ApiError, EventBatch, type WatchOptions, type WatchSink, type Watcher, eventBytes, isEmptyRange, keyRange } from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import type { Principal } from '../auth/principal.ts';
import type { TrackedCall } from '../auth/revocations.ts';
import { serverDefaults } from '../common/config.ts';
import { NotReady, noLeader, serverStopped } from '../replica/errors.ts';
import { type ServiceContext, header, userOf } from './context.ts';
import { SLICE_MS } from '../common/time-slices.ts';
import type { ServiceHandlers } from './pipeline/chain.ts';
import { watchRows } from './pipeline/methods.ts';
import { authorize } from './pipeline/policy.ts';
import { WatchLimiter } from './watch-limiter.ts';

/** etcd's allowance beyond the maximum request size, above which a response is split into fragments. */
const FRAGMENT_OVERHEAD_BYTES = 512 << 10;
/** The watch ID of a response that applies to all watchers of the stream, or to none. */
const NO_WATCHER = -1;

type Call = ServerStream<pb.WatchRequest, pb.WatchResponse | Encoded>;

/** Serves all watch streams of a member, and holds the state that they share. */
export class WatchService {
  readonly limiter: WatchLimiter;
  readonly #context: ServiceContext;
  readonly #streams = new Set<WatchStream>();
  /** The total number of events that have been delivered to streams. */
  sentEvents = 0;
  /** The time that each flush of all streams took, in seconds: in total, and divided by the number of events. */
  readonly flushDuration: Histogram = new Histogram(exponentialBounds(0.001, 2, 14));
  readonly flushDurationPerEvent: Histogram = new Histogram(exponentialBounds(0.001, 2, 14));
  #sentEventsAtLastFlush = 0;
  /** The encoded responses that streams share during one flush. */
  readonly copies: SharedCopies<pb.WatchResponse> = new SharedCopies(pb.WatchResponse, 'watchId');
  /** The streams that have received events since the last flush. */
  #pendingFlush: WatchStream[] = [];
  /** The last encoded header. All streams send the same header in one round of deliveries. */
  #cachedHeader: { readonly revision: number; readonly term: number; readonly bytes: Uint8Array } | undefined;
  #isCatchingUp = false;

  constructor(context: ServiceContext) {
    this.#context = context;
    this.limiter = new WatchLimiter(context.store);
    context.store.watches.onWork(() => void this.#catchUpWatchers());
    context.store.watches.onGiven(() => this.#flush());
    context.replica.onReadinessChange((isReady) => {
      if (!isReady) for (const stream of this.#streams) stream.readinessLost();
    });
    context.replica.outages.onLeaderless(() => {
      for (const stream of this.#streams) stream.leaderLost();
    });
  }

  get handlers(): ServiceHandlers<typeof pb.Watch> {
    return { watch: (call) => this.#serve(call) };
  }

  get streams(): number {
    return this.#streams.size;
  }

  /** Fails all streams, because the server is stopping. */
  stop(): void {
    for (const stream of this.#streams) stream.end(serverStopped());
  }

  async #serve(call: Call): Promise<void> {
    const stream = new WatchStream(this.#context, call, this);
    this.#streams.add(stream);
    using _movable = this.#context.redirector.trackStream(call, (error) => stream.move(error));
    try {
      await stream.run();
    } finally {
      this.#streams.delete(stream);
    }
  }

  /** Flushes `stream` at the end of the current round of deliveries. */
  scheduleFlush(stream: WatchStream): void {
    this.#pendingFlush.push(stream);
  }

  #flush(): void {
    const { clock } = this.#context.env;
    const startedMs = clock.monotonicMs();
    for (const stream of this.#pendingFlush) stream.flush();
    this.#pendingFlush = [];
    this.copies.clear();
    const seconds = (clock.monotonicMs() - startedMs) / 1000;
    this.flushDuration.observe(seconds);
    this.flushDurationPerEvent.observe(seconds / Math.max(1, this.sentEvents - this.#sentEventsAtLastFlush));
    this.#sentEventsAtLastFlush = this.sentEvents;
  }

  /** Returns the encoded header field of a WatchResponse. */
  header(revision: number): Uint8Array {
    const { term } = this.#context.replica;
    if (this.#cachedHeader?.revision === revision && this.#cachedHeader.term === term) return this.#cachedHeader.bytes;
    const bytes = pb.WatchResponse.encode(pb.WatchResponse.create({ header: header(this.#context, revision) }));
    this.#cachedHeader = { revision, term, bytes };
    return bytes;
  }

  /** Reads the history for lagging watchers, in time slices, until they have caught up. */
  async #catchUpWatchers(): Promise<void> {
    if (this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    const { env, store, onFatal } = this.#context;
    try {
      await env.timers.yield();
      const slice = new TimeSlice(env, SLICE_MS);
      while (store.watches.step()) if (slice.isOver()) await slice.next();
    } catch (error) {
      onFatal(error);
    } finally {
      this.#isCatchingUp = false;
    }
  }
}

const goCodes: Readonly<Record<string, string>> = {
  'invalid-argument': 'InvalidArgument',
  'permission-denied': 'PermissionDenied',
  'resource-exhausted': 'ResourceExhausted',
  unauthenticated: 'Unauthenticated',
};

/** As in etcd, the reason for a denial is a gRPC status in Go's format. */
const reasonOf = ({ status, message }: ApiError): string => `rpc error: code = ${goCodes[status] ?? 'Unknown'} desc = ${message}`;

interface Watch {
  readonly watcher: Watcher;
  /** Counts the watch toward its user's limit. */
  readonly slot: Disposable;
  readonly request: pb.WatchCreateRequest;
  readonly createdRevision: number;
  /**
   * The watcher's `givenAt` at the last progress timer. If it is unchanged at the next one, the watcher has been idle.
   */
  lastDeliveryRevision: number;
}

/** One client's gRPC stream, with its watchers and its output queue. */
class WatchStream implements WatchSink {
  flow = '';
  readonly #context: ServiceContext;
  readonly #call: Call;
  /** Indexed by watch ID, which is also the watcher's tag. */
  readonly #watches = new Map<number, Watch>();
  readonly #requiresLeader: boolean;
  readonly #ended: Deferred<void> = deferred();
  #nextId = 0;
  readonly #service: WatchService;
  readonly #output: FanOut<pb.WatchResponse>;
  /** The messages that wait for the connection to become writable. It is empty unless `#isBlocked` is true. */
  #queue: Encoded[] = [];
  #queuedBytes = 0;
  #isBlocked = false;
  /** The number of queued bytes at which the stream stops accepting events. */
  readonly #maxQueuedBytes: number;
  /** A batch of at least this size is sent in fragments to the watchers that requested them. */
  readonly #fragmentBytes: number;
  /** The watchers that backpressure has blocked. */
  #parked: Watcher[] = [];
  #resumeReading: () => void = () => {};
  #progressTimer: Timer | undefined;
  /** Set from the first watcher on. */
  #tracked: TrackedCall | undefined;
  #isEnded = false;

  constructor(context: ServiceContext, call: Call, service: WatchService) {
    this.#context = context;
    this.#service = service;
    this.#output = new FanOut({ emit: (messages) => this.#emit(messages), memory: call.memory, copies: service.copies });
    this.#call = call;
    this.#requiresLeader = call.metadata.get('hasleader') === 'true';
    this.#maxQueuedBytes = context.config.watchQueueBytes ?? serverDefaults.watchQueueBytes;
    const { maxRequestBytes, watchFragmentBytes } = context.config;
    this.#fragmentBytes = watchFragmentBytes ?? maxRequestBytes + FRAGMENT_OVERHEAD_BYTES;
  }

  async run(): Promise<void> {
    this.#call.signal.addEventListener('abort', () =>
      this.end(new GrpcError('cancelled', 'etcdserver: watch canceled', { isAnswer: true })),
    );
    this.#readRequests().catch((error: unknown) => this.end(error));
    await this.#ended.promise;
  }

  end(error: unknown): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#progressTimer?.cancel();
    this.#tracked?.[Symbol.dispose]();
    for (const [id, { watcher }] of this.#watches) {
      this.#context.store.watches.remove(watcher);
      this.#forget(id);
    }
    this.#resumeReading();
    this.#flushNow();
    this.#ended.reject(error);
  }

  /**
   * Ends the stream so that its client resumes it on another member. A watcher resumes after the last revision that it
   * was told of, so an idle one is first told how far it has got, if the history before that has been compacted.
   */
  move(error: GrpcError): void {
    const { state, watches } = this.#context.store;
    for (const [watchId, { watcher, request, createdRevision }] of this.#watches) {
      const toldRevision = watcher.givenAt > createdRevision ? watcher.givenAt : request.startRevision || createdRevision;
      if (toldRevision <= state.compactRevision && watches.isCurrent(watcher))
        this.#send({ header: header(this.#context, watches.revision), watchId });
    }
    this.end(error);
  }

  leaderLost(): void {
    if (this.#requiresLeader) this.end(noLeader());
  }

  /**
   * Watches that were authorized against a stale store must not see later changes. Their clients resume them, and are
   * authorized again.
   */
  readinessLost(): void {
    if (this.#watches.size > 0) this.end(new NotReady());
  }

  /**
   * Cancels the watchers that the user may no longer have. If that leaves none, it throws and so fails the stream
   * instead, because etcd's Go client reports the status of a stream but not the reason for a cancellation.
   */
  #cancelForbidden({ rights }: Principal): void {
    const forbidden = [...this.#watches].filter(([, { request }]) => !rights.reads(request));
    if (forbidden.length === 0) return;
    const error = new ApiError('permission-denied');
    if (forbidden.length === this.#watches.size) throw error;
    const { audit, store } = this.#context;
    const response = { header: header(this.#context, store.watches.revision), canceled: true, cancelReason: reasonOf(error) };
    for (const [watchId, { watcher, request }] of forbidden) {
      store.watches.remove(watcher);
      this.#forget(watchId);
      this.#output.add(pb.WatchResponse.create({ ...response, watchId }));
      audit?.denied(this.#call, request, error);
    }
    this.#flushNow();
  }

  /**
   * Handles the client's requests. A client that half-closes the stream still receives events, so this does not end the
   * stream.
   */
  async #readRequests(): Promise<void> {
    const caughtUp = this.#context.auth.authenticator.catchUp(this.#call);
    if (caughtUp !== undefined) await caughtUp;
    for await (const { requestUnion } of this.#call.requests) {
      if (this.#isEnded) return;
      if (requestUnion?.case === 'createRequest') this.#create(requestUnion.value);
      if (requestUnion?.case === 'cancelRequest') this.#cancel(requestUnion.value.watchId);
      if (requestUnion?.case === 'progressRequest') this.#respondToProgressRequest();
      if (!this.hasRoom) await new Promise<void>((resolve) => (this.#resumeReading = resolve));
    }
  }

  // --- Client requests. ---

  #create(request: pb.WatchCreateRequest): void {
    const { admission, auth, store } = this.#context;
    const revision = store.watches.revision;
    const key = request.key.length === 0 ? Uint8Array.of(0) : request.key;
    const range = keyRange(key, request.rangeEnd);
    const reject = (cancelReason: string): void => {
      this.#send({ header: header(this.#context, revision), watchId: NO_WATCHER, created: true, canceled: true, cancelReason });
    };
    if (request.startRevision < 0) return reject('etcdserver: mvcc: required revision has been compacted');
    const authorized = key === request.key ? request : { ...request, key };
    const denied = this.#denialReason(authorized);
    if (denied !== undefined) return reject(denied);
    if (isEmptyRange(range)) return reject('mvcc: watcher range is empty');
    if (request.watchId !== 0 && this.#watches.has(request.watchId)) return reject('mvcc: duplicate watch ID provided on the WatchStream');
    const slot = this.#service.limiter.take(userOf(this.#context, this.#call));
    if (slot instanceof ApiError) return reject(reasonOf(slot));
    const id = request.watchId !== 0 ? request.watchId : this.#freeId();
    const options: WatchOptions = {
      range,
      startRevision: request.startRevision,
      prevKv: request.prevKv,
      noPut: request.filters.includes(pb.FilterType.NOPUT),
      noDelete: request.filters.includes(pb.FilterType.NODELETE),
    };
    this.flow = admission.flowOf(this.#call);
    this.#tracked ??= auth.revocations.track(this.#call, {
      check: (principal) => this.#cancelForbidden(principal),
      onRevoked: (error) => this.end(error),
    });
    const watcher = store.watches.create(options, this, id);
    this.#watches.set(id, { watcher, slot, request: authorized, createdRevision: revision, lastDeliveryRevision: watcher.givenAt });
    if (request.progressNotify) this.#startProgress();
    this.#send({ header: header(this.#context, revision), watchId: id, created: true });
  }

  /** Returns why the client may not watch the range, or undefined if it may. */
  #denialReason(request: pb.WatchCreateRequest): string | undefined {
    try {
      authorize(this.#context, watchRows.watch, { requestUnion: { case: 'createRequest', value: request } }, this.#call);
      return undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#context.audit?.denied(this.#call, request, error);
      return reasonOf(error);
    }
  }

  #forget(id: number): void {
    this.#watches.get(id)?.slot[Symbol.dispose]();
    this.#watches.delete(id);
  }

  #freeId(): number {
    while (this.#watches.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(id: number): void {
    const watch = this.#watches.get(id);
    if (!watch) return; // An unknown ID gets no response, as in etcd.
    this.#context.store.watches.remove(watch.watcher);
    this.#forget(id);
    this.#send({ header: header(this.#context, this.#context.store.watches.revision), watchId: id, canceled: true });
  }

  /**
   * Sends one response for the whole stream if all of its watchers have caught up. Otherwise it sends nothing, and the
   * client retries.
   */
  #respondToProgressRequest(): void {
    const { watches } = this.#context.store;
    if (this.#watches.size === 0) return;
    for (const { watcher } of this.#watches.values()) if (!watches.isCurrent(watcher)) return;
    this.#send({ header: header(this.#context, watches.revision), watchId: NO_WATCHER });
  }

  // --- Periodic progress notifications. ---

  #startProgress(): void {
    if (this.#progressTimer) return;
    const { env, config } = this.#context;
    // Jitter keeps the streams from all firing at the same time.
    const periodMs = config.watchProgressNotifyMs ?? serverDefaults.watchProgressNotifyMs;
    const jitterMs = env.random.below(Math.max(1, Math.floor(periodMs / 10)));
    this.#progressTimer = env.timers.every(periodMs + jitterMs, () => this.#notifyProgress());
  }

  #notifyProgress(): void {
    const { watches } = this.#context.store;
    for (const [watchId, watch] of this.#watches) {
      const { watcher, request, lastDeliveryRevision } = watch;
      if (!request.progressNotify) continue;
      watch.lastDeliveryRevision = watcher.givenAt;
      if (watch.lastDeliveryRevision === lastDeliveryRevision && watches.isCurrent(watcher) && this.hasRoom)
        this.#send({ header: header(this.#context, watches.revision), watchId });
    }
  }

  // --- WatchSink: called by the watch hub. ---

  get hasRoom(): boolean {
    return !this.#isBlocked || this.#queuedBytes + this.#output.pendingBytes < this.#maxQueuedBytes;
  }

  park(watcher: Watcher): void {
    this.#parked.push(watcher);
  }

  events(ids: readonly number[], maxWatchers: number, batch: EventBatch, revision: number): number {
    if (this.#output.pendingBytes === 0) this.#service.scheduleFlush(this);
    const header = this.#service.header(revision);
    const offered = Math.min(maxWatchers, ids.length);
    const { parts } = batch;
    const isMultipart = parts.length > 0;
    const isLarge = isMultipart || batch.encoded.length >= this.#fragmentBytes;
    let accepted = 0;
    while (accepted < offered && this.hasRoom) {
      const id = ids[accepted] as number;
      if (isLarge && this.#watches.get(id)?.request.fragment === true) {
        this.#addFragments(id, header, isMultipart ? parts : [batch]);
        accepted++;
      } else if (isMultipart) {
        this.#output.addLarge(
          responsePrefix(header, id, false),
          parts.map(({ encoded }) => encoded),
        );
        accepted++;
      } else accepted = this.#output.addCopies({ before: header, after: batch.encoded }, ids, accepted, isLarge ? accepted + 1 : offered);
    }
    this.#service.sentEvents += accepted * batch.events.length;
    return accepted;
  }

  #addFragments(watchId: number, header: Uint8Array, parts: readonly EventBatch[]): void {
    const fragments = parts.flatMap((part) =>
      part.encoded.length < this.#fragmentBytes ? part : fragmentsOf(part.events, this.#fragmentBytes),
    );
    for (const [i, { encoded }] of fragments.entries()) {
      const isFragment = i < fragments.length - 1;
      this.#output.addLarge(responsePrefix(header, watchId, isFragment), [encoded]);
    }
  }

  compacted({ tag }: Watcher, compactRevision: number): void {
    this.#forget(tag);
    // As in etcd, the header has revision 0 and there is no cancel reason.
    this.#send({ header: header(this.#context, 0), watchId: tag, canceled: true, compactRevision });
  }

  tooLarge({ tag }: Watcher, revision: number): void {
    this.#forget(tag);
    const cancelReason = `the events of revision ${revision} are too large to be sent: watch from revision ${revision + 1}, watch fewer keys, or omit prev_kv`;
    this.#send({ header: header(this.#context, this.#context.store.watches.revision), watchId: tag, canceled: true, cancelReason });
  }

  // --- Output. ---

  #send(fields: Partial<pb.WatchResponse>): void {
    this.#output.add(pb.WatchResponse.create(fields));
    this.#flushNow();
  }

  /** Sends the pending responses. While the connection is blocked, they accumulate instead. */
  flush(): void {
    if (!this.#isBlocked) this.#output.flush();
  }

  /** Flushes outside a round of deliveries, when no other stream will share the encoded responses. */
  #flushNow(): void {
    this.flush();
    this.#service.copies.clear();
  }

  #emit(messages: Encoded): void {
    if (!this.#isBlocked) {
      if (!this.#call.send(messages)) this.#waitUntilWritable();
      return;
    }
    this.#queue.push(messages);
    this.#queuedBytes += messages.bytes.length;
  }

  #waitUntilWritable(): void {
    this.#isBlocked = true;
    this.#call.writable().then(
      () => this.#drain(),
      () => undefined, // The call has ended.
    );
  }

  #drain(): void {
    if (this.#isEnded) return;
    this.#isBlocked = false;
    let sent = 0;
    for (; sent < this.#queue.length && !this.#isBlocked; sent++) {
      const messages = this.#queue[sent] as Encoded;
      this.#queuedBytes -= messages.bytes.length;
      if (!this.#call.send(messages)) this.#waitUntilWritable();
    }
    this.#queue = this.#queue.slice(sent);
    this.#flushNow();
    if (!this.hasRoom) return;
    this.#context.store.watches.resume(this.#parked.splice(0));
    this.#resumeReading();
  }
}

/** Encodes all fields of a watcher's response except its events. `fragment` is true if more fragments follow. */
function responsePrefix(header: Uint8Array, watchId: number, fragment: boolean): Uint8Array {
  return concatBytes([header, pb.WatchResponse.encode(pb.WatchResponse.create({ watchId, fragment }))]);
}

/**
 * Splits events into batches below `limit` bytes. Every batch has at least one event, even if that exceeds the limit.
 */
function fragmentsOf(events: readonly mvccpb.Event[], limit: number): readonly EventBatch[] {
  const fragments: EventBatch[] = [];
  let fragment: mvccpb.Event[] = [];
  let bytes = 0;
  for (const event of events) {
    const size = eventBytes(event);
    if (fragment.length > 0 && bytes + size >= limit) {
      fragments.push(new EventBatch(fragment));
      fragment = [];
      bytes = 0;
    }
    fragment.push(event);
    bytes += size;
  }
  fragments.push(new EventBatch(fragment));
  return fragments;
}
