// Ties each claim (a lock, leadership, slot or job) to the key that proves it. The holder created that key at the
// revision `fence`, so a write can be fenced by comparing the key's create revision.
import type { etcdserverpb } from '@distrokv/client';
import { isCreatedAt } from './coordination/txn-builders.ts';
import type { Claim } from './call.ts';

/** A registered symbol, so that a store also accepts a claim from another copy of the package. */
const CLAIM_KEY = Symbol.for('distrokv.claimKey');
const CLAIM_SIGNAL = Symbol('claimSignal');

/** Records that `key` proves `claim`, and returns the claim. With `signal`, the store need not read `claim.signal`. */
export function registerClaim<C extends Claim>(claim: C, key: Uint8Array, signal?: AbortSignal): C {
  return Object.defineProperties(claim, { [CLAIM_KEY]: { value: key }, [CLAIM_SIGNAL]: { value: signal } });
}

/** Returns the signal of a claim, without marking a lock as one whose signal the application has (`lock-handle.ts`). */
export function signalOf(claim: Claim): AbortSignal {
  return (claim as { readonly [CLAIM_SIGNAL]?: AbortSignal })[CLAIM_SIGNAL] ?? claim.signal;
}

/** Returns a comparison that is true while the claim is held. Throws a TypeError if no store issued the claim. */
export function stillHeld(claim: Claim): etcdserverpb.Compare {
  const key = (claim as { readonly [CLAIM_KEY]?: Uint8Array } | null)?.[CLAIM_KEY];
  if (key === undefined) throw new TypeError('holding: expected a claim from lock, elect, semaphore, once or a queue job');
  return isCreatedAt(key, claim.fence);
}
