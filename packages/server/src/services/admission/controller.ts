// The admission controller, which decides when a client's work may run.
//
// A request is a few bytes, and its response can be hundreds of megabytes. A client can also send thousands of writes
// at once. Without a limit, one client would exhaust memory, delay all others, or stall the event loop and with it
// Raft's heartbeats. The controller rations two resources, and `replica/write-queues.ts` rations the log:
//
// 1. Event-loop time. Long reads and large encodings run in time slices, round-robin by flow (`time-slices.ts`). A
//    user with a rate limit gets only a share of it (`read-time.ts`).
// 2. Reads: how many start in one event-loop iteration, and the memory that they hold until their responses have been
//    sent (`read-queue.ts`).
//
// A flow is the unit of fairness: a user, or a connection while authentication is disabled. Raft messages, lease
// renewals, health checks, administrative changes and the member's own commands bypass the controller, so they are
// ahead of everything that is queued here.
//
// The controller refuses nothing: it delays work or changes how a response is sent. The hard limit on one response
// belongs to the store, which also enforces it while it applies transactions.
import type { Env } from '@distrokv/env';
import { ApiError, type Steps, type Store } from '@distrokv/mvcc';
import type { Authentication } from '../../auth/authentication.ts';
import type { Credentials } from '../../auth/authenticator.ts';
import type { Principal } from '../../auth/principal.ts';
import type { ServerConfig } from '../../common/config.ts';
import { budgetOf } from '../../common/memory-budget.ts';
import { type Cancellable, type SliceScheduler, schedulerOf } from '../../common/time-slices.ts';
import { flowOf } from '../../replica/proposer.ts';
import { ReadQueue } from './read-queue.ts';
import { ReadTime } from './read-time.ts';

/** The memory that client calls use, in bytes. */
export interface ClientTraffic {
  /** Requests that have been received only in part. */
  readonly partialRequestBytes: () => number;
  /** Responses that clients have not read yet. */
  readonly unsentBytes: () => number;
}

/** The parts of a member that the controller uses. */
export interface AdmissionContext {
  readonly env: Env;
  readonly config: Pick<ServerConfig, 'memoryLimitBytes'>;
  readonly store: Pick<Store, 'auth' | 'rateLimits'>;
  readonly auth: Pick<Authentication, 'authenticator'>;
}

/** A call that waits for a long operation. */
export type WaitingCall = Cancellable & Credentials;

export class AdmissionController {
  readonly reads: ReadQueue;
  readonly #context: AdmissionContext;
  readonly #scheduler: SliceScheduler;
  readonly #readTime: ReadTime;

  constructor(context: AdmissionContext) {
    const { config, env } = context;
    this.#context = context;
    this.#scheduler = schedulerOf(env);
    this.#readTime = new ReadTime(env);
    this.reads = new ReadQueue(env.timers, budgetOf(config.memoryLimitBytes).readBytes, this.flowOf);
  }

  /** Returns the flow that a call belongs to. */
  readonly flowOf = (call: Credentials): string => flowOf(this.#identify(call), call);

  #identify(call: Credentials): Principal | undefined {
    try {
      return this.#context.store.auth.isOn ? this.#context.auth.authenticator.identify(call) : undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return undefined; // The token has expired since the call was authorized.
    }
  }

  /** Runs `steps` in the shared time slices. Work that needs a single step returns, or throws, synchronously. */
  run<T>(steps: Steps<T>, caller: WaitingCall | undefined): T | Promise<T> {
    return this.#scheduler.run(this.#paced(steps, caller), caller, this.flowOf);
  }

  /** Like `run`, but always returns a promise. */
  runAsync<T>(steps: Steps<T>, caller: WaitingCall | undefined): Promise<T> {
    return this.#scheduler.runAsync(this.#paced(steps, caller), caller, this.flowOf);
  }

  #paced<T>(steps: Steps<T>, caller: WaitingCall | undefined): Steps<T> {
    const { rateLimits } = this.#context.store;
    const user = rateLimits.size > 0 && caller !== undefined ? this.#identify(caller) : undefined;
    const limit = user && rateLimits.of(user.name);
    return limit === undefined ? steps : this.#readTime.pace(steps, limit);
  }

  /**
   * Returns a response that the transport will encode in one step, once this event-loop iteration can afford to encode
   * `bytes` more.
   */
  admitResponse<T>(response: T, bytes: number, caller: Credentials | undefined): T | Promise<T> {
    const admitted = this.#scheduler.throttleEncoding(bytes, caller, this.flowOf);
    return admitted === undefined ? response : admitted.then(() => response);
  }
}
