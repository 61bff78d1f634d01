// The messages between the page and the Web Worker. The page sends commands, and the worker posts updates.
import type { Fault, RecordingEvent, CheckResult, RecordingFile, WriteTrace } from '@distrokv/sim';
import type { Scene } from '../scene.ts';

/** The part of a replay that accepts faults. The cluster is set up before it, and healed after it. */
export interface FaultPhase {
  readonly fromMs: number;
  readonly toMs: number;
}

export type Command =
  /** Starts a scene from the beginning and runs it until `toMs`. */
  | { readonly kind: 'open'; readonly scene: Scene; readonly toMs: number }
  /** Replays a simulator run to its end. */
  | { readonly kind: 'replay'; readonly file: RecordingFile }
  /** Follows one write through a cluster of its own. */
  | { readonly kind: 'trace-write'; readonly seed: number }
  /** Continues until `toMs`. Does nothing if the simulation is already past that time. */
  | { readonly kind: 'run'; readonly toMs: number }
  /** Injects a fault at its `atMs`. If that is in the past, the simulation restarts and later events are discarded. */
  | { readonly kind: 'inject'; readonly fault: Fault }
  /** Injects a fault at the simulation's current time, or at its `atMs` if a restarted simulation has not got there yet. */
  | { readonly kind: 'inject-now'; readonly fault: Fault };

export type Update =
  | {
      readonly kind: 'events';
      readonly events: readonly RecordingEvent[];
      readonly nowMs: number;
      readonly checkResult: CheckResult;
      /** Set on the last update of a replay. */
      readonly isEnd?: boolean;
      /** Set on the last update of a replay, unless its events were stored in the file. */
      readonly faultPhase?: FaultPhase;
    }
  /** The result of `trace-write`, with the events of its run. */
  | { readonly kind: 'write-trace'; readonly trace: WriteTrace; readonly events: readonly RecordingEvent[] }
  /** Tells the page to discard all events after `atMs`, which is -1 when a new run begins. `scene` is undefined for a replay. */
  | { readonly kind: 'rewind'; readonly atMs: number; readonly scene: Scene | undefined }
  | { readonly kind: 'error'; readonly message: string };
