// Retention across timelines. Every restore begins one, and leaves behind another, with whatever has been deleted since.
//
// The retention period is measured on the backup clocks of this timeline and its ancestors together, because a store that is
// restored at each deployment may never run for that long. A timeline must also have been silent for that period by the wall
// clock. That alone would not be safe, but it spares a cluster that is idle and still running.
//
// A backup clock is the total time for which a timeline has been backed up. It is stored in the timeline's head. A "run" is one
// start of a store that restores itself, and each run has its own timeline.
import { SHARED_TIMELINE } from '../../../data-dir/timeline-record.ts';
import type { Archive } from '../target/archive.ts';
import { listAllBaseBackups, listBaseBackups } from '../target/catalog.ts';
import { unlessUnreadable } from './log-shipper.ts';
import { prefetch } from '../target/prefetch.ts';
import { pruneTimeline, removeTimeline } from './retention.ts';
import { type Head, readHead } from '../target/timeline-head.ts';
import { isSuperseded, readTimeline, timelineIds } from '../target/timelines.ts';

interface Headed {
  readonly id: string;
  readonly head: Head | undefined;
}

/**
 * Removes the timelines that `own` or its ancestors have replaced, and that ended at least `keepMs` ago. Returns their IDs.
 * `own` must have a verified base backup.
 */
export async function pruneReplacedTimelines(archive: Archive, own: Headed, keepMs: number, wallMs: number): Promise<string[]> {
  const others: Headed[] = [];
  const ids = (await timelineIds(archive)).filter((id) => id !== own.id && id !== SHARED_TIMELINE);
  const read = async (id: string): Promise<Headed> => ({ id, head: await unlessUnreadable(readHead(archive, id)) });
  for await (const other of prefetch(ids, { count: archive.concurrency }, read)) others.push(other);

  // Walk from `own` back through its ancestors, which the loop appends to `lineage`, and add up their backup clocks. A timeline is
  // kept if one that began within the retention period branched from it or took over from it.
  const lineage = new Set([own]);
  const kept = new Set<string | undefined>();
  let ageMs = 0;
  for (const { id, head } of lineage) {
    const endsWithinPeriod = ageMs < keepMs;
    ageMs += head?.clockMs ?? 0;
    if (endsWithinPeriod && ageMs >= keepMs && head?.run !== undefined) {
      // The period begins in this run. A run that has been replaced cannot remove its own older part, which may hold purged data.
      if (head.run < (own.head?.run ?? '')) await pruneTimeline(archive, id, { keepMs, clockMs: ageMs });
      // A base backup that has only a link is restored from the parent timeline (`base-link.ts`).
      if ((await listBaseBackups(archive, id)).some(({ isLinked }) => isLinked === true)) kept.add(head.parent?.id);
    }
    if (ageMs < keepMs) for (const each of [head?.parent?.id, ...Object.keys(head?.follows ?? {})]) kept.add(each);
    const parent = others.find((other) => other.id === head?.parent?.id);
    if (parent) lineage.add(parent);
  }
  if (ageMs < keepMs) return [];

  // Only a successor's head says that a timeline was replaced, so the oldest must go first.
  const candidates = others.filter(({ id }) => !kept.has(id)).sort((a, b) => (a.head?.timeMs ?? 0) - (b.head?.timeMs ?? 0));
  const removed: string[] = [];
  for (const other of candidates) {
    if ((await replacedSinceMs(archive, other, [...lineage])) > wallMs - keepMs) continue;
    await removeTimeline(archive, other.id);
    removed.push(other.id);
  }
  return removed;
}

/** Returns the time of the timeline's last object, or `Infinity` if `lineage` has not replaced it. */
async function replacedSinceMs(archive: Archive, { id, head }: Headed, lineage: readonly Headed[]): Promise<number> {
  const ownRun = lineage[0]?.head?.run;
  // A later run is not this one's to remove, although a paused process may not have learned of it yet.
  if (ownRun !== undefined && (head?.run ?? '') > ownRun) return Infinity;
  const isSameStore = ownRun !== undefined && head?.restoresItself === true;
  const timeline = await readTimeline(archive, id);
  if (timeline) return isSameStore || isSuperseded(timeline, lineage) ? Math.max(timeline.end.timeMs, head?.timeMs ?? 0) : Infinity;
  // The timeline has no complete base backup, so either its first one or its removal was interrupted.
  const isUnfinished = head?.index === 0 && lineage.some((each) => each.id === head.parent?.id);
  if (!isSameStore && !isUnfinished && !lineage.some((each) => each.head?.follows[id] !== undefined)) return Infinity;
  return Math.max(head?.timeMs ?? 0, ...(await listAllBaseBackups(archive, id)).map(({ timeMs }) => timeMs));
}
