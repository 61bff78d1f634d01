// Observes a registry of `announcePresence` without joining it.
import { isLocal } from './local-file-system.ts';
import { type OwnClaim, readClaims } from './lock/claim.ts';
import { Contenders } from './lock/contenders.ts';
import { ownIdentity } from './lock/process-identity.ts';

/**
 * Returns a function that tells whether the registry `directory` has a user that is not known to be dead. It leaves the
 * claims of the dead to a `sweep`, and takes an unreadable registry for an empty one.
 */
export function watchPresence(directory: string): () => Promise<boolean> {
  let users: Contenders | undefined;
  const hasUsers = async (): Promise<boolean> => {
    const { claims } = await readClaims(directory);
    if (claims.length === 0) return false;
    users ??= new Contenders(directory, ownIdentity(), await isLocal(directory));
    const dead = await users.dead({ token: '' } as OwnClaim);
    return claims.some(({ token }) => !dead.some((claim) => claim.token === token));
  };
  return () => hasUsers().catch(() => false);
}
