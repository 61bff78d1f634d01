// Fair queuing of clients' writes, in front of the Raft log. It is the only place where a sender is throttled.
//
// A flow is the writes of one sender. Every flow has the same window (`write-window.ts`). Writes within the window are
// proposed at once, and the others wait in the flow's own queue. The pipeline behind is FIFO, so busy flows get equal
// shares of it, and a quiet flow waits only for the windows of the others, however much they have queued.
//
// A write that is lost on its way to the leader stays in flight until it times out. It must not block its flow for that
// long, so the writes of a flow that has stalled stop counting toward its window.
//
// Invariants:
// 1. The writes of a flow are proposed in the order in which they were submitted.
// 2. A write that is refused here was never proposed, so it is safe to retry.
import { isYieldForced } from '@distrokv/base';
import type { Env, Timer } from '@distrokv/env';
import type { CommandResult, LogCommand } from '@distrokv/mvcc';
import { tooManyRequests } from '../consensus/replica/errors.ts';
import { Account, Budget } from './budget.ts';
import type { Sender } from './sender.ts';
import { KEY_COST, WriteWindow, costOf } from './write-window.ts';

/** One flow can use most of the memory, but it is refused before the smaller ones are. */
const SHARE_FACTOR = 15;
/** While writes wait, their timeouts, throttles and stalls are checked at this interval. */
const CHECK_MS = 50;
const STALL_MS = 1500;
const MAX_WAIT_MS = 5000;
/** A write is refused after this part of its time, so that its client learns that it had no effect. */
const DEADLINE_FRACTION = 0.8;

/** A write that has not been proposed. It counts toward its flow's memory until it leaves. */
export interface WaitingWrite {
  readonly logged: LogCommand;
  expiresMs: number;
  /** Returns false if it has left already. */
  readonly leave: () => boolean;
  readonly reject: (error: Error) => void;
}

interface Flow {
  readonly sender: Sender;
  /** The writes that wait or are in flight. */
  readonly memory: Account;
  /** It may still have writes that have been refused. */
  readonly queue: { readonly write: WaitingWrite; readonly cost: number; readonly propose: () => void }[];
  /** The writes in flight that were proposed since the last stall. */
  inFlight: { count: number; cost: number };
  /** How long its queue has waited for a write to complete. */
  stalledMs: number;
}

export class WriteQueues {
  /** The size of the writes that are waiting. */
  queuedBytes = 0;
  /** The writes that have been refused because their queue was too long. */
  refused = 0;
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #budget: Budget;
  readonly #submit: (logged: LogCommand) => Promise<CommandResult>;
  readonly #window = new WriteWindow();
  readonly #flows = new Map<string, Flow>();
  readonly #waiting = new Set<WaitingWrite>();
  #isTiming = false;
  #timer: Timer | undefined;

  /** `capacityBytes` limits the size of all writes that wait or are in flight. */
  constructor(env: Pick<Env, 'clock' | 'timers'>, capacityBytes: number, submit: (logged: LogCommand) => Promise<CommandResult>) {
    this.#env = env;
    this.#budget = new Budget(capacityBytes);
    this.#submit = submit;
  }

  get queued(): number {
    return this.#waiting.size;
  }

