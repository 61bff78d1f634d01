// Applies commands. Each one passes the same stages, which its row in the command table fills in:
//
//   earlier deletions → prefetch (on a slow disk) → feature level → authorization → write session → indexes
//   → alarms → effect (whose puts check prefix quotas) → new revision
import { revision } from '@distrokv/base';
import { type IndexedLookup, definitionKeyOf, type keyspb } from '@distrokv/proto';
import type { Span } from '../auth/allowed-keys.ts';
import type { CallerCheck } from '../auth/check-caller.ts';
import { type Caller, CallerReader } from '../auth/commands.ts';
import type { ApplyOptions, ApplyContext, CommandDefinition } from '../commands/definition.ts';
import { applyNumbered } from '../commands/sessions.ts';
import { type Command, type CommandResult, commands, definitionOf } from '../commands/table.ts';
import { BorrowedTxn } from '../fast-path/compare-and-swap.ts';
import { BorrowedPut } from '../fast-path/put.ts';
import { LEVEL, readLevel, writeLevel } from '../feature-levels.ts';
import type { Retention } from '../read/retention.ts';
import type { StateParts } from '../state/replicated-state.ts';
import { type Steps, type Work, after, afterWait } from '../steps.ts';
import { type Prefetch, inBatches } from '../storage/prefetch.ts';
import { type LogSlice, WriteIdReader, decodeCommand, unguarded } from './command.ts';
import type { Deletions } from './deletions.ts';
import { bypassesIndex } from './index-guard.ts';
import { Remainder } from './remainder.ts';

const BLOCKING: ApplyOptions = { nonBlocking: false, isAwaited: true };
const AWAITED: ApplyOptions = { nonBlocking: true, isAwaited: true };
const UNAWAITED: ApplyOptions = { nonBlocking: true, isAwaited: false };
/** These requests are plain data that is identical to its encoding, so their proposer need not decode them again. */
const REUSABLE: readonly Command['kind'][] = ['put', 'txn', 'write'];

/**
 * Takes one command at a time through the stages above. The methods `#run`, `#runLoaded`, `#runAuthorized` and `#runAdmitted` form a
 * chain, in which each runs some stages and then calls the next. A stage may have to wait, so each returns `Work`: either the result,
 * or the steps that produce it (steps.ts). A `row` is the command's entry in the command table.
 */
export class StateMachine {
  /** The highest feature level of any applied command. */
  level: number;
  readonly #context: ApplyContext;
  readonly #access: CallerCheck;
  /** Views of the current command in the log. */
  readonly #callerReader = new CallerReader();
  readonly #writeIdReader = new WriteIdReader();
  readonly #put = new BorrowedPut();
  readonly #swap = new BorrowedTxn();
  /** Resolves when the command that is changing keys ends. It exists only while a read is waiting for that. */
  #commandEnd: PromiseWithResolvers<void> | undefined;
  /** `StoreCounts.writtenBytes` as of the last revision. */
  #writtenBytes = 0;
  #remainder: Remainder | undefined;

  constructor(
    parts: StateParts,
    rest: Omit<ApplyContext, keyof StateParts | 'endRevision' | 'addToRemainder'>,
    access: CallerCheck,
    retention: Retention,
  ) {
    this.#context = {
      ...parts,
      ...rest,
      endRevision: () => this.#endRevision(undefined),
      addToRemainder: (part) => (this.#remainder ??= new Remainder(retention.hold())).add(part),
    };
    this.#access = access;
    this.level = readLevel(parts.spaces.meta);
  }

