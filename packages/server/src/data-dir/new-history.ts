// Begins a new history on a store that may lack acknowledged writes.
//
// Clients may have seen revisions that the store lacks. It therefore continues beyond them: fencing tokens keep growing,
// and a watcher that resumes at a lost revision is told to start over. Its new UUID keeps former peers away, and its new
// timeline keeps the backup from appending its log to a base backup that still has the writes.
//
// A repair or a forced new cluster works on one member, and raises the revision at once. Its history may differ from what
// clients have seen, so it is compacted. A restore has a true prefix of the old history, and keeps it. Each member may be
// restored by itself, days before it starts, so a restore only records a `RevisionRaise`. The cluster's first leader turns
// that into the first command of the log, which every read and write then follows.
import { type LogIndex, type Term, hex } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { type Command, LEVEL, type LoadedState, MAX_RAISED_REVISION, type Store, StoreLoader, readState } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { isoDate } from '../common/dates.ts';
import { ServerError } from '../common/errors.ts';
import { type RevisionRaise, type TimelineRecord, encodeTimeline, timelineOf } from './timeline-record.ts';

export const UUID_BYTES = 16;
/**
 * A recovered cluster can be lost before anything else has its data. The next recovery then starts from the same state,
 * and only the clock can tell it to go further. So a history begins at the time since this epoch, at this rate. No cluster
 * sustains that rate, so its revisions stay behind the clock, and below those of every later history.
 */
const CLOCK_EPOCH_MS = 1_577_836_800_000; // January 1, 2020
const REVISIONS_PER_MS = 100;
/** Keeps a clock that is far ahead from exhausting the revisions. */
const MAX_CLOCK_REVISION = 2 ** 47;
/** The step that takes the place of the clock if the data is ahead of it. */
const REVISION_BUMP = 1_000_000_000;

/** Where the data of a new history comes from. */
export type Lineage = Pick<TimelineRecord, 'origin' | 'parent' | 'run' | 'seeds' | 'sources'>;

export interface NewHistory {
  readonly lineage: Lineage;
  readonly members: readonly pb.Member[];
  /** The entry that the store stands in for. */
  readonly index: LogIndex;
  readonly term: Term;
  /** The highest revision that the old history is known to have reached, if that is above the store's. */
  readonly knownRevision: number;
  /** See `LoadedState.level`. */
  readonly level?: number;
  /** It is random by default. */
  readonly clusterUuid?: Uint8Array;
}

/** The options of a restore that concern revisions. */
export interface RevisionOptions {
  /**
   * By default, the restored cluster continues above every revision that an earlier one has used. With 0, it continues at
   * the restored revision. A number above a billion makes the revision rise by at least that much.
   */
  readonly bumpRevision?: number | undefined;
  /** Discards the restored history, so that every watch has to start over. It has no effect if `bumpRevision` is 0. */
  readonly marksCompacted?: boolean | undefined;
}

function clockRevision({ clock }: Env): number {
  return Math.min(Math.floor(clock.wallMs() - CLOCK_EPOCH_MS) * REVISIONS_PER_MS, MAX_CLOCK_REVISION);
}

/** Returns the revision at which a history begins whose predecessors are known to have reached `known`. */
function firstRevision(env: Env, known: number): number {
  const byClock = clockRevision(env);
  return byClock > known ? byClock : known + REVISION_BUMP;
}

/** Returns a warning if a history begins at a revision that the clock has not reached. A later one from older data cannot know of it. */
export function leadOverClock(env: Env, revision: number): string | undefined {
  if (revision <= clockRevision(env)) return undefined;
  const until = isoDate(CLOCK_EPOCH_MS + Math.ceil(revision / REVISIONS_PER_MS));
  return `until ${until}, another recovery must start from data written after this one, or revisions up to ${revision} may be used again`;
}

/** Makes the change durable, and returns the revision of the store. For a restore, `index` must be that of a new cluster. */
export async function beginNewHistory(env: Env, engine: Engine, { lineage, knownRevision, ...state }: NewHistory): Promise<number> {
  const old = readState(engine);
  const clusterUuid = state.clusterUuid ?? env.random.bytes(UUID_BYTES);
  // A repaired store may be repaired or forced again before it is backed up. Without an ID, it passes its parent on.
  const record = lineage.origin === 'repair' ? lineage : { ...lineage, id: hex(clusterUuid) };
  if (lineage.origin === 'restore') {
    await StoreLoader.adopt(engine, true).finish({
      ...old,
      ...state,
      clusterUuid,
      ...restoredTimeline(record, old.revision, { knownRevision }),
    });
    return old.revision;
  }
  const revision = firstRevision(env, Math.max(old.revision, knownRevision));
  const timeline = encodeTimeline(record);
  await StoreLoader.adopt(engine, false).finish({ ...state, clusterUuid, timeline, revision, compactRevision: revision });
  return revision;
}

/** Returns how a restore with these options raises the revision, or undefined if it does not. */
export function raiseOf(
  { bumpRevision, marksCompacted }: RevisionOptions,
  knownRevision = 0,
  knownIndex?: number,
): RevisionRaise | undefined {
  if (bumpRevision === 0) return undefined;
  // etcd's manual advises a bump of a billion, as a guess at what the clock tells us. Added to a revision that has come
  // from the clock, it would get ahead of the clock, and the next restore would fall behind it.
  const bump = bumpRevision !== undefined && bumpRevision > REVISION_BUMP ? bumpRevision : undefined;
  return { knownRevision, knownIndex, bump, compacts: marksCompacted === true };
}

/** Returns what a restored store needs in order to make the `raise` when its cluster first starts. Throws `ServerError`. */
export function restoredTimeline(
  record: TimelineRecord,
  revision: number,
  raise: RevisionRaise | undefined,
): Pick<LoadedState, 'timeline' | 'minLevel'> {
  if (raise && Math.max(revision, raise.knownRevision) + (raise.bump ?? REVISION_BUMP) > MAX_RAISED_REVISION)
    throw new ServerError('invalid-config', `revision ${revision} cannot be raised above 2^48: pass a smaller --bump-revision, or 0`);
  // At this level, even a member that holds the feature level may raise the revision.
  return { timeline: encodeTimeline({ ...record, raise }), minLevel: raise ? LEVEL.raisedRevision : LEVEL.first };
}

/**
 * Returns the command with which the log of a restored cluster begins, or undefined for any other cluster. Earlier versions
 * can raise the revision only by compacting, so that is done unless the cluster `canSkip`.
 */
export function firstCommandOf(env: Env, logger: Logger, store: Store, canSkip: boolean): Command | undefined {
  const { raise } = timelineOf(store);
  if (raise === undefined) return undefined;
  const from = store.state.revision;
  const revision = Math.max(firstRevision(env, Math.max(from, raise.knownRevision)), from + (raise.bump ?? 0));
  const keepsHistory = canSkip && raise.compacts !== true;
  logger.info('raising the revision of the restored cluster, so that none is used twice', { from, to: revision, keepsHistory });
  const lead = leadOverClock(env, revision);
  if (lead !== undefined) logger.warn(lead);
  const request = { revision, physical: false };
  if (keepsHistory) return { kind: 'skip-revisions', request };
  const raising = { kind: 'raise-revision', request } as const;
  // Only root may give this command, and that user exists while authentication is enabled.
  return store.auth.isOn ? { kind: 'guarded', by: { name: 'root', revision: store.auth.revision }, request: raising } : raising;
}
