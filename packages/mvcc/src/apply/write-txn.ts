// Executes the operations of a transaction that is being applied from the log. Each operation sees the writes of the
// operations before it.
import { etcdserverpb as pb } from '@distrokv/proto';
import { type ResponseSizeLimit, keyValueBytes } from '../response-size-limit.ts';
import type { CommandWrites } from './command-writes.ts';
import { StoreLimitError } from '../errors.ts';
import type { Reads } from '../read/reads.ts';
import { type Steps, type Work, afterWait, isSteps } from '../steps.ts';
import type { TxnView } from '../txn.ts';

export interface ApplyOptions {
  /** Non-blocking mode: a step may yield a promise instead of blocking the event loop on disk I/O. */
  readonly patient: boolean;
  /** Whether a client is waiting for the response. If not, reads that only serve the response are skipped. */
  readonly isAwaited: boolean;
}

/** The placeholder for a range whose result will not be sent. */
const SKIPPED_RANGE = pb.RangeResponse.create();

export class WriteTxn implements TxnView {
  /**
   * Exceeding this limit must not abort a transaction halfway. Further reads are skipped, and the store reports the
   * error after the last operation.
   */
  readonly sizeLimit: ResponseSizeLimit;
  readonly #reads: Reads;
  readonly #writes: CommandWrites;
  readonly #options: ApplyOptions;

  constructor(reads: Reads, writes: CommandWrites, options: ApplyOptions) {
    this.sizeLimit = reads.newRoom();
    this.#reads = reads;
    this.#writes = writes;
    this.#options = options;
  }

  get #buildsResponse(): boolean {
    return this.#options.isAwaited && !this.sizeLimit.isOver;
  }

  range(request: pb.RangeRequest): Work<pb.RangeResponse> {
    if (!this.#buildsResponse) return SKIPPED_RANGE;
    try {
      const response = this.#reads.rangeToApply(request, this.#writes.visibleRevision, this.#options.patient, this.sizeLimit);
      return isSteps(response) ? unlessTooLarge(response) : response;
    } catch (error) {
      return skipIfTooLarge(error);
    }
  }

  /**
   * A put with `ignore_value` rewrites the old value, so a small transaction can write more than fits in memory. Each
   * put therefore lets the engine spill first.
   */
  put(request: pb.PutRequest): Work<pb.PutResponse> {
    return afterWait(this.#writes.spill(this.#options.patient), () => this.#put(request));
  }

  #put(request: pb.PutRequest): pb.PutResponse {
    const response = this.#writes.put(this.#buildsResponse ? request : withoutPrevKv(request));
    if (response.prevKv) this.sizeLimit.add(keyValueBytes(response.prevKv));
    return response;
  }

  deleteRange(given: pb.DeleteRangeRequest): Work<pb.DeleteRangeResponse> {
    const request = this.#buildsResponse ? given : withoutPrevKv(given);
    return request.rangeEnd.length === 0
      ? this.#writes.deleteKey(request, this.sizeLimit)
      : this.#writes.deleteRange(request, this.#options.patient, this.sizeLimit);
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
