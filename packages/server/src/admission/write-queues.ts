// Fair queuing of clients' writes, in front of the Raft log. It is the only place where a sender is throttled.
//
// A flow is the writes of one sender. Every flow has the same window (`write-window.ts`). Writes within the window are
// proposed at once, and the others wait in the flow's own queue. The pipeline behind is FIFO, so busy flows get equal
// shares of it, and a quiet flow waits only for the windows of the others, however much they have queued.
//
// A flow that holds more than its share of the memory gets backpressure: the connections on which it sends more are not
// read until it has room again. That also holds up their pings, reads and renewals, so it lasts only while the flow's writes
// complete quickly. Otherwise its further writes are refused, as are all writes once the memory is overdrawn.
//
// A write that is lost on its way to the leader stays in flight until it times out. It must not block its flow for that
// long, so the writes of a flow that has stalled stop counting toward its window.
//
// Invariants:
// 1. The writes of a flow are proposed in the order in which they were submitted.
// 2. A write that is refused here was never proposed, so it is safe to retry.
import { isYieldForced } from '@distrokv/base';
import type { Env, Timer } from '@distrokv/env';
import type { ServerCall } from '@distrokv/grpc';
import type { CommandResult, LogCommand } from '@distrokv/mvcc';
import { tooManyRequests } from '../consensus/replica/errors.ts';
import { Account, Budget } from './budget.ts';
import type { Sender } from './sender.ts';
import { KEY_COST, WriteWindow, costOf } from './write-window.ts';

/** A flow may hold this multiple of the free memory. It can thus use most of the memory, but is paused before smaller flows are. */
const SHARE_FACTOR = 15;
/** A flow may always hold this part of the memory. */
const MIN_SHARE = 1 / 256;
/** Connections are paused only after a write has arrived, so the total may exceed the capacity by this factor, or up to `maxQueuedBytes`. */
const OVERDRAFT = 1.25;
/**
 * A paused flow must complete its writes at `MIN_BYTES_PER_MS`. The pause ends when the flow is this far behind that rate. A ping
 * then waits about a second, behind the TCP buffers.
 */
const MAX_PAUSE_DEBT_MS = 400;
const MIN_BYTES_PER_MS = 10_000;
/** While writes wait, their timeouts, throttles and stalls are checked at this interval. */
const CHECK_MS = 50;
/** A flow has stalled if it has queued writes, and none of its writes in flight has completed for this long. */
const STALL_MS = 1500;
/** A write that may be throttled is refused after this part of its time, so that its client learns that it had no effect. */
const DEADLINE_FRACTION = 0.8;
/** A flow with writes in flight adds more only while all writes in flight fit in this part of the memory. The rest is for quiet flows. */
const BUSY_FLOW_FRACTION = 1 / 2;
/** The same limit for a flow without writes in flight. The rest is for lease renewals. */
const QUIET_FLOW_FRACTION = 7 / 8;

export type WriteCall = Partial<Pick<ServerCall, 'connection' | 'deadlineMs' | 'peer'>>;

export interface WriteQueuesOptions {
  readonly env: Pick<Env, 'clock' | 'timers'>;
  /** The memory for all writes that wait or are in flight. The replica has the same capacity. */
  readonly capacityBytes: number;
  /** The limit on the total for connections that are not paused yet, as when thousands of clients send one write each. */
  readonly maxQueuedBytes?: number;
  readonly timeoutMs: number;
  readonly submit: (logged: LogCommand) => Promise<CommandResult>;
}

/** A write that has not been proposed. It counts toward its flow's memory until it leaves. */
export interface WaitingWrite {
  readonly logged: LogCommand;
  expiresMs: number;
  /** Stops counting the write as waiting. Returns false if that has been done already. */
  readonly leave: () => boolean;
  readonly reject: (error: Error) => void;
}

interface Flow {
  readonly sender: Sender;
  /** The writes that wait or are in flight. */
  readonly memory: Account;
  /** The writes that wait for the window, oldest first. A write that has been rejected stays here until it reaches the front. */
  readonly queue: { readonly write: WaitingWrite; readonly cost: number; readonly propose: () => void }[];
  /** The writes in flight that were proposed since the last stall. */
  inFlight: { count: number; cost: number };
  /** How long its queue has waited for a write to complete. */
  stalledMs: number;
  /** Resumes each connection that has exceeded the flow's share, by its address. */
  paused: Map<string, (() => void) | undefined> | undefined;
  /** The time for which it has been paused, less what its completed writes have made up for. */
  pauseDebtMs: number;
}

