// Makes the state of a store safe to serve after a repair has lost some of its records.
//
// A lost record leaves no trace: its key is absent, or has an older value. Neither may widen what the store allows, so a
// key whose expiry is lost still expires, and access that cannot be shown to be unchanged is locked.
import { compareBytes, utf8 } from '@distrokv/base';
import type { Engine, LostRange } from '@distrokv/lsm';
import { hasLostAuthRecord, lockAuth, suspendAuth } from '../auth/records.ts';
import { mix } from '../hash/mix.ts';
import { advanceRunningClock, keysWithoutDeadline } from '../leases/expiries.ts';
import { grantLostLeases } from '../leases/leases.ts';
import { keyspacesOf } from '../storage/keyspaces.ts';
import { STATE_KEY, type StoreState, encodeState } from '../storage/state.ts';
import { type PartName, type RecordName, recordsByPart } from './parts.ts';
import { rebuildState } from './rebuild.ts';
import type { ReplicatedState } from './replicated-state.ts';

/** The parts that decide who may do what. */
export const ACCESS_PARTS: readonly PartName[] = ['auth', 'rateLimits'];

/** A checksum of the `ACCESS_PARTS`. */
export function accessDigest({ auth, rateLimits }: ReplicatedState): number {
  return mix(auth.sum, rateLimits.sum) >>> 0;
}

/** Returns the parts that may have had records in one of the ranges. */
export function partsIn(ranges: readonly LostRange[]): PartName[] {
  return recordsByPart().flatMap(([part, records]) => (records.some((record) => mayBeIn(ranges, record)) ? [part] : []));
}

/**
 * Returns whether a record can lie in one of the lost ranges, whose bounds are inclusive. A name that is empty or ends with a slash
 * stands for all records with that prefix.
 */
export function mayBeIn(ranges: readonly LostRange[], [space, name]: RecordName): boolean {
  const start = utf8(name);
  const isPrefix = name === '' || name.endsWith('/');
  return ranges.some(
    ({ keyspace, first, last }) =>
      keyspace === space &&
      (last === undefined || compareBytes(start, last) <= 0) &&
      (first === undefined || compareBytes(isPrefix ? first.subarray(0, start.length) : first, start) <= 0),
  );
}

export interface Salvage {
  /** The state record to continue from. */
  readonly state: StoreState;
  /** A value that the running clock of key expiry is known to have reached. */
  readonly runningMs: number;
}

/**
 * Makes the parts of a store agree with each other, durably. Returns the keys that have lost their lease or their
 * deadline, and now expire after `LOST_EXPIRY_SECONDS`. If `hasLostAuthRecord`, then `lockAccess` must follow.
 */
export async function salvageState(engine: Engine, { state, runningMs }: Salvage): Promise<Uint8Array[]> {
  const spaces = keyspacesOf(engine);
  spaces.writer.put(spaces.meta, STATE_KEY, encodeState(state));
  if (hasLostAuthRecord(spaces.meta)) suspendAuth(spaces);
  advanceRunningClock(spaces, runningMs);
  const keys = [...keysWithoutDeadline(spaces), ...(await grantLostLeases(spaces, state.leaseClockMs))];
  await spaces.writer.commit();
  await rebuildState(engine);
  return keys;
}

/**
 * Turns authentication off, so that logged commands, which were authorized when they were proposed, can be applied
 * although users or roles are lost. `lockAccess` must follow.
 */
export async function suspendAccessChecks(engine: Engine): Promise<void> {
  const spaces = keyspacesOf(engine);
  suspendAuth(spaces);
  await spaces.writer.commit();
}

/** Leaves a store in which nobody can authenticate until `root` is given a password. The change is durable. */
export async function lockAccess(engine: Engine): Promise<void> {
  await lockAuth(keyspacesOf(engine));
  await rebuildState(engine);
}
