// The read interface of the store: ranges, transactions that turn out to be read-only, and the store hash. Reads see
// only applied revisions; making them linearizable is the server's job.
//
// A read runs in steps, and commands may be applied between them. The read still sees the revision that was current
// when it was created, even across a history compaction (see retention.ts). It first waits for
// any large delete that is still under way in its keys (apply/deletions.ts).
import { EMPTY, type Revision, revision } from '@distrokv/base';
import { type Keyspace, LsmError } from '@distrokv/lsm';
import { type keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { ResponseSizeLimit } from '../response-size-limit.ts';
import { ApiError } from '../api-errors.ts';
import { StoreError } from '../errors.ts';
import type { Deletions } from '../apply/deletions.ts';
import type { Span } from '../auth/allowed-keys.ts';
import { type CompareContext, scanCompares } from '../compare.ts';
import type { GroupIndexes } from '../job-groups/group-indexes.ts';
import { keyRange } from '../key-range.ts';
import { rangesOfTxn } from '../txn-parts.ts';
import { type StoreHash, hashStore } from '../hash/store-hash.ts';
import type { Change, History, Scan } from '../storage/history.ts';
import type { StoreCounts } from '../store-counts.ts';
import { countKeys, hasFewKeys } from './range-cost.ts';
import { RangeSummaries } from './range-summaries.ts';
import { SegmentCounts } from './segment-counts.ts';
import {
  ADMISSION_CHECK_BYTES,
  type ChunkOptions,
  type RangeCaches,
  type RangeChunks,
  type RangeHints,
  type RangeResult,
  type RoomCheck,
  type ValueMemory,
  checkRoom,
  rangeChunks,
  rangeSteps,
  readRange,
} from './range.ts';
import { type PeekedRange, type ShortRange, peekRange } from './peek-range.ts';
import { type UsageByFolder, type UsageQuery, usageSteps } from './prefix-usage.ts';
import { RecordHead } from '../storage/record.ts';
import type { Retention } from './retention.ts';
import type { SkippedRevisions } from '../storage/skipped-revisions.ts';
import type { StoreState } from '../storage/state.ts';
import { type Steps, type Work, after, afterWait, isSteps } from '../steps.ts';
import { type TxnPath, choosePath, forEachOp, onlyReads, revisionHeader, runPath } from '../txn.ts';
import { Gaps } from './gaps.ts';
import type { Turnover } from './turnover.ts';
import type { UnleasedRanges } from './unleased-ranges.ts';
import { MAX_PACKED_BYTES, type PackedValues, packValues } from './values.ts';

export type Peeked = Readonly<PeekedValue> | 'absent';

/**
 * A borrowed view of a value: `bytes[start, end)` in the store's memory. All fields are valid only until the next call
 * into the store.
 */
class PeekedValue {
  bytes: Uint8Array = EMPTY;
  start = 0;
  end = 0;
  modRevision = 0;
  createRevision = 0;
  version = 0;
  /** The current revision of the store. */
  revision = 0;
  /** The lease of the key, or 0. */
  lease = 0n;
}

export interface ReadsOptions {
  readonly kv: Keyspace;
  readonly history: History;
  readonly turnover: Turnover;
  readonly unleased: UnleasedRanges;
  readonly jobGroups: GroupIndexes;
  readonly retention: Retention;
  readonly deletions: Deletions;
  /** The store's live state object. */
  readonly state: StoreState;
  readonly skipped: SkippedRevisions;
  readonly counts: StoreCounts;
  /** Returns the revision of the last fully applied log entry. The history of an entry in progress is incomplete. */
  readonly committedRevision: () => number;
  /** Throws `ApiError` if an alarm would reject the transaction when it is applied. */
  readonly checkTxn: (request: pb.TxnRequest) => void;
  /** See `CommandWrites.headOf`. */
  readonly headOf: (key: Uint8Array) => RecordHead | undefined;
  /** Throws `ApiError` if an alarm forbids puts. */
  readonly checkSpace: () => void;
  /** The response size limit, in bytes. */
  readonly answerBytes: number;
}

export interface TwoPassRange {
  readonly first: RangeChunks;
  readonly second: RangeChunks;
  readonly toResponse: (result: RangeResult) => pb.RangeResponse;
  /** Releases the iterators of both passes. */
  readonly close: () => void;
}

type Bounds = Pick<StoreState, 'revision' | 'compactRevision'>;

export class Reads {
  readonly #options: ReadsOptions;
  readonly #kv: Keyspace;
  readonly #retention: Retention;
  readonly #deletions: Deletions;
  readonly #state: StoreState;
  readonly #caches: RangeCaches;

  constructor(options: ReadsOptions) {
    const { turnover } = options;
    this.#options = options;
    this.#kv = options.kv;
    this.#retention = options.retention;
    this.#deletions = options.deletions;
    this.#state = options.state;
    this.#caches = { summaries: new RangeSummaries(turnover), segments: new SegmentCounts(turnover), gaps: new Gaps(turnover) };
  }

  /** @internal */
  get caches(): RangeCaches {
    return this.#caches;
  }

  /**
   * Throws `ApiError` if revision `requested` is compacted, skipped or in the future. Zero or less means the latest revision.
   */
  checkRevision(requested: number, state: Bounds = this.#state): void {
    if (requested > state.revision) throw new ApiError('future-revision');
    if (requested <= 0) return;
    if (requested < state.compactRevision || this.#options.skipped.resumedAt(requested) > requested) throw new ApiError('compacted');
  }

  /** Looks up the key `key[0, keyEnd)` in memory. Returns undefined if that takes a regular read. */
  peek(key: Uint8Array, keyEnd: number): Peeked | undefined {
    try {
      return this.#peek(key, keyEnd);
    } catch (error) {
      return leaveToRegularRead(error);
    }
  }

  #peek(key: Uint8Array, keyEnd: number): Peeked | undefined {
    if (this.#deletions.pending.length > 0 && this.#deletions.covers(key.subarray(0, keyEnd))) return undefined;
    const found = this.#kv.peek(key, this.#state.revision, keyEnd);
    if (found === 'unread') return undefined;
    this.#options.counts.ranges++;
    if (found === undefined) return 'absent';
    // An object that was kept for reuse would keep a memtable's buffer alive in an idle store.
    const peeked = new PeekedValue();
    peeked.bytes = found.bytes;
    peeked.start = head.read(found.bytes, found.start, found.end);
    peeked.end = found.end;
    peeked.lease = head.lease;
    peeked.createRevision = head.createRevision;
    peeked.version = head.version;
    peeked.modRevision = found.version;
    peeked.revision = this.#state.revision;
    return peeked;
  }

  /** Reads a short range in one step. Returns undefined if that takes a regular read (peek-range.ts). */
  peekRange(range: ShortRange): PeekedRange | undefined {
    if (this.#deletions.pending.length > 0) return undefined;
    try {
      const peeked = peekRange(this.#kv, range, this.#state.revision);
      if (peeked !== undefined) this.#options.counts.ranges++;
      return peeked;
    } catch (error) {
      return leaveToRegularRead(error);
    }
  }

  /** Returns the size of a key's latest record, or 0 if there is none or finding it would take a disk read. */
  peekSize(key: Uint8Array): number {
    const found = this.#kv.prefixes.peek(key);
    return found === undefined || found === 'unread' ? 0 : found.valueLength;
  }

  /** Estimates how many keys these deletes or compares would visit now. See `countKeys`. */
  countKeys(parts: readonly (pb.Compare | pb.DeleteRangeRequest)[]): number {
    const ranges = parts.map((part) => ({ ...part, withValues: 'prevKv' in part ? part.prevKv : part.target === pb.CompareTarget.VALUE }));
    return countKeys(this.#kv, ranges, this.#state.revision, this.#caches.gaps);
  }

  /** Returns whether a range has so few keys and bytes that it costs no more than a get of a large value. See `hasFewKeys`. */
  *isShort({ key, rangeEnd, revision: requested }: pb.RangeRequest): Steps<boolean> {
    this.checkRevision(requested);
    using _ = this.#retention.hold();
    const at = requested > 0 ? revision(requested) : this.#state.revision;
    return yield* hasFewKeys(this.#kv, keyRange(key, rangeEnd), at, this.#caches.gaps);
  }

  /** Returns a size limit for one response. */
  newSizeLimit(): ResponseSizeLimit {
    return new ResponseSizeLimit(this.#options.answerBytes);
  }

  /**
   * Starts a range read that is pinned to the revision at the time of the call. Run `steps`, then pass their result to
   * `toResponse`.
   */
  rangeSteps(
    request: pb.RangeRequest,
    hasRoom?: RoomCheck,
    valueMemory?: ValueMemory,
    hints: RangeHints = {},
  ): {
    readonly steps: Steps<RangeResult>;
    readonly toResponse: (result: RangeResult) => pb.RangeResponse;
  } {
    this.checkRevision(request.revision);
    this.#options.counts.ranges++;
    const at = request.revision > 0 ? revision(request.revision) : this.#state.revision;
    const { summaries, segments, gaps } = this.#caches;
    const options = { at, summaries, segments, gaps, nonBlocking: true, sizeLimit: this.newSizeLimit(), hasRoom, valueMemory, hints };
    const group = hints.skipsCount === true ? hints.jobGroup : undefined;
    const read = group === undefined ? rangeSteps(this.#kv, request, options) : this.#options.jobGroups.search(request, group, options);
    const steps = this.#pin(read, this.waitForRange(request, at));
    // The header carries the revision that was current at the call, whichever revision was read. With a later one, a
    // client that starts a watch from the header's revision would miss the changes in between.
    const headerRevision = this.#state.revision;
    return { steps, toResponse: (result) => responseOf(headerRevision, result) };
  }

  /**
   * Like `rangeSteps`, but yields the keys in chunks of at most `maxBytes` and returns the last chunk. The request must
   * satisfy `isInKeyOrder`. Run the first step immediately, because it pins the revision.
   */
  rangeChunks(
    request: pb.RangeRequest,
    maxBytes: number,
    valueMemory?: ValueMemory,
  ): { readonly chunks: RangeChunks; readonly toResponse: (result: RangeResult) => pb.RangeResponse } {
    this.checkRevision(request.revision);
    this.#options.counts.ranges++;
    const headerRevision = this.#state.revision;
    const at = request.revision > 0 ? revision(request.revision) : headerRevision;
    return {
      chunks: this.#chunks(request, at, maxBytes, { valueMemory }),
      toResponse: (result) => responseOf(headerRevision, result),
    };
  }

  /**
   * Like `rangeChunks`, but returns two passes over the same keys, unaffected by later writes and compactions. It is
   * the fallback for a `rangeSteps` read that was abandoned, so it does not count as another range. Only the first pass
   * uses `measure`.
   */
  rangeTwice(request: pb.RangeRequest, maxBytes: number, { measure, valueMemory }: ChunkOptions = {}): TwoPassRange {
    this.checkRevision(request.revision);
    const headerRevision = this.#state.revision;
    const at = request.revision > 0 ? revision(request.revision) : headerRevision;
    const passes = [{ measure }, { valueMemory }].map((options) => this.#chunks(request, at, maxBytes, options));
    const close = (): void => passes.forEach((chunks) => chunks.return(undefined as never));
    // The first step only opens the iterator, which pins the current state of the store.
    for (const chunks of passes) chunks.next();
    const [first, second] = passes as [RangeChunks, RangeChunks];
    return { first, second, toResponse: (last) => responseOf(headerRevision, last), close };
  }

  #chunks(request: pb.RangeRequest, at: Revision, maxBytes: number, options: ChunkOptions): RangeChunks {
    const chunks = rangeChunks(this.#kv, request, at, maxBytes, this.#caches, options);
    const wait = this.waitForRange(request, at);
    return wait === undefined ? chunks : chunksAfter(wait, this.#retention, chunks);
  }

  /** Returns what a read of the range would wait for, if its keys are being deleted. */
  waitForRange(
    { key, rangeEnd, revision: requested }: pb.RangeRequest,
    now: Revision = this.#state.revision,
  ): Promise<unknown> | undefined {
    const at = requested > 0 ? requested : now;
    return this.#deletions.pending.length === 0 ? undefined : this.#deletions.waitFor([keyRange(key, rangeEnd)], at);
  }

  /** Like `waitForRange`, for every key that a transaction names. */
  waitForTxn(request: pb.TxnRequest): Promise<unknown> | undefined {
    return this.#deletions.pending.length === 0 ? undefined : this.#deletions.waitFor(rangesOfTxn(request), this.#state.revision);
  }

  /** Like `waitForRange`, for the keys of `values`. */
  waitForKeys({ keys, revision: requested }: keyspb.ValuesRequest): Promise<unknown> | undefined {
    if (this.#deletions.pending.length === 0) return undefined;
    const ranges = keys.map((key) => keyRange(key, EMPTY));
    return this.#deletions.waitFor(ranges, requested > 0 ? requested : this.#state.revision);
  }

  /** Starts a read of single keys that is pinned to the revision at the time of the call. Each key counts as a range. */
  values(request: keyspb.ValuesRequest, hasRoom?: RoomCheck): Steps<PackedValues> {
    this.checkRevision(request.revision);
    this.#options.counts.ranges += request.keys.length;
    const at = request.revision > 0 ? revision(request.revision) : this.#state.revision;
    const maxBytes = Math.min(MAX_PACKED_BYTES, this.#options.answerBytes);
    return this.#pin(packValues(this.#kv, request.keys, at, maxBytes, hasRoom), this.waitForKeys(request));
  }

  /** `steps` must not have started. */
  #pin<T>(steps: Steps<T>, wait: Promise<unknown> | undefined): Steps<T> {
    return this.#retention.pin(afterWait(wait, () => steps) as Steps<T>);
  }

  /** Runs a custom scan of `spans` that is pinned to revision `requested`, or to the latest revision for 0. */
  walk<T>(
    requested: number,
    steps: (kv: Keyspace, at: Revision, gaps: Gaps) => Steps<T>,
    spans: readonly Span[] = [ALL_KEYS],
  ): { readonly revision: Revision; readonly steps: Steps<T> } {
    this.checkRevision(requested);
    this.#options.counts.ranges++;
    const now = this.#state.revision;
    const at = requested > 0 ? revision(requested) : now;
    return { revision: now, steps: this.#pin(steps(this.#kv, at, this.#caches.gaps), this.#deletions.waitFor(spans, at)) };
  }

  /** Measures the folders under a prefix at the revision at the time of the call. */
  usage(query: UsageQuery): Steps<UsageByFolder> {
    const window = { from: Math.max(0, this.#state.compactRevision), to: this.#state.revision };
    return this.#pin(usageSteps(this.#kv, window, query), this.#deletions.waitFor(query.spans, window.to));
  }

  /**
   * Hashes the store at revision `requested`, or at the latest revision for 0. Members with the same state return the
   * same hash. With `'history'`, the hash covers every readable version. With `'keys'`, it covers only the keys at that
   * revision, so history compaction does not change it. The computation restarts if a compaction is applied meanwhile.
   */
  *hash(requested: number, of: 'history' | 'keys' = 'history'): Steps<StoreHash> {
    for (;;) {
      const { compactRevision } = this.#state;
      // The history of a log entry that is still being applied is incomplete.
      const now = this.#options.committedRevision();
      if (requested > now) throw new ApiError('future-revision');
      this.checkRevision(requested);
      const hashRevision = requested > 0 ? requested : now;
      const wait = this.#deletions.waitFor([ALL_KEYS], hashRevision);
      if (wait !== undefined) yield wait;
      if (this.#state.compactRevision !== compactRevision) continue;
      try {
        const from = of === 'keys' ? hashRevision : compactRevision;
        const hash = yield* hashStore(this.#kv, this.#options.history, { from, to: hashRevision });
        if (this.#state.compactRevision === compactRevision) return { hash, compactRevision, hashRevision };
      } catch (error) {
        if (!isCompactedError(error)) throw error;
      }
    }
  }

  /** Runs a transaction that satisfies `isReadOnlyTxn`. All of its reads see the revision at the time of the call. */
  readOnlyTxn(request: pb.TxnRequest, hasRoom?: RoomCheck): Steps<pb.TxnResponse> {
    return this.#asOfNow(request, (now) => after(this.#pathOf(request, now.revision), (path) => this.#readPath(path, now, hasRoom)));
  }

  /**
   * Predicts whether the transaction's compares, evaluated on the current state, select only reads. Returns false if
   * finding out would take more than one step of CPU work. Returns a promise if it takes a disk read, which also warms
   * the cache so that the transaction can later be applied without waiting.
   */
  wouldOnlyRead(request: pb.TxnRequest): boolean | Promise<boolean> {
    if (this.waitForTxn(request) !== undefined) return false;
    const path = this.pathToApply(request, NON_BLOCKING);
    if (!isSteps(path)) return onlyReads(path);
    const first = path.next();
    if (first.done === true) return onlyReads(first.value);
    if (first.value !== undefined) return this.#wouldOnlyRead(path, first.value);
    path.return(undefined as never); // Closes any open iterator.
    return false;
  }

  /** Continues `wouldOnlyRead` after its first step has yielded a promise. */
  async #wouldOnlyRead(steps: Steps<TxnPath>, wait: Promise<unknown>): Promise<boolean> {
    try {
      for (let next: Promise<unknown> | undefined = wait; next !== undefined;) {
        await next;
        const step = steps.next();
        if (step.done === true) return onlyReads(step.value);
        next = step.value;
      }
    } catch (error) {
      if (!isCompactedError(error)) throw error;
    } finally {
      steps.return(undefined as never);
    }
    return false;
  }

  /**
   * Runs any transaction like `readOnlyTxn` if its compares select only reads. Otherwise returns undefined, and the
   * transaction must go through the log.
   */
  txnIfItOnlyReads(request: pb.TxnRequest, hasRoom?: RoomCheck): Steps<pb.TxnResponse | undefined> {
    this.#options.checkTxn(request);
    return this.#asOfNow(request, (now) =>
      after(this.#pathOf(request, now.revision), (path) => (onlyReads(path) ? this.#readPath(path, now, hasRoom) : undefined)),
    );
  }

  /**
   * Like `txnIfItOnlyReads`, for a compare-and-swap whose compare has just evaluated to false. `readsElse` is whether its failure
   * branch reads the key.
   */
  failedTxn(key: Uint8Array, readsElse: boolean): Work<pb.TxnResponse> {
    this.#options.checkSpace();
    const at = this.#state.revision;
    if (!readsElse) return { header: revisionHeader(at), succeeded: false, responses: [] };
    const work = after(this.#rangeResponse(pb.RangeRequest.create({ key }), at, NON_BLOCKING, this.newSizeLimit()), failedTxnResponse);
    return isSteps(work) ? this.#retention.pin(work) : work;
  }

  /**
   * The caller has checked permissions against this very state, so the read must not see a later one, however late its
   * first step runs.
   */
  #asOfNow<T>(request: pb.TxnRequest, read: (now: Bounds) => Work<T>): Steps<T> {
    const { revision: at, compactRevision } = this.#state;
    return this.#pin(inSteps(read, { revision: at, compactRevision }), this.waitForTxn(request));
  }

  /** Scans the ranges of a transaction's compares, so that applying it need not (compare.ts). */
  scanCompares(request: pb.TxnRequest): Steps<pb.TxnRequest> {
    return this.#asOfNow(request, (now) => scanCompares(this.#comparing(now.revision), request));
  }

  #comparing(at: Revision): CompareContext {
    return { kv: this.#kv, at, nonBlocking: NON_BLOCKING, gaps: this.#caches.gaps, unleased: this.#options.unleased };
  }

  #pathOf(request: pb.TxnRequest, at: Revision): Work<TxnPath> {
    return choosePath(this.#comparing(at), request);
  }

  #readPath(path: TxnPath, now: Bounds, hasRoom: RoomCheck | undefined): Work<pb.TxnResponse> {
    const at = now.revision;
    forEachOp(path, (op) => {
      if (op.case === 'requestRange') this.checkRevision(op.value.revision, now);
    });
    const sizeLimit = this.newSizeLimit();
    const responses = runPath(path, {
      range: (range) => afterWait(waitForRoom(hasRoom, sizeLimit), () => this.#rangeResponse(range, at, NON_BLOCKING, sizeLimit, hasRoom)),
      put: rejectWrite,
      deleteRange: rejectWrite,
    });
    return after(responses, (all) => ({ header: revisionHeader(at), succeeded: path.succeeded, responses: all }));
  }

  /**
   * Reads a range for a transaction that is being applied, including the transaction's earlier writes. No other command
   * may be applied meanwhile.
   */
  rangeToApply(
    request: pb.RangeRequest,
    headerRevision: Revision,
    nonBlocking: boolean,
    sizeLimit: ResponseSizeLimit,
  ): Work<pb.RangeResponse> {
    return this.#rangeResponse(request, headerRevision, nonBlocking, sizeLimit);
  }

  /** Evaluates the compares of a transaction that is about to be applied. */
  pathToApply(request: pb.TxnRequest, nonBlocking: boolean): Work<TxnPath> {
    const [{ headOf }, { gaps }] = [this.#options, this.#caches];
    return choosePath({ kv: this.#kv, at: this.#state.revision, nonBlocking, headOf, gaps, changesSince: this.#changesSince }, request);
  }

  readonly #changesSince = (since: number, nonBlocking: boolean): Scan<Change> | undefined => {
    const { history } = this.#options;
    if (since < this.#state.compactRevision || since > this.#state.revision) return undefined;
    history.endEntry(); // Makes the changes of the current log entry readable.
    return history.between(since + 1, this.#state.revision, nonBlocking);
  };

  /** Like `rangeToApply`, once the command has ended. The caller must have kept revision `at` readable. */
  *rangeAfterCommand(request: pb.RangeRequest, at: Revision, sizeLimit: ResponseSizeLimit, hasRoom?: RoomCheck): Steps<pb.RangeResponse> {
    yield this.waitForRange(request, at);
    const room = waitForRoom(hasRoom, sizeLimit);
    if (room !== undefined) yield room;
    const work = this.#rangeResponse(request, at, NON_BLOCKING, sizeLimit, hasRoom);
    return isSteps(work) ? yield* work : work;
  }

  #rangeResponse(
    request: pb.RangeRequest,
    headerRevision: Revision,
    nonBlocking: boolean,
    sizeLimit: ResponseSizeLimit,
    hasRoom?: RoomCheck,
  ): Work<pb.RangeResponse> {
    this.#options.counts.ranges++;
    const at = request.revision > 0 ? revision(request.revision) : headerRevision;
    const { summaries, segments, gaps } = this.#caches;
    const result = readRange(this.#kv, request, { at, nonBlocking, sizeLimit, hasRoom, summaries, segments, gaps });
    return after(result, (found) => responseOf(headerRevision, found));
  }
}

const NON_BLOCKING = true;
const ALL_KEYS: Span = { from: EMPTY, to: undefined };

/** Delays `chunks` until `wait` has settled. As in `rangeChunks`, the first step only pins the revision. */
function* chunksAfter(wait: Promise<unknown>, retention: Retention, chunks: RangeChunks): RangeChunks {
  using _ = retention.hold();
  yield undefined;
  yield wait;
  return yield* chunks;
}

/** Call it between the ranges of a transaction, which may each be too small to ask for room. */
function waitForRoom(hasRoom: RoomCheck | undefined, sizeLimit: ResponseSizeLimit): Promise<void> | undefined {
  return sizeLimit.bytes < ADMISSION_CHECK_BYTES ? undefined : checkRoom(hasRoom, sizeLimit);
}

/** Makes a peek give up on a storage error. The caller then makes a regular read, which meets the same error and reports it. */
function leaveToRegularRead(error: unknown): undefined {
  if (error instanceof LsmError || error instanceof StoreError) return undefined;
  throw error;
}

function rejectWrite(): never {
  throw new Error('a read-only transaction must not write');
}

function failedTxnResponse(value: pb.RangeResponse): pb.TxnResponse {
  return { header: value.header, succeeded: false, responses: [{ response: { case: 'responseRange', value } }] };
}

function responseOf(headerRevision: Revision, { kvs, more, count }: RangeResult): pb.RangeResponse {
  return { header: revisionHeader(headerRevision), kvs, more, count };
}

/** Scratch space for the record header that `peek` parses. */
const head = new RecordHead();

function* inSteps<T>(read: (now: Bounds) => Work<T>, now: Bounds): Steps<T> {
  const work = read(now);
  return isSteps(work) ? yield* work : work;
}

function isCompactedError(error: unknown): boolean {
  return error instanceof LsmError && error.code === 'compacted';
}
