// Deletes the keys of a range or of a lease, for the command that is being applied. A delete that takes more than a few
// steps is handed to the command's `Deletion` (deletions.ts), and so is every delete after it.
import { type Revision, isYieldForced, revision } from '@distrokv/base';
import type { mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import { type KeyRange, isEmptyRange, keyAfter, keyRange } from '../key-range.ts';
import type { Gaps } from '../read/gaps.ts';
import { KeyScan } from '../read/key-scan.ts';
import { keyValue } from '../read/range.ts';
import { type ResponseSizeLimit, keyValueBytes } from '../response-size-limit.ts';
import type { StateParts } from '../state/replicated-state.ts';
import { StepWork, type Steps, type Work, isSteps } from '../steps.ts';
import type { Prefetch } from '../storage/prefetch.ts';
import type { StoreCounts } from '../store-counts.ts';
import { revisionHeader } from '../txn.ts';
import type { CommandWrites } from './command-writes.ts';
import type { Deletions } from './deletions.ts';
import { Removal } from './removal.ts';

/** A command deletes about 500 keys by itself. */
const MAX_STEPS = 2;

export interface KeyDeletesOptions {
  readonly state: Pick<StateParts, 'authors' | 'expiries' | 'leases' | 'quotas' | 'spaces'>;
  readonly writes: CommandWrites;
  readonly deletions: Deletions;
  readonly gaps: Gaps;
  readonly counts: StoreCounts;
}

/** Deletes one key, whose record has this lease and a value of this size. */
type DeleteKey = (key: Uint8Array, lease: bigint, valueBytes: number) => void;
type Response = { -readonly [K in keyof pb.DeleteRangeResponse]: pb.DeleteRangeResponse[K] } & { prevKvs: mvccpb.KeyValue[] };

export class KeyDeletes {
  /** See `Store.onRemoval`. */
  onRemoval: ((removal: Removal, revision: number, user: string | undefined) => void) | undefined;
  readonly #options: KeyDeletesOptions;
  /** The last revision that has had a delete, and the steps that its deletes have taken. */
  #revision = 0;
  #steps = 0;

  constructor(options: KeyDeletesOptions) {
    this.#options = options;
  }

  /**
   * With `nonBlocking`, a step may yield a promise for disk I/O, and the response is complete only when the command's
   * `Deletion`, if it has one, has run. If the previous values exceed `sizeLimit`, the response contains none of them.
   */
  range(request: pb.DeleteRangeRequest, nonBlocking: boolean, sizeLimit: ResponseSizeLimit): Work<pb.DeleteRangeResponse> {
    const { writes, counts } = this.#options;
    const range = keyRange(request.key, request.rangeEnd);
    counts.deletes++;
    if (!range.single || writes.deletion !== undefined) return this.#range(range, request.prevKv, nonBlocking, sizeLimit);
    const response = writes.deleteKey(request, sizeLimit);
    if (response.deleted > 0) this.#noteDelete();
    return response;
  }

  *#range(given: KeyRange, prevKv: boolean, nonBlocking: boolean, sizeLimit: ResponseSizeLimit): Steps<pb.DeleteRangeResponse> {
    const { writes } = this.#options;
    const response: Response = { header: undefined, deleted: 0, prevKvs: [] };
    const range = given.single ? { single: false, from: given.from, to: keyAfter(given.from) } : given;
    const at = writes.nextRevision;
    const sweep = (deleteKey: DeleteKey, isFirst: boolean): Steps<void> =>
      this.#sweep(range, { at, isFirst, nonBlocking }, deleteKey, response, prevKv ? sizeLimit : undefined);
    if (!isEmptyRange(range)) yield* this.#run(sweep, nonBlocking, () => range);
    response.header = revisionHeader(writes.visibleRevision);
    return response;
  }

  /** Deletes the keys attached to a lease, in key order. */
  *leased(lease: bigint, nonBlocking: boolean): Steps<void> {
    const { state, writes, deletions } = this.#options;
    yield* deletions.finishForLease(lease);
    const [at, { user }] = [writes.nextRevision, state.authors];
    const removal = this.onRemoval && new Removal(lease);
    const report = (): void => void (removal?.count && this.onRemoval?.(removal, at, user));
    // The lease index has no sizes, so the record is read, but only if a quota needs it.
    const needsSize = (key: Uint8Array): boolean => state.quotas.find(key, 0, key.length) !== undefined;
    const prefetch = (key: Uint8Array): Prefetch =>
      nonBlocking && needsSize(key) && state.spaces.kv.isDiskSlow() ? writes.prefetch(key, false) : undefined;
    function* sweep(deleteKey: DeleteKey): Steps<void> {
      const visit = (key: Uint8Array): Promise<void> | undefined => {
        removal?.add(key);
        deleteKey(key, lease, needsSize(key) ? writes.valueBytesOf(key) : 0);
        return writes.spill(nonBlocking);
      };
      yield* state.leases.eachKeyOf(lease, visit, nonBlocking, prefetch);
      report();
    }
    yield* this.#run(
      sweep,
      nonBlocking,
      () => state.leases.rangeOf(lease),
      () => state.leases.prefetchRange(lease),
    );
  }

  /** Runs a sweep until it ends or is worth deferring. `rangeLeft` covers the keys that it has yet to delete. */
  *#run(
    start: (deleteKey: DeleteKey, isFirst: boolean) => Steps<void>,
    nonBlocking: boolean,
    rangeLeft: () => KeyRange | undefined,
    prefetchRangeLeft?: () => Prefetch,
  ): Steps<void> {
    const { writes } = this.#options;
    let { deletion } = writes;
    const deleteKey: DeleteKey = (key, lease, valueBytes) => {
      if (deletion !== undefined) return writes.deleteLate(deletion, key, lease, valueBytes);
      writes.delete(key, lease, valueBytes);
      this.#noteDelete();
    };
    const sweep = start(deleteKey, this.#revision !== writes.nextRevision);

    for (;;) {
      const isLong = writes.count > 0 && (this.#steps >= MAX_STEPS || isYieldForced('slice'));
      const loading = isLong && nonBlocking && writes.mayDefer() ? prefetchRangeLeft?.() : undefined;
      if (loading !== undefined) yield loading;
      const left = deletion !== undefined || (isLong && nonBlocking && writes.mayDefer()) ? rangeLeft() : undefined;
      if (left !== undefined) {
        deletion = writes.defer(left, sweep);
        return this.#noteDelete();
      }
      const step = sweep.next();
      if (step.done === true) return;

      if (step.value === undefined) this.#steps++;
      yield step.value;
    }
  }

  #noteDelete(): void {
    const { nextRevision } = this.#options.writes;
    if (this.#revision === nextRevision) return;
    this.#revision = nextRevision;
    this.#steps = 0;
  }

  /**
   * Deletes each key as the scan reaches it; the iterator does not see these deletes. Collecting the keys first would
   * take several times the memory of their tombstones.
   */
  *#sweep(
    range: KeyRange,
    { at, isFirst, nonBlocking }: { readonly at: Revision; readonly isFirst: boolean; readonly nonBlocking: boolean },
    deleteKey: DeleteKey,
    response: Response,
    sizeLimit: ResponseSizeLimit | undefined,
  ): Steps<void> {
    const { state, writes, gaps } = this.#options;
    // No command puts a key that it deletes, so its first delete finds the keys of the last revision, whose gaps are known.
    const keys = new KeyScan(state.spaces.kv, range, isFirst ? { at: revision(at - 1), nonBlocking, gaps } : { at, nonBlocking });
    const work = new StepWork();
    try {
      for (let has = keys.advance(); has !== false; has = keys.advance()) {
        if (has !== true) {
          yield* has;
          continue;
        }
        const loading = nonBlocking ? state.expiries.prefetch(keys.key) : undefined;
        if (loading !== undefined) yield loading;
        const read = sizeLimit === undefined || sizeLimit.isOver ? keys.header() : keys.record();
        const record = isSteps(read) ? yield* read : read;
        const key = Buffer.from(keys.key);
        if (sizeLimit !== undefined)
          collect(response, keyValue(key, keys.modRevision, { ...record, value: Buffer.from(record.value) }), sizeLimit);
        deleteKey(key, record.lease, keys.valueBytes);
        response.deleted++;
        const spilling = writes.spill(nonBlocking);
        if (work.add(key.length + record.value.length) || spilling !== undefined) yield spilling;
      }
    } finally {
      keys.close();
    }
    if (range.to !== undefined) gaps.add({ low: range.from, high: range.to, at, scanCost: response.deleted });
  }
}

function collect({ prevKvs }: Response, previous: mvccpb.KeyValue, sizeLimit: ResponseSizeLimit): void {
  sizeLimit.add(keyValueBytes(previous));
  if (sizeLimit.isOver) prevKvs.length = 0;
  else prevKvs.push(previous);
}
