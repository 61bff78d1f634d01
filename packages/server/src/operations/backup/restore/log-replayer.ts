// Applies the log of a backup to a store. Unlike a member, it checks for the restore point after every command, so it
// can stop inside an entry.
import type { Engine } from '@distrokv/lsm';
import { ApiError, Store, StoreLimitError, isSteps } from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import { ServerError } from '../../../common/errors.ts';
import { applyConfiguration } from '../../../consensus/replica/membership.ts';
import { ProposalReader } from '../../../consensus/replica/proposal-codec.ts';
import type { Archive } from '../target/archive.ts';
import type { Segment } from '../target/catalog.ts';
import { prefetch } from '../target/prefetch.ts';
import { type LogPosition, type RestorePoint, TIME_TOLERANCE_MS, formatTime } from './restore-point.ts';
import { type EntryGroup, digestOf, readSegment } from '../target/segment.ts';

/** The limits on the segments that are downloaded ahead of the replay. */
const IN_FLIGHT = { count: 16, bytes: 64 << 20, bytesOf: ({ plainBytes }: Segment): number => plainBytes };

export interface LogReplayerOptions {
  readonly archive: Archive;
  readonly engine: Engine;
  /** The point at which to stop. */
  readonly restorePoint: RestorePoint;
  /** The digest (`digestOf`) of the last entry in the store, if it is known. */
  readonly digest: string | undefined;
  /** The time of the store's initial state. */
  readonly timeMs: number;
  /** A key whose last change is recorded in `lastChange`. */
  readonly watched?: Uint8Array | undefined;
}

export class LogReplayer {
  /** Whether the restore point has been reached. */
  isDone = false;
  /** Whether applying an entry failed, in which case the store may hold part of that entry. */
  isBroken = false;
  /** The time of the last entry that was applied. */
  timeMs: number;
  /** The reason why the state may be older than the restore point. Relevant only with `allowsIncomplete`. */
  shortfall: string | undefined;
  /** The revision that last changed the watched key, and the position immediately before it. */
  lastChange: { readonly revision: number; readonly before: LogPosition } | undefined;
  readonly #options: LogReplayerOptions;
  readonly #store: Store;
  #position: LogPosition;
  #last: Entry | undefined;

  constructor(options: LogReplayerOptions) {
    this.#options = options;
    this.#store = new Store(options.engine);
    this.#position = { index: this.#store.state.appliedIndex };
    this.timeMs = options.timeMs;
    this.isDone = this.#hasReached(this.#position.index + 1, 0);
  }

  get revision(): number {
    return this.#store.state.revision;
  }

  get position(): LogPosition {
    return this.#position;
  }

  /**
   * Replays segments until the restore point or their end. Throws `ServerError`, and propagates errors from the target
   * and from `afterEach`. It may be called again after an error unless `isBroken` is set.
   */
  async replay(segments: readonly Segment[], afterEach: (segment: Segment) => Promise<void>): Promise<void> {
    const fetch = async (segment: Segment): Promise<[Segment, Iterable<EntryGroup>]> => [
      segment,
      await readSegment(this.#options.archive, segment),
    ];
    if (this.isDone) return;
    for await (const [segment, groups] of prefetch(segments, IN_FLIGHT, fetch)) {
      for (const group of groups) {
        await this.#replayGroup(group, segment.name);
        if (this.isDone) return;
      }
      await afterEach(segment);
    }
  }

  /** Applies the new entries of a group, which are entries that share a timestamp, after checking that they continue the store. */
  async #replayGroup(group: EntryGroup, name: string): Promise<void> {
    const { archive, restorePoint } = this.#options;
    const applied = this.#position.index;
    const unapplied = group.entries.filter(({ index }) => index > applied);
    const [next] = unapplied;
    if (next === undefined) return;
    if (next.index !== applied + 1)
      throw new ServerError(
        'corrupt',
        `${archive.title} is missing entries ${applied + 1} to ${next.index - 1}: pass --position ${applied} to restore the state before them`,
      );
    // The segment and the store must agree on the last applied entry. The group either repeats that entry or records its digest.
    const overlap = group.entries.find(({ index }) => index === applied);
    const theirs = overlap ? digestOf(overlap) : group.previous;
    const ours = this.#last ? digestOf(this.#last) : this.#options.digest;
    if (theirs !== undefined && ours !== undefined && theirs !== ours)
      throw new ServerError(
        'corrupt',
        `${archive.titleOf(name)} continues the log of a different cluster: run "distrokv backup list" to see the timelines that forked here`,
      );
    const { timeMs = Infinity } = restorePoint;
    // Stop where the timestamps cross the target time. If they are already past it, the clock is set back later in the
    // log, so keep going (see `basesBefore`).
    if (group.timeMs > timeMs && this.timeMs <= timeMs) return this.#stopBefore({ ...group, entries: unapplied }, timeMs);
    for (const entry of unapplied) {
      this.isBroken = true;
      await this.#apply(entry);
      this.isBroken = false;
      this.timeMs = group.timeMs;
      if (this.isDone) return;
    }
  }

