// Executes the operations of a transaction that is being applied from the log. Each operation sees the writes of the
// operations before it. A long range is read after the command has ended, at a revision that has the same keys, so that it
// does not hold up the log. So are the further gets of a response that is already large.
//
// Such a postponed read belongs to the command's remainder (remainder.ts): the work that completes a response after the command has
// been applied. It changes nothing, so only the member whose client waits does it. For example, a transaction puts `a` at revision 8
// and then reads a million keys under `logs/`. The put is applied at once, and the range gets an empty response. While later entries
// are applied, the remainder reads `logs/` at revision 7 and fills that response in, and only then is the client answered.
import { type Revision, isYieldForced, revision } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ApplyContext, ApplyOptions } from '../commands/definition.ts';
import { StoreLimitError } from '../errors.ts';
import { type KeyRange, keyRange, overlaps } from '../key-range.ts';
import { type ResponseSizeLimit, keyValueBytes, responseTooLarge } from '../response-size-limit.ts';
import { type Steps, type Work, afterWait, isSteps } from '../steps.ts';
import { APPLIED_READS, rangeOf } from '../txn-parts.ts';
import { type TxnPath, type TxnView, forEachOp, revisionHeader } from '../txn.ts';

export const TXN_TOO_LARGE = 'the transaction was applied; read less data in it';
/** The placeholder for a range whose result will not be sent. */
const SKIPPED_RANGE = pb.RangeResponse.create();
/** The ranges of a transaction read about 500 keys while it is applied. */
const MAX_READ_STEPS = 2;
const MAX_READ_BYTES = 1 << 20;

export class WriteTxn implements TxnView {
  /**
   * Exceeding this limit must not abort a transaction halfway. Further reads are skipped, and the store reports the
   * error after the last operation.
   */
  readonly sizeLimit: ResponseSizeLimit;
  readonly #context: ApplyContext;
  readonly #options: ApplyOptions;
  readonly #path: TxnPath;
  readonly #moreKeys: readonly { readonly key: Uint8Array }[];
  #writeCount = 0;
  #readCount = 0;
  #readSteps = 0;
  /** The keys of all writes of the command, in order. */
  #written: KeyRange[] | undefined;

  /** The command writes `moreKeys` after the operations of `path`. */
  constructor(context: ApplyContext, options: ApplyOptions, path: TxnPath, moreKeys: readonly { readonly key: Uint8Array }[]) {
    this.sizeLimit = context.reads.newSizeLimit();
    this.#context = context;
    this.#options = options;
    this.#path = path;
    this.#moreKeys = moreKeys;
  }

