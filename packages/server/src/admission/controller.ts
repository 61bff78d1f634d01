// The admission controller, which decides when a client's work may run.
//
// A request is a few bytes, and its response can be hundreds of megabytes. A client can also send thousands of writes
// at once. Without limits, one client would exhaust memory, delay all others, or stall the event loop and with it Raft's
// heartbeats. So whatever a request takes is charged to its sender (`sender.ts`), and each resource is shared out:
//
// - The event loop. Long work runs in time slices (`time-slices.ts`). They go round-robin and are not throttled, so a
//   sender's short calls never wait for its long ones.
// - The Raft log and the disk (`client-writes.ts`). The log is the one thing that cannot be shared once work has started.
//   So a user with a rate limit is charged for the time of its commands, and throttled before it proposes more.
// - Memory, storage and connections, all by one rule (`budget.ts`).
//
// A sender is a user, or a connection while authentication is disabled. Its `flow` is its name in the queues that take turns. A
// *tenant* is a user that has a rate limit and lacks the root role.
//
// Raft messages, lease renewals, health checks, administrative changes and the member's own commands wait in none of
// these queues.
import type { Env } from '@distrokv/env';
import { type ArrivingBudget, GrpcError, type ServerCall } from '@distrokv/grpc';
import {
  ApiError,
  type Caller,
  type CommandResult,
  type CommandResults,
  type Steps,
  type Store,
  type Unfinished,
  type Unguarded,
  addsData,
} from '@distrokv/mvcc';
import type { Credentials } from '../common/network/credentials.ts';
import { budgetOf } from '../common/config/memory-budget.ts';
import { type Cancellable, type SliceScheduler, schedulerOf } from '../common/scheduling/time-slices.ts';
import { noLeader, serverStopped, tooManyRequests } from '../consensus/replica/errors.ts';
import type { Replica } from '../consensus/replica/replica.ts';
import { Budget } from './budget.ts';
import { ClientWrites } from './client-writes.ts';
import { assignConnection } from './connections.ts';
import { HistoryShares } from './history-shares.ts';
import { type Read, type ReadMemory, ReadQueue, growIn } from './read-queue.ts';
import type { Sender, SenderBudgets } from './sender.ts';
import { Senders, type SendersHost } from './senders.ts';
import { Quota, type QuotaSources } from '../data-dir/storage/storage-quota.ts';
import { UnsentEvents } from './unsent-events.ts';
import { WriteGate } from './write-gate.ts';
import { WriteQueues } from './write-queues.ts';

/** The memory of a call in progress, without its request. */
const CALL_BYTES = 4 << 10;
export const memoryOfCall = ({ requestBytes = 0 }: ServerCall): number => CALL_BYTES + requestBytes;

/** The memory that client calls use, in bytes. */
export interface ClientTraffic {
  /** Requests that have been received only in part. */
  readonly partialRequestBytes: () => number;
  /** Responses that clients have not read yet. */
  readonly unsentBytes: () => number;
}

/** The parts of a member that the controller uses. */
export interface AdmissionContext extends SendersHost, QuotaSources {
  readonly env: Env;
  readonly store: Store;
  readonly replica: Pick<Replica, 'linearize' | 'meterWith' | 'onDiskFull' | 'outages' | 'proposer' | 'timeoutMs'>;
}

/** A call that waits for a long operation. */
export type WaitingCall = Cancellable & Credentials;

/** Creates the queues and budgets of one member, connects them to the replica, and is the way into them for the handlers of calls. */
export class AdmissionController {
  readonly senders: Senders;
  readonly budgets: SenderBudgets;
  readonly unsentEvents: UnsentEvents;
  readonly reads: ReadQueue;
  readonly queues: WriteQueues;
  readonly shares: HistoryShares;
  readonly quota: Quota;
  /** The number of requests that rate limits have refused. */
  rateLimited = 0;
  readonly #context: AdmissionContext;
  readonly #scheduler: SliceScheduler;
  readonly #writes: ClientWrites;

  constructor(context: AdmissionContext) {
    const { config, env, replica, store } = context;
    const budget = budgetOf(config.memoryLimitBytes);
    this.budgets = { calls: new Budget(budget.callBytes), events: new Budget(budget.eventBytes) };
    const senders = new Senders(context, this.budgets);
    this.#context = context;
    this.#scheduler = schedulerOf(env);
    this.senders = senders;
    this.unsentEvents = new UnsentEvents(env.timers);
    this.reads = new ReadQueue(env.timers, budget.readBytes, (call) => senders.of(call));
    this.quota = new Quota(context);
    this.shares = new HistoryShares(store, senders, () => this.quota.freeBytes);
    const queues = (this.queues = new WriteQueues({
      env,
      capacityBytes: budget.proposalQueueBytes,
      maxQueuedBytes: budget.maxQueuedWriteBytes,
      timeoutMs: replica.timeoutMs,
      submit: replica.proposer.submit,
    }));
    const gate = new WriteGate({
      store,
      queues,
      run: (steps, { flow }, signal) => this.#scheduler.runAsync(steps, { signal }, () => flow),
    });
    const finish = (unfinished: Unfinished<CommandResult>, call: ServerCall): Promise<CommandResult> => this.#finish(unfinished, call);
    this.#writes = new ClientWrites({ store, replica, quota: this.quota, shares: this.shares, gate, finish });
    replica.outages.onLeaderless(() => queues.rejectWaiting(noLeader(), ({ outageWait }) => outageWait !== 'always'));
    // A waiting write without a decoded `command` is a put or a compare-and-swap, which adds data.
    replica.onDiskFull(() => queues.rejectWaiting(new ApiError('no-space'), ({ command }) => command === undefined || addsData(command)));
    replica.meterWith({
      isOn: (nowMs) => store.rateLimits.size > 0 && senders.isContended(nowMs),
      charge: (user, ms) => senders.ofUser(user).charge(ms),
      onRemoteProposal: (origin) => senders.noteWork(origin),
    });
  }

