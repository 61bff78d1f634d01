// Ties each claim (a lock, leadership, slot or job) to the key that proves it. The holder created that key at the
// revision `fence`, so a write can be fenced by comparing the key's create revision.
import type { etcdserverpb } from '@distrokv/client';
import { isCreatedAt } from './txn-builders.ts';
import type { Claim } from '../api/call.ts';

/** A registered symbol, so that a store also accepts a claim from another copy of the package. */
const CLAIM_KEY = Symbol.for('distrokv.claimKey');

/** Records that `key` proves `claim`, and returns the claim. */
export function registerClaim<C extends Claim>(claim: C, key: Uint8Array): C {
  return Object.defineProperty(claim, CLAIM_KEY, { value: key });
}

/** Returns a comparison that is true while the claim is held. Throws a TypeError if no store issued the claim. */
export function stillHeld(claim: Claim): etcdserverpb.Compare {
  const key = (claim as { readonly [CLAIM_KEY]?: Uint8Array } | null)?.[CLAIM_KEY];
  if (key === undefined) throw new TypeError('holding: expected a claim from lock, elect, semaphore, once or a queue job');
  return isCreatedAt(key, claim.fence);
}
