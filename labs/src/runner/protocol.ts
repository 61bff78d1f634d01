// What the runner and the process of a check send each other, as JSON.
import type { ClusterRecording, Figure } from '../checks/property.ts';

/** The runner writes the request to the standard input of the check. */
export interface Request {
  readonly lab: string;
  /** The reader's code as JavaScript, by the URL of the compiled module that it replaces. */
  readonly modules: Readonly<Record<string, string>>;
  /** If set, only the randomized properties are checked, with this seed. */
  readonly seed: number | undefined;
  /** If set, the seeds of each randomized property start here, and not at 1. */
  readonly firstSeed: number | undefined;
  /** If set, only the property with this claim is checked. */
  readonly claim: string | undefined;
  /** Whether only the properties that run a cluster are checked. */
  readonly isClusterOnly: boolean;
  /** Whether those properties, which take seconds, are left out. */
  readonly skipsClusters: boolean;
  /** Whether the properties after a failed one are skipped. */
  readonly stopsAtFailure: boolean;
  /** The CPU time after which one case counts as an endless loop. */
  readonly caseLimitMs: number;
}

export interface Failure {
  readonly given: string;
  readonly problem: string;
  /** The rule that broke, if the claim of the property is only a scenario in which several can. */
  readonly rule?: { readonly name: string; readonly demand?: string | undefined } | undefined;
  readonly seed?: number | undefined;
  /** Whether it ended the process of the check, as an endless loop does. */
  readonly isFatal?: boolean;
  /** The stack, if the reader's code threw. */
  readonly stack?: string | undefined;
  readonly steps?: readonly { readonly text: string; readonly isRoutine: boolean }[];
  readonly state?: readonly string[] | undefined;
  /** What the reader's code printed with `console` during the case. */
  readonly output?: readonly string[];
  readonly recording?: ClusterRecording | undefined;
}

/** The check writes one event per line to `EVENTS_FD`. Each is written at once, so that it survives a kill. */
export type CheckEvent =
  | { readonly kind: 'loaded'; readonly claims: readonly string[] }
  | { readonly kind: 'case'; readonly given: string; readonly seed: number | undefined }
  | { readonly kind: 'figure'; readonly figure: Figure }
  /** Ends the current property. */
  | { readonly kind: 'verdict'; readonly failure: Failure | undefined }
  | { readonly kind: 'done' }
  /** The watchdog is about to kill the process. */
  | { readonly kind: 'stopped'; readonly problem: string };

export const EVENTS_FD = 3;

export const OUT_OF_MEMORY = 'the code ran out of memory; look for a loop that never ends';
