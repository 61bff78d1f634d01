// Pipelines the renewals of LeaseKeepAlive streams.
//
// Every renewal is a log command, so a stream's throughput is its number of renewals in flight divided by the commit
// latency. etcd's clients renew all their leases over one stream: with 50,000 leases and an fsync of 0.3 s, tens of
// thousands of renewals must share a commit, or leases expire while their renewals wait to be read. Each renewal in
// flight takes memory, so the streams of a member share a budget, and a stream that has used up its share is slowed
// down by flow control.
//
// etcd's Go client repeats a request every 500 ms until it has a response, so latency multiplies the load. To break
// this feedback, a stream has at most one renewal per lease in flight. Repeats that arrive meanwhile share one further
// renewal, which is proposed when the first is done. They must not share the first: the leader may have applied it
// before the client sent them, and the lease would then end early.
//
// Invariant: every request is answered by a renewal that was proposed after the request arrived.
import { defined } from '@distrokv/base';
import { type Env, TimeSlice } from '@distrokv/env';
import { GrpcError, type ServerStream } from '@distrokv/grpc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { SLICE_MS } from '../../../common/scheduling/time-slices.ts';
import type { Requests } from '../requests.ts';

/** Every stream may have this many renewals in flight, whatever the other streams do. */
const GUARANTEED_RENEWALS = 256;
/** A generous estimate of the heap that a renewal in flight takes: its command, its promise and its response. */
const RENEWAL_BYTES = 1024;

export type KeepAliveCall = ServerStream<pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse>;

/** Counts the renewals in flight on all streams of a member. Streams that exceed their guarantee get equal shares. */
export class RenewalBudget {
  readonly #capacity: number;
  #inFlight = 0;
  /** Streams with at least `GUARANTEED_RENEWALS` in flight. */
  #busyStreams = 0;

  constructor(bytes: number) {
    this.#capacity = Math.floor(bytes / RENEWAL_BYTES);
  }

  /** Whether a stream that has `count` renewals in flight may start another. */
  admits(count: number): boolean {
    if (count < GUARANTEED_RENEWALS) return true;
    return this.#inFlight < this.#capacity && count * this.#busyStreams < this.#capacity;
  }

  /** Records that a stream's renewals in flight went from `before` to `after`. */
  update(before: number, after: number): void {
    this.#inFlight += after - before;
    this.#busyStreams += Number(after >= GUARANTEED_RENEWALS) - Number(before >= GUARANTEED_RENEWALS);
  }
}

export interface RenewalPipelineOptions {
  readonly env: Pick<Env, 'clock' | 'timers'>;
  readonly budget: RenewalBudget;
  readonly call: Pick<KeepAliveCall, 'send' | 'signal' | 'writable'>;
  readonly requests: Requests<pb.LeaseKeepAliveRequest>;
  /** The requests that another member has read, but not answered. */
  readonly unanswered?: readonly bigint[];
  /** Returns 0 if its sender's rate limit admits a request, and otherwise how long to wait before asking again. */
  readonly waitMs?: (id: bigint) => number;
  /** Proposes a renewal. Resolves once it is committed and applied. */
  readonly renew: (id: bigint) => Promise<pb.LeaseKeepAliveResponse>;
  /** Completes a response just before it is sent. */
  readonly withHeader: (response: pb.LeaseKeepAliveResponse) => pb.LeaseKeepAliveResponse;
}

/** One log command, and the response to one or more requests. */
interface Renewal {
  readonly id: bigint;
  /** Set when it is proposed. */
  result: Promise<pb.LeaseKeepAliveResponse> | undefined;
  /** Shared by the requests for the same lease that arrive while this one is in flight. */
  next: Renewal | undefined;
}

/** Serves one stream: proposes renewals as they arrive, and responds in the order of the requests. */
export class RenewalPipeline {
  readonly #options: RenewalPipelineOptions;
  readonly #done: PromiseWithResolvers<void> = Promise.withResolvers();
  /** One element per request that `#respond` has not picked up yet. */
  #queue: Renewal[] = [];
  /** Those that it has picked up and not answered yet, last first. */
  #picked: Renewal[] = [];
  /** For each lease, the renewal that is proposed and whose first response is not sent yet. */
  readonly #proposed = new Map<bigint, Renewal>();
  /** Requests without a response. Repeats count in full: they are cheap to hold, but delay the requests behind them. */
  #inFlight = 0;
  #responding: Promise<void> | undefined;
  /** Resolved by the next renewal that completes, while `#read` waits for the budget. */
  #progress: PromiseWithResolvers<void> | undefined;
  #isWritable = true;
  #hasFailed = false;

