// Executes the operations of a command that is being applied from the log. Each operation sees the writes of the
// operations before it. A write returns its previous values by reading its keys first.
//
// A long range is read after the command has ended, at a revision that has the same keys. So is the rest of a response that
// is not small. It then draws on the memory of reads, and waits while its client is behind.
import { EMPTY, type Revision, isYieldForced, revision } from '@distrokv/base';
import { type mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import type { ApplyContext, ApplyOptions } from '../commands/definition.ts';
import { StoreLimitError } from '../errors.ts';
import { type KeyRange, keyRange, overlaps } from '../key-range.ts';
import { type ResponseSizeLimit, responseTooLarge } from '../response-size-limit.ts';
import { type Steps, type Work, after, afterWait, asSteps, isSteps } from '../steps.ts';
import { rangeOf } from '../txn-parts.ts';
import { type TxnPath, type TxnView, forEachOp, revisionHeader } from '../txn.ts';

const TXN_TOO_LARGE = 'the transaction was applied; read less data in it';
const NO_PATH: TxnPath = { succeeded: true, ops: [], nested: [] };
/** The placeholder for a range whose result will not be sent. */
const SKIPPED_RANGE = pb.RangeResponse.create();
/** The limit on a command's reads while it is applied. Each key adds 256 bytes of overhead, so it allows about 500 keys. */
const MAX_READ_BYTES = 128 << 10;
/** Up to this size, the remainder knows how much it reads. It covers the largest value at the default limits. */
const MAX_MEASURED_BYTES = 2 << 20;
/** A step passes a few hundred deleted keys. */
const MAX_MEASURING_STEPS = 2;

export interface WriteTxnOptions {
  /** The operations, if there are several. */
  readonly path?: TxnPath;
  /** The keys that the command writes after them. */
  readonly moreKeys?: readonly { readonly key: Uint8Array }[] | undefined;
  /** The advice in the error for a response that is too large. */
  readonly advice?: string;
}

export class WriteTxn implements TxnView {
  /** Exceeding this limit must not abort a command halfway. Further reads are skipped, and `end` reports the error. */
  readonly #sizeLimit: ResponseSizeLimit;
  readonly #context: ApplyContext;
  readonly #options: ApplyOptions;
  readonly #parts: WriteTxnOptions;
  #writeCount = 0;
  #measuredBytes = 0;
  #measuringSteps = 0;
  #hasPostponed = false;
  /** The keys of all writes of the command, in order. */
  #written: KeyRange[] | undefined;

  constructor(context: ApplyContext, options: ApplyOptions, parts: WriteTxnOptions = {}) {
    this.#sizeLimit = context.reads.newRoom();
    this.#context = context;
    this.#options = options;
    this.#parts = parts;
  }

  get #buildsResponse(): boolean {
    return this.#options.isAwaited && !this.#sizeLimit.isOver;
  }

  range(request: pb.RangeRequest): Work<pb.RangeResponse> {
    if (!this.#buildsResponse) return SKIPPED_RANGE;
    if (!this.#isSmallGet(request)) return unlessTooLarge(this.#rangeInSteps(request));
    try {
      const response = this.#read(request);
      return isSteps(response) ? unlessTooLarge(response) : response;
    } catch (error) {
      return skipIfTooLarge(error);
    }
  }

  /** Measures a get without steps if its key's header is in memory, and counts it if it may be read now. */
  #isSmallGet({ key, rangeEnd, revision: requested }: pb.RangeRequest): boolean {
    const { writes } = this.#context;
    const head = rangeEnd.length === 0 && requested <= 0 && writes.deletion === undefined ? writes.headOf(key) : undefined;
    const bytes = this.#measuredBytes + key.length + (head?.valueBytes ?? Infinity);
    if (bytes > MAX_READ_BYTES || isYieldForced('slice')) return false;
    this.#measuredBytes = bytes;
    return true;
  }

  #read(request: pb.RangeRequest): Work<pb.RangeResponse> {
    const { reads, writes } = this.#context;
    return reads.rangeToApply(request, writes.visibleRevision, this.#options.patient, this.#sizeLimit);
  }

  *#rangeInSteps(request: pb.RangeRequest): Steps<pb.RangeResponse> {
    const { deletions, writes } = this.#context;
    const { deletion } = writes;
    const isBeingDeleted = deletion !== undefined && overlaps(deletion.range, keyRange(request.key, request.rangeEnd));
    if (this.#options.patient && deletions.hasRunner) {
      const bytes = isBeingDeleted ? Infinity : yield* this.#measure(request);
      const at = (this.#measuredBytes += bytes) > MAX_READ_BYTES || isYieldForced('slice') ? this.#revisionFor(request) : undefined;
      if (at !== undefined) return this.#postpone(request, at, bytes);
    }
    if (isBeingDeleted) yield* deletion.run();
    return yield* asSteps(this.#read(request));
  }

  /** Returns the memory that the range takes, or `Infinity` if that is much, or if finding out takes long. */
  *#measure(request: pb.RangeRequest): Steps<number> {
    const { reads, writes } = this.#context;
    if (this.#measuredBytes === Infinity) return Infinity;
    const steps = reads.measure([request], MAX_MEASURED_BYTES - this.#measuredBytes, writes.visibleRevision);
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      if (step.value === undefined && ++this.#measuringSteps >= MAX_MEASURING_STEPS) return steps.return(Infinity).value as number;
      yield step.value;
    }
  }

  /** Returns a response that the command's remainder fills in. */
  #postpone(request: pb.RangeRequest, at: Revision, bytes: number): pb.RangeResponse {
    const { reads, writes } = this.#context;
    this.#hasPostponed = true;
    const response = pb.RangeResponse.create({ header: revisionHeader(writes.visibleRevision) });
    const [sizeLimit, checkSize] = [this.#sizeLimit, (): void => this.#checkSize()];
    this.#context.addToRemainder(function* (hasRoom) {
      const { kvs, more, count } = yield* unlessTooLarge(reads.rangeAfterCommand(request, at, sizeLimit, hasRoom));
      checkSize();
      Object.assign(response, { kvs, more, count });
    }, bytes);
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
    const { path = NO_PATH, moreKeys = [] } = this.#parts;
    forEachOp(path, (op) => void (op.case !== 'requestRange' && ranges.push(rangeOf(op))));
    return [...ranges, ...moreKeys.map(({ key }) => ({ single: true, from: key, to: undefined }))];
  }

  /**
   * A put with `ignore_value` rewrites the old value, so a small transaction can write more than fits in memory. Each
   * put therefore lets the engine spill first.
   */
  put(request: pb.PutRequest): Work<pb.PutResponse> {
    if (!request.prevKv || !this.#buildsResponse) return this.#put(request);
    return this.#withPrevious(
      request.key,
      EMPTY,
      () => this.#put(request),
      ([prevKv]) => ({ prevKv }),
    );
  }

  #put(request: pb.PutRequest): Work<pb.PutResponse> {
    const { writes } = this.#context;
    this.#writeCount++;
    return afterWait(writes.spill(this.#options.patient), () => writes.put(request));
  }

  deleteRange(request: pb.DeleteRangeRequest): Work<pb.DeleteRangeResponse> {
    if (!request.prevKv || !this.#buildsResponse) return this.#delete(request);
    return this.#withPrevious(
      request.key,
      request.rangeEnd,
      () => this.#delete(request),
      (prevKvs) => ({ prevKvs }),
    );
  }

  #delete(request: pb.DeleteRangeRequest): Work<pb.DeleteRangeResponse> {
    this.#writeCount++;
    return this.#context.deletes.range(request, this.#options.patient);
  }

  #withPrevious<Response extends object>(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    write: () => Work<Response>,
    fieldsOf: (kvs: readonly mvccpb.KeyValue[]) => Partial<Response>,
  ): Work<Response> {
    return after(this.range(pb.RangeRequest.create({ key, rangeEnd })), (previous) =>
      after(write(), (response) => {
        const fill = (): Response => Object.assign(response, fieldsOf(previous.kvs));
        if (this.#hasPostponed) this.#context.addToRemainder(() => asSteps(void fill()), 0);
        return fill();
      }),
    );
  }

  /** Ends the revision. Throws `StoreLimitError`, now or from the remainder, if the response is too large. */
  end(): void {
    const { deletion } = this.#context.writes;
    this.#context.endRevision();
    this.#checkSize();
    if (deletion === undefined || !this.#options.isAwaited) return;
    // Reads that wait for it take long, whatever their size.
    const bytes = this.#hasPostponed ? Infinity : 0;
    this.#context.addToRemainder(function* () {
      yield deletion.ended;
    }, bytes);
  }

  #checkSize(): void {
    if (this.#sizeLimit.isOver) throw responseTooLarge(this.#sizeLimit.mostBytes, this.#parts.advice ?? TXN_TOO_LARGE);
  }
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
