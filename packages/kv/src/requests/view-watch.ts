// The watch of a view that mirrors a key range in memory, such as a live map or a worker's view of its queue.
//
// A watch resumes from a revision, and a revision means nothing in another store. If a server restarts empty and passes the
// view's revision before the client has reconnected, the watch would continue and leave the view wrong. DistroKV sends the ID
// of its store and the epochs of its history with each watch, and the view is loaded again if they are not the ones it knows.
//
// No response of etcd identifies a store, because a cluster's ID derives from its configuration. There, the watch remembers a
// few recent pairs as landmarks, and after each reconnect asks in one request whether the store had them at the view's revision.
import { equalBytes } from '@distrokv/base';
import { SeenHistory, retry } from '@distrokv/client';
import { mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import { CancelScope } from '../common/cancel-scope.ts';
import { isTransient } from './retry.ts';
import { asKvError, orRolledBack } from '../errors/errors.ts';
import { type Range, mapKeyOf } from '../common/key-range.ts';
import type { Session } from '../session/session.ts';

const MAX_LANDMARKS = 8;
/** A larger value is not compared, which keeps the check small. */
const MAX_COMPARED_BYTES = 1024;

interface Landmark {
  readonly key: Uint8Array;
  readonly modRevision: number;
  /** The lease and the value, unless the value is large or was not read. */
  readonly content: { readonly lease: bigint; readonly value: Uint8Array } | undefined;
  /** The last revision at which the pair is known to have existed, or Infinity if it still does. */
  untilRevision: number;
}

export interface ViewWatchOptions {
  /** Called each time that the watch is established on the store that the view reflects. */
  readonly onCreated?: (requestProgress: () => void) => void;
  readonly onLost?: () => void;
  readonly signal: AbortSignal;
}

/** Follows the changes of a range for one view. After each load, the view calls `reset` and `sample`, and then iterates over `follow`. */
export class ViewWatch {
  readonly #session: Session;
  readonly #range: Range;
  readonly #mirrored: Range;
  readonly #landmarks = new Map<string, Landmark>();
  #revision = 0;
  /** The store of the last watch. It outlasts `reset`, so that equal IDs before and after a load show where that came from. */
  #storeId: string | undefined;
  /**
   * The epochs that the watches have reported. It outlasts `reset` too, so an epoch that begins between a watch and the next load costs
   * one more load.
   */
  readonly #history = new SeenHistory(() => (this.#isReplaced = true));
  /** Set from the loss of a connection until a check has passed. */
  #isInDoubt = false;
  /** Whether a watch or a check since the last `reset` has found another store. */
  #isReplaced = false;
  #running: CancelScope | undefined;

  /** `mirrored` is a part of `range` in which the view reads at least one key, if there is any. */
  constructor(session: Session, range: Range, mirrored: Range = range) {
    this.#session = session;
    this.#range = range;
    this.#mirrored = mirrored;
  }

  /** Whether the store has an ID, which only a new watch reveals. Otherwise `check` compares the landmarks. */
  get hasStoreId(): boolean {
    return this.#storeId !== undefined;
  }

  /** Starts over for a view that has been loaded at `revision`. It ends a running watch. */
  reset(revision: number): void {
    this.#running?.abortAfter(0);
    this.#landmarks.clear();
    this.#revision = revision;
    this.#isReplaced = this.#isInDoubt = false;
  }

  /** Takes the newest of the pairs that the view has read as landmarks. A store that has an ID needs none. */
  sample(pairs: readonly mvccpb.KeyValue[], { hasValues }: { readonly hasValues: boolean }): void {
    if (this.hasStoreId || this.#landmarks.size === MAX_LANDMARKS) return;
    let newest: mvccpb.KeyValue[] = [];
    for (const pair of pairs) {
      const isNewer = pair.modRevision > (newest.at(-MAX_LANDMARKS)?.modRevision ?? 0);
      if (isNewer && pair.modRevision <= this.#revision)
        newest = [...newest, pair].sort((a, b) => a.modRevision - b.modRevision).slice(-MAX_LANDMARKS);
    }
    for (const pair of newest) if (this.#landmarks.size < MAX_LANDMARKS) this.#remember(pair, hasValues);
  }

  /** Yields the responses after the view's revision. If it ends before `signal` aborts, the view must be loaded again. */
  async *follow(options: ViewWatchOptions): AsyncGenerator<pb.WatchResponse, void, undefined> {
    const { client, env } = this.#session;
    using scope = (this.#running = new CancelScope(env.timers, options.signal));
    // This counts the lost connections, so that a check which has overlapped another loss does not end the doubt.
    let connection = 0;
    let checking: Promise<void> | undefined;
    const onLost = (): void => {
      connection++;
      this.#isInDoubt = true;
      options.onLost?.();
    };
    const onStore = (id: string | undefined): void => {
      // Another ID means another store, except at the first watch: that follows the load at once, unless a connection was lost in
      // between.
      if (id !== this.#storeId && (this.hasStoreId || this.#isInDoubt)) this.#isReplaced = true;
      this.#storeId = id;
      if (this.#isReplaced) return scope.abortAfter(0);
      if (id === undefined) return;
      this.#isInDoubt = false;
      this.#landmarks.clear();
    };
    const onCreated = (_: number, requestProgress: () => void): void => {
      if (!this.#isInDoubt) return options.onCreated?.(requestProgress);
      const checked = connection;
      checking = this.check(scope.signal).then((isSame) => {
        if (!isSame) return scope.abortAfter(0);
        if (connection !== checked) return;
        this.#isInDoubt = false;
        options.onCreated?.(requestProgress);
      });
    };
    const { key, rangeEnd } = this.#range;
    try {
      for await (const response of client.watch(key, {
        rangeEnd,
        afterRevision: this.#revision,
        history: this.#history,
        onStore,
        onCreated,
        onLost,
        signal: scope.signal,
      })) {
        // No event may reach the view until the check has shown that it comes from the same store.
        if (checking !== undefined) await checking;
        checking = undefined;
        if (scope.signal.aborted) return;
        if (!this.hasStoreId) this.#updateLandmarks(response.events);
        this.#revision = Math.max(this.#revision, response.events.at(-1)?.kv?.modRevision ?? response.header?.revision ?? 0);
        yield response;
      }
    } finally {
      this.#isInDoubt = true;
      scope.abortAfter(0);
    }
  }

  /** Resolves to true if the store had the landmarks, and to false if it had not or cannot say. It waits out an outage. */
  async check(signal: AbortSignal): Promise<boolean> {
    if (this.#isReplaced) return false;
    const { client, env } = this.#session;
    const landmarks = this.#chooseLandmarks();
    const reads: Partial<pb.RangeRequest>[] = landmarks.map(({ key, content, untilRevision }) => ({
      key,
      keysOnly: content === undefined,
      revision: Math.min(this.#revision, untilRevision),
    }));
    // Without landmarks, the check requires the mirrored range to have been empty.
    if (landmarks.length === 0) reads.push({ ...this.#mirrored, keysOnly: true, limit: 1, revision: this.#revision });
    const success = reads.map((read): pb.RequestOp => ({ request: { case: 'requestRange', value: pb.RangeRequest.create(read) } }));
    try {
      const { responses } = await retry(env, () => client.txn({ success }, { isReadOnly: true, signal }), {
        signal,
        shouldRetry: isTransient,
      });
      const isSame = responses.every(
        ({ response }, i) => response?.case === 'responseRange' && matches(landmarks[i], response.value.kvs[0]),
      );
      if (!isSame) this.#isReplaced = true;
      return isSame;
    } catch (error) {
      const failure = asKvError(error);
      // A store that has not reached the view's revision cannot be the same one.
      if (orRolledBack(failure) !== failure) this.#isReplaced = true;
      return false;
    }
  }

  /** Whether a watch, a check, or one of the pairs that were loaded again, shows a store whose revisions cannot be compared with the view's. */
  isOtherStore(pairs: readonly mvccpb.KeyValue[]): boolean {
    const contradicts = (pair: mvccpb.KeyValue): boolean => {
      const landmark = pair.modRevision <= this.#revision ? this.#landmarks.get(mapKeyOf(pair.key)) : undefined;
      return landmark !== undefined && !matches(landmark, pair);
    };
    return this.#isReplaced || pairs.some(contradicts);
  }

  /** The revision of a deleted pair may have been compacted, so such a pair serves only if there is no other. */
  #chooseLandmarks(): Landmark[] {
    const all = [...this.#landmarks.values()];
    const untilRevision = Math.max(...all.map((each) => each.untilRevision));
    return all.filter((each) => each.untilRevision === untilRevision);
  }

  #updateLandmarks(events: readonly mvccpb.Event[]): void {
    // To keep this cheap for a busy worker, only the last events are examined. Those that are skipped may delete any landmark, so each
    // is then known to have existed only until the previous revision of the view.
    if (events.length > MAX_LANDMARKS)
      for (const landmark of this.#landmarks.values()) landmark.untilRevision = Math.min(landmark.untilRevision, this.#revision);
    for (const { type, kv } of events.slice(-MAX_LANDMARKS)) {
      if (kv === undefined) continue;
      if (type === mvccpb.EventType.PUT) this.#remember(kv, true);
      else {
        const landmark = this.#landmarks.get(mapKeyOf(kv.key));
        if (landmark?.untilRevision === Infinity) landmark.untilRevision = kv.modRevision - 1;
      }
    }
  }

  #remember({ key, modRevision, lease, value }: mvccpb.KeyValue, hasValue: boolean): void {
    const id = mapKeyOf(key);
    if (!this.#landmarks.delete(id) && this.#landmarks.size === MAX_LANDMARKS) this.#forgetOne();
    const content = hasValue && value.length <= MAX_COMPARED_BYTES ? { lease, value: new Uint8Array(value) } : undefined;
    // The key and the value are copied, so that they do not retain the response's buffer.
    this.#landmarks.set(id, { key: new Uint8Array(key), modRevision, content, untilRevision: Infinity });
  }

  /** Forgets a deleted pair, or else the oldest one. */
  #forgetOne(): void {
    let forgotten: string | undefined;
    for (const [id, { untilRevision }] of this.#landmarks) if (forgotten === undefined || untilRevision < Infinity) forgotten = id;
    if (forgotten !== undefined) this.#landmarks.delete(forgotten);
  }
}

function matches(landmark: Landmark | undefined, pair: mvccpb.KeyValue | undefined): boolean {
  if (landmark === undefined || pair === undefined) return landmark === pair;
  const { modRevision, content } = landmark;
  return (
    pair.modRevision === modRevision && (content === undefined || (pair.lease === content.lease && equalBytes(pair.value, content.value)))
  );
}
