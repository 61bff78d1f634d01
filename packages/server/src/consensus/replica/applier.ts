// Applies committed log entries to the store in order. It works in time slices, so that a large backlog or a large
// command does not block the event loop.
import { Histogram, type LogIndex, type MemberId, type Term, defined, exponentialBounds } from '@distrokv/base';
import { type Env, TimeSlice } from '@distrokv/env';
import {
  ApiError,
  type CommandResult,
  PREFETCHES_AT_ONCE,
  type Prefetch,
  type Steps,
  type Store,
  StoreLimitError,
  Unfinished,
  allOf,
  isSteps,
} from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import { SLICE_MS, runInSlices } from '../../common/scheduling/time-slices.ts';
import { applyConfiguration } from './membership.ts';
import { ProposalReader } from './proposal-codec.ts';
import type { Proposals } from './proposals.ts';

/** The number of fast-path puts between two reads of the clock. */
const PUTS_PER_CLOCK_CHECK = 8;

export interface ApplierOptions {
  readonly env: Env;
  readonly store: Store;
  readonly proposals: Pick<Proposals, 'commandsOf' | 'settle' | 'termApplied'>;
  /** Whether large deletes finish in the background, so that `onApplied` may come before their end. */
  readonly defersDeletes?: boolean;
  /** See `ReplicaOptions.beforeApply`. */
  readonly beforeApply?: ((entries: readonly Entry[]) => Promise<void> | undefined) | undefined;
  readonly onApplied: (index: LogIndex) => void;
  /** See `ReplicaOptions.onLevel`. */
  readonly onLevel: (level: number) => Promise<void>;
  /** Called after a configuration entry has been applied. */
  readonly onConfiguration: () => void;
  /** Called after the entry that carries the cluster UUID has been applied. */
  readonly onClusterUuid?: () => void;
  /** An entry that takes longer than this to apply counts as slow, and is reported to `onSlow`. Defaults to 100. */
  readonly slowMs?: number | undefined;
  readonly onSlow?: ((index: LogIndex, ms: number) => void) | undefined;
  /** Called if the store or the storage engine fails, or the log contains an invalid entry. The member must stop. */
  readonly onFatal: (error: unknown) => void;
}

const SLOW_MS = 100;

/** Learns who uses the log, and for how long. */
export interface ApplyMeter {
  /** Whether commands are worth timing one by one. */
  isOn(nowMs: number): boolean;
  /** Receives the time of each command that has a user, whichever member proposed it. */
  charge(user: string, ms: number): void;
  /** Called for each proposal that no client of this member waits for. */
  onRemoteProposal(origin: MemberId): void;
}

/** Metrics on the time that it takes to apply entries. */
export class ApplyMetrics {
  /** The time to commit an entry's changes to the store, in seconds, including write stalls. */
  readonly commits: Histogram = new Histogram(exponentialBounds(0.001, 2, 14));
  /** The time to execute an entry's commands, in seconds. */
  readonly applies: Histogram = new Histogram(exponentialBounds(0.0001, 2, 20));
  slow = 0;

  /** Records the timings of one entry, and returns the total in milliseconds. */
  record(startMs: number, appliedMs: number, committedMs: number): number {
    this.applies.observe((appliedMs - startMs) / 1000);
    this.commits.observe((committedMs - appliedMs) / 1000);
    return committedMs - startMs;
  }
}

export class Applier {
  readonly metrics: ApplyMetrics = new ApplyMetrics();
  meter: ApplyMeter | undefined;
  readonly #options: ApplierOptions;
  /** Whether the commands of the current entry are being timed, and when the current one started. */
  #isTimed = false;
  #commandStartMs = 0;
  /** The large deletes that are finishing in the background. */
  readonly #deletions = new Set<Promise<void>>();
  #queue: (readonly Entry[])[] = [];
  /** The entries that were taken from the queue last. */
  #current: readonly Entry[] = [];
  #running: Promise<void> | undefined;
  #term: Term;
  #level: number;
  #stopped = false;
  readonly #slice: TimeSlice;
  /** Abandons the current wait for a write stall to end, if there is one. */
  #cancelWait: () => void = () => {};

