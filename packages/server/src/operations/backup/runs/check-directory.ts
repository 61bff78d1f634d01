// Decides whether a store that restores itself may go on from the data directory that it has found.
//
// The directory may be a leftover of an earlier run, or a copy inside an image. Going on from it would take back the writes that
// were acknowledged since. The start then sets it aside, and restores the backup (`restoring-start.ts`).
//
// A directory from elsewhere, such as a seeded one, may begin a target's first run. Every later head names it in its `Ancestry`, so
// that its copies are recognized even when the timeline that it began has been pruned, or the store has moved to another target.
//
// From then on, only a directory that descends from the store may replace it, such as one that an operator has restored from its
// backup. Any other is refused, because nothing tells an operator's choice from a seed that a build has made anew.
//
// Each start of such a store is a "run", with a timeline of its own. Runs are numbered, and those of one target form a "series"
// (`run-claims.ts`). The "head" of a timeline is the object that records its origin and its end.
import { hex } from '@distrokv/base';
import type { Store } from '@distrokv/mvcc';
import { ServerError } from '../../../common/errors.ts';
import { type TimelineRecord, timelineOf } from '../../../data-dir/timeline-record.ts';
import { ancestryOf } from './ancestry.ts';
import { RefusedTargetError, anotherStoreError, checkTarget } from '../shipping/check-target.ts';
import { ForkDetectedError, LogShipper, type LogShipperOptions } from '../shipping/log-shipper.ts';
import { listClaims, seriesOf } from './run-claims.ts';
import { type Timeline, indexBeyondHead, isSuperseded, listTimelines } from '../target/timelines.ts';

/** The target has writes that the data directory lacks. */
export class StaleDirectoryError extends ServerError {
  constructor(title: string) {
    super('lost-data', `the data directory is behind its backup in ${title}`);
  }
}

/**
 * Returns the timelines of the target. Throws `StaleDirectoryError`, or `RefusedTargetError` if the store must not use the target
 * at all. The store must have applied its whole log.
 */
export async function checkDirectory(options: LogShipperOptions): Promise<Timeline[]> {
  const { archive, store } = options;
  const record = timelineOf(store);
  const timelines = await listTimelines(archive, options.knownTimelines);
  const own = timelines.find(({ id }) => id === record.id);
  // The other timelines that nothing has superseded. Any of them may hold writes that the directory lacks.
  const rivals = timelines.filter((each) => each !== own && !isSuperseded(each, timelines));

  // A new store has been overtaken by another first start, or the target has gone on from a copy of this directory.
  const isKnown = own !== undefined || isUnused(store) || timelines.some(({ head }) => head?.parent?.id === record.id);
  if (record.id !== undefined && record.run === undefined && isKnown && rivals.some(({ head }) => head?.run !== undefined))
    throw new StaleDirectoryError(archive.title);
  // A run has already begun on another copy of this directory.
  const seed = seedOf(store);
  const { seeds = [], sources = {} } = ancestryOf(rivals);
  if (own === undefined && seed !== undefined && seeds.includes(seed)) throw new StaleDirectoryError(archive.title);
  await checkTarget(archive, record);

  // Find out whether a rival has gone further than the directory.
  const { run, parent } = record;
  if (run !== undefined && (await ranElsewhere(options, timelines))) {
    // The timeline of the directory's last run has been pruned, or is in another target. The store may return from that target if
    // this one has no writes beyond the point at which it left.
    const comparable = rivals.filter(({ head }) => head?.run === undefined || seriesOf(head.run) === seriesOf(run));
    const isBehind = store.state.revision <= (sources[seriesOf(run)] ?? -1) || comparable.some((rival) => isLater(rival, store, own));
    if (rivals.some(({ id, end }) => id !== parent?.id || end.index > parent.index))
      throw isBehind ? new StaleDirectoryError(archive.title) : anotherStoreError(archive);
  } else if (rivals.some((rival) => isLater(rival, store, own))) throw new StaleDirectoryError(archive.title);
  // A directory that has never had a run may replace a store that restores itself only if it descends from that store.
  if (run === undefined && rivals.some(({ head }) => head?.restoresItself === true) && !descendsFrom(record, timelines))
    throw new RefusedTargetError(
      (terms) =>
        `${archive.title} holds a store that the data directory does not descend from: to go on with that store, start with an empty directory; to use this directory instead, choose another ${terms.backupTo}`,
    );
  if (rivals.some((rival) => mayBeLater(rival, record)))
    throw new RefusedTargetError(
      (terms) =>
        `${archive.title} has writes that the data directory lacks, and that its restore may not have known of: to keep them, start with an empty directory; to use this directory instead, choose another ${terms.backupTo}`,
    );

  // The directory may have been copied before its run ended.
  if (own !== undefined)
    await LogShipper.attach(options).catch((error: unknown) => {
      throw error instanceof ForkDetectedError ? new StaleDirectoryError(archive.title) : error;
    });
  return timelines;
}

