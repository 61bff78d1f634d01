// The client's half of exactly-once writes. `mvcc/src/sessions/write-sessions.ts` is the other.
//
// A write is sent with a number. If its response is lost, the client asks any member to resolve that number. It then either
// rebuilds the response from the remembered outcome, or knows that the write can no longer be applied and sends it again
// under a new number. In the second case the number is "barred": the cluster has promised never to apply it. Without such an answer,
// the client never sends the write again. Nor does it ask if a proxy may have stripped the number from the write, because the
// answer would then be "not applied" even for a write that was.
//
// A pipeline is a series of writes that are sent without waiting, and must be applied in order. Each carries its "place", which is
// the pipeline's ID and a position in it (`server/src/consensus/replica/write-pipelines.ts`).
import { VarintReader } from '@distrokv/base';
import {
  type Method,
  NumberedWrite,
  type PipelinePlace,
  type Summarizer,
  changesSummary,
  deleteSummary,
  keyspb,
  etcdserverpb as pb,
  putSummary,
  txnSummary,
  withNumbers,
} from '@distrokv/proto';
import { ClientError, isRefusal } from './errors.ts';
import { LateWrites } from './late-writes.ts';
import { LinkedSignal } from './linked-signal.ts';
import { afterBarring, afterEffect } from './outcome.ts';
import type { CallOptions, Pool } from './pool.ts';
import { findWrongBytes } from './request-bytes.ts';
import { retry } from './retry.ts';
import { isTemporaryFailure } from './retry-policy.ts';
import { unlessCancelled } from './token-source.ts';
import { type Ticket, WriteSlots, notAppliedInTime } from './write-slots.ts';

export interface WriteKind<Q, A> {
  readonly method: Method<Q, A, 'unary'>;
  readonly numbered: Method<Q | NumberedWrite<Q>, A, 'unary'>;
  readonly summarizer: Summarizer<Q, A>;
}

function kindOf<Q, A>(method: Method<Q, A, 'unary'>, summarizer: Summarizer<Q, A>): WriteKind<Q, A> {
  return { method, numbered: withNumbers(method), summarizer };
}

export const PUT: WriteKind<pb.PutRequest, pb.PutResponse> = kindOf(pb.KV.methods.put, putSummary);
export const DELETE: WriteKind<pb.DeleteRangeRequest, pb.DeleteRangeResponse> = kindOf(pb.KV.methods.deleteRange, deleteSummary);
export const TXN: WriteKind<pb.TxnRequest, pb.TxnResponse> = kindOf(pb.KV.methods.txn, txnSummary);
export const CHANGES: WriteKind<keyspb.WriteRequest, keyspb.WriteResponse> = kindOf(keyspb.Keys.methods.write, changesSummary);

/** The limit of `Write.losses`, beyond which the write is not sent again. */
const MAX_UNEXPLAINED_LOSSES = 2;
/** The number of a write that carries only its place in a pipeline. */
const NO_NUMBER: keyspb.WriteId = { session: 0, slot: 0, sequence: 0 };

interface Write<Q, A> {
  readonly kind: WriteKind<Q, A>;
  readonly request: Q;
  readonly options: CallOptions;
  readonly deadlineMs: number;
  /** How often the write has failed with the status `internal` or `unknown`, and was then barred. */
  losses: number;
}

export class Writer {
  readonly #pool: Pool;
  readonly #slots: WriteSlots;
  readonly #late: LateWrites;

  constructor(pool: Pool) {
    this.#pool = pool;
    this.#slots = new WriteSlots(pool);
    this.#late = new LateWrites(pool);
  }