  stop(): void {
    this.unsentEvents.stop();
    this.queues.rejectWaiting(serverStopped());
  }

  readonly flowOf = (call: Credentials): string => this.senders.of(call).flow;

  // --- Every call. ---

  /**
   * Counts the call's connection toward its user and, unless `cost` is 0, takes a token from that user's rate limit. It throws if a
   * limit refuses the call. `principal` is undefined for a call that has yet to be authorized.
   */
  enter(call: ServerCall, principal: Caller | undefined, cost: number): Sender {
    const sender = this.senders.of(call, principal);
    this.senders.noteWork(sender);
    if (sender.user === '') return sender;
    if (call.connection !== undefined && call.isOwnProcess !== true) assignConnection(this.#context.env, call.connection, sender);
    if (cost === 0 || sender.takeRequest()) return sender;
    this.rateLimited++;
    throw tooManyRequests();
  }

  /** Returns the budget for a tenant's request that arrives in pieces. */
  arrivingBudgetOf(call: ServerCall): ArrivingBudget | undefined {
    const sender = this.#context.store.rateLimits.size === 0 ? undefined : this.senders.of(call);
    if (sender?.isTenant !== true) return undefined;
    let reservedBytes = 0;
    return {
      expect(bytes) {
        if (bytes > reservedBytes) sender.reserve(bytes - reservedBytes);
        reservedBytes = Math.max(reservedBytes, bytes);
      },
      release: () => sender.calls.add(-reservedBytes),
    };
  }

  /**
   * Slows down a client that keeps being refused. Returns a promise to await before the call fails, if it fails for a limit or a denied
   * permission, and its sender has had many such refusals. The call's memory is charged to the sender meanwhile.
   */
  delayRefusal(call: ServerCall, status: unknown, isDenied: boolean): Promise<void> | undefined {
    const { auth } = this.#context.store;
    if (!auth.isOn || !(status instanceof GrpcError) || !(isDenied || status.code === 'resource-exhausted')) return undefined;
    const sender = this.senders.of(call);
    // The limits of a user are removed with it, but its clients may run on.
    const isLimited = sender.limit !== undefined || (sender.user !== '' && auth.user(sender.user) === undefined);
    const bytes = memoryOfCall(call);
    return isLimited && sender.hasRoomForCall(bytes) ? sender.delayRefusal(call)?.then(sender.reserve(bytes)) : undefined;
  }

  // --- Writes. ---

  /** Like `Replica.propose`, for a client's command that is not urgent. The request may be borrowed. */
  propose<K extends Unguarded['kind']>(
    command: Extract<Unguarded, { kind: K }>,
    principal: Caller | undefined,
    call: ServerCall,
  ): Promise<CommandResults[K]> {
    return this.#writes.propose(command, principal, call, this.senders.of(call, principal)) as Promise<CommandResults[K]>;
  }

  /**
   * Completes the response of a write that has left some of it, such as a long range, to be read after the command. That counts as a
   * read.
   */
  async #finish({ result, remainder }: Unfinished<CommandResult>, call: ServerCall): Promise<CommandResult> {
    using _ = remainder;
    const read: Read<undefined, void> = (_request, _call, memory) => this.run(remainder.steps(growIn(memory)), call);
    await this.reads.admit('write', undefined, call, read, read);
    return result;
  }

  // --- Reads. ---

  /** Runs `steps` in the shared time slices. Work that needs a single step returns, or throws, synchronously. */
  run<T>(steps: Steps<T>, caller: WaitingCall | undefined): T | Promise<T> {
    return this.#scheduler.run(steps, caller, this.flowOf);
  }

  /**
   * Runs a read with a large response in its turn. `stepsOf` must authorize the read again, because it may have waited. `deleted` is
   * the end of a large delete of its keys, which it waits for first.
   */
  async scan<T>(call: ServerCall, stepsOf: (memory: ReadMemory) => Steps<T>, deleted?: Promise<unknown>): Promise<T> {
    const read: Read<undefined, T> = (_request, _call, memory) => this.run(stepsOf(memory), call);
    return this.reads.admit('scan', undefined, call, read, read, deleted);
  }

  /** Like `run`, but always returns a promise. */
  runAsync<T>(steps: Steps<T>, caller: WaitingCall | undefined): Promise<T> {
    return this.#scheduler.runAsync(steps, caller, this.flowOf);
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