  get #buildsResponse(): boolean {
    return this.#options.isAwaited && !this.sizeLimit.isOver;
  }

  get #isLarge(): boolean {
    return this.#readCount > APPLIED_READS && this.sizeLimit.bytes >= MAX_READ_BYTES;
  }

  range(request: pb.RangeRequest): Work<pb.RangeResponse> {
    if (!this.#buildsResponse) return SKIPPED_RANGE;
    this.#readCount++;
    if (request.rangeEnd.length > 0 || this.#context.writes.deletion !== undefined || this.#isLarge)
      return unlessTooLarge(this.#rangeInSteps(request));
    try {
      const response = this.#read(request);
      return isSteps(response) ? unlessTooLarge(response) : response;
    } catch (error) {
      return skipIfTooLarge(error);
    }
  }

  #read(request: pb.RangeRequest): Work<pb.RangeResponse> {
    const { reads, writes } = this.#context;
    return reads.rangeToApply(request, writes.visibleRevision, this.#options.nonBlocking, this.sizeLimit);
  }

  *#rangeInSteps(request: pb.RangeRequest): Steps<pb.RangeResponse> {
    const { deletion } = this.#context.writes;
    const isBeingDeleted = deletion !== undefined && overlaps(deletion.range, keyRange(request.key, request.rangeEnd));
    const early = isBeingDeleted || this.#isLarge || this.#readSteps >= MAX_READ_STEPS ? this.#postpone(request) : undefined;
    if (early !== undefined) return early;
    if (isBeingDeleted) yield* deletion.run();
    const { bytes, count } = this.sizeLimit;
    const read = this.#read(request);
    if (!isSteps(read)) return read;
    for (let step = read.next(), mayPostpone = true; ; step = read.next()) {
      if (step.done === true) return step.value;
      if (step.value === undefined && mayPostpone && (++this.#readSteps >= MAX_READ_STEPS || isYieldForced('slice'))) {
        const postponed = this.#postpone(request);
        mayPostpone = false;
        if (postponed !== undefined) {
          read.return(SKIPPED_RANGE);
          this.sizeLimit.goBack(bytes, count);
          return postponed;
        }
      }
      yield step.value;
    }
  }

  /** Returns a response that the command's remainder fills in, or undefined if the range must be read now. */
  #postpone(request: pb.RangeRequest): pb.RangeResponse | undefined {
    const { deletions, reads, writes } = this.#context;
    const at = this.#options.nonBlocking && deletions.hasRunner ? this.#revisionFor(request) : undefined;
    if (at === undefined) return undefined;
    const response = pb.RangeResponse.create({ header: revisionHeader(writes.visibleRevision) });
    const { sizeLimit } = this;
    this.#context.addToRemainder(function* (hasRoom) {
      const { kvs, more, count } = yield* unlessTooLarge(reads.rangeAfterCommand(request, at, sizeLimit, hasRoom));
      if (sizeLimit.isOver) throw responseTooLarge(sizeLimit.mostBytes, TXN_TOO_LARGE);
      Object.assign(response, { kvs, more, count });
    });
    return response;
  }

  /** There is no such revision if the command writes in the range both before and after it reads it. */
  #revisionFor(request: pb.RangeRequest): Revision | undefined {
    const { writes } = this.#context;
    const before = revision(writes.nextRevision - 1);
    if (request.revision > 0 || writes.count === 0) return before;
    const range = keyRange(request.key, request.rangeEnd);
    const isInRange = (this.#written ??= this.#listWrites()).map((written) => overlaps(written, range));
    if (!isInRange.slice(0, this.#writeCount).includes(true)) return before;
    return isInRange.includes(true, this.#writeCount) ? undefined : writes.nextRevision;
  }

  #listWrites(): KeyRange[] {
    const ranges: KeyRange[] = [];
    forEachOp(this.#path, (op) => void (op.case !== 'requestRange' && ranges.push(rangeOf(op))));
    return [...ranges, ...this.#moreKeys.map(({ key }) => ({ single: true, from: key, to: undefined }))];
  }

  /**
   * A put with `ignore_value` rewrites the old value, so a small transaction can write more than fits in memory. Each
   * put therefore lets the engine spill first.
   */
  put(request: pb.PutRequest): Work<pb.PutResponse> {
    this.#writeCount++;
    return afterWait(this.#context.writes.spill(this.#options.nonBlocking), () => this.#put(request));
  }

  #put(request: pb.PutRequest): pb.PutResponse {
    const response = this.#context.writes.put(this.#buildsResponse ? request : withoutPrevKv(request));
    if (response.prevKv) this.sizeLimit.add(keyValueBytes(response.prevKv));
    return response;
  }

  deleteRange(request: pb.DeleteRangeRequest): Work<pb.DeleteRangeResponse> {
    this.#writeCount++;
    return this.#context.deletes.range(this.#buildsResponse ? request : withoutPrevKv(request), this.#options.nonBlocking, this.sizeLimit);
  }
}

export function withoutPrevKv<T extends { readonly prevKv: boolean }>(request: T): T {
  return request.prevKv ? { ...request, prevKv: false } : request;
}

function* unlessTooLarge(range: Steps<pb.RangeResponse>): Steps<pb.RangeResponse> {
  try {
    return yield* range;
  } catch (error) {
    return skipIfTooLarge(error);
  }
}

function skipIfTooLarge(error: unknown): pb.RangeResponse {
  if (!(error instanceof StoreLimitError)) throw error;
  return SKIPPED_RANGE;
}
