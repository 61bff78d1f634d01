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
// Backpressure. A slow client must neither exhaust memory nor lose events. When a stream's output has no room
// (`watch-output.ts`), the hub parks its watchers, and they catch up from the history once it
// has. A watcher whose next revision has been compacted by then is canceled, and the client must read the keys
// again.
//
// A watch is served from the local store, so it can lag behind the leader. Permissions are checked when a watcher is
// created, and again when those of its user change (`api/auth/revocations.ts`).
import { EMPTY, Histogram, exponentialBounds } from '@distrokv/base';
import { TimeSlice, type Timer } from '@distrokv/env';
import { type Encoded, GrpcError, type ServerStream, SharedCopies } from '@distrokv/grpc';
import {
  ApiError,
  type EventBatch,
  MAX_RANGE_BYTES,
  type Steps,
  type StreamableRevision,
  type WatchSink,
  type Watcher,
  isEmptyRange,
  keyRange,
} from '@distrokv/mvcc';
import { etcdserverpb as pb, etcdMessage, REFUSAL_MARKERS } from '@distrokv/proto';
import type { Principal } from '../../auth/principal.ts';
import type { TrackedCall } from '../../auth/revocations.ts';
import { serverDefaults } from '../../../common/config/config.ts';
import { NIL_UUID } from '../../../consensus/peers/handshake.ts';
import { serverStopped, etcdError } from '../../../consensus/replica/errors.ts';
import { type ServiceContext, header, isReplaced } from '../context.ts';
import { SLICE_MS } from '../../../common/scheduling/time-slices.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';
import { watchRows } from '../../pipeline/methods.ts';
import { requiresLeader, wantsEpochs, wantsStoreId } from '../../../common/network/clients.ts';
import { authorize } from '../../pipeline/policy.ts';
import { Requests } from '../requests.ts';
import { StreamedRevision } from './streamed-revision.ts';
import { type SavedStream, type Watch, interruptedStreams, positionOf, resumedAt } from './saved-watches.ts';
import { ZERO_BYTE, fragmentsOf, reasonOf, requestOf, responsePrefix } from './watch-messages.ts';
import { WatchOutput } from './watch-output.ts';

/** The limit on the number of watches bounds shorter keys, so a brief shortage of memory never refuses an ordinary watch. */
const LONG_KEY_BYTES = 2048;

/** etcd's allowance beyond the maximum request size, above which a response is split into fragments. */
const FRAGMENT_OVERHEAD_BYTES = 512 << 10;
/** A larger batch of several events is sent to each watcher without a copy. */
const MAX_COPIED_BYTES = 1 << 20;
/** The gateway holds each fragment of a streamed revision several times over. */
const STREAMED_FRAGMENT_BYTES = 1 << 20;
/** The watch ID of a response that applies to all watchers of the stream, or to none. */
const NO_WATCHER = -1;
const STALLED = 'the client stopped reading a revision that has since been compacted: resume the watches';

type Call = ServerStream<pb.WatchRequest, pb.WatchResponse | Encoded>;

/** Serves all watch streams of a member, and holds the state that they share. */
export class WatchService {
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
  #isStopped = false;

