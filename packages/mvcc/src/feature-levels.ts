// Feature levels. A feature level is one number that says which log commands and which exchanged file formats a version
// of DistroKV understands. Each member announces its level in the peer handshake (`PeerHello` in peer.proto), and a
// command is not proposed until every member understands it. This is what makes rolling upgrades safe.
// decisions/0007-feature-levels.md explains how to add a command or a format.
import { VarintReader, utf8, varints } from '@distrokv/base';
import type { Keyspace, UnloggedWriter } from '@distrokv/lsm';
import { StoreError } from './errors.ts';

/**
 * Describes what each feature level added, starting with level 1. A released level never changes; the next release adds
 * a new one.
 */
export const LEVELS: readonly string[] = [
  'the features of 0.1.0, whose members do not announce a feature level',
  'members announce their feature level and reject data that needs a higher one; users, roles and authentication; on-time lease expiry',
  'backup timelines',
  'SSTables with separate and compressed values; counters and exact expiry; quotas and rate limits',
  'touching keys while the store is out of space; raising the revision; the digest of all replicated state; write sessions',
  'limits on the leases, watches and write rate of a user',
  'closing a write session',
  'skipping revisions after a restore, without compacting the history',
  'requiring the peer secret on every peer connection',
  'the state machine refuses a write that bypasses an index',
  'members record the epochs of the history; no command needs this level',
];

/**
 * The highest feature level that this version of DistroKV supports. Feature levels identify the log commands and file
 * formats that a member understands. A cluster uses a feature only once all of its members support that feature's
 * level.
 */
export const OWN_LEVEL: number = LEVELS.length;

/** The level that introduced each feature. */
export const LEVEL = {
  first: 1,
  auth: 2,
  leaseEnd: 2,
  timelines: 3,
  valueFiles: 4,
  keyExpiry: 4,
  quotas: 4,
  touch: 5,
  raisedRevision: 5,
  sessions: 5,
  userLimits: 6,
  closedSessions: 7,
  skippedRevisions: 8,
  peerSecret: 9,
  indexGuard: 10,
  epochs: 11,
} as const;

const LEVEL_KEY = utf8('level');

/**
 * Returns the highest feature level of any command that the store has applied. Throws `StoreError` with code `corrupt`
 * on a malformed record.
 */
export function readLevel(meta: Keyspace): number {
  const bytes = meta.getSync(LEVEL_KEY);
  if (!bytes) return 1;
  const reader = new VarintReader(bytes);
  const level = reader.varint();
  if (!reader.ok || !reader.done) throw new StoreError('corrupt', 'failed to decode the stored feature level');
  return level;
}

export function writeLevel(writer: UnloggedWriter, meta: Keyspace, level: number): void {
  writer.put(meta, LEVEL_KEY, varints(level));
}
