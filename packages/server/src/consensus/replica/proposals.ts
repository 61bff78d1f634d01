// Batches the commands of this member's clients into proposals, and tracks each proposal until it is applied. Commands
// from the same event-loop iteration share a proposal, and thus a log entry.
//
// A proposal can be lost: the leader may fail before replicating it, or the message to the leader may be dropped.
// Retrying is safe only once the proposal can never be applied. A leader accepts only proposals addressed to its own
// term, so a proposal submitted in term t can only appear in an entry of term t, and terms never decrease along the
// log. Once an entry of a later term has been applied, every unapplied proposal of term t is therefore lost for good.
//
// Such proposals are submitted again, so clients see a delay instead of an error, and no command is applied twice.
//
// Invariant: at most one submission of a proposal can still be applied, and `Pending.term` is its term.
import { EMPTY, Histogram, type MemberId, type Term, assert, exponentialBounds, isYieldForced } from '@distrokv/base';
import { type Command, type CommandResult, LogCommand, Unfinished, addsData, definitionOf, requestTooLarge } from '@distrokv/mvcc';
import type { ProposeResult } from '@distrokv/raft';
import { timedOut, tooManyRequests } from './errors.ts';
import { type ProposalId, ProposalReader, ProposalWriter } from './proposal-codec.ts';

/** A batch is sealed once its commands reach this size. */
const MAX_PROPOSAL_BYTES = 512 << 10;
/** The default for `maxWaitingBytes`. */
export const MAX_WAITING_BYTES: number = 64 << 20;

interface Waiter {
  readonly resolve: (result: CommandResult) => void;
  readonly reject: (error: unknown) => void;
  readonly outageWait: LogCommand['outageWait'];
}

/** The commands of a future proposal. `commands` and `waiters` are parallel arrays. */
class Batch {
  readonly sequence: number;
  /** See `LogCommand.command`. */
  readonly commands: (Command | undefined)[] = [];
  readonly waiters: Waiter[] = [];
  byteLength = 0;
  /** The encoded proposal. Set when the batch is sealed. */
  payload: Uint8Array = EMPTY;

  constructor(sequence: number) {
    this.sequence = sequence;
  }
}

interface Pending {
  readonly payload: Uint8Array;
  commands: readonly (Command | undefined)[];
  waiters: readonly Waiter[];
  readonly expiresMs: number;
  /**
   * The term in which the proposal was submitted. Undefined while no leader has received it or the window is full, in
   * which case it cannot be in the log.
   */
  term: Term | undefined;
}

/** What remains of a proposal after it has been removed from `#pending`. */
type Removed = Pick<Pending, 'commands' | 'waiters' | 'expiresMs'>;

/** Only a client's request can be borrowed, which leaves its command undefined. */
function isClientWrite(command: Command | undefined): boolean {
  return command === undefined || definitionOf((command.kind === 'guarded' ? command.request : command).kind).lane === 'fair';
}

export interface ProposalsOptions {
  /** New commands are rejected beyond this size. */
  readonly maxWaitingBytes?: number | undefined;
  readonly origin: MemberId;
  /** Differs for every run of the process. */
  readonly session: number;
  readonly timeoutMs: number;
  readonly now: () => number;
  readonly term: () => Term;
  /** Returns the limit on the bytes that are submitted but not yet applied. One proposal is always allowed. */
  readonly windowBytes: () => number;
  readonly propose: (payloads: readonly Uint8Array[]) => ProposeResult;
}

export class Proposals {
  /** The time from flushing a proposal with a client's write to responding to it, in seconds. */
  readonly latency: Histogram = new Histogram(exponentialBounds(0.0002, 1.35, 32));
  readonly #options: ProposalsOptions;
  /** The batch that new commands are added to. */
  #openBatch: Batch | undefined;
  readonly #writer = new ProposalWriter();
  /** Batches that accept no more commands and wait for `flush`. */
  #sealedBatches: Batch[] = [];
  #batchedBytes = 0;
  readonly #pending = new Map<number, Pending>();
  #waitingBytes = 0;
  /** The size of the pending proposals that have been submitted. */
  #inFlightBytes = 0;
  /** Whether some proposals are waiting for space in the window. */
  #isWindowFull = false;
  #sequence = 0;
  #failed = 0;

  constructor(options: ProposalsOptions) {
    this.#options = options;
  }

  get batchedBytes(): number {
    return this.#batchedBytes;
  }

  /** The sequence number of the proposal that the next command joins. */
  get openSequence(): number {
    return this.#openBatch?.sequence ?? this.#sequence + 1;
  }

