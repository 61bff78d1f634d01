// Rebuilds the store as of a restore point: downloads a base backup into a directory and replays the log on top of it.
//
// A `RestorePlan` says what to read: `copy` is the base backup, `pieces` are the log segments after it, `cluster` is the ID of
// their timeline, and `moment` is the requested restore point.
import { type Env, type Logger, silentLogger } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { readState } from '@distrokv/mvcc';
import { ServerError } from '../../../common/errors.ts';
import { removeTree } from '../../../common/files/files.ts';
import { beginNewHistory } from '../../../data-dir/new-history.ts';
import { openOfflineEngine, withEngine } from '../../../data-dir/offline-engine.ts';
import { Archive, MissingObjectError } from '../target/archive.ts';
import { type BaseBackupMetadata, readBaseBackup } from '../target/base-backup.ts';
import { followLink } from '../target/base-link.ts';
import { type BaseBackupRef, type Segment, contiguousSegments, segmentsAfter } from '../target/catalog.ts';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { type RestorePlan, planRestore } from './restore-plan.ts';
import { LogReplayer } from './log-replayer.ts';
import { type LogPosition, type RestorePoint, formatPosition } from './restore-point.ts';
import { CorruptStoreError, fetchBaseBackup } from './verify-base-backup.ts';

/** Options for {@link rebuildStore}. */
export interface RebuildOptions {
  readonly env: Env;
  /** The backup target, or an `Archive` if the backup is encrypted. */
  readonly place: BackupPlace;
  readonly plan: RestorePlan;
  /** The directory in which to build the store. Its existing contents are removed first. */
  readonly directory: string;
  /** A key whose last change is reported in the result. */
  readonly watched?: Uint8Array | undefined;
  /** Awaited periodically with the fraction done, from 0 to 1. Reject to abort. */
  readonly onProgress: (fraction: number) => Promise<void>;
  readonly logger?: Logger | undefined;
  /**
   * Receives the names and sizes of the files in `directory` whose checksums have been verified.
   *
   * @internal
   */
  readonly verified?: Map<string, number> | undefined;
}

/** The revision that a rebuilt store reached, and the last change to the watched key. */
export interface Rebuilt {
  readonly revision: number;
  /** The last revision after the base backup that changed the `watched` key, if any. */
  readonly changedAt: number | undefined;
}

/** The result of {@link rebuildStore}. */
export interface RebuiltPoint extends Rebuilt {
  readonly position: LogPosition;
  /** The time of the last applied entry, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  /** The index of the last entry in the base backup. */
  readonly baseIndex: number;
  /** The log position immediately before `changedAt`. */
  readonly beforeChange: LogPosition | undefined;
  /** The reason why the result is earlier than the requested point, or damaged. Set only with `allowsIncomplete`. */
  readonly shortfall: string | undefined;
}

/**
 * Builds the store of a restore plan in a directory, without creating a member. Use `restoreBackup` to get a data
 * directory that a server can start from.
 * @throws `ServerError` with code `corrupt` or `invalid-config` if the planned point cannot be reached exactly. Errors
 * from the target and from `onProgress` propagate.
 */
export async function rebuildStore(options: RebuildOptions): Promise<RebuiltPoint> {
  const { env, watched, onProgress } = options;
  const archive = new Archive(options.place, { env });
  const { moment, end } = options.plan;
  // Bound the restore by the planned end, because the backup may grow in the meantime.
  const restorePoint: RestorePoint = { ...moment, position: moment.position ?? { index: end.index } };
  const { plan, engine, digest, fraction, damage } = await loadBaseBackup(options, archive, restorePoint);
  try {
    const replayer = new LogReplayer({ archive, engine, restorePoint, digest, timeMs: plan.copy.timeMs, watched });
    const baseIndex = replayer.position.index;
    const lastIndex = plan.pieces.at(-1)?.index ?? baseIndex;
    const afterEach = ({ index }: Segment): Promise<void> =>
      onProgress(fraction + (1 - fraction) * Math.min(1, (index - baseIndex) / Math.max(1, lastIndex - baseIndex)));
    await replayWithRelisting(archive, plan.cluster, plan.pieces as readonly Segment[], replayer, afterEach);
    const { revision, position, timeMs, lastChange, isDone } = replayer;
    // A restore by revision alone must reach that revision, although the replay also counts as done at the planned end.
    const isShort =
      restorePoint.revision !== undefined &&
      restorePoint.timeMs === undefined &&
      plan.moment.position === undefined &&
      revision < restorePoint.revision;
    if (!isDone || isShort)
      throw new ServerError(
        'corrupt',
        `${archive.title} ends at revision ${revision}, ${end.revision < (moment.revision ?? 0) ? `before revision ${moment.revision}` : 'earlier than its object names indicate'}: pass --position ${formatPosition(position)} to restore that state`,
      );
    await engine.flush();
    const shortfall = [replayer.shortfall ?? options.plan.shortfall, damage].filter(Boolean).join(', and ') || undefined;
    return { revision, position, timeMs, baseIndex, changedAt: lastChange?.revision, beforeChange: lastChange?.before, shortfall };
  } finally {
    await engine.close();
  }
}

