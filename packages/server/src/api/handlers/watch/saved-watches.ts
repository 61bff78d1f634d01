// What a watch stream needs to go on after an interruption (`pipeline/handover.ts`), without a gap or a repeated event.
import type { WatchOptions, Watcher } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { Progress } from '../../pipeline/handover.ts';
import type { Requests } from '../requests.ts';

export interface Watch extends WatchOptions {
  readonly id: number;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
}

/** How far a watcher had got. `startRevision` is the next revision that it needs. */
interface Position extends WatchOptions {
  /** Whether the store had reached the revision that the client asked for. */
  readonly hasStarted: boolean;
}

export interface SavedStream {
  readonly requests: Requests<pb.WatchRequest>;
  /** The counter from which the stream assigns watch IDs. */
  readonly nextId: number;
  readonly watches: readonly (Watch & Position)[];
}

export const interruptedStreams: Progress<SavedStream> = new Progress();

/**
 * `revision` is the latest that the store has delivered to watchers. A `synced` watcher has seen all up to it, although its `next`
 * may not have been updated.
 */
export function positionOf({ options, next, startRevision, state }: Watcher, revision: number): Position {
  return { ...options, startRevision: state === 'synced' ? Math.max(next, revision + 1) : next, hasStarted: startRevision <= revision };
}

/**
 * Returns the options with which to create the watcher again on a store at `revision`. One that has missed nothing gets the start
 * revision 0, which means now. With `revision + 1` it would start in the future, and get no progress notifications.
 */
export function resumedAt(watch: Watch & Position, revision: number): Watch {
  return watch.hasStarted && watch.startRevision === revision + 1 ? { ...watch, startRevision: 0 } : watch;
}
