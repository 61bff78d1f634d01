// Fair queuing of clients' writes, in front of the Raft log.
//
// A flow is the writes of one sender. Every flow has the same window (`write-window.ts`). Writes within the window are proposed at once, and the others
// wait in the flow's own queue. The pipeline behind is FIFO, so busy flows get equal shares of it, and a quiet flow
// waits only for the windows of the others, however much they have queued.
//
// A write that is lost on its way to the leader stays in flight until it times out. It must not block its flow for that
// long, so the writes of a flow that has stalled stop counting toward its window.
//
// Invariants:
// 1. The writes of a flow are proposed in the order in which they arrived.
// 2. A flow with nothing in flight has nothing queued, unless its first write waits at the gate. Every queue therefore drains.
// 3. A write that is refused here was never proposed, so it is safe to retry.
import { type MemberId, assert, isYieldForced } from '@distrokv/base';
import type { Clock, Timer, Timers } from '@distrokv/env';
import { type CommandResult, type LogCommand, addsData } from '@distrokv/mvcc';
import { tooManyRequests } from '../consensus/replica/errors.ts';
import { Contention } from './contention.ts';
import { KEY_COST, WriteWindow, costOf } from './write-window.ts';

/**
 * A flow may hold this many times the memory that is still free (Choudhury and Hahne's dynamic threshold). One flow can
 * use most of the memory, but it is refused before the smaller ones are.
 */
const SHARE_OF_FREE = 15;
/** A flow has stalled if none of its writes completes between two checks at this interval. */
const STALL_CHECK_MS = 750;
const MAX_WAIT_MS = 5000;
/** A write is refused after this part of its time, so that its client learns that it had no effect. */
const DEADLINE_FRACTION = 0.8;

/** The last stage before the log. A write that it stops keeps the rest of its flow waiting. */
export interface Gate<S> {
  isOpen(logged: LogCommand, sender: S): boolean;
  /** Resolves, with a command that has the same effect, when `isOpen` is worth asking again. `signal` may end it early. */
  pass(logged: LogCommand, sender: S, signal: AbortSignal): Promise<LogCommand>;
  /** Estimates how many keys the command's range deletes would remove now. */
  countDeletedKeys(logged: LogCommand): number;
  propose(logged: LogCommand, sender: S, deletedKeys: number): Promise<CommandResult>;
}

const LEFT_GATE = new Error('the write no longer waits at the gate');

export interface WriteQueuesOptions<S> {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timers: Pick<Timers, 'after'>;
  /** The limit on the size of all writes that are queued or in flight. */
  readonly capacityBytes: number;
  readonly gate: Gate<S>;
}

interface QueuedWrite {
  logged: LogCommand;
  /** Its size when it arrived. */
  readonly bytes: number;
  readonly cost: number;
  readonly expiresMs: number;
  readonly resolve: (result: Promise<CommandResult>) => void;
  readonly reject: (error: Error) => void;
  next: QueuedWrite | undefined;
}

interface Flow<S> {
  readonly sender: S;
  /** Ends the wait of the first write at the gate, if it is waiting there. */
  leaveGate: (() => void) | undefined;
  /** The number and the cost of the writes in flight that were proposed since the last stall. */
  inFlight: number;
  inFlightCost: number;
  stalls: number;
  /** Whether it has started, or a write has completed, since the last check for stalls. */
  hasProgressed: boolean;
  /** The size of the writes that are queued or in flight. */
  bytes: number;
  /** The size of the proposed writes that `Contention` has not been given yet. */
  unreportedBytes: number;
  first: QueuedWrite | undefined;
  last: QueuedWrite | undefined;
}

function newFlow<S>(sender: S): Flow<S> {
  return {
    sender,
    leaveGate: undefined,
    inFlight: 0,
    inFlightCost: 0,
    stalls: 0,
    hasProgressed: true,
    bytes: 0,
    unreportedBytes: 0,
    first: undefined,
    last: undefined,
  };
}

export class WriteQueues<S extends { readonly flow: string }> {
  /** The writes that are waiting, and their size. */
  queued = 0;
  queuedBytes = 0;
  /** The writes that have been refused because their queue was too long. */
  refused = 0;
  readonly #options: WriteQueuesOptions<S>;
  readonly #window = new WriteWindow();
  readonly #contention = new Contention();
  /** The flows that have writes in flight. */
  readonly #flows = new Map<string, Flow<S>>();
  #inFlightBytes = 0;
  #isTiming = false;
  /** Set while writes may be queued. */
  #stallTimer: Timer | undefined;

