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

/** `startRevision` is the next revision that the watcher needs. */
interface Position extends WatchOptions {
  /** Whether the store had reached the revision that the client asked for. */
  readonly hasStarted: boolean;
}

export interface SavedStream {
  readonly requests: Requests<pb.WatchRequest>;
  readonly nextId: number;
  readonly watches: readonly (Watch & Position)[];
}

export const interruptedStreams: Progress<SavedStream> = new Progress();

/** `revision` is that of the watcher's hub. */
export function positionOf({ options, next, startRevision, state }: Watcher, revision: number): Position {
  return { ...options, startRevision: state === 'synced' ? Math.max(next, revision + 1) : next, hasStarted: startRevision <= revision };
}

/** A watcher that has missed nothing must not start in the future, or it would get no progress notifications. */
export function resumedAt(watch: Watch & Position, revision: number): Watch {
  return watch.hasStarted && watch.startRevision === revision + 1 ? { ...watch, startRevision: 0 } : watch;
}