  /**
   * Proposes a command, which may wrap a borrowed request, once its flow's window and throttle allow it. Its range deletes
   * would remove `deletedKeys` now. If it has waited, `recount` gives their number after the writes ahead of it.
   */
  submit(
    sender: Sender,
    logged: LogCommand,
    deadlineMs: number = Infinity,
    deletedKeys = 0,
    recount?: () => number,
  ): Promise<CommandResult> {
    const flow = this.#flowOf(sender);
    const cost = costOf(logged);
    if (flow.queue.length === 0 && this.#mayPropose(flow, logged, cost)) return this.#propose(flow, logged, cost, deletedKeys);
    return new Promise((resolve, reject) => {
      const write = this.wait(sender, logged, deadlineMs, reject);
      flow.queue.push({ write, cost, propose: () => resolve(this.#propose(flow, write.logged, cost, recount?.() ?? 0)) });
    });
  }

  /** Counts a write that waits, in a queue or at the gate, and rejects it if that takes too long. Throws if it has no room. */
  wait(sender: Sender, logged: LogCommand, deadlineMs: number, reject: (error: Error) => void): WaitingWrite {
    const { clock, timers } = this.#env;
    const { memory } = this.#flowOf(sender);
    const count = (bytes: number): true => (memory.add(bytes), (this.queuedBytes += bytes), true);
    this.#timer ??= timers.every(CHECK_MS, () => this.#check());
    if (logged.byteLength > memory.roomBytes) throw this.#refusal();
    const nowMs = clock.monotonicMs();
    const expiresMs = nowMs + Math.min(MAX_WAIT_MS, DEADLINE_FRACTION * (deadlineMs - nowMs) - CHECK_MS);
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

  #refusal(): Error {
    this.refused++;
    return tooManyRequests();
  }

  #flowOf(sender: Sender): Flow {
    let flow = this.#flows.get(sender.flow);
    if (flow !== undefined) return flow;
    flow = { sender, memory: new Account(this.#budget, SHARE_FACTOR), queue: [], inFlight: { count: 0, cost: 0 }, stalledMs: 0 };
    this.#flows.set(sender.flow, flow);
    return flow;
  }

  #mayPropose({ inFlight, sender }: Flow, { byteLength }: LogCommand, cost: number): boolean {
    if (sender.throttleMs > 0) return false;
    if (inFlight.count === 0) return true;
    // The replica has the same capacity. Half of it stays free for quiet flows and for lease renewals.
    const { capacityBytes, usedBytes } = this.#budget;
    if (2 * (usedBytes - this.queuedBytes + byteLength) > capacityBytes) return false;
    return this.#window.admits(inFlight.cost + cost) && !isYieldForced('admission');
  }

  #propose(flow: Flow, logged: LogCommand, namedCost: number, deletedKeys: number): Promise<CommandResult> {
    const cost = namedCost + KEY_COST * deletedKeys;
    const [{ inFlight, memory }, { byteLength }] = [flow, logged];
    const result = this.#submit(logged);
    inFlight.count++;
    inFlight.cost += cost;
    memory.add(byteLength);
    if (!this.#isTiming) this.#time(result);
    const complete = (): void => {
      inFlight.count--;
      inFlight.cost -= cost;
      memory.add(-byteLength);
      flow.stalledMs = 0;
      this.#drain(flow);
    };
    result.then(complete, complete);
    return result;
  }

  /** A write that fails may not have passed through the pipeline, so its latency is ignored. */
  #time(result: Promise<CommandResult>): void {
    const { clock } = this.#env;
    const startedMs = clock.monotonicMs();
    const isShallow = [...this.#flows.values()].every(({ inFlight }) => inFlight.count <= 1);
    this.#isTiming = true;
    const end = (): void => void (this.#isTiming = false);
    result.then(() => (end(), this.#window.endRound(clock.monotonicMs() - startedMs, isShallow)), end);
  }

  #check(): void {
    const nowMs = this.#env.clock.monotonicMs();
    for (const write of this.#waiting) if (write.expiresMs <= nowMs && write.leave()) write.reject(this.#refusal());
    for (const flow of this.#flows.values()) {
      if (flow.queue.length === 0 || flow.inFlight.count === 0 || (flow.stalledMs += CHECK_MS) < STALL_MS) continue;
      [flow.inFlight, flow.stalledMs] = [{ count: 0, cost: 0 }, 0];
      this.#window.cancelProbe();
    }
    this.#drainAll();
  }

  #drainAll(): void {
    for (const flow of this.#flows.values()) this.#drain(flow);
    if (this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Proposes the queued writes that now fit, and forgets a flow that is idle. */
  #drain(flow: Flow): void {
    for (let first = flow.queue[0]; first !== undefined; first = flow.queue[0]) {
      const { write, cost, propose } = first;
      if (this.#waiting.has(write) && !this.#mayPropose(flow, write.logged, cost)) return;
      flow.queue.shift();
      if (write.leave()) propose();
    }
    if (flow.memory.bytes === 0) this.#flows.delete(flow.sender.flow);
  }
}
