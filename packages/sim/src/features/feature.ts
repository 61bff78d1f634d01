// What a feature adds to the run of a plan.
import type { Random } from '@distrokv/base';
import type { History } from '../history.ts';
import type { Plan } from '../plan.ts';
import type { ApiClient } from '../workload/api-client.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

export interface FeatureContext {
  readonly world: World;
  readonly plan: Plan;
  /** The feature's own random stream. */
  readonly random: Random;
  readonly history: History;
  /** Sends the operator's calls that the API model must know about. */
  readonly operator: ApiClient;
}

/** The hooks of a feature, in the order in which they run. Each throws a Violation if its check fails. */
export interface FeatureHooks {
  /** Runs on the healthy cluster, before any fault or client. */
  readonly setUp?: () => Promise<void>;
  /** Starts with the faults, and runs beside the rest of the plan. */
  readonly run?: () => Promise<void>;
  /** Runs when the healed majority has a leader. */
  readonly recover?: () => Promise<void>;
  /** Waits until the feature's own clients have stopped. */
  readonly finish?: () => Promise<void>;
  /** Runs after the clients have finished. `core` has the healed members, and the first of them is a voter. */
  readonly check?: (core: readonly Machine[]) => Promise<void> | void;
}

/** Configures the machines, which have not started yet, and returns the feature's hooks. */
export type Feature = (context: FeatureContext) => FeatureHooks;