  constructor(context: ServiceContext) {
    this.#context = context;
    context.store.watches.onWork(() => void this.#catchUpWatchers());
    context.store.watches.onDelivered(() => this.#flush());
    context.store.epochs.onAdded = () => {
      for (const stream of this.#streams) stream.sendEpochs();
    };
    context.replica.onReadinessChange((isReady) => {
      // The store now passes through states that the member has never served.
      if (!isReady) for (const stream of this.#streams) stream.interrupt();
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

  /** Fails or interrupts all streams, because the member is stopping. */
  stop(): void {
    this.#isStopped = true;
    for (const stream of this.#streams) {
      if (isReplaced(this.#context)) stream.interrupt();
      else stream.end(serverStopped());
    }
  }

  async #serve(call: Call): Promise<void> {
    // A client reopens its stream at once, which would keep the stop waiting for its whole grace period.
    if (this.#isStopped) throw serverStopped();
    const saved = interruptedStreams.take(call) ?? { requests: new Requests(call.requests), nextId: 0, watches: [] };
    const stream = new WatchStream(this.#context, call, this, saved);
    this.#streams.add(stream);
    using _movable = this.#context.redirector.trackStream(call, (error) => stream.move(error));
    try {
      await stream.run(saved.watches);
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
      for (let step = store.watches.step(); step !== false; step = store.watches.step()) {
        if (step !== true) await step;
        if (slice.isOver()) await slice.next();
      }
    } catch (error) {
      onFatal(error);
    } finally {
      this.#isCatchingUp = false;
    }
  }
}

/** One client's gRPC stream, with its watchers and its output queue. */
class WatchStream implements WatchSink {
  readonly #context: ServiceContext;
  readonly #call: Call;
  /** Indexed by watch ID, which is also the watcher's tag. */
  readonly #watches = new Map<number, Watcher>();
  /** The IDs of the watchers that accept fragments. */
  readonly #fragmented = new Set<number>();
  /** Releases the memory of each watch of a tenant that has long keys. */
  readonly #releases = new Map<number, () => void>();
  /** For each watcher that wants progress notifications, its `givenAt` at the last timer. If that stays, it is idle. */
  readonly #notified = new Map<number, number>();
  readonly #requiresLeader: boolean;
  readonly #ended: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #requests: Requests<pb.WatchRequest>;
  #nextId: number;
  readonly #service: WatchService;
  readonly #output: WatchOutput;
  /** A batch of at least this size is sent in fragments to the watchers that requested them. */
  readonly #fragmentBytes: number;
  /** The watchers that backpressure has blocked. */
  #parked: Watcher[] = [];
  #resumeReading: () => void = () => {};
  #progressTimer: Timer | undefined;
  /** Set from the first watcher on. */
  #tracked: TrackedCall | undefined;
  #isEnded = false;

  constructor(context: ServiceContext, call: Call, service: WatchService, { requests, nextId }: SavedStream) {
    this.#requests = requests;
    this.#nextId = nextId;
    this.#context = context;
    this.#service = service;
    const { admission, config, env } = context;
    const maxQueuedBytes = config.watchQueueBytes ?? serverDefaults.watchQueueBytes;
    const options = {
      call,
      timers: env.timers,
      unsent: admission.unsentEvents,
      copies: service.copies,
      maxQueuedBytes,
      onRoom: () => this.#onRoom(),
      run: <T>(steps: Steps<T>) => this.#runInSlices(steps),
      onStalled: () => this.end(new GrpcError('unavailable', STALLED, { isAnswer: true })),
    };
    this.#output = new WatchOutput(options, admission.senders.of(call));
    this.#call = call;
    this.#requiresLeader = requiresLeader(call);
    const { maxRequestBytes, watchFragmentBytes } = config;
    this.#fragmentBytes = watchFragmentBytes ?? maxRequestBytes + FRAGMENT_OVERHEAD_BYTES;
  }

  readonly #onAbort = (): void => this.end(etcdError('watch-canceled', { isAnswer: true }));

  async run(saved: SavedStream['watches']): Promise<void> {
    if (this.#call.signal.aborted) this.#onAbort();
    else this.#restore(saved);
    if (!this.#isEnded) this.#call.signal.addEventListener('abort', this.#onAbort);
    this.#readRequests().catch((error: unknown) => this.end(error));
    await this.#ended.promise;
  }

  end(error: unknown): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#call.signal.removeEventListener('abort', this.#onAbort);
    this.#progressTimer?.cancel();
    this.#tracked?.[Symbol.dispose]();
    for (const watcher of this.#watches.values()) this.#remove(watcher);
    this.#resumeReading();
    this.#output.close();
    this.#ended.reject(error);
  }

  /**
   * Ends the stream so that its client resumes it on another member. A watcher resumes after the last revision that it
   * was told of, so an idle one is first told how far it has got, if the history before that has been compacted.
   */
  move(error: GrpcError): void {
    const { state, watches } = this.#context.store;
    for (const [watchId, watcher] of this.#watches) {
      const toldRevision = watcher.givenAt > watcher.createdAt ? watcher.givenAt : watcher.startRevision || watcher.createdAt;
      if (toldRevision <= state.compactRevision && watches.isCurrent(watcher))
        this.#send({ header: header(this.#context, watches.revision), watchId });
    }
    this.end(error);
  }

  leaderLost(): void {
    if (this.#requiresLeader) this.end(this.#context.replica.outages.streamError());
  }

  /** Ends the stream here, so that it goes on once a member is ready. Its client notices nothing. */
  interrupt(): void {
    if (this.#isEnded) return;
    if (!this.#output.sendAll()) return this.end(serverStopped());
    const { revision } = this.#context.store.watches;
    const watches = [...this.#watches].map(([id, watcher]) => ({
      ...positionOf(watcher, revision),
      id,
      fragment: this.#fragmented.has(id),
      progressNotify: this.#notified.has(id),
    }));
    if (watches.length > 0) this.#tracked?.suspend();
    this.end(interruptedStreams.save(this.#call, { requests: this.#requests, nextId: this.#nextId, watches }));
  }

  /** The watchers are authorized again before the hub can give them anything. */
  #restore(saved: SavedStream['watches']): void {
    const { revision } = this.#context.store.watches;
    for (const watch of saved) {
      const cancelReason = this.#add(resumedAt(watch, revision));
      if (cancelReason !== undefined) this.#send({ header: header(this.#context, 0), watchId: watch.id, canceled: true, cancelReason });
    }
    if (saved.length > 0) this.#track();
    this.sendEpochs();
  }

  /** The client must know of an epoch before any response has one of its revisions. */
  sendEpochs(): void {
    if (this.#isEnded || this.#watches.size === 0 || !wantsEpochs(this.#call)) return;
    const { epochs, state } = this.#context.store;
    this.#send({ header: header(this.#context, state.revision), watchId: NO_WATCHER, epochs: { list: epochs.list } });
  }

  /**
   * Cancels the watchers that the user may no longer have. If that leaves none, it throws and so fails the stream
   * instead, because etcd's Go client reports the status of a stream but not the reason for a cancellation.
   */
  #cancelForbidden({ rights }: Principal): void {
    const forbidden = [...this.#watches.values()].filter((watcher) => !rights.reads(requestOf(watcher)));
    if (forbidden.length === 0) return;
    const error = new ApiError('permission-denied');
    if (forbidden.length === this.#watches.size) throw error;
    const { audit, store } = this.#context;
    const response = { header: header(this.#context, store.watches.revision), canceled: true, cancelReason: reasonOf(error) };
    for (const watcher of forbidden) {
      this.#remove(watcher);
      this.#output.fanOut.add(pb.WatchResponse.create({ ...response, watchId: watcher.tag }));
      audit?.denied(this.#call, requestOf(watcher), error);
    }
    this.#output.flushNow();
  }

  /**
   * Handles the client's requests. A client that half-closes the stream still receives events, so this does not end the
   * stream.
   */
  async #readRequests(): Promise<void> {
    const { auth, env } = this.#context;
    const slice = new TimeSlice(env, SLICE_MS);
    const caughtUp = auth.authenticator.catchUp(this.#call);
    if (caughtUp !== undefined) await caughtUp;
    while (!this.#isEnded) {
      const request = await this.#requests.peek();
      if (this.#isEnded || request === undefined) return;
      this.#requests.shift();
      const { requestUnion } = request;
      if (requestUnion?.case === 'createRequest') this.#create(requestUnion.value);
      if (requestUnion?.case === 'cancelRequest') this.#cancel(requestUnion.value.watchId);
      if (requestUnion?.case === 'progressRequest') this.#respondToProgressRequest();
      if (!this.hasRoom) {
        this.#output.waitForRoom();
        await new Promise<void>((resolve) => (this.#resumeReading = resolve));
      }
      if (slice.isOver()) await slice.next();
    }
  }

  // --- Client requests. ---

  #create(request: pb.WatchCreateRequest): void {
    const { admission, store } = this.#context;
    const revision = store.watches.revision;
    const key = request.key.length === 0 ? ZERO_BYTE : request.key;
    const range = keyRange(key, request.rangeEnd);
    const reject = (cancelReason: string): void => {
      this.#send({ header: header(this.#context, revision), watchId: NO_WATCHER, created: true, canceled: true, cancelReason });
    };
    if (request.startRevision < 0) return reject(etcdMessage('compacted'));
    const authorized = key === request.key ? request : { ...request, key };
    const denied = this.#denialReason(authorized);
    if (denied !== undefined) return reject(denied);
    if (isEmptyRange(range)) return reject('mvcc: watcher range is empty');
    if (request.watchId !== 0 && this.#watches.has(request.watchId)) return reject('mvcc: duplicate watch ID provided on the WatchStream');
    // A token may have been unknown when the stream began. All watches of a stream count toward one sender.
    if (this.#watches.size === 0) this.#output.sender = admission.senders.of(this.#call);
    const id = request.watchId !== 0 ? request.watchId : this.#freeId();
    const refusal = this.#add({
      id,
      range,
      startRevision: request.startRevision,
      prevKv: request.prevKv,
      noPut: request.filters.includes(pb.FilterType.NOPUT),
      noDelete: request.filters.includes(pb.FilterType.NODELETE),
      fragment: request.fragment,
      progressNotify: request.progressNotify,
    });
    if (refusal !== undefined) return reject(refusal);
    this.#track();
    const storeId = wantsStoreId(this.#call) ? (store.cluster.uuid ?? NIL_UUID) : EMPTY;
    const epochs = wantsEpochs(this.#call) ? { list: store.epochs.list } : undefined;
    this.#send({ header: header(this.#context, revision), watchId: id, created: true, storeId, epochs });
  }

  /** Returns the reason if a limit of the sender refuses the watch. */
  #add(watch: Watch): string | undefined {
    const { id, range } = watch;
    const release = this.#reserveKeys(range.from.length + (range.single ? 0 : (range.to?.length ?? 0)));
    if (release instanceof GrpcError) return reasonOf({ status: release.code, message: release.message });
    const refusal = this.#output.sender.addWatch();
    if (refusal !== undefined) {
      release?.();
      return reasonOf(refusal);
    }
    if (release !== undefined) this.#releases.set(id, release);
    const watcher = this.#context.store.watches.create(watch, this, id);
    this.#watches.set(id, watcher);
    if (watch.fragment) this.#fragmented.add(id);
    if (watch.progressNotify) this.#startProgress(watcher);
    return undefined;
  }

  #track(): void {
    this.#tracked ??= this.#context.auth.revocations.track(this.#call, {
      check: (principal) => this.#cancelForbidden(principal),
      onRevoked: (error) => this.end(error),
    });
  }

  /** Counts a tenant's long keys toward its calls. Returns the function that releases them, or the refusal. */
  #reserveKeys(keyBytes: number): (() => void) | GrpcError | undefined {
    const { sender } = this.#output;
    if (keyBytes < LONG_KEY_BYTES || !sender.isTenant) return undefined;
    try {
      // The store keeps them once as bytes, and once in a string that identifies the range.
      return sender.reserve(2 * keyBytes);
    } catch (error) {
      return error as GrpcError;
    }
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

  #remove(watcher: Watcher): void {
    this.#context.store.watches.remove(watcher);
    if (this.#watches.delete(watcher.tag)) this.#output.sender.removeWatch();
    this.#releases.get(watcher.tag)?.();
    this.#releases.delete(watcher.tag);
    this.#fragmented.delete(watcher.tag);
    this.#notified.delete(watcher.tag);
  }

  #freeId(): number {
    while (this.#watches.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(id: number): void {
    const watcher = this.#watches.get(id);
    if (!watcher) return; // An unknown ID gets no response, as in etcd.
    this.#remove(watcher);
    this.#send({ header: header(this.#context, this.#context.store.watches.revision), watchId: id, canceled: true });
  }

  /**
   * Sends one response for the whole stream if all of its watchers have caught up. Otherwise it sends nothing, and the
   * client retries.
   */
  #respondToProgressRequest(): void {
    const { watches } = this.#context.store;
    if (this.#watches.size === 0) return;
    for (const watcher of this.#watches.values()) if (!watches.isCurrent(watcher)) return;
    this.#send({ header: header(this.#context, watches.revision), watchId: NO_WATCHER });
  }

  // --- Periodic progress notifications. ---

  #startProgress({ tag, givenAt }: Watcher): void {
    this.#notified.set(tag, givenAt);
    if (this.#progressTimer) return;
    const { env, config } = this.#context;
    // Jitter keeps the streams from all firing at the same time.
    const periodMs = config.watchProgressNotifyMs ?? serverDefaults.watchProgressNotifyMs;
    const jitterMs = env.random.below(Math.max(1, Math.floor(periodMs / 10)));
    this.#progressTimer = env.timers.every(periodMs + jitterMs, () => this.#notifyProgress());
  }

  #notifyProgress(): void {
    const { watches } = this.#context.store;
    for (const [watchId, givenAt] of this.#notified) {
      const watcher = this.#watches.get(watchId);
      if (watcher === undefined) continue;
      this.#notified.set(watchId, watcher.givenAt);
      if (watcher.givenAt === givenAt && watches.isCurrent(watcher) && this.hasRoom)
        this.#send({ header: header(this.#context, watches.revision), watchId });
    }
  }

  // --- WatchSink: called by the watch hub. ---

  get hasRoom(): boolean {
    return this.#output.hasRoom;
  }

  get flow(): string {
    return this.#output.sender.flow;
  }

  get prefersSmallBatches(): boolean {
    return !this.#output.hasMemory;
  }

  park(watcher: Watcher): void {
    this.#parked.push(watcher);
    this.#output.waitForRoom();
  }

  #onRoom(): void {
    this.#context.store.watches.resume(this.#parked.splice(0));
    this.#resumeReading();
  }

  events(ids: readonly number[], maxWatchers: number, batch: EventBatch, revision: number): number {
    const { fanOut } = this.#output;
    if (fanOut.pendingBytes === 0) this.#service.scheduleFlush(this);
    const header = this.#service.header(revision);
    const offered = Math.min(maxWatchers, ids.length);
    const isLarge = batch.encoded.length >= this.#fragmentBytes;
    const isShared = batch.encoded.length > MAX_COPIED_BYTES && batch.events.length > 1;
    let accepted = 0;
    while (accepted < offered && this.#output.accepts(batch)) {
      const id = ids[accepted] as number;
      if (isLarge && this.#fragmented.has(id)) {
        this.#addFragments(id, header, batch);
        accepted++;
      } else if (isShared) {
        fanOut.addLarge(responsePrefix(header, id, false), [batch.encoded]);
        accepted++;
      } else accepted = fanOut.addCopies({ before: header, after: batch.encoded }, ids, accepted, isLarge ? accepted + 1 : offered);
    }
    this.#service.sentEvents += accepted * batch.events.length;
    return accepted;
  }

  stream(watcher: Watcher, events: StreamableRevision): void {
    const { tag } = watcher;
    const isFragmented = this.#fragmented.has(tag);
    // A caller in this process holds a whole message in the member's memory.
    const isStreamed = this.#call.isOnConnection === true || this.#call.sendParts !== undefined;
    const isTooLarge = isStreamed ? events.byteLength > MAX_RANGE_BYTES : events.isOverSizeLimit;
    if (isTooLarge && !isFragmented) {
      events.release();
      return this.tooLarge(watcher, events.revision);
    }
    const header = this.#service.header(events.revision);
    const fieldsOf = (isFragment: boolean): Uint8Array => responsePrefix(header, tag, isFragment);
    this.#service.sentEvents += events.eventCount;
    this.#output.stream(
      new StreamedRevision(events, isFragmented ? Math.min(this.#fragmentBytes, STREAMED_FRAGMENT_BYTES) : Infinity, fieldsOf),
    );
  }

  #runInSlices<T>(steps: Steps<T>): Promise<T> {
    const { admission, onFatal } = this.#context;
    const result = admission.runAsync(steps, this.#call);
    result.catch((error: unknown) => (error instanceof GrpcError ? this.end(error) : onFatal(error)));
    return result;
  }

  #addFragments(watchId: number, header: Uint8Array, { events }: EventBatch): void {
    const fragments = fragmentsOf(events, this.#fragmentBytes);
    for (const [i, { encoded }] of fragments.entries()) {
      const isFragment = i < fragments.length - 1;
      this.#output.fanOut.addLarge(responsePrefix(header, watchId, isFragment), [encoded]);
    }
  }

  compacted(watcher: Watcher, compactRevision: number): void {
    this.#remove(watcher);
    // As in etcd, the header has revision 0 and there is no cancel reason.
    this.#send({ header: header(this.#context, 0), watchId: watcher.tag, canceled: true, compactRevision });
  }

  tooLarge(watcher: Watcher, revision: number): void {
    this.#remove(watcher);
    const cancelReason = `the events of revision ${revision} are ${REFUSAL_MARKERS['too-large']} to be sent: watch from revision ${revision + 1}, watch fewer keys, or omit prev_kv`;
    this.#send({ header: header(this.#context, this.#context.store.watches.revision), watchId: watcher.tag, canceled: true, cancelReason });
  }

  // --- Output. ---

  #send(fields: Partial<pb.WatchResponse>): void {
    this.#output.fanOut.add(pb.WatchResponse.create(fields));
    this.#output.flushNow();
  }

  flush(): void {
    this.#output.flush();
  }
}
