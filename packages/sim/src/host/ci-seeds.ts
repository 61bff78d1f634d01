// The seeds that CI runs, in sim.test.ts and scenarios/run.test.ts. They are chosen for the mutations that they detect,
// which `npm run sim -- --mutations ci` counts. A seed that has found a bug stays, whatever it detects.
import { FEATURE_NAMES, type FeatureName, drawFeatures } from '../features/names.ts';
import type { ScenarioName } from '../scenarios/run.ts';

/** The mutations that these seeds miss, and that only the soak's longer campaign detects. The soak fails if they miss another. */
export const MISSED_MUTATIONS: readonly string[] = [
  'backup: a restore beyond the end or across a gap reports success',
  'usage by prefix ignores the permissions of the caller',
];

/** All features but the held level, under which a cluster refuses several of the others. */
export const COMPATIBLE_FEATURES: readonly FeatureName[] = FEATURE_NAMES.filter((name) => name !== 'held-level');

interface CiPlan {
  readonly seed: number;
  readonly features: readonly FeatureName[];
}

const plan = (seed: number, features: readonly FeatureName[] = drawFeatures(seed)): CiPlan => ({ seed, features });

/** Together, these plans have every kind of fault. If a new kind is missing from them, add a seed that draws it. */
export const CI_PLANS: readonly CiPlan[] = [
  plan(15),
  plan(25),
  plan(26),
  plan(39),
  plan(97, []),
  plan(148, []),
  plan(14, ['auto-membership', 'held-level']),
  plan(14, ['auth', 'audit', 'tenants']),
  plan(7, ['auth', 'tenants']),
  // Each of these has found a bug. In the first, a member is removed during the liveness phase.
  plan(346, []),
  plan(268_538_270, []),
  ...[
    7, 12, 90, 109, 160, 168, 225, 341_984_113, 612_345_050, 612_346_013, 612_346_063, 612_346_096, 612_347_275, 770_979_695, 770_979_745,
  ].map((seed) => plan(seed)),
  // This one has nearly all features at once.
  plan(1, COMPATIBLE_FEATURES),
];

/** The seeds of each scenario. Seeds 90, 160 and 225 are here because their plans, which are listed above, have found a bug. */
export const CI_SCENARIOS: Readonly<Record<ScenarioName, readonly [number, ...number[]]>> = {
  access: [7],
  audit: [29],
  'auto-recovery': [68],
  copies: [64],
  registrations: [58],
  'job-groups': [78],
  'job-failures': [88],
  'job-steps': [1, 98],
  'job-programs': [99],
  repair: [3],
  'periodic-sync': [1, 2, 4, 5, 10],
  'exactly-once': [36],
  'batched-gets': [56],
  'mass-expiry': [196],
  records: [1, 5, 612_347_042],
  bookings: [92],
  'silent-connections': [90],
  'slow-disk-leases': [160],
  'slow-disk': [112],
  'crashed-leader': [114],
  'leader-priority': [116],
  gray: [8, 19],
  'frozen-leader': [118],
  'burst-after-stall': [20],
  'large-requests': [30],
  'backup-faults': [225],
  'backup-clones': [15],
  'backup-weeks': [35],
  'backup-closes': [1, 2, 4, 7],
  deployments: [1, 2],
  standby: [46],
  'low-space': [82],
  // With the second seed, every disk is lost while the client of the linearizability check would still be writing.
  membership: [1, 770_979_551],
  sweep: [13],
  honest: [26],
  tenants: [72],
  order: [1, 4, 56],
  // Each of these reaches a past bug.
  thresholds: [1, 3, 17],
  'wide-area': [76],
};
