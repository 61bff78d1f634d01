// The implementation of each feature. Hooks run in the order of this table.
import { audit } from './audit.ts';
import { auth } from './auth.ts';
import { autoMembership } from './auto-membership.ts';
import { backups } from './backups.ts';
import type { Feature } from './feature.ts';
import { heldLevel } from './held-level.ts';
import { lowSpace } from './low-space.ts';
import type { FeatureName } from './names.ts';
import { rateLimits } from './rate-limits.ts';
import { tenants } from './tenants.ts';

/** The feature only selects the transport or adds to the scripts, and the general checkers cover it. */
const partOfPlan: Feature = () => ({});

export const FEATURES: Readonly<Record<FeatureName, Feature>> = {
  grpc: partOfPlan,
  quotas: partOfPlan,
  ttl: partOfPlan,
  'large-values': partOfPlan,
  sdk: partOfPlan,
  'auto-membership': autoMembership,
  auth,
  tenants,
  'rate-limits': rateLimits,
  'low-space': lowSpace,
  audit,
  backups,
  'held-level': heldLevel,
};
