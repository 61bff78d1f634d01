// The store's record of the timeline that the cluster's backups belong to. A timeline is one incarnation of a cluster,
// with one history of log entries (see `operations/backup/target/timelines.ts`).
//
// A cluster that started empty uses its random UUID as the timeline ID. Any other cluster generates a random ID and
// replicates it through the log, because nothing in its data is unique: the same backup can be restored twice, and a
// cluster created by the first release has no UUID.
import { fromUtf8, hex, utf8 } from '@distrokv/base';
import type { Store } from '@distrokv/mvcc';

export const TIMELINE_ID: RegExp = /^[0-9a-f]{32}$/;

/**
 * How a timeline began. `fork` means that another cluster with the same data, such as a clone of its volumes, wrote to
 * the previous timeline. `restart` means that a store which restores itself has begun a run on the directory of its last one.
 */
export type TimelineOrigin =
  | 'first-start'
  | 'restore'
  | 'snapshot-restore'
  | 'forced-new-cluster'
  | 'repair'
  | 'upgrade'
  | 'fork'
  | 'restart';

/** How the first leader of a restored cluster raises the revision (`new-history.ts`). */
export interface RevisionRaise {
  /** The highest revision that the backup target showed, or 0. */
  readonly knownRevision: number;
  /** The end of the latest run's log, if that was beyond its head, where the target does not show the revision. */
  readonly knownIndex?: number | undefined;
  /** The least amount by which the revision must rise. */
  readonly bump?: number | undefined;
  /** Whether the restored history must be discarded. */
  readonly compacts?: boolean;
}

/**
 * Where the data of a store that restores itself from its backup target has come from. A start uses this to recognize an outdated
 * copy of a data directory (`operations/backup/runs/check-directory.ts`). Each start of such a store is a "run".
 */
export interface Ancestry {
  /**
   * The data directories from elsewhere on which its runs have begun. Each is named by the hash of the snapshot that it was
   * restored from, or else by its timeline ID or its cluster UUID.
   */
  readonly seeds?: readonly string[] | undefined;
  /**
   * For each backup target that the store was taken from, the revision that it had there. The key is the "series", the part of the
   * run ID that all runs of one target share.
   */
  readonly sources?: Readonly<Record<string, number>> | undefined;
}

export interface TimelineRecord extends Ancestry {
  /** 32 hexadecimal digits. Undefined until a leader has generated the ID. */
  readonly id?: string | undefined;
  readonly origin: TimelineOrigin;
  /** The timeline that this one branched from, and the index of the last entry that they share. */
  readonly parent?: { readonly id: string; readonly index: number } | undefined;
  /** For a store that restores itself, the only run that writes to this timeline (`operations/backup/runs/run-claims.ts`). */
  readonly run?: string | undefined;
  /** Set by a restore. It has no meaning once the log has an entry. */
  readonly raise?: RevisionRaise | undefined;
}

/** The timeline to which the previous version backs up every cluster that has no UUID. */
export const SHARED_TIMELINE: string = '0'.repeat(32);

export function encodeTimeline(record: TimelineRecord): Uint8Array {
  return utf8(JSON.stringify(record));
}

export function timelineOf(store: Store): TimelineRecord {
  const { timeline, uuid } = store.cluster;
  if (timeline) return JSON.parse(fromUtf8(timeline)) as TimelineRecord;
  if (uuid) return { id: hex(uuid), origin: 'first-start' };
  return { origin: 'upgrade', parent: { id: SHARED_TIMELINE, index: store.state.appliedIndex } };
}

/**
 * Returns the ID of the current timeline. An upgraded cluster keeps using `SHARED_TIMELINE` until it has an ID, because
 * members of the previous version cannot apply the command that sets one.
 */
export function timelineIdOf(store: Store): string {
  return timelineOf(store).id ?? SHARED_TIMELINE;
}
