// Backup retention: removes objects that are older than the retention period. Objects are ordered by log position, and
// their age is measured on the timeline's backup clock (see `Head`). Neither a jump of the wall clock nor a long
// downtime causes anything to be removed.
import { ServerError } from '../../../common/errors.ts';
import { Archive } from '../target/archive.ts';
import { readManifest } from '../target/base-backup.ts';
import {
  GUARD_INDEX,
  type ListedBaseBackup,
  isBackupObject,
  listAllBaseBackups,
  listSuccessors,
  scanLegacySegments,
  scanSegments,
} from '../target/catalog.ts';
import { readHead } from '../target/timeline-head.ts';
import type { BackupPlace, StoredObject } from '../../../common/files/backup-target.ts';
import { forEachConcurrently } from '../target/prefetch.ts';
import { unlessUnreadable } from './log-shipper.ts';
import { timelineIds } from '../target/timelines.ts';

const BATCH_OBJECTS = 1000;

export interface PruneOptions {
  /** The retention period. Every point within it stays restorable. */
  readonly keepMs: number;
  /** The current backup clock. Defaults to the value in the timeline's head. */
  readonly clockMs?: number;
  /** Counts the objects without removing them. */
  readonly isDryRun?: boolean | undefined;
}

/** The number and total size of the objects that were removed. */
export interface Pruned {
  readonly objects: number;
  readonly bytes: number;
}

/**
 * Removes expired objects from a timeline. Keeps the newest base backup that is at least `keepMs` old, and everything
 * after it.
 * @throws `ServerError` with code `invalid-config` if the timeline records no ages. Errors from the target propagate.
 */
export async function pruneTimeline(target: BackupPlace, timeline: string, options: PruneOptions): Promise<Pruned> {
  const archive = new Archive(target);
  const clockMs = options.clockMs ?? (await readHead(archive, timeline))?.clockMs;
  if (clockMs === undefined)
    throw new ServerError(
      'invalid-config',
      `${archive.titleOf(timeline)} was written by an earlier version that did not record ages: it can only be removed as a whole`,
    );
  const all = await listRemovableBases(archive, timeline);
  const complete = all.filter(({ isComplete }) => isComplete);
  let oldestKept: ListedBaseBackup | undefined;
  for (const base of complete) {
    // A base backup has no known age if it uses layout 1 or its key is missing. Its age is then NaN, which fails both comparisons,
    // so it is removed once a later one is old enough.
    const age = clockMs - ((await unlessUnreadable(readManifest(archive, base.name)))?.clockMs ?? NaN);
    if (age < options.keepMs) break;
    if (age >= options.keepMs) oldestKept = base;
  }
  const keptFrom = oldestKept?.index ?? 0;
  const newest = complete.at(-1)?.index ?? 0;
  const remover = new Remover(archive, options.isDryRun === true);
  // A complete base backup goes if it is older than the oldest one to keep, and an unfinished one if a newer one is complete. One
  // that has only a link to the parent timeline (`base-link.ts`) goes even if it is as old as the oldest one to keep.
  for (const { name, index, isComplete, isLinked = false } of all)
    if (isLinked ? index <= keptFrom : index < (isComplete ? keptFrom : newest)) await remover.removeBase(name);
  if (keptFrom > 0)
    for (const scan of [scanLegacySegments(archive, timeline), scanSegments(archive, timeline, 0)]) {
      for await (const segment of scan) {
        if (segment.from > keptFrom) break;
        if (segment.index <= keptFrom) await remover.add(segment);
      }
    }
  return remover.finish();
}

/**
 * Removes a whole timeline. Links and manifests are removed first, so that a partly removed base backup never looks complete.
 */
export async function removeTimeline(target: BackupPlace, timeline: string, isDryRun = false): Promise<Pruned> {
  const archive = new Archive(target);
  const remover = new Remover(archive, isDryRun);
  // A timeline that is removed on purpose is not missing.
  await forEachConcurrently(isDryRun ? [] : await timelineIds(archive), archive.concurrency, async (id) => {
    for (const { name, successor } of await listSuccessors(archive, id)) if (successor === timeline) await archive.remove(name);
  });
  for (const { name } of await listAllBaseBackups(archive, timeline)) await remover.removeBase(name);
  let head: StoredObject | undefined;
  for await (const page of archive.scan(`${timeline}/`))
    for (const object of page)
      if (object.name === `${timeline}/head`) head = object;
      else if (!object.name.startsWith(`${timeline}/copy/`)) await remover.add(object);
  await remover.finish();
  // The head says whose timeline this is, so an interrupted removal needs it in order to continue.
  if (head) await remover.add(head);
  else if (!isDryRun) await archive.remove(`${timeline}/head`); // A directory target removes the empty folders with it.
  return remover.finish();
}

/** Removes the base backups that have neither a manifest nor a link. With `keepsLast`, the newest stays, because a former leader may be writing it. */
export async function removeUnfinishedBases(archive: Archive, timeline: string, keepsLast: boolean): Promise<void> {
  const unfinished = (await listRemovableBases(archive, timeline)).filter(({ isComplete }) => !isComplete);
  const remover = new Remover(archive, false);
  for (const { name } of keepsLast ? unfinished.slice(0, -1) : unfinished) await remover.removeBase(name);
  await remover.finish();
}

/**
 * Lists the base backups. While one has only a link, it leaves out the guard, the dummy base backup without which a link does not
 * count (`base-link.ts`).
 */
async function listRemovableBases(archive: Archive, timeline: string): Promise<ListedBaseBackup[]> {
  const all = await listAllBaseBackups(archive, timeline);
  return all.some(({ isLinked }) => isLinked === true) ? all.filter(({ index }) => index !== GUARD_INDEX) : all;
}

/** Removes objects in batches, and counts them. `finish` removes the current batch, and may be called repeatedly. */
class Remover {
  readonly #archive: Archive;
  readonly #isDryRun: boolean;
  readonly #batch: StoredObject[] = [];
  readonly #total = { objects: 0, bytes: 0 };

  constructor(archive: Archive, isDryRun: boolean) {
    this.#archive = archive;
    this.#isDryRun = isDryRun;
  }

  async removeBase(name: string): Promise<void> {
    const objects = await this.#archive.list(`${name}/`);
    if (!this.#isDryRun && objects.some((each) => each.name === `${name}/link`)) await this.#archive.remove(`${name}/link`);
    if (!this.#isDryRun) await this.#archive.remove(`${name}/files`);
    for (const object of objects) await this.add(object);
  }

  async add(object: StoredObject): Promise<void> {
    if (isBackupObject(object.name) && this.#batch.push(object) >= BATCH_OBJECTS) await this.finish();
  }

  async finish(): Promise<Pruned> {
    await forEachConcurrently(this.#batch.splice(0), this.#archive.concurrency, async ({ name, bytes }) => {
      if (!this.#isDryRun) await this.#archive.remove(name);
      this.#total.objects++;
      this.#total.bytes += bytes;
    });
    return { ...this.#total };
  }
}