  constructor(options: WriteQueuesOptions<S>) {
    this.#options = options;
  }

  /** Proposes a command once its flow's window allows it. The command may wrap a borrowed request. */
  submit(sender: S, logged: LogCommand, deadlineMs: number = Infinity): Promise<CommandResult> {
    let flow = this.#flows.get(sender.flow);
    if (flow === undefined) this.#flows.set(sender.flow, (flow = newFlow(sender)));
    const cost = costOf(logged);
    if (flow.first !== undefined || !this.#fits(flow, logged, cost)) return this.#enqueue(flow, logged, cost, deadlineMs);
    if (this.#options.gate.isOpen(logged, sender)) return this.#propose(flow, logged, cost);
    const result = this.#enqueue(flow, logged, cost, deadlineMs);
    this.#drain(flow);
    return result;
  }

  /** Call for each proposal of another member that is applied. */
  remoteApplied(origin: MemberId, bytes: number): void {
    this.#contention.record(origin, bytes, this.#options.clock.monotonicMs());
  }

  /** Rejects all queued writes. */
  failQueued(error: Error): void {
    for (const flow of this.#flows.values()) {
      while (flow.first !== undefined) this.#dequeue(flow, flow.first).reject(error);
      this.#drain(flow);
    }
  }

  /** Called when no leader is expected soon. */
  failImpatient(error: Error): void {
    this.#rejectIf(({ patience }) => patience !== 'always', error);
  }

  /** Called when the disk is full. Rejects the queued writes that add data. */
  rejectGrowingCommands(error: Error): void {
    this.#rejectIf(({ command }) => command === undefined || addsData(command), error);
  }

  #rejectIf(fails: (logged: LogCommand) => boolean, error: Error): void {
    for (const flow of this.#flows.values()) {
      const writes: QueuedWrite[] = [];
      while (flow.first !== undefined) writes.push(this.#dequeue(flow, flow.first));
      for (const write of writes) {
        if (fails(write.logged)) write.reject(error);
        else this.#append(flow, write);
      }
      this.#drain(flow);
    }
  }

  #fits({ inFlightCost }: Flow<S>, { byteLength }: LogCommand, cost: number): boolean {
    if (inFlightCost === 0) return true;
    // The replica has the same capacity. Half of it stays free for quiet flows and for lease renewals.
    if (2 * (this.#inFlightBytes + byteLength) > this.#options.capacityBytes) return false;
    return this.#window.admits(inFlightCost + cost) && !isYieldForced('admission');
  }

  #propose(flow: Flow<S>, logged: LogCommand, namedCost: number): Promise<CommandResult> {
    const { byteLength } = logged;
    const { gate } = this.#options;
    const deletedKeys = gate.countDeletedKeys(logged);
    const cost = namedCost + KEY_COST * deletedKeys;
    const result = gate.propose(logged, flow.sender, deletedKeys);
    const { stalls } = flow;
    flow.inFlight++;
    flow.inFlightCost += cost;
    this.#count(flow, byteLength, 1);
    flow.unreportedBytes += byteLength;
    if (!this.#isTiming) this.#time(result);
    const complete = (): void => {
      if (flow.stalls === stalls) {
        flow.inFlight--;
        flow.inFlightCost -= cost;
      }
      flow.hasProgressed = true;
      this.#count(flow, byteLength, -1);
      this.#drain(flow);
    };
    result.then(complete, complete);
    return result;
  }

  #count(flow: Flow<S>, bytes: number, sign: 1 | -1): void {
    flow.bytes += sign * bytes;
    this.#inFlightBytes += sign * bytes;
  }

  /** A write that fails may not have passed through the pipeline, so its latency is ignored. */
  #time(result: Promise<CommandResult>): void {
    const { clock } = this.#options;
    const startedMs = clock.monotonicMs();
    this.#isTiming = true;
    this.#window.beginRound([...this.#flows.values()].every(({ inFlight }) => inFlight <= 1));
    result.then(
      () => {
        this.#isTiming = false;
        const nowMs = clock.monotonicMs();
        for (const flow of this.#flows.values()) this.#report(flow, nowMs);
        this.#window.endRound(nowMs - startedMs, this.#contention.isContended(nowMs));
      },
      () => (this.#isTiming = false),
    );
  }

  #enqueue(flow: Flow<S>, borrowed: LogCommand, cost: number, deadlineMs: number): Promise<CommandResult> {
    const { capacityBytes, clock } = this.#options;
    const { byteLength } = borrowed;
    if (flow.bytes > SHARE_OF_FREE * (capacityBytes - this.#inFlightBytes - this.queuedBytes - byteLength)) {
      this.refused++;
      return Promise.reject(tooManyRequests());
    }
    const [logged, nowMs] = [borrowed.keep(), clock.monotonicMs()];
    const expiresMs = nowMs + Math.min(MAX_WAIT_MS, DEADLINE_FRACTION * (deadlineMs - nowMs));
    return new Promise((resolve, reject) =>
      this.#append(flow, { logged, bytes: byteLength, cost, expiresMs, resolve, reject, next: undefined }),
    );
  }

  #append(flow: Flow<S>, write: QueuedWrite): void {
    write.next = undefined;
    if (flow.last === undefined) flow.first = write;
    else flow.last.next = write;
    flow.last = write;
    this.queued++;
    this.queuedBytes += write.bytes;
    flow.bytes += write.bytes;
    this.#stallTimer ??= this.#options.timers.after(STALL_CHECK_MS, () => this.#checkStalls());
  }

  #checkStalls(): void {
    for (const flow of this.#flows.values()) {
      if (flow.first !== undefined && !flow.hasProgressed && flow.leaveGate === undefined) {
        flow.stalls++;
        flow.inFlight = flow.inFlightCost = 0;
        this.#window.cancelProbe();
        this.#drain(flow);
      }
      flow.hasProgressed = false;
    }
    this.#stallTimer = this.queued === 0 ? undefined : this.#options.timers.after(STALL_CHECK_MS, () => this.#checkStalls());
  }

  #dequeue(flow: Flow<S>, first: QueuedWrite): QueuedWrite {
    flow.first = first.next;
    if (flow.first === undefined) flow.last = undefined;
    this.queued--;
    this.queuedBytes -= first.bytes;
    flow.bytes -= first.bytes;
    flow.leaveGate?.();
    return first;
  }

