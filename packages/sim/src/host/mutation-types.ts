// The types of the mutation catalog. See mutation-runner.ts for an introduction to mutation testing.
import type { FeatureName } from '../features/names.ts';
import type { ScenarioName } from '../scenarios/run.ts';

/** A text replacement in one compiled file. */
export interface Patch {
  /** The file's path, relative to packages/. */
  readonly file: string;
  /** A snippet that must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** A known bug that the simulator must detect. */
export interface Mutation extends Patch {
  /** A short, unique description of the bug. */
  readonly name: string;
  /** Further patches that remove a second safeguard, or lower a limit so that a run reaches it within seconds. */
  readonly also?: readonly Patch[];
  /** The features that the bug needs. Every seed then runs with exactly these. */
  readonly features?: readonly FeatureName[];
  /** The full-stack scenario that detects the bug. Every seed then runs it, and nothing else. */
  readonly scenario?: ScenarioName;
  /** The seed in ci-seeds.ts that last detected the bug. `--mutations ci` tries it first, which only saves time. */
  readonly ciSeed?: number;
}
