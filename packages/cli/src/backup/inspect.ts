// Implements `backup list` and `backup status`. Both read only object listings and timeline heads, never the backed-up
// data.
//
// A timeline is the history of one incarnation of a cluster, as in PostgreSQL: base backups and the log segments that follow them. Its
// head is a small object with its metadata, such as its members and its parent timeline.
import { type Timeline, chooseTimeline, describeMark, formatTime, isSuperseded, listTimelines } from '@distrokv/server';
import type { Globals } from '../client/globals.ts';
import { parseDuration } from '../duration.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { escapeBytes } from '../output/escape.ts';
import { formatSize } from '../output/format.ts';
import { renderTable } from '../output/table.ts';
import { type Source, type SourceFlags, withTargetErrors, openSource, warningLogger } from './source.ts';

export interface StatusFlags extends SourceFlags {
  readonly maxLag?: string;
}

/** A point in a timeline: a log index, with the revision and the time there. */
type Mark = Timeline['end'];

export async function runBackupList(host: Host, { format }: Globals, url: string, flags: SourceFlags): Promise<void> {
  const source = openSource(host, url, flags);
  const all = await withTargetErrors(source, listTimelines(source.archive));
  const shown = source.timeline === undefined ? all : [findTimeline(source, all, source.timeline)];
  if (format === 'json') return host.stdout.write(`${JSON.stringify({ timelines: shown.map((each) => jsonOf(source, each, all)) })}\n`);
  if (shown.length === 0) return host.stdout.write(`${source.archive.title} contains no complete backup\n`);
  const rows = shown.map((timeline) => {
    const { id, first, end, bases, gaps, bytes } = timeline;
    const state = `${isSuperseded(timeline, all) ? 'superseded' : 'current'}${gaps.length > 0 ? ', has gaps' : ''}`;
    return [
      id,
      originOf(timeline),
      membersOf(timeline),
      formatTime(first.timeMs),
      formatTime(end.timeMs),
      end.revision,
      bases.length,
      formatSize(bytes),
      state,
    ];
  });
  host.stdout.write(renderTable(['TIMELINE', 'ORIGIN', 'MEMBERS', 'FROM', 'TO', 'REVISION', 'BASES', 'SIZE', 'STATE'], rows));
  const [only] = shown;
  if (only && source.timeline !== undefined) {
    const bases = only.bases.map(({ timeMs, index, revision, bytes }) => [formatTime(timeMs), index, revision, formatSize(bytes)]);
    host.stdout.write(renderTable(['BASE BACKUP', 'POSITION', 'REVISION', 'SIZE'], bases));
  }
  for (const { headError } of shown) if (headError !== undefined) warningLogger(host).warn(headError);
}

/**
 * Throws if the backup lags or its newest state cannot be restored, so that the exit code can serve as a monitoring
 * check.
 */
export async function runBackupStatus(host: Host, { format }: Globals, url: string, flags: StatusFlags): Promise<void> {
  const maxLagMs = parseDuration(flags.maxLag ?? '1m', '--max-lag', Infinity);
  const source = openSource(host, url, flags);
  const id = source.timeline ?? (await withTargetErrors(source, chooseTimeline(source.archive, Infinity)));
  const all = await withTargetErrors(source, listTimelines(source.archive));
  const timeline = findTimeline(source, all, id);
  const { first, end, bases, gaps, segments, objects, bytes, head, headError } = timeline;
  const lagSeconds = lagOf(source, end);
  const newest = bases.at(-1) ?? first;
  const rows = {
    timeline: id,
    origin: originOf(timeline),
    members: membersOf(timeline),
    oldest: describeMark(first),
    newest: describeMark(end),
    lag: `${lagSeconds} s${head?.idleMs === undefined ? '' : `, of which up to ${head.idleMs / 1000} s are expected while nothing is written`}`,
    'base backups': `${bases.length}, latest at ${describeMark(newest)}`,
    'log segments': `${segments}`,
    gaps: gaps.map(({ from, to }) => `positions ${from} to ${to}`).join(', ') || 'none',
    size: `${formatSize(bytes)} in ${objects} objects`,
  };
  const text = Object.entries(rows).map(([name, value]) => `${name.padEnd(14)}${value}\n`);
  host.stdout.write(format === 'json' ? `${JSON.stringify(jsonOf(source, timeline, all))}\n` : text.join(''));
  if (headError !== undefined) throw new CommandError('failed', headError);
  if (gaps.some(({ to }) => to > newest.index))
    throw new CommandError('failed', 'the log has a gap after the last base backup, so the newest state cannot be restored');
  // A linked base backup is not complete yet, so a restore has to read the parent timeline in its place.
  if (bases.at(-1)?.isLinked === true && !all.some((each) => each.id === head?.parent?.id))
    throw new CommandError('failed', `timeline ${head?.parent?.id} is missing, and the newest state cannot be restored without it`);
  // While nothing is written, the leader updates the head less often. It records that interval as `idleMs`, which is not lag.
  if (lagSeconds * 1000 > maxLagMs + (head?.idleMs ?? 0))
    throw new CommandError(
      'failed',
      `backup lag of ${lagSeconds} s exceeds --max-lag; if the cluster is running, "distrokv status" shows the cause`,
    );
}

function findTimeline({ archive }: Source, all: readonly Timeline[], id: string): Timeline {
  const timeline = all.find((each) => each.id === id);
  if (timeline === undefined) throw new CommandError('failed', `${archive.title} has no complete base backup of timeline ${id}`);
  return timeline;
}

const lagOf = ({ env }: Source, end: Mark): number => Math.max(0, Math.round((env.clock.wallMs() - end.timeMs) / 1000));

/** Member names are user input, so they are escaped for the terminal. */
const membersOf = ({ head }: Timeline): string => head?.members.map((name) => escapeBytes(Buffer.from(name))).join(' ') ?? '';

function originOf({ head }: Timeline): string {
  if (head === undefined) return 'unknown';
  return head.parent ? `${head.origin} of ${head.parent.id.slice(0, 8)} at ${head.parent.index}` : head.origin;
}

function jsonOf(source: Source, timeline: Timeline, all: readonly Timeline[]): object {
  const { id, head, headError, first, end, bases, gaps, segments, objects, bytes } = timeline;
  const markOf = ({ index, revision, timeMs }: Mark): object => ({ position: index, revision, time: formatTime(timeMs) });
  return {
    timeline: id,
    origin: head?.origin,
    parent: head?.parent && { timeline: head.parent.id, position: head.parent.index },
    members: head?.members,
    superseded: isSuperseded(timeline, all),
    oldest: markOf(first),
    newest: markOf(end),
    lagSeconds: lagOf(source, end),
    idleSeconds: (head?.idleMs ?? 0) / 1000,
    baseBackups: bases.map((base) => ({ ...markOf(base), bytes: base.bytes })),
    ...{ gaps, segments, objects, bytes, error: headError },
  };
}