  /** See `Store.applyLogged`. */
  applyLogged({ data, start, end }: LogSlice, proposed: Command | undefined, isAwaited: boolean): Work<CommandResult> {
    const options = isAwaited ? AWAITED : UNAWAITED;
    const at = this.#writeIdReader.read(data, this.#callerReader.read(data, start, end), end);
    const { id } = this.#writeIdReader;
    const { caller } = this.#callerReader;
    const tag = at < end ? data[at] : undefined;
    // The fast path: a plain put or a compare-and-swap is applied as a view of the log entry, without being decoded.
    if (tag === commands.put.tag && this.#put.read(data, at + 1, end)) return this.#run(commands.put, this.#put, caller, id, options);
    if (tag === commands.txn.tag && this.#swap.read(data, at + 1, end)) return this.#run(commands.txn, this.#swap, caller, id, options);
    const command = proposed !== undefined && REUSABLE.includes(unguarded(proposed).kind) ? proposed : decodeCommand(data, start, end);
    // Any other command may write much more than its own size, and an entry may hold thousands of them. So the engine first gets a
    // chance to flush what the entry has written so far.
    return afterWait(this.#context.writes.spill(true), () => this.apply(command, options));
  }

  apply(command: Command, options: ApplyOptions = BLOCKING): Work<CommandResult> {
    const { kind, request, writeId } = unguarded(command);
    return this.#run(definitionOf(kind), request, command.kind === 'guarded' ? command.by : undefined, writeId, options);
  }

  /** See `Store.prefetch`. */
  prefetch({ data, start, end }: LogSlice): Iterable<Prefetch> {
    const { kind, request } = unguarded(decodeCommand(data, start, end));
    return definitionOf(kind).prefetch?.(this.#context, request) ?? [];
  }

  /** See `Store.takeRemainder`. */
  takeRemainder(): Remainder | undefined {
    const remainder = this.#remainder;
    this.#remainder = undefined;
    return remainder;
  }

  #run<Q, R>(
    row: CommandDefinition<Q, R>,
    request: Q,
    caller: Caller | undefined,
    id: keyspb.WriteId | undefined,
    options: ApplyOptions,
  ): Work<R> {
    const { deletions, spaces } = this.#context;
    const affecting = deletions.pending.length === 0 ? deletions.pending : this.#deletionsAffecting(row, request);
    if (affecting.length > 0) return after(deletions.finish(affecting), () => this.#run(row, request, caller, id, options));
    if (row.prefetch === undefined || !options.nonBlocking || !spaces.kv.isDiskSlow())
      return this.#runLoaded(row, request, caller, id, options);
    return after(inBatches(row.prefetch(this.#context, request)), () => this.#runLoaded(row, request, caller, id, options));
  }

  /**
   * Returns the large deletes in the background that must finish before the command runs. That is all of them if one is deleting the
   * definition of an indexed space that the command would bypass: whether a space is indexed must not depend on how far this member has
   * come with that delete.
   */
  #deletionsAffecting<Q, R>(row: CommandDefinition<Q, R>, request: Q): Deletions['pending'] {
    const { deletions } = this.#context;
    const isBeingDeleted: IndexedLookup = (bytes, start, end) => {
      const name = bytes.subarray(start, end);
      return deletions.covers(definitionKeyOf(name)) ? name : undefined;
    };
    const dependsOnDefinition = this.level >= LEVEL.indexGuard && row.bypasses?.(request, isBeingDeleted)[0] !== undefined;
    return deletions.affecting(dependsOnDefinition ? 'everything' : row.scope(request), row.addedBytes(request));
  }

  #runLoaded<Q, R>(
    row: CommandDefinition<Q, R>,
    request: Q,
    caller: Caller | undefined,
    id: keyspb.WriteId | undefined,
    options: ApplyOptions,
  ): Work<R> {
    // Apart from its kind, a command's caller and its write ID each need a feature level of their own.
    this.#raiseLevel(Math.max(row.level, caller === undefined ? LEVEL.first : LEVEL.auth, id === undefined ? LEVEL.first : LEVEL.sessions));
    this.#context.authors.user = caller?.name;
    this.#context.sessions.user = caller?.name ?? '';
    if (!this.#context.auth.isOn || row.authorize === 'proposer-only') return this.#runAuthorized(row, request, id, options);
    this.#access.caller = caller;
    this.#access.nonBlocking = options.nonBlocking;
    return after(row.authorize(this.#access, request), () => this.#runAuthorized(row, request, id, options));
  }

  #runAuthorized<Q, R>(row: CommandDefinition<Q, R>, request: Q, id: keyspb.WriteId | undefined, options: ApplyOptions): Work<R> {
    if (id === undefined) return this.#runAdmitted(row, request, options);
    return applyNumbered(this.#context, row, request, id, () => this.#runAdmitted(row, request, options));
  }

  #runAdmitted<Q, R>(row: CommandDefinition<Q, R>, request: Q, options: ApplyOptions): Work<R> {
    const { alarms, indexGuard, state, writes } = this.#context;
    const bypassed = this.level >= LEVEL.indexGuard ? row.bypasses?.(request, indexGuard.lookUp)[0] : undefined;
    if (bypassed !== undefined) throw bypassesIndex(bypassed);
    if (row.addedBytes(request) > 0) alarms.checkSpace();
    else if (row.ifCorrupt === 'reject') alarms.checkNotCorrupt();
    writes.begin(state.revision);
    return after<R, R>(row.apply(this.#context, request, options), this.#endRevision);
  }

  #raiseLevel(level: number): void {
    if (level <= this.level) return;
    this.level = level;
    writeLevel(this.#context.spaces.writer, this.#context.spaces.meta, level);
  }

  /** Makes the key changes of the command, if it has any, into a new revision, and wakes the reads that wait for the command to end. */
  readonly #endRevision = <R>(result: R): R => {
    const { authors, counts, deletions, historyUsage, rateLimits, state, writes } = this.#context;
    if (writes.count > 0) {
      state.revision = revision(state.revision + 1);
      counts.revisions++;
      authors.record(state.revision);
      const bytes = counts.writtenBytes - this.#writtenBytes;
      this.#writtenBytes += bytes;
      if (authors.user !== undefined && rateLimits.of(authors.user)) historyUsage.record(authors.user, state.revision, bytes);
      if (writes.deletion !== undefined) deletions.start(writes.deletion);
    }
    writes.begin(state.revision);
    this.#commandEnd?.resolve();
    this.#commandEnd = undefined;
    return result;
  };

  /**
   * Waits until no command is partly applied, and no large delete of `keys` is under way. Without `keys`, it waits for all large
   * deletes. See `Store.betweenCommands`.
   */
  *betweenCommands(keys: (() => readonly Span[]) | undefined): Steps<void> {
    const { deletions, quotas, writes } = this.#context;
    for (;;) {
      const first = deletions.pending[0];
      const deleted = first === undefined || keys === undefined ? first?.ended : deletions.waitFor(keys(), Infinity);
      if (deleted === undefined && writes.count === 0 && !quotas.isMidCount) return;
      yield deleted ?? (this.#commandEnd ??= Promise.withResolvers()).promise;
    }
  }
}