  constructor(options: ApplierOptions) {
    this.#options = options;
    this.#slice = new TimeSlice(options.env, SLICE_MS);
    this.#term = options.store.state.appliedTerm;
    this.#level = options.store.level;
    if (options.defersDeletes === true) options.store.deletions.runWith((steps) => this.#runDeletion(steps));
  }

  #runDeletion(steps: Steps<void>): void {
    const { env } = this.#options;
    const running: Promise<void> = env.timers
      .yield()
      .then(() => runInSlices(env, steps, undefined))
      .catch((error: unknown) => this.#fail(error))
      .finally(() => this.#deletions.delete(running));
    this.#deletions.add(running);
  }

  #fail(error: unknown): void {
    this.#stopped = true;
    this.#options.onFatal(error);
  }

  /** Queues committed entries, which must follow those added before. */
  add(entries: readonly Entry[]): void {
    if (entries.length === 0 || this.#stopped) return;
    this.#queue.push(entries);
    this.#running ??= this.#run();
  }

  /** Stops applying. Resolves when the current entry and all deletions are finished. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelWait();
    await this.#running;
    await Promise.all(this.#deletions);
  }

  /**
   * Applies the queued entries until none is left. Each is executed and then committed to the store. `onApplied` is called at the
   * end of each batch, and before yielding at the end of a time slice.
   */
  async #run(): Promise<void> {
    const { env, onApplied } = this.#options;
    await Promise.resolve(); // Lets `add` assign `#running` first.
    try {
      this.#slice.begin();
      let startMs = this.#slice.sinceMs;
      for (let entries = this.#queue.shift(); entries && !this.#stopped; entries = this.#queue.shift()) {
        const held = this.#options.beforeApply?.(entries);
        if (held) {
          await this.#waitForStall(held);
          if (this.#stopped) return;
          this.#slice.begin();
          startMs = this.#slice.sinceMs;
        }
        this.#current = entries;
        for (const entry of entries) {
          // The no-op that is the first entry of a new cluster carries its UUID (`first-entries.ts`).
          const hasUuid = entry.kind === 'noop' && entry.data.length > 0;
          if (hasUuid) this.#options.store.cluster.setUuid(entry.data);
          if (entry.kind === 'config') applyConfiguration(this.#options.store, entry);
          const applied = entry.kind === 'command' ? this.#applyCommands(entry, startMs) : undefined;
          const done = applied instanceof Promise ? await applied : applied;
          if (this.#options.store.level > this.#level) await this.#raiseLevel();
          const appliedMs = env.clock.monotonicMs();
          const stall = this.#commit(entry, done);
          if (entry.kind === 'config') this.#options.onConfiguration();
          if (hasUuid) this.#options.onClusterUuid?.();
          if (stall) await this.#waitForStall(stall);
          if (this.#stopped) return;
          const nowMs = env.clock.monotonicMs();
          const tookMs = this.metrics.record(startMs, appliedMs, nowMs);
          if (tookMs > (this.#options.slowMs ?? SLOW_MS)) this.#recordSlow(entry.index, tookMs);
          startMs = nowMs;
          if (!this.#slice.isOver(nowMs)) continue;
          onApplied(entry.index);
          await this.#slice.next();
          startMs = this.#slice.sinceMs;
        }
        onApplied(defined(entries.at(-1), 'the last entry').index);
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#running = undefined;
      this.#current = [];
    }
  }

  #recordSlow(index: LogIndex, ms: number): void {
    this.metrics.slow++;
    this.#options.onSlow?.(index, ms);
  }

  /**
   * Records the new feature level in the data directory. This must happen before the entry is committed to the store,
   * or an older version could open the store without noticing.
   */
  async #raiseLevel(): Promise<void> {
    this.#level = this.#options.store.level;
    await this.#options.onLevel(this.#level);
  }

  /**
   * Waits for a write stall to end, or for `stop`. A stall can last indefinitely on a full disk, and must not block
   * shutdown.
   */
  #waitForStall(stall: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#cancelWait = resolve;
      stall.then(resolve, reject);
    });
  }

  /** Applies the commands of an entry. Returns a promise only if that has to yield or wait. */
  #applyCommands(entry: Entry, startMs: number): EntryProgress | Promise<EntryProgress> {
    const proposal = new ProposalReader(entry.data);
    const localCommands = this.#options.proposals.commandsOf(proposal);
    if (localCommands === undefined) this.meter?.onRemoteProposal(proposal.origin);
    // Results are collected only for local proposals. Other members compute the results for their own clients.
    const applied = { index: entry.index, proposal, localCommands, results: localCommands && [] };
    this.#isTimed = this.meter?.isOn(startMs) === true;
    this.#commandStartMs = startMs;
    return this.#applyRemaining(applied);
  }

  /** Applies the commands of the entry that have not been applied yet. */
  #applyRemaining(applied: EntryProgress): EntryProgress | Promise<EntryProgress> {
    const { proposal, results } = applied;
    const { store } = this.#options;
    while (proposal.next()) {
      const work = startCommand(store, applied);
      if (!isSteps(work)) {
        results?.push(work);
        this.#charge();
        // Reading the clock has a cost, but it cannot be skipped entirely: a put may have to read a large previous
        // value.
        if (proposal.count % PUTS_PER_CLOCK_CHECK > 0) continue;
      } else {
        let step = runStep(work);
        while (step === undefined && !this.#slice.isOver()) step = runStep(work);
        if (step === undefined || step instanceof Promise) return this.#applyLong(applied, work, step);
        this.#endLong(applied, step.value);
      }
      if (proposal.hasNext && this.#slice.isOver()) return this.#slice.next().then(() => this.#resume(applied));
    }
    return applied;
  }

  /**
   * Finishes a command that outlasts the slice or waits for the disk, and then applies the remaining commands. A
   * command that has started runs to completion even if the member is stopping.
   */
  async #applyLong(applied: EntryProgress, steps: Steps<CommandResult>, wait: Promise<unknown> | undefined): Promise<EntryProgress> {
    let step: ReturnType<typeof runStep> = wait && this.#options.store.isDiskSlow ? allOf([wait, this.#prefetchAfter(applied)]) : wait;
    while (step === undefined || step instanceof Promise) {
      if (step !== undefined) {
        await step;
        this.#slice.begin();
      } else if (this.#slice.isOver()) await this.#slice.next();
      step = runStep(steps);
    }
    this.#endLong(applied, step.value);
    return this.#applyRemaining(applied);
  }

  /** Loads what the next commands will read, so that they share the current command's wait for a slow disk. */
  #prefetchAfter(applied: EntryProgress): Prefetch {
    const started: Prefetch[] = [];
    try {
      for (const prefetch of this.#prefetchesAfter(applied)) if (started.push(prefetch) === PREFETCHES_AT_ONCE) break;
    } catch {
      // A malformed command stops the member when its turn comes.
    }
    return allOf(started);
  }

  *#prefetchesAfter({ index, proposal: { count } }: EntryProgress): Iterable<Prefetch> {
    for (const entries of [this.#current, ...this.#queue.slice(0, PREFETCHES_AT_ONCE)])
      for (const entry of entries) {
        if (entry.kind !== 'command' || entry.index < index) continue;
        for (const proposal = new ProposalReader(entry.data); proposal.next();) {
          if (entry.index === index && proposal.count <= count) continue;
          yield undefined; // A command that reads nothing counts toward the limit too.
          yield* this.#options.store.prefetch(proposal);
        }
      }
  }

  /**
   * Records the result of a command that has run in steps. If the store has left a remainder of the work for later, the result is
   * wrapped in `Unfinished` together with that remainder.
   */
  #endLong(applied: EntryProgress, result: Result): void {
    const remainder = this.#options.store.takeRemainder();
    if (result instanceof Error) remainder?.[Symbol.dispose]();
    applied.results?.push(remainder === undefined || result instanceof Error ? result : new Unfinished(result, remainder));
    this.#charge();
  }

  /** A command is charged for as long as it has held up the log, including its waits for the disk. */
  #charge(): void {
    if (!this.#isTimed) return;
    const { env, store } = this.#options;
    const nowMs = env.clock.monotonicMs();
    if (store.authors.user !== undefined) this.meter?.charge(store.authors.user, nowMs - this.#commandStartMs);
    this.#commandStartMs = nowMs;
  }

  #resume(applied: EntryProgress): EntryProgress | Promise<EntryProgress> {
    this.#commandStartMs = this.#slice.sinceMs;
    return this.#applyRemaining(applied);
  }

  /**
   * Commits the entry to the store, and returns a promise if writes are stalled. Watchers are notified before the
   * client gets its response, so a watch created after the response does not see the change.
   */
  #commit(entry: Entry, applied: EntryProgress | undefined): Promise<void> | undefined {
    const { store, proposals } = this.#options;
    store.epochs.record(entry.term, applied?.proposal.session);
    const stall = store.commit(entry.index, entry.term);
    if (applied?.results) proposals.settle(applied.proposal.sequence, applied.results);
    if (entry.term > this.#term) {
      this.#term = entry.term;
      proposals.termApplied(entry.term);
    }
    return stall;
  }
}

interface EntryProgress {
  readonly index: LogIndex;
  readonly proposal: ProposalReader;
  readonly localCommands: ReturnType<Proposals['commandsOf']>;
  /** Set only for a local proposal whose clients are waiting. */
  readonly results: (Result | Unfinished<CommandResult>)[] | undefined;
}

/** The outcome of a command. These errors are deterministic: every member produces the same one. */
type Result = CommandResult | ApiError | StoreLimitError;

/** Starts the proposal's current command. */
function startCommand(store: Store, { proposal, localCommands, results }: EntryProgress): Result | Steps<CommandResult> {
  try {
    return store.applyLogged(proposal, localCommands?.[proposal.count - 1], results !== undefined);
  } catch (error) {
    return asCommandError(error);
  }
}

/** Runs one step. Returns the result if the command is done, a promise if it has to wait, and otherwise undefined. */
function runStep(steps: Steps<CommandResult>): { readonly value: Result } | Promise<unknown> | undefined {
  try {
    const step = steps.next();
    return step.done === true ? { value: step.value } : step.value;
  } catch (error) {
    return { value: asCommandError(error) };
  }
}

function asCommandError(error: unknown): ApiError | StoreLimitError {
  if (error instanceof ApiError || error instanceof StoreLimitError) return error;
  throw error;
}