  constructor(options: RenewalPipelineOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the client has half-closed the stream and has all its responses, or has canceled the call, as etcd's
   * `KeepAliveOnce` does after every renewal. Rejects with the first failure.
   */
  run(): Promise<void> {
    this.#read().then(
      () => this.#done.resolve(),
      (error: unknown) => (error instanceof GrpcError && error.code === 'cancelled' ? this.#done.resolve() : this.fail(error)),
    );
    return this.#done.promise;
  }

  /** The leases of the requests that have no response yet, in order. */
  get unanswered(): bigint[] {
    return [...this.#picked.toReversed(), ...this.#queue].map(({ id }) => id);
  }

  /** Makes `run` reject. No response is sent afterwards. */
  fail(error: unknown): void {
    this.#hasFailed = true;
    this.#done.reject(error);
  }

  async #read(): Promise<void> {
    const { env, budget, call, requests, unanswered = [], waitMs = () => 0 } = this.#options;
    const slice = new TimeSlice(env, SLICE_MS);
    for (const id of unanswered) this.#enqueue(id);
    if (unanswered.length > 0) this.#responding = this.#respond();
    for (let request = await requests.peek(); request !== undefined; request = await requests.peek()) {
      const { id } = request;
      for (let pauseMs = waitMs(id); pauseMs > 0; pauseMs = waitMs(id)) {
        await env.timers.sleep(pauseMs);
        if (this.#hasFailed || call.signal.aborted) return;
      }
      if (this.#hasFailed) return;
      requests.shift();
      this.#enqueue(id);
      this.#responding ??= this.#respond();
      while (!budget.admits(this.#inFlight)) await (this.#progress = Promise.withResolvers()).promise;
      if (!this.#isWritable) {
        await call.writable();
        this.#isWritable = true;
      }
      if (slice.isOver()) await slice.next();
      if (this.#hasFailed) return;
    }
    await this.#responding;
  }

  #enqueue(id: bigint): void {
    const earlier = this.#proposed.get(id);
    const renewal = earlier?.next ?? { id, result: undefined, next: undefined };
    if (earlier === undefined) this.#propose(renewal);
    else earlier.next = renewal;
    this.#queue.push(renewal);
    this.#count(1);
  }

  #propose(renewal: Renewal): void {
    try {
      renewal.result = this.#options.renew(renewal.id);
    } catch (error) {
      renewal.result = Promise.reject(error as Error);
    }
    renewal.result.catch(ignore); // `#respond` reports the failure when it reaches this renewal.
    this.#proposed.set(renewal.id, renewal);
  }

  /**
   * Never waits for the client: one that stops reading would hold on to the shared budget. Backpressure stops `#read`
   * instead, which bounds the unsent responses by the stream's send queue plus its renewals in flight.
   */
  async #respond(): Promise<void> {
    const { env, call, withHeader } = this.#options;
    const slice = new TimeSlice(env, SLICE_MS);
    while (this.#queue.length > 0) {
      this.#picked = this.#queue.reverse();
      this.#queue = [];
      for (let renewal = this.#picked.at(-1); renewal !== undefined; renewal = this.#picked.at(-1)) {
        try {
          // Its predecessor is ahead of it in the queue, and has proposed it.
          const response = await defined(renewal.result, 'the result of the renewal at the head of the queue');
          if (!this.#hasFailed) this.#isWritable = call.send(withHeader(response));
        } catch (error) {
          this.fail(error);
        }
        this.#picked.pop();
        this.#complete(renewal);
        this.#progress?.resolve();
        this.#progress = undefined;
        if (slice.isOver()) await slice.next();
      }
    }
    this.#responding = undefined;
  }

  /** One request for `renewal` is done. After the first, the next renewal of the lease takes its place. */
  #complete(renewal: Renewal): void {
    if (this.#proposed.get(renewal.id) === renewal) {
      if (renewal.next === undefined) this.#proposed.delete(renewal.id);
      else this.#propose(renewal.next);
    }
    this.#count(-1);
  }

  #count(change: 1 | -1): void {
    this.#options.budget.update(this.#inFlight, this.#inFlight + change);
    this.#inFlight += change;
  }
}

function ignore(): void {}
