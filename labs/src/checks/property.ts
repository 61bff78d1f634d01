// The vocabulary of the checks. A lab passes if all of its properties hold, and a property holds if none of its cases
// throws. A case may observe only what the lab's task promises, so that any correct solution passes.
import { inspect, isDeepStrictEqual } from 'node:util';
import type { Plan, RecordingEvent } from '@distrokv/sim';

/** The end of the error message that a removed body throws. */
export const NOT_WRITTEN = 'is not written yet';

export interface Case {
  /** Describes the input, for the report of a failure. */
  readonly given: string;
  readonly run: (story: Story) => unknown;
}

export type Property = {
  readonly claim: string;
  /** Whether it runs a cluster, so that a failure can be shown in the playground. */
  readonly isCluster?: boolean;
} & (
  | { readonly cases: () => Iterable<Case> }
  /** A randomized property is checked for the seeds from 1 to `seeds`, so its verdict never varies. */
  | { readonly seeds: number; readonly run: (seed: number, story: Story) => unknown }
);

/** With `onlySeed`, a randomized property has that one case. Otherwise its seeds count up from `firstSeed`. */
export function* casesOf(property: Property, onlySeed?: number, firstSeed = 1): Iterable<Case & { readonly seed?: number }> {
  if ('cases' in property) return yield* property.cases();
  for (let seed = onlySeed ?? firstSeed; seed <= (onlySeed ?? firstSeed + property.seeds - 1); seed++)
    yield { given: `seed ${seed}`, seed, run: (story) => property.run(seed, story) };
}

export interface ClusterRecording {
  readonly plan: Plan;
  readonly hash: string;
  readonly events: readonly RecordingEvent[];
  readonly simulatedMs: number;
  readonly failedAtMs: number;
}

/** A cost that was measured, such as write amplification. No verdict depends on it. */
export interface Figure {
  /** The heading under which a report lists it. */
  readonly group: string;
  readonly name: string;
  readonly value: number;
}

/** What happened in a case. Except for its figures, it is shown only if the case fails. */
export class Story {
  readonly steps: { readonly text: string; isRoutine: boolean }[] = [];
  /** Describes the state in which the case ended. */
  state: (() => readonly string[]) | undefined;
  /** Returns the run of a cluster, for the playground. */
  recording: (() => ClusterRecording) | undefined;
  readonly figures: Figure[] = [];

  /** Routine steps, such as heartbeats, are left out of the summary. */
  tell(text: string, isRoutine = false): void {
    this.steps.push({ text, isRoutine });
  }

  /** Puts the last `count` steps that match into the summary, and drops the steps after them. */
  endWith(pattern: RegExp, count: number): void {
    this.steps.length = this.steps.findLastIndex(({ text }) => pattern.test(text)) + 1;
    for (const step of this.steps.filter(({ text }) => pattern.test(text)).slice(-count)) step.isRoutine = false;
  }
}

/** A wrong result. Its message says everything, so the report shows no stack. */
export class Broken extends Error {}

export function check(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new Broken(problem);
}

export function checkEqual(what: string, actual: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(actual, expected)) throw new Broken(`${what}: expected ${show(expected)}, but got ${show(actual)}`);
}

const show = (value: unknown): string => inspect(value, { breakLength: Infinity, compact: true, depth: 4, maxArrayLength: 40 });

/** Returns what `work` throws, if anything. A body that is not written yet does not count as a deliberate error. */
export async function errorOf(work: () => unknown): Promise<Error | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    if (!(error instanceof Error) || error.message.includes(NOT_WRITTEN)) throw error;
    return error;
  }
}

/** Returns a property with one case for each row. */
export function examples<Row>(claim: string, rows: readonly Row[], caseOf: (row: Row) => Case): Property {
  return { claim, cases: () => rows.map(caseOf) };
}

export function example(claim: string, given: string, run: Case['run']): Property {
  return { claim, cases: () => [{ given, run }] };
}

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

export const spacedHex = (bytes: Iterable<number>): string => [...bytes].map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