/**
 * Brings a rebuilt store up to what one listing shows of its timeline, or up to a gap or `restorePoint`. Returns its last entry,
 * which is then durable.
 */
export async function replayNewSegments(
  archive: Archive,
  timeline: string,
  engine: Engine,
  restorePoint: RestorePoint = {},
): Promise<number> {
  const replayer = new LogReplayer({ archive, engine, restorePoint, digest: undefined, timeMs: 0 });
  const { index } = replayer.position;
  const segments = contiguousSegments(await segmentsAfter(archive, timeline, index), index);
  await replayWithRelisting(archive, timeline, segments, replayer, () => Promise.resolve());
  await engine.flush();
  return replayer.position.index;
}

/**
 * Replays the segments, and lists the target again if one is missing. A running leader merges small segments and
 * removes them, which moves their entries to a segment with a different name.
 */
async function replayWithRelisting(
  archive: Archive,
  timeline: string,
  planned: readonly Segment[],
  replayer: LogReplayer,
  afterEach: (segment: Segment) => Promise<void>,
): Promise<void> {
  for (let segments = planned; ;) {
    try {
      return await replayer.replay(segments, afterEach);
    } catch (error) {
      if (!(error instanceof MissingObjectError)) throw error;
      const { index } = replayer.position;
      const missing = segments.find((segment) => segment.index > index);
      segments = contiguousSegments(await segmentsAfter(archive, timeline, index), index);
      if (segments[0] === undefined || segments[0].name === missing?.name) throw error;
    }
  }
}

interface LoadedBaseBackup {
  readonly plan: RestorePlan;
  readonly engine: Engine;
  readonly digest: string | undefined;
  /** The fraction of the whole restore that loading the base backup accounts for. */
  readonly fraction: number;
  /** Set if the store was accepted although it fails its checksums. */
  readonly damage?: string;
}

/**
 * Downloads and opens the plan's base backup. If it is corrupt or incomplete, falls back to an older one, which yields
 * the same state after replaying more of the log. If none is intact, `allowsIncomplete` accepts a corrupt store, because
 * it may be the only copy, and a repair can save most of it.
 */
async function loadBaseBackup(options: RebuildOptions, archive: Archive, restorePoint: RestorePoint): Promise<LoadedBaseBackup> {
  const { logger = silentLogger } = options;
  let firstError: unknown;
  let repairable: { readonly plan: RestorePlan; readonly error: CorruptStoreError } | undefined;
  for (let plan: RestorePlan | undefined = options.plan; plan !== undefined;) {
    try {
      return await openBaseBackup({ ...options, plan }, archive, fetchBaseBackup);
    } catch (error) {
      if (!(error instanceof ServerError) || error.code !== 'corrupt') throw error;
      firstError ??= error;
      if (error instanceof CorruptStoreError) repairable ??= { plan, error };
      if (!plan.hasEarlier) break;
      logger.warn('base backup is unusable; falling back to the previous one and replaying more of the log', { reason: error.message });
      plan = await planFromEarlier(archive, plan, restorePoint, logger);
    }
  }
  if (repairable === undefined) throw firstError;
  if (restorePoint.allowsIncomplete !== true) throw repairable.error;
  const damage = `has no intact base backup (${repairable.error.corruption})`;
  return { ...(await openBaseBackup({ ...options, plan: repairable.plan }, archive, readBaseBackup)), damage };
}

