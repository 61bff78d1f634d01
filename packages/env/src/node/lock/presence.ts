// Records which processes use a directory, so that one of them can clean up after those that have died. Each process
// holds a claim, as for the directory lock (lock.ts), but the claims do not exclude each other. A process counts as dead
// on the same evidence that would let another take over its lock, so a paused process is never mistaken for a dead one.
import { mkdir } from 'node:fs/promises';
import { withFsError } from '../errors.ts';
import { isLocal } from '../local-file-system.ts';
import { OwnClaim, readClaims, removeClaim } from './claim.ts';
import { Contenders } from './contenders.ts';
import { HeldLock } from './held-lock.ts';
import { ownIdentity } from './process-identity.ts';

/** One user of a directory. A process can have several. */
export interface Presence {
  /** A random number below 2^31 that identifies this user to the others. */
  readonly id: number;
  /**
   * Calls `cleanUp` with the ID of each user whose process or thread ended without `withdraw`. A user is forgotten once
   * that call has resolved.
   */
  sweep(cleanUp: (id: number) => Promise<void>): Promise<void>;
  withdraw(): Promise<void>;
}

/** Adds a user to the registry `directory`, an absolute path whose parent exists. Throws FsError. */
export async function announcePresence(directory: string): Promise<Presence> {
  const self = ownIdentity();
  await withFsError(mkdir(directory, { mode: 0o700, recursive: true }), 'create directory', directory);
  const claim = await withFsError(OwnClaim.create(directory, self), 'register in', directory);
  const renewal = await HeldLock.start(directory, claim, new Set());
  const others = new Contenders(directory, self, await isLocal(directory));
  return {
    id: idOf(claim.token),
    async sweep(cleanUp) {
      for (const dead of await others.dead(claim)) {
        await cleanUp(idOf(dead.token));
        await removeClaim(dead);
      }
    },
    withdraw: () => renewal.release(),
  };
}

/**
 * Returns a function that tells whether the registry `directory` has a user that is not known to be dead. It does not join the
 * registry, leaves the claims of the dead to a `sweep`, and takes an unreadable registry for an empty one.
 */
export function watchPresence(directory: string): () => Promise<boolean> {
  let users: Contenders | undefined;
  const hasUsers = async (): Promise<boolean> => {
    const { claims } = await readClaims(directory);
    if (claims.length === 0) return false;
    users ??= new Contenders(directory, ownIdentity(), await isLocal(directory));
    const dead = await users.dead();
    return claims.some(({ token }) => !dead.some((claim) => claim.token === token));
  };
  return () => hasUsers().catch(() => false);
}

/** The last eight digits of a token are its random part. */
function idOf(token: string): number {
  return Number.parseInt(token.slice(-8), 16) >>> 1;
}