  /** Proposes the queued writes that now fit, and refuses those that have waited too long. */
  #drain(flow: Flow<S>): void {
    const nowMs = flow.first === undefined ? 0 : this.#options.clock.monotonicMs();
    for (let write = flow.first; write !== undefined; write = flow.first) {
      if (write.expiresMs <= nowMs) this.#refuse(flow, write, tooManyRequests());
      else if (flow.leaveGate !== undefined || !this.#fits(flow, write.logged, write.cost)) return;
      else if (this.#options.gate.isOpen(write.logged, flow.sender))
        this.#dequeue(flow, write).resolve(this.#propose(flow, write.logged, write.cost));
      else return this.#waitAtGate(flow, write, write.expiresMs - nowMs);
    }
    if (flow.bytes > 0) return;
    assert(flow.inFlightCost === 0, 'an idle flow uses none of its window');
    this.#flows.delete(flow.sender.flow);
    this.#report(flow, this.#options.clock.monotonicMs());
    if (this.#flows.size > 0) return;
    this.#stallTimer?.cancel();
    this.#stallTimer = undefined;
  }

  #refuse(flow: Flow<S>, first: QueuedWrite, error: Error): void {
    this.refused++;
    this.#dequeue(flow, first).reject(error);
  }

  #waitAtGate(flow: Flow<S>, write: QueuedWrite, timeoutMs: number): void {
    const { gate, timers } = this.#options;
    const left = new AbortController();
    const end = (error?: Error): void => {
      if (flow.leaveGate !== leave) return;
      if (error === undefined) leave();
      else this.#refuse(flow, write, error);
      this.#drain(flow);
    };
    const timer = timers.after(timeoutMs, () => end(tooManyRequests()));
    const leave = (): void => {
      flow.leaveGate = undefined;
      timer.cancel();
      left.abort(LEFT_GATE);
    };
    flow.leaveGate = leave;
    gate.pass(write.logged, flow.sender, left.signal).then((logged) => {
      write.logged = logged;
      end();
    }, end);
  }

  #report(flow: Flow<S>, nowMs: number): void {
    if (flow.unreportedBytes > 0) this.#contention.record(flow.sender.flow, flow.unreportedBytes, nowMs);
    flow.unreportedBytes = 0;
  }
}
