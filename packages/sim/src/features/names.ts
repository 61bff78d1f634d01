// The features that a plan can switch on. Each works alone, and most bugs lie where two meet, so a seed draws each one
// independently and a campaign reports the pairs that it covered.
import { seededRandom } from '@distrokv/base';

/** The probability of each feature. New ones go last, so that every seed keeps the others. */
const CHANCES = {
  grpc: 0.25,
  auth: 0.35,
  quotas: 0.2,
  'rate-limits': 0.25,
  ttl: 0.25,
  'large-values': 0.2,
  'low-space': 0.2,
  backups: 0.2,
  'auto-membership': 0.15,
  audit: 0.25,
  'held-level': 0.15,
  sdk: 0.15,
  tenants: 0.2,
} as const;

export type FeatureName = keyof typeof CHANCES;

export const FEATURE_NAMES = Object.keys(CHANCES) as readonly FeatureName[];

export function drawFeatures(seed: number): FeatureName[] {
  // The offset separates this random stream from the one that the plain seed starts (see plan.ts).
  const random = seededRandom(seed + 0.4375 * 2 ** 32);
  const drawn = FEATURE_NAMES.filter((name) => random.chance(CHANCES[name]));
  // Tenants are users, so they exist only under authentication.
  return drawn.filter((name) => name !== 'tenants' || drawn.includes('auth'));
}

/** Names a pair, whatever its order. */
export const pairOf = (one: FeatureName, other: FeatureName): string => [one, other].sort().join(' + ');

export function pairsOf(features: readonly FeatureName[]): string[] {
  return features.flatMap((one, i) => features.slice(0, i).map((other) => pairOf(one, other)));
}
