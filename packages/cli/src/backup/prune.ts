// Implements `backup prune`, which deletes old data from a backup target. The leader already prunes its own timeline and
// those that it has replaced, so this command is for applying a shorter retention period and for deleting other timelines.
import { type Pruned, chooseTimeline, formatTime, listTimelines, pruneTimeline, removeTimeline } from '@distrokv/server';
import type { Globals } from '../client/globals.ts';
import { parseDuration } from '../duration.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { formatSize } from '../output/format.ts';
import { type Source, type SourceFlags, withTargetErrors, openSource } from './source.ts';

export interface PruneFlags extends SourceFlags {
  readonly keep?: string;
  readonly all?: true;
  readonly dryRun?: true;
}

/** A timeline that was written to within this window is assumed to belong to a running cluster. */
const ACTIVE_WINDOW_MS = 60_000;

export async function runBackupPrune(host: Host, { format }: Globals, url: string, flags: PruneFlags): Promise<void> {
  const { keep, all, dryRun: isDryRun = false } = flags;
  if ((keep === undefined) === (all === undefined)) throw usage('specify either --keep TIME or --timeline ID --all');
  const keepMs = keep === undefined ? undefined : parseDuration(keep, '--keep', Infinity);
  const source = openSource(host, url, flags);
  if (all && source.timeline === undefined) throw usage('--all requires --timeline; run "distrokv backup list" to see the timeline IDs');
  const timeline = source.timeline ?? (await withTargetErrors(source, chooseTimeline(source.archive, Infinity)));
  const pruning =
    keepMs === undefined ? removeInactive(source, timeline, isDryRun) : pruneTimeline(source.archive, timeline, { keepMs, isDryRun });
  const { objects, bytes } = await withTargetErrors(source, pruning);
  const text = `${isDryRun ? 'would remove' : 'removed'} ${objects} objects, ${formatSize(bytes)}, of timeline ${timeline}`;
  host.stdout.write(`${format === 'json' ? JSON.stringify({ timeline, objects, bytes, dryRun: isDryRun }) : text}\n`);
}

/** Deletes a whole timeline, unless another timeline still depends on it or a cluster may still be writing to it. */
async function removeInactive({ env, archive }: Source, id: string, isDryRun: boolean): Promise<Pruned> {
  const timelines = await listTimelines(archive);
  const timeline = timelines.find((each) => each.id === id);
  const child = timelines.find(({ head, bases }) => head?.parent?.id === id && bases.at(-1)?.isLinked === true);
  if (child)
    throw new CommandError(
      'failed',
      `timeline ${child.id} builds on this one, because its own base backup is not complete; wait for that, or remove that timeline first`,
    );
  if (timeline?.headError !== undefined)
    throw new CommandError('failed', `cannot determine whether a cluster is still writing to this timeline: ${timeline.headError}`);
  if (timeline && Math.abs(env.clock.wallMs() - timeline.end.timeMs) < ACTIVE_WINDOW_MS + (timeline.head?.idleMs ?? 0))
    throw new CommandError(
      'failed',
      `timeline ${id} is still active (last write at ${formatTime(timeline.end.timeMs)}); stop its cluster and retry after two minutes`,
    );
  return removeTimeline(archive, id, isDryRun);
}