/**
 * Whether the directory's timeline, or its parent, is in the target. A store that has been in another target since does not count,
 * because this target may have taken writes meanwhile.
 */
function descendsFrom({ id, parent }: TimelineRecord, timelines: readonly Timeline[]): boolean {
  return timelines.some((each) => each.id === id || each.id === parent?.id);
}

/** Whether the target shows nothing of the directory's last run. One that has not completed its base backup has left its claim. */
export async function ranElsewhere({ archive, store }: LogShipperOptions, timelines: readonly Timeline[]): Promise<boolean> {
  const { id, run } = timelineOf(store);
  return run !== undefined && !timelines.some((each) => each.id === id) && !(await listClaims(archive)).includes(run);
}

/**
 * Returns the name under which `Ancestry.seeds` lists this directory and all of its copies. Returns undefined if it has no such
 * name, or if `isLater` can tell without one whether a copy has been used.
 */
export function seedOf(store: Store): string | undefined {
  const { id, origin, run, raise, seeds } = timelineOf(store);
  const { uuid } = store.cluster;
  // Each restore of a snapshot has a UUID of its own.
  if (origin === 'snapshot-restore' && run === undefined && seeds !== undefined) return seeds[0];
  // An operator may go back to the same point of a backup twice.
  if (id === undefined && (raise?.knownRevision ?? 0) > 0) return undefined;
  return id ?? (uuid && hex(uuid));
}

/** Whether the store was created by a first start, and has no keys and no users yet. */
export function isUnused(store: Store): boolean {
  return timelineOf(store).origin === 'first-start' && store.state.revision <= 1 && !store.auth.isOn;
}

/**
 * Whether a rival may have writes that the directory's restore did not know of. It applies only to a restore that has not recorded
 * how far the target went, such as a standby's, or one that has not raised the revision.
 */
function mayBeLater({ id, head, end }: Timeline, record: TimelineRecord): boolean {
  const { origin, parent, raise } = record;
  if (record.id !== undefined || origin !== 'restore' || (raise?.knownRevision ?? 0) > 0) return false;
  return head?.restoresItself === true && (id !== parent?.id || end.index > parent.index);
}

/** Whether `rival` is known to have writes that the store lacks. `own` is the store's timeline, if the target has it. */
function isLater(rival: Timeline, store: Store, own: Timeline | undefined): boolean {
  const { id, run, raise } = timelineOf(store);
  const { head, end } = rival;
  // An operator has restored this state on purpose. That choice holds unless the store has taken writes since.
  if (id === undefined) {
    const { knownRevision = 0, knownIndex = 0 } = raise ?? {};
    if (head?.restoresItself !== true || knownRevision === 0) return false;
    return end.revision > knownRevision || (end.revision === knownRevision && (indexBeyondHead(rival) ?? 0) > knownIndex);
  }
  if (run !== undefined && head?.run !== undefined) return head.run > run;
  if (own !== undefined && head?.restoresItself !== true) return isSuperseded(own, [rival]);
  // Each restore raises the revision.
  return end.revision > store.state.revision;
}
