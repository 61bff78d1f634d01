// Checks that tenants do not hurt each other, and that revoking access ends it.
import { Violation } from '../violation.ts';
import type { RevokedWatch } from '../workload/guests.ts';
import type { QuietStep } from '../workload/quiet-tenant.ts';

/** No fault of a machine, a disk or the network explains these errors, so a neighbor or root's changes caused them. */
const REFUSALS =
  /too many requests|rate limit|quota exceeded|authentication failed|permission denied|auth store is old|user name not found/;
const PERMISSION_ERROR = /permission denied/;
/** The member stopped or became unreachable, or the watch fell behind a compaction. */
const OTHER_ENDING = /^(unavailable|compacted)/;

/** During faults any step may fail or be slow, but none may be refused. */
export function checkNotRefused(steps: readonly QuietStep[]): void {
  const refused = steps.find(({ failure }) => failure !== undefined && REFUSALS.test(failure));
  if (refused) throw new Violation('fairness', `the quiet tenant's ${refused.what} on ${refused.machine} was refused: ${refused.failure}`);
}

/** On a healthy cluster every step must succeed within `boundMs`. `circumstances` completes the message. */
export function checkProgress(steps: readonly QuietStep[], boundMs: number, circumstances: string): void {
  if (steps.length === 0) throw new Violation('fairness', `the quiet tenant completed no step ${circumstances}`);
  for (const { what, machine, latencyMs, failure } of steps) {
    const step = `the quiet tenant's ${what} on ${machine}`;
    if (failure !== undefined) throw new Violation('fairness', `${step} failed ${circumstances}: ${failure}`);
    if (latencyMs > boundMs)
      throw new Violation('fairness', `${step} took ${Math.round(latencyMs)} ms ${circumstances}, more than ${Math.round(boundMs)} ms`);
  }
}

/** `what` is a plural noun. */
export function checkWithinLimit(count: number, limit: number, what: string): void {
  if (count > limit) throw new Violation('fairness', `the careless tenant got ${count} ${what}, but its limit is ${Math.floor(limit)}`);
}

/** `hasCaughtUp` tells whether a watch's member has applied the revocation and had the time to say so. */
export function checkRevoked(revoked: readonly RevokedWatch[], hasCaughtUp: (watch: RevokedWatch['watch']) => boolean): void {
  for (const { user, how, revision, watch } of revoked) {
    const fail = (what: string): never => {
      throw new Violation('revocation', `the watch of ${user} on ${watch.machine.name} ${what}, although ${how} at revision ${revision}`);
    };
    const { ending } = watch;
    if (watch.revision > revision) fail(`delivered revision ${watch.revision}`);
    if (ending === undefined && hasCaughtUp(watch)) fail('is still open');
    if (ending !== undefined && !PERMISSION_ERROR.test(ending) && !OTHER_ENDING.test(ending)) fail(`ended with "${ending}"`);
  }
}
