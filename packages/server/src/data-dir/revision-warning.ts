// Tells the operator of a restore that revisions, and with them fencing tokens, will go backward, and which bump prevents it.
//
// The bump is not raised automatically. Every member must derive the same revision, and a higher one in the backup target
// may belong to an unrelated cluster.
import type { Env, Logger } from '@distrokv/env';
import { REVISION_BUMP, leadOverClock } from './new-history.ts';

/** The highest revision that a backup target shows. */
export interface HighestRevision {
  readonly timeline: string;
  readonly revision: number;
}

export interface RestoredRevision {
  /** The revision of the restored data, before the bump. */
  readonly revision: number;
  /** Whether the data may turn out to have a higher one. */
  readonly isLowerBound?: boolean;
  readonly highest?: HighestRevision | undefined;
}

/**
 * Warns if the cluster continues below `highest`. The command runs once on each machine, and members with different bumps
 * reject each other, so the advice depends only on the data and never on the clock.
 */
export function warnOfRevision(
  { env, logger, bumpRevision = 0 }: { readonly env: Env; readonly logger?: Logger | undefined; readonly bumpRevision?: number },
  { revision, isLowerBound = false, highest }: RestoredRevision,
): void {
  const next = revision + bumpRevision;
  const lead = bumpRevision > 0 ? leadOverClock(env, next) : undefined;
  if (lead !== undefined) logger?.warn(lead);
  if (highest === undefined || highest.revision <= next) return;
  // Whole billions keep the advice the same while the target still grows.
  const bump = (Math.round((highest.revision - revision) / REVISION_BUMP) + 1) * REVISION_BUMP;
  logger?.warn(
    `timeline ${highest.timeline} reached revision ${highest.revision}, but the restored cluster ${isLowerBound ? 'may continue below it' : `continues at revision ${next}`}: ` +
      `if its clients will use this cluster, restore with the same flags on every member: --bump-revision ${bump} --mark-compacted`,
  );
}