  /** The size of the commands whose clients are waiting. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** The number of commands whose clients are waiting. */
  get waiting(): number {
    let count = this.#openBatch?.waiters.length ?? 0;
    for (const { waiters } of this.#sealedBatches) count += waiters.length;
    for (const { waiters } of this.#pending.values()) count += waiters.length;
    return count;
  }

  /** The number of commands that failed for lack of a leader or of capacity, or with an unknown outcome. */
  get failed(): number {
    return this.#failed;
  }

  /**
   * Adds a command to the current batch. Resolves with the store's result. Rejects with the store's error, or with
   * GrpcError if the cluster cannot process the command.
   */
  add(command: LogCommand): Promise<CommandResult> {
    const { maxWaitingBytes = MAX_WAITING_BYTES } = this.#options;
    // The command could never fit, so the error must not invite a retry.
    if (command.byteLength > maxWaitingBytes)
      return Promise.reject(requestTooLarge(`this member proposes at most ${maxWaitingBytes} bytes in one request`));
    if (this.#waitingBytes + command.byteLength > maxWaitingBytes) return Promise.reject(tooManyRequests());
    return new Promise((resolve, reject) => this.#addToBatch(command, { resolve, reject, outageWait: command.outageWait }));
  }

  #currentBatch(): Batch {
    if (this.#openBatch === undefined) {
      const { origin, session } = this.#options;
      this.#openBatch = new Batch(++this.#sequence);
      this.#writer.begin({ origin, session, sequence: this.#sequence });
    }
    return this.#openBatch;
  }

  #addToBatch(command: LogCommand, waiter: Waiter): void {
    const batch = this.#currentBatch();
    const { byteLength } = command;
    this.#writer.add(command);
    this.#waitingBytes += byteLength;
    this.#batchedBytes += byteLength;
    batch.commands.push(command.command);
    batch.waiters.push(waiter);
    batch.byteLength += byteLength;
    if (batch.byteLength >= MAX_PROPOSAL_BYTES) this.#seal(batch);
  }

  /** Closes a batch to further commands. */
  #seal(batch: Batch): void {
    batch.payload = this.#writer.finish();
    this.#sealedBatches.push(batch);
    this.#openBatch = undefined;
  }

  /** Submits all batched commands. */
  flush(): void {
    if (this.#batchedBytes === 0) return;
    if (this.#openBatch !== undefined) this.#seal(this.#openBatch);
    const batches = this.#sealedBatches;
    this.#sealedBatches = [];
    this.#batchedBytes = 0;
    for (const batch of batches) this.#enqueue(batch);
  }

  #enqueue({ sequence, payload, commands, waiters, byteLength }: Batch): void {
    const { now, timeoutMs } = this.#options;
    const pending: Pending = {
      payload,
      commands,
      waiters,
      expiresMs: now() + timeoutMs,
      term: undefined,
    };
    this.#waitingBytes += payload.length - byteLength;
    this.#pending.set(sequence, pending);
    // It must not overtake a proposal that has yet to be submitted in this term, because clients pipeline their writes.
    const previous = this.#pending.get(sequence - 1);
    if (previous === undefined || previous.term === this.#options.term()) this.#submit(sequence, pending);
  }

  #submit(sequence: number, pending: Pending): void {
    const { propose, windowBytes } = this.#options;
    this.#setTerm(pending, undefined);
    if (this.#inFlightBytes > 0 && (this.#inFlightBytes + pending.payload.length > windowBytes() || isYieldForced('backpressure'))) {
      this.#isWindowFull = true;
      return;
    }
    const result = propose([pending.payload]);
    if (result.outcome === 'overloaded') this.#reject(sequence, tooManyRequests());
    else this.#setTerm(pending, 'term' in result ? result.term : undefined);
  }

  #setTerm(pending: Pending, term: Term | undefined): void {
    const { length } = pending.payload;
    this.#inFlightBytes += (term === undefined ? 0 : length) - (pending.term === undefined ? 0 : length);
    pending.term = term;
  }

  /**
   * Called when the disk is full. Rejects the unsubmitted commands that add data, and batches the other unsubmitted
   * commands again.
   */
  rejectGrowingCommands(error: Error): void {
    const removed: Pick<Removed, 'commands' | 'waiters'>[] = [];
    for (const [sequence, pending] of [...this.#pending]) {
      if (pending.term === undefined) removed.push(this.#remove(sequence) as Removed);
    }
    if (this.#openBatch !== undefined) this.#seal(this.#openBatch);
    for (const batch of this.#sealedBatches.splice(0)) {
      this.#waitingBytes -= batch.byteLength;
      removed.push(batch);
    }
    this.#batchedBytes = 0;
    for (const { commands, waiters } of removed) {
      for (const [i, waiter] of waiters.entries()) {
        const command = commands[i];
        if (command === undefined || addsData(command)) {
          this.#failed++;
          waiter.reject(error);
          continue;
        }
        this.#addToBatch(new LogCommand(command), waiter);
      }
    }
  }

  /**
   * Returns the original command objects of a local pending proposal, which saves decoding them. Returns undefined for
   * any other proposal.
   */
  commandsOf(id: ProposalId): readonly (Command | undefined)[] | undefined {
    const isLocal = id.session === this.#options.session && id.origin === this.#options.origin;
    return isLocal ? this.#pending.get(id.sequence)?.commands : undefined;
  }

  /** Responds to the clients of an applied proposal. `results` holds each command's result or error. */
  settle(sequence: number, results: readonly (CommandResult | Unfinished<CommandResult> | Error)[]): void {
    const removed = this.#remove(sequence);
    if (!removed) {
      for (const result of results) if (result instanceof Unfinished) result.remainder[Symbol.dispose]();
      return;
    }
    const { now, timeoutMs } = this.#options;
    assert(results.length === removed.waiters.length, 'every command of a proposal has a result');
    if (removed.commands.some(isClientWrite)) this.latency.observe((now() - removed.expiresMs + timeoutMs) / 1000);
    for (const [i, waiter] of removed.waiters.entries()) {
      const result = results[i];
      if (result instanceof Error) waiter.reject(result);
      else waiter.resolve(result as CommandResult);
    }
    if (this.#isWindowFull) this.submitPending();
  }

  /**
   * Called when the first entry of `term` has been applied. Resubmits the proposals of earlier terms, which can no
   * longer be applied.
   */
  termApplied(term: Term): void {
    for (const pending of this.#pending.values()) if (pending.term !== undefined && pending.term < term) this.#setTerm(pending, undefined);
    this.submitPending();
  }

  /**
   * Marks proposals that the transport never sent to the leader of `term` as unsubmitted. The report may arrive after
   * `termApplied` has submitted them again, and then says nothing about that submission.
   */
  markUnsent(payloads: readonly Uint8Array[], term: Term): void {
    for (const payload of payloads) {
      const pending = this.#pending.get(new ProposalReader(payload).sequence);
      if (pending?.payload === payload && pending.term === term) this.#setTerm(pending, undefined);
    }
  }

  /**
   * Submits the unsubmitted proposals, as far as the window allows. They were held back because there was no reachable
   * leader, a leadership transfer was in progress, or the window was full.
   */
  submitPending(): void {
    this.#isWindowFull = false;
    const term = this.#options.term();
    for (const [sequence, pending] of [...this.#pending]) {
      if (pending.term === term) continue;
      if (pending.term !== undefined) return; // The rest follow it when `termApplied` has submitted it again.
      this.#submit(sequence, pending);
      if (this.#isWindowFull) return;
    }
  }

  /**
   * Fails the unsubmitted proposals that do not wait out outages. They have had no effect. Called when no leader is expected soon.
   */
  failUnsubmitted(error: Error): void {
    for (const [sequence, pending] of [...this.#pending]) if (pending.term === undefined) this.#giveUp(sequence, pending, error);
  }

  /** Fails the proposals that were submitted at least `ageMs` ago, unless they wait out outages. They may still be applied. */
  abandonSubmitted(ageMs: number): void {
    const { now, timeoutMs } = this.#options;
    for (const [sequence, pending] of this.#pending)
      if (pending.term !== undefined && pending.expiresMs - timeoutMs + ageMs <= now()) this.#giveUp(sequence, pending, timedOut());
  }

  /** If one command waits out the outage, the proposal stays until its deadline. The outcome of its other commands is then unknown. */
  #giveUp(sequence: number, pending: Pending, error: Error): void {
    const waits = ({ outageWait }: Waiter): boolean =>
      outageWait === 'always' || (outageWait === 'if-submitted' && pending.term !== undefined);
    if (!pending.waiters.some(waits)) this.#reject(sequence, error);
    else for (const waiter of pending.waiters) if (waiter.outageWait === 'never') waiter.reject(timedOut());
  }

  /** Fails the proposals that have passed their deadline. They may still be applied. */
  expire(): void {
    const now = this.#options.now();
    for (const [sequence, pending] of this.#pending) {
      if (pending.expiresMs > now) break; // The map is in deadline order.
      this.#reject(sequence, timedOut());
    }
  }

  failAll(error: Error): void {
    if (this.#openBatch !== undefined) this.#seal(this.#openBatch);
    for (const { waiters } of this.#sealedBatches) for (const waiter of waiters) waiter.reject(error);
    this.#sealedBatches = [];
    this.#batchedBytes = 0;
    for (const sequence of [...this.#pending.keys()]) this.#reject(sequence, error);
  }

  #reject(sequence: number, error: Error): void {
    const waiters = this.#remove(sequence)?.waiters ?? [];
    this.#failed += waiters.length;
    for (const waiter of waiters) waiter.reject(error);
  }

  #remove(sequence: number): Removed | undefined {
    const pending = this.#pending.get(sequence);
    if (pending === undefined) return undefined;
    this.#pending.delete(sequence);
    this.#setTerm(pending, undefined);
    this.#waitingBytes -= pending.payload.length;
    const { commands, waiters, expiresMs } = pending;
    // Drop the references, because a Map's outgrown backing tables retain their values through many garbage
    // collections.
    pending.commands = pending.waiters = [];
    return { commands, waiters, expiresMs };
  }
}
