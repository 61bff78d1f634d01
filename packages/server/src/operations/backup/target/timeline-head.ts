// The head of a timeline: a small object that the leader replaces after every successful shipping round. It is the only
// object that is ever overwritten.
import { fromUtf8, utf8 } from '@distrokv/base';
import { type Archive, MissingObjectError } from './archive.ts';
import type { Mark } from './catalog.ts';
import type { TimelineRecord } from '../../../data-dir/timeline-record.ts';

/**
 * The contents of the head. Every write that was acknowledged before `timeMs` is in the backup, at or before the entry
 * `index`. A timeline gets a head with the index 0 before its first base backup, so that a complete one never lacks a head.
 */
export interface Head extends Mark, Pick<TimelineRecord, 'origin' | 'parent' | 'run' | 'seeds' | 'sources'> {
  /**
   * The backup clock: the total time for which leaders have backed up this timeline, measured by their monotonic
   * clocks. Retention uses it, so jumps of the wall clock do no harm.
   */
  readonly clockMs: number;
  /** The names of the members. */
  readonly members: readonly string[];
  /** Maps each related timeline that existed when this one began to its last index and backup clock at that time. */
  readonly follows: Readonly<Record<string, string>>;
  /** Maps the same timelines to their last revision. Older heads lack it. */
  readonly followsRevision?: Readonly<Record<string, number>> | undefined;
  /** The end of the segments that stopping members have shipped beyond `index`. */
  readonly tail?: Mark | undefined;
  /** Set while nothing is written: the time until the leader will renew the head, unless a write comes first. */
  readonly idleMs?: number | undefined;
  /** Whether the store is restored at each start on an empty directory. Up to version 0.9, such a head has no `run`. */
  readonly restoresItself?: boolean | undefined;
}

/** Returns the furthest point that the head knows the backup to have reached. */
export function endOf(head: Head): Mark {
  return head.tail ?? head;
}

export function writeHead(archive: Archive, timeline: string, head: Head): Promise<void> {
  return archive.write(`${timeline}/head`, utf8(JSON.stringify(head)));
}

/**
 * Returns undefined if the timeline has no head, as in layout 1. Otherwise throws the same errors as `Archive.read`.
 */
export async function readHead(archive: Archive, timeline: string): Promise<Head | undefined> {
  try {
    return JSON.parse(fromUtf8(await archive.read(`${timeline}/head`))) as Head;
  } catch (error) {
    if (error instanceof MissingObjectError) return undefined;
    throw error;
  }
}