  write<Q, A>(kind: WriteKind<Q, A>, request: Q, options: CallOptions): Promise<A> {
    const pool = this.#pool;
    const mistake = findWrongBytes(request);
    if (mistake !== undefined) return Promise.reject(mistake);
    if (options.isExactlyOnce !== true || !pool.canLoseResponses) {
      const place = this.#placeOf(options);
      if (place === undefined) return pool.call(kind.method, request, 'write', options);
      const placed = new NumberedWrite(NO_NUMBER, request, place);
      return pool.send((channel, call) => channel.unary(kind.numbered, placed, call), 'write', options, undefined, request);
    }
    const deadlineMs = pool.clock.monotonicMs() + (options.timeoutMs ?? pool.requestTimeoutMs);
    const write = { kind, request, options, deadlineMs, losses: 0 };
    if (this.#late.barBefore(request) === undefined) return this.#submit(write, options);
    return this.#barLateWrites(write).then(() => this.#submit(write, this.#remaining(write)));
  }

  /** Closes the pool, and with it the write session. */
  close(): Promise<void> {
    return this.#pool.closeAfter(this.#slots.farewell());
  }

  /** Waits until no earlier write of the same keys can be applied any more. */
  async #barLateWrites<Q, A>({ request, options, deadlineMs }: Write<Q, A>): Promise<void> {
    const pool = this.#pool;
    using stop = new LinkedSignal(options.signal);
    const timer = deadlineMs === Infinity ? undefined : pool.timers.after(deadlineMs - pool.clock.monotonicMs(), () => stop.abort());
    const attempt = async (): Promise<void> => {
      for (let barring; (barring = this.#late.barBefore(request)) !== undefined;) await unlessCancelled(barring, stop.signal);
    };
    try {
      await retry(pool, attempt, { signal: stop.signal, deadlineMs });
    } catch (error) {
      throw options.signal?.aborted !== true && (stop.signal.aborted || isTemporaryFailure(error)) ? notAppliedInTime(pool) : error;
    } finally {
      timer?.cancel();
    }
  }

  /** The first write of a pipeline decides whether all carry their place. */
  #placeOf({ pipeline, position }: CallOptions): PipelinePlace | undefined {
    if (pipeline === undefined || position === undefined) return undefined;
    const { random } = this.#pool;
    // The ID has 20 + 32 random bits, so that it is a safe integer.
    if (position === 0) pipeline.id ??= (random.uint32() >>> 12) * 2 ** 32 + random.uint32();
    return pipeline.id === undefined ? undefined : { pipeline: pipeline.id, position };
  }

  #submit<Q, A>(write: Write<Q, A>, options: CallOptions): Promise<A> {
    const ticket = this.#slots.take();
    if (ticket !== undefined) return this.#send(write, ticket, options);
    return this.#slots.wait(this.#remaining(write).timeoutMs, options.signal, (later) => this.#send(write, later, this.#remaining(write)));
  }

  #send<Q, A>(write: Write<Q, A>, id: Ticket, options: CallOptions): Promise<A> {
    const { kind, request } = write;
    if (typeof id === 'string') return this.#pool.call(kind.method, request, id, options);
    const numbered = new NumberedWrite(id, request, this.#placeOf(options));
    const sent = this.#pool.send(
      (channel, call) => channel.unary(kind.numbered, numbered, call),
      'numbered-write',
      options,
      undefined,
      request,
    );
    return sent.then(
      (response) => {
        this.#slots.release(id);
        return response;
      },
      (error: unknown) => this.#recover(write, id, error),
    );
  }

  /**
   * Handles the failure of a numbered write. It returns the lost response if the write was applied, and may send the write again
   * under a new number if it certainly was not. If the outcome stays unknown, later writes of the same keys must bar it first.
   */
  async #recover<Q, A>(write: Write<Q, A>, id: keyspb.WriteId, error: unknown): Promise<A> {
    try {
      if (!(error instanceof ClientError)) throw error;
      if (isRefusal(error, 'session-not-found')) this.#slots.forget(id);
      else if (error.maybeApplied && error.isResolvable && error.code !== 'cancelled') {
        const response = await this.#resolve(write, id, error);
        if (response !== undefined) return response;
        // The number is barred now. If the request itself provokes the error, resending it would fail again and again until the
        // timeout, and a call to a shared store has no timeout.
        const mayBeProvoked = error.status === 'internal' || error.status === 'unknown';
        if (error.code === 'refused') throw afterBarring(error, 'refused');
        if (mayBeProvoked && ++write.losses > MAX_UNEXPLAINED_LOSSES) throw afterBarring(error, 'unreachable');
      } else throw error;
    } catch (failure) {
      if (failure instanceof ClientError && failure.maybeApplied) this.#late.add(id, write.request);
      throw failure;
    } finally {
      this.#slots.release(id);
    }
    if (this.#isOverdue(write)) throw notAppliedInTime(this.#pool);
    if (write.options.pipeline !== undefined) throw afterBarring(error, 'unreachable');
    return this.#submit(write, this.#remaining(write));
  }

  /** Returns the lost response, or undefined if the write has had no effect and never will. */
  async #resolve<Q, A>(write: Write<Q, A>, id: keyspb.WriteId, loss: ClientError): Promise<A | undefined> {
    if (this.#isOverdue(write)) throw loss;
    const resolving = this.#pool.call(keyspb.Keys.methods.resolveWrite, id, 'read', { ...this.#remaining(write), pipeline: undefined });
    const { applied, summary } = await resolving.catch((error: unknown) => {
      throw error instanceof ClientError && (error.code === 'cancelled' || error.code === 'closed') ? afterEffect(error) : loss;
    });
    if (!applied) return undefined;
    if (summary.length === 0) throw loss;
    const reader = new VarintReader(summary);
    return write.kind.summarizer.rebuild(write.request, pb.ResponseHeader.create({ revision: reader.varint() }), reader);
  }

  #isOverdue<Q, A>({ deadlineMs }: Write<Q, A>): boolean {
    return this.#pool.clock.monotonicMs() >= deadlineMs;
  }

  /** Returns the options for a later request of the write. */
  #remaining<Q, A>({ options, deadlineMs }: Write<Q, A>): CallOptions & { readonly timeoutMs: number } {
    return { ...options, waitsOutOutages: true, timeoutMs: Math.max(1, Math.ceil(deadlineMs - this.#pool.clock.monotonicMs())) };
  }
}