export class WriteQueues {
  /** The size of the writes that are waiting. */
  queuedBytes = 0;
  /** The writes that have been refused because their queue was too long. */
  refused = 0;
  readonly #options: WriteQueuesOptions;
  readonly #budget: Budget;
  readonly #window = new WriteWindow();
  readonly #flows = new Map<string, Flow>();
  readonly #waiting = new Set<WaitingWrite>();
  /** Whether the latency of a write is being measured for the window. Only one is at a time. */
  #isTiming = false;
  /** Whether a flow without writes in flight waits for those of others. */
  #isFull = false;
  #isStopping = false;
  #timer: Timer | undefined;

  constructor(options: WriteQueuesOptions) {
    this.#options = options;
    this.#budget = new Budget(options.capacityBytes);
  }

  get queued(): number {
    return this.#waiting.size;
  }

  /**
   * Proposes a command, which may wrap a borrowed request, once its flow's window and throttle allow it. `deletedKeys` is the
   * number of keys that its range deletes would remove now, which adds to its cost. If the command has to wait, `recount` is called
   * for a new number when its turn comes.
   */
  submit(sender: Sender, logged: LogCommand, call: WriteCall, deletedKeys = 0, recount?: () => number): Promise<CommandResult> {
    const flow = this.#flowOf(sender);
    const cost = costOf(logged);
    if (flow.queue.length === 0 && this.#mayPropose(flow, logged, cost)) return this.#propose(flow, logged, cost, deletedKeys);
    return new Promise((resolve, reject) => {
      const write = this.wait(sender, logged, call, reject);
      flow.queue.push({ write, cost, propose: () => resolve(this.#propose(flow, write.logged, cost, recount?.() ?? 0)) });
    });
  }

  /** Counts a write that waits, in a queue or in `write-gate.ts`, and rejects it if that takes too long. */
  wait(sender: Sender, logged: LogCommand, call: WriteCall, reject: (error: Error) => void): WaitingWrite {
    const { capacityBytes, env, maxQueuedBytes = 0 } = this.#options;
    const { clock, timers } = env;
    const flow = this.#flowOf(sender);
    const count = (bytes: number): true => {
      flow.memory.add(bytes);
      this.queuedBytes += bytes;
      return true;
    };
    this.#timer ??= timers.every(CHECK_MS, () => this.#check());
    // Any write may use the overdraft. Only a connection that is not paused yet may go on up to `maxQueuedBytes`.
    const maxBytes = Math.max(OVERDRAFT * capacityBytes, flow.paused?.has(call.peer ?? '') === true ? 0 : maxQueuedBytes);
    if (this.#budget.usedBytes + logged.byteLength > maxBytes) throw this.#refusal();
    if (!this.#hasRoom(flow)) this.#pause(flow, call);
    const nowMs = clock.monotonicMs();
    const remainingMs = (sender.limit === undefined ? 1 : DEADLINE_FRACTION) * ((call.deadlineMs ?? Infinity) - nowMs);
    // Timeouts are noticed only every `CHECK_MS`, so the write expires that much earlier than its deadline requires.
    const expiresMs = nowMs + Math.min(this.#options.timeoutMs, remainingMs - CHECK_MS);
    const leave = (): boolean => this.#waiting.delete(write) && count(-logged.byteLength);
    const write: WaitingWrite = { logged: logged.keep(), expiresMs, leave, reject };
    this.#waiting.add(write);
    count(logged.byteLength);
    return write;
  }

  /** Rejects the waiting writes that `fails` selects. */
  rejectWaiting(error: Error, fails: (logged: LogCommand) => boolean = () => true): void {
    for (const write of this.#waiting) if (fails(write.logged) && write.leave()) write.reject(error);
    this.#drainAll();
  }

  /** Reads all connections again, so that every call gets a status before the member closes them. */
  stopPausing(): void {
    this.#isStopping = true;
    this.#drainAll();
  }

  #mayPause({ pauseDebtMs }: Flow): boolean {
    return pauseDebtMs < MAX_PAUSE_DEBT_MS && !this.#isStopping;
  }

  #hasRoom({ memory }: Flow): boolean {
    return memory.roomBytes > 0 || memory.bytes < MIN_SHARE * this.#budget.capacityBytes;
  }

  /**
   * A caller in this process, or one of the gateway, has no connection to pause. It may exceed the share with one write,
   * which is all that HTTP/1.1 can send. A further one throws.
   */
  #pause(flow: Flow, { connection, peer = '' }: WriteCall): void {
    if (!this.#mayPause(flow)) throw this.#refusal();
    const paused = (flow.paused ??= new Map());
    if (!paused.has(peer)) paused.set(peer, connection?.pause());
    else if (connection === undefined) throw this.#refusal();
  }

  #refusal(): Error {
    this.refused++;
    return tooManyRequests();
  }

  #flowOf(sender: Sender): Flow {
    let flow = this.#flows.get(sender.flow);
    if (flow !== undefined) return flow;
    flow = {
      sender,
      memory: new Account(this.#budget, SHARE_FACTOR),
      queue: [],
      inFlight: { count: 0, cost: 0 },
      stalledMs: 0,
      paused: undefined,
      pauseDebtMs: 0,
    };
    this.#flows.set(sender.flow, flow);
    return flow;
  }

  #mayPropose({ inFlight, sender }: Flow, { byteLength }: LogCommand, cost: number): boolean {
    if (sender.throttleMs > 0) return false;
    const inFlightBytes = this.#budget.usedBytes - this.queuedBytes;
    const fraction = (inFlightBytes + byteLength) / this.#budget.capacityBytes;
    if (inFlight.count === 0) {
      if (inFlightBytes === 0 || fraction <= QUIET_FLOW_FRACTION) return true;
      this.#isFull = true;
    }
    if (fraction > BUSY_FLOW_FRACTION) return false;
    return this.#window.admits(inFlight.cost + cost) && !isYieldForced('admission');
  }

  #propose(flow: Flow, logged: LogCommand, namedCost: number, deletedKeys: number): Promise<CommandResult> {
    const cost = namedCost + KEY_COST * deletedKeys;
    const { inFlight, memory } = flow;
    const { byteLength } = logged;
    const result = this.#options.submit(logged);
    inFlight.count++;
    inFlight.cost += cost;
    memory.add(byteLength);
    if (!this.#isTiming) this.#time(result);
    const complete = (): void => {
      inFlight.count--;
      inFlight.cost -= cost;
      memory.add(-byteLength);
      flow.stalledMs = 0;
      if (flow.pauseDebtMs > 0) flow.pauseDebtMs = Math.max(0, flow.pauseDebtMs - byteLength / MIN_BYTES_PER_MS);
      if (this.#isFull) this.#drainAll();
      else this.#drain(flow);
    };
    result.then(complete, complete);
    return result;
  }

  /** Reports the latency of a write to the window. A write that fails may not have passed through the pipeline, so it is ignored. */
  #time(result: Promise<CommandResult>): void {
    const { clock } = this.#options.env;
    const startedMs = clock.monotonicMs();
    let isShallow = true;
    for (const { inFlight } of this.#flows.values()) isShallow &&= inFlight.count <= 1;
    this.#isTiming = true;
    const end = (): void => void (this.#isTiming = false);
    result.then(() => {
      end();
      this.#window.endRound(clock.monotonicMs() - startedMs, isShallow);
    }, end);
  }

  /** Rejects the writes that have timed out, advances the pause and stall times of each flow, and proposes what fits now. */
  #check(): void {
    const nowMs = this.#options.env.clock.monotonicMs();
    for (const write of this.#waiting) if (write.expiresMs <= nowMs && write.leave()) write.reject(this.#refusal());
    for (const flow of this.#flows.values()) {
      if (flow.paused !== undefined) flow.pauseDebtMs += CHECK_MS;
      if (flow.queue.length === 0 || flow.inFlight.count === 0 || (flow.stalledMs += CHECK_MS) < STALL_MS) continue;
      // The flow has stalled. Its writes in flight keep updating the old counters, and so no longer count toward its window.
      flow.inFlight = { count: 0, cost: 0 };
      flow.stalledMs = 0;
      this.#window.cancelProbe();
    }
    this.#drainAll();
  }

  #drainAll(): void {
    this.#isFull = false;
    for (const flow of this.#flows.values()) this.#drain(flow);
    if (this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Proposes the queued writes that now fit, resumes a flow that has room, and forgets a flow that is idle. */
  #drain(flow: Flow): void {
    for (let first = flow.queue[0]; first !== undefined; first = flow.queue[0]) {
      const { write, cost, propose } = first;
      if (this.#waiting.has(write) && !this.#mayPropose(flow, write.logged, cost)) break;
      flow.queue.shift();
      if (write.leave()) propose();
    }
    if (flow.paused !== undefined && (this.#hasRoom(flow) || !this.#mayPause(flow))) {
      for (const resume of flow.paused.values()) resume?.();
      flow.paused = undefined;
    }
    if (flow.memory.bytes === 0 && flow.queue.length === 0) this.#flows.delete(flow.sender.flow);
  }
}