/** Plans the same restore from the previous base backup. Returns undefined if that one cannot reach the point. */
async function planFromEarlier(archive: Archive, plan: RestorePlan, point: RestorePoint, logger: Logger): Promise<RestorePlan | undefined> {
  try {
    return await planRestore(archive, { ...point, cluster: plan.cluster, allowsIncomplete: false }, plan.copy);
  } catch (error) {
    if (!(error instanceof ServerError) || error.code !== 'invalid-config') throw error;
    logger.warn('the previous base backup does not reach the restore point', { reason: error.message });
    return undefined;
  }
}

async function openBaseBackup(
  { env, plan, directory, onProgress, verified }: RebuildOptions,
  archive: Archive,
  download: typeof fetchBaseBackup,
): Promise<LoadedBaseBackup> {
  await removeTree(env.fs, directory);
  const fraction = plan.pieces.length === 0 ? 1 : 0.5;
  const staging = { env, directory, verified, onProgress: (done: number) => onProgress(done * fraction) };
  const { digest } = await stageBaseBackup(staging, archive, plan.cluster, plan.copy, download);
  const engine = await openOfflineEngine(env, directory);
  const { position } = plan.moment;
  // In layout 1, the name of a base backup gives only a lower bound on its position.
  if (position === undefined || readState(engine).appliedIndex <= position.index - (position.commands === undefined ? 0 : 1))
    return { plan, engine, digest, fraction };
  await engine.close();
  throw new ServerError('corrupt', `${archive.titleOf(plan.copy.name)} is already past position ${formatPosition(position)}`);
}

/** Puts the store of a base backup into `directory`. Throws the errors of `download`, and for a link, those of `rebuildStore`. */
export async function stageBaseBackup(
  { env, directory, verified, onProgress }: Pick<RebuildOptions, 'env' | 'directory' | 'verified' | 'onProgress'>,
  archive: Archive,
  timeline: string,
  { name, index, isLinked = false }: BaseBackupRef,
  download: typeof fetchBaseBackup = fetchBaseBackup,
): Promise<BaseBackupMetadata> {
  if (!isLinked) return download(env, archive, { base: name, directory, verified }, onProgress);
  // The files of this base backup were not completely uploaded. Its link says how to recreate them: restore the parent timeline,
  // repeat the rewrite that began this timeline, and replay this timeline's log up to `index`.
  const { link, plan, digest } = await followLink(archive, name);
  await rebuildStore({ env, place: archive, plan, directory, onProgress });
  await withEngine(env, directory, (engine) => beginNewHistory(env, engine, link));
  const reached = await withEngine(env, directory, (engine) => replayNewSegments(archive, timeline, engine, { position: { index } }));
  if (reached < index)
    throw new ServerError(
      'corrupt',
      `${archive.titleOf(name)} needs the entries ${reached + 1} to ${index} of its timeline: put them back`,
    );
  return { digest };
}

/**
 * Finds the last change to a key at or before `restorePoint`, working backward one base backup at a time. `rebuild`
 * must replay the given plan with the key as `watched`.
 * @throws `ServerError` with code `invalid-config` if the backup contains no change to the key.
 */
export async function findLastChange<T extends Rebuilt>(
  target: BackupPlace,
  restorePoint: RestorePoint,
  rebuild: (plan: RestorePlan) => Promise<T>,
): Promise<T & { readonly changedAt: number; readonly cluster: string }> {
  for (let plan = await planRestore(target, restorePoint); ;) {
    const rebuilt: T & Partial<RebuiltPoint> = await rebuild(plan);
    const { changedAt, baseIndex = plan.copy.index } = rebuilt;
    if (changedAt !== undefined) return { ...rebuilt, changedAt, cluster: plan.cluster };
    if (!plan.hasEarlier) throw new ServerError('invalid-config', `${target.title}: the key has not changed since the backup began`);
    plan = await planRestore(target, { cluster: plan.cluster, position: { index: baseIndex } }, plan.copy);
  }
}

/**
 * Returns the revision immediately before the last change to `key`. Restoring to that revision undoes, for example, an
 * accidental delete.
 * @param rebuild - Replays one plan, typically by calling {@link rebuildStore}.
 * @param cluster - The ID of the timeline. Required if the target has several candidates.
 * @throws `ServerError` with code `invalid-config` if the backup contains no change to the key.
 */
export async function revisionBeforeChange(
  target: BackupPlace,
  key: Uint8Array,
  rebuild: (plan: RestorePlan, watched: Uint8Array) => Promise<Rebuilt>,
  cluster?: string,
): Promise<number> {
  return (await findLastChange(target, { cluster }, (plan) => rebuild(plan, key))).changedAt - 1;
}