  /**
   * Stops before a group whose timestamp is after the target time. If the timestamp was recorded long after the writes,
   * as happens after a restart, the writes may precede the target time, and the restore point is ambiguous.
   */
  #stopBefore({ earliestMs = Infinity, timeMs, entries }: EntryGroup, targetMs: number): void {
    const { archive, restorePoint } = this.#options;
    const sinceMs = Math.max(earliestMs, this.timeMs);
    this.isDone = true;
    if (targetMs - sinceMs <= TIME_TOLERANCE_MS || !entries.some(({ kind }) => kind === 'command')) return;
    const before = this.#position.index;
    const after = entries.at(-1)?.index;
    this.shortfall = `records only that entries ${before + 1} to ${after} were written between ${formatTime(sinceMs)} and ${formatTime(timeMs)}`;
    if (restorePoint.allowsIncomplete !== true)
      throw new ServerError(
        'invalid-config',
        `${archive.title} ${this.shortfall}: pass --allow-incomplete or --position ${before} to restore without them, or --position ${after} to include them`,
      );
  }

  async #apply(entry: Entry): Promise<void> {
    const store = this.#store;
    const { index } = entry;
    // The number of commands applied, if the restore point lies inside this entry.
    let stoppedAfter: number | undefined;
    if (entry.kind === 'noop' && entry.data.length > 0) store.cluster.setUuid(entry.data);
    if (entry.kind === 'config') applyConfiguration(store, entry);
    if (entry.kind === 'command')
      for (const proposal = new ProposalReader(entry.data); stoppedAfter === undefined && proposal.next();) {
        const before = this.#watchedVersion();
        await this.#applyCommand(proposal);
        const { count } = proposal;
        if (this.#watchedVersion() !== before)
          this.lastChange = { revision: this.revision, before: count > 1 ? { index, commands: count - 1 } : { index: index - 1 } };
        if (proposal.hasNext && this.#hasReached(index, count)) stoppedAfter = count;
      }
    await store.commit(index, entry.term);
    this.#last = entry;
    this.#position = stoppedAfter === undefined ? { index } : { index, commands: stoppedAfter };
    this.isDone = stoppedAfter !== undefined || this.#hasReached(index + 1, 0);
  }

  /** Whether the restore point is reached once `commands` commands of the entry `index` have been applied. */
  #hasReached(index: number, commands: number): boolean {
    const { revision = Infinity, position } = this.#options.restorePoint;
    if (this.revision >= revision) return true;
    return position !== undefined && (index > position.index || (index === position.index && commands >= (position.commands ?? Infinity)));
  }

  async #applyCommand(proposal: ProposalReader): Promise<void> {
    try {
      const work = this.#store.applyLogged(proposal, undefined, false);
      if (!isSteps(work)) return;
      for (let step = work.next(); step.done !== true; step = work.next()) await step.value;
    } catch (error) {
      // These errors are deterministic: every member rejected the command in the same way.
      if (!(error instanceof ApiError) && !(error instanceof StoreLimitError)) throw error;
    }
  }

  #watchedVersion(): number | undefined {
    const { engine, watched } = this.#options;
    return watched && engine.keyspace('kv').getEntrySync(watched)?.version;
  }
}
