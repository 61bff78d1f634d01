// Weighs what the damaged files of a member still say: how far its store had got, which member it is, and who had access.
// Where they do not prove the harmless answer, the answer is the one that fails closed.
//
// The sources are the intact records of the store, the readable entries of the Raft log, and the file WITNESS, in which a running
// member notes its position, its membership and a digest of its access rules (`witness.ts`). `rebuild.ts` acts on the results.
import { type LogIndex, logIndex, memberId, revision } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import {
  type PartName,
  type Store,
  type StoreState,
  accessDigest,
  decodeCommand,
  freshState,
  isAuthConfigured,
  mayBeIn,
  partsIn,
  unguarded,
} from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type Entry, decodeConfiguration } from '@distrokv/raft';
import { serverDefaults } from '../common/config/config.ts';
import { REPAIRED_PREFIX, dataPath, readMarker } from '../common/files/data-files.ts';
import { ServerError } from '../common/errors.ts';
import type { LogIdentity } from '../consensus/raft-log/codec.ts';
import { type LogSalvage, salvageRaftLog } from '../consensus/raft-log/salvage.ts';
import { ProposalReader } from '../consensus/replica/proposal-codec.ts';
import { clusterIdOf } from './identity.ts';
import { type SalvagedStore, salvageStore } from './salvage-store.ts';
import { type Witness, readWitness } from './witness.ts';

/** What the store and the witness say. A "part" is one component of the replicated state, such as the leases or the users. */
export interface StoreEvidence {
  readonly salvaged: SalvagedStore;
  readonly witness: Witness | undefined;
  readonly isDamaged: boolean;
  /** The parts that may have lost records. */
  readonly suspect: readonly PartName[];
  /** The state record to continue from. Unless `isPositionKnown`, the store has applied an unknown number of later entries. */
  readonly state: StoreState;
  readonly isPositionKnown: boolean;
}

export interface Evidence extends StoreEvidence {
  /**
   * The readable entries that follow the store or the witness, or all of them if the store is damaged and the log was never
   * truncated.
   */
  readonly log: LogSalvage;
  /** The last entry that the member is known to have had. */
  readonly lastEntry: LogIndex;
  /** Whether the file PEERS lists any other member. */
  readonly listsPeers: boolean;
  /** Whether an earlier repair has made this member the only one in its store, but not in its log. */
  readonly wasRepaired: boolean;
}

/** Reads a member's files, and leaves a store that opens in `to`. `onFault` is told if the store is damaged, and may throw. */
export async function examine(env: Env, dataDirectory: string, to: string, onFault: (fault: string) => void): Promise<Evidence> {
  const { fs } = env;
  const db = dataPath(dataDirectory, 'db');
  const raft = dataPath(dataDirectory, 'raft');
  // This first pass keeps no entries. It only finds the log's identity and its bounds.
  const outline = await salvageRaftLog(fs, raft, logIndex(Number.MAX_SAFE_INTEGER));
  const witness = await readWitness(fs, dataDirectory, outline.identity);
  const canContinueFrom = (state: StoreState | undefined): boolean => state !== undefined && state.appliedIndex >= outline.firstIndex - 1;
  const salvaged = await salvageStore({ env, from: db, to, canContinueFrom, onFault });
  if (salvaged.inconsistent.length > 0)
    onFault(`${db}: its indexes or counters disagree with its data: ${salvaged.inconsistent.join(', ')}`);
  const ofStore = weighStore(salvaged, witness);
  const { appliedIndex } = ofStore.state;
  const wasRepaired = (await readMarker(fs, dataDirectory, 'DAMAGED'))?.startsWith(REPAIRED_PREFIX) === true;
  // A damaged store can be rebuilt from the whole log, if that still begins with its first entry.
  const from = ofStore.isDamaged && outline.firstIndex === 1 ? 0 : Math.min(appliedIndex, witness?.index ?? appliedIndex);
  // An earlier repair has already applied all that the log can give, so its entries and its faults no longer count.
  const log = wasRepaired
    ? { ...outline, faults: [], isEndLost: false, lastIndex: appliedIndex }
    : await salvageRaftLog(fs, raft, logIndex(from));
  return {
    ...ofStore,
    log,
    lastEntry: logIndex(Math.max(log.lastIndex, witness?.index ?? 0, appliedIndex)),
    listsPeers: ((await readMarker(fs, dataDirectory, 'PEERS')) ?? '') !== '',
    wasRepaired,
  };
}

/** Decides which parts of the store are suspect, and from which state record, and so which log position, it continues. */
export function weighStore(salvaged: SalvagedStore, witness: Witness | undefined): StoreEvidence {
  const { state: stored, faults, inconsistent, lostRanges, lastRevision } = salvaged;
  const suspect = partsIn(lostRanges.filter(({ keyspace }) => keyspace !== 'kv'));
  const found = { salvaged, witness, suspect, isDamaged: faults.length + inconsistent.length > 0 };
  // If the newest state record may be lost, the witness's copy of it can stand in.
  const witnessed = mayBeIn(lostRanges, ['meta', 'state']) ? witness?.flushed : undefined;
  const newest = witnessed !== undefined && witnessed.appliedIndex >= (stored?.appliedIndex ?? 0) ? witnessed : stored;
  // A record whose revision is below that of the keys in the SSTables is outdated, and so is its log position.
  if (newest !== undefined && newest.revision >= lastRevision) return { ...found, state: newest, isPositionKnown: true };
  return { ...found, state: { ...(newest ?? freshState()), revision: revision(Math.max(1, lastRevision)) }, isPositionKnown: false };
}

export interface KnownMember {
  readonly identity: LogIdentity;
  /** This member as the member list should have it. */
  readonly self: pb.Member;
  readonly hasLostPeerUrls: boolean;
  /** Whether the cluster has other members, or may have. */
  readonly hasPeers: boolean;
}

/**
 * Finds out which member the directory belongs to, from the log, or else the witness, or else the member list. Throws `ServerError`
 * with code `corrupt` if none of them says.
 */
export function identify(dataDirectory: string, { members }: Store, evidence: Evidence): KnownMember {
  const { log, witness } = evidence;
  const id = log.identity?.memberId ?? witness?.identity.memberId ?? members[0]?.id;
  if (id === undefined || (members.length === 0 && evidence.lastEntry === 0))
    throw new ServerError(
      'corrupt',
      (terms) =>
        `${dataDirectory} contains no membership: nothing was changed; restore it from a backup, or move it aside and start with ${terms.rejoin}`,
    );
  const identity = log.identity ?? witness?.identity ?? { clusterId: clusterIdOf([memberId(id)]), memberId: memberId(id) };
  const listed = members.find((member) => member.id === id);
  const urls = listed?.peerURLs ?? witness?.peerUrls;
  return {
    identity,
    self: pb.Member.create({ ...listed, id, isLearner: false, peerURLs: [...(urls ?? [serverDefaults.peerUrl])] }),
    hasLostPeerUrls: urls === undefined,
    hasPeers: mayHavePeers(identity, members, evidence),
  };
}

/** Trusts the store's member list unless it is suspect, then a current witness, and otherwise any hint of another member. */
function mayHavePeers(identity: LogIdentity, members: readonly pb.Member[], evidence: Evidence): boolean {
  const { log, witness, suspect, state, listsPeers, wasRepaired } = evidence;
  const addsPeer = ({ kind, index, data }: Entry): boolean =>
    kind === 'config' && index > state.appliedIndex && decodeConfiguration(data)?.addresses.size !== 1;
  if (wasRepaired || [...log.entries.values()].some(addsPeer)) return true;
  const hasOthers = members.some(({ id }) => id !== identity.memberId);
  const isWitnessCurrent = witness !== undefined && witness.index >= state.appliedIndex;
  if (!suspect.includes('cluster')) return hasOthers || (isWitnessCurrent && witness.members > 1);
  if (isWitnessCurrent) return witness.members > 1;
  // The cluster ID is a hash of the initial members, so it shows whether this member started the cluster alone.
  return hasOthers || listsPeers || identity.clusterId !== clusterIdOf([identity.memberId]);
}

/** Whether the store's users, roles and limits are those of the witness, and the log shows no change in between. */
export function isAccessWitnessed(store: Store, { log, witness, isPositionKnown }: Evidence): boolean {
  if (witness?.access !== accessDigest(store)) return false;
  const { appliedIndex } = store.state;
  if (isPositionKnown && witness.index >= appliedIndex) return true;
  // An older version may have run since the witness was written.
  return log.firstIndex <= witness.index + 1 && !findInLog(log, witness.index, appliedIndex).changesAccess;
}

/**
 * Whether the access rules of a rebuilt store can be trusted to allow no more than the member did. It is for a store that has lost
 * something, but none of its records of users, roles and limits.
 */
export function isAccessIntact(store: Store, evidence: Evidence, hasLostEntries: boolean): boolean {
  const { log, witness } = evidence;
  const { appliedIndex } = store.state;
  const unapplied = findInLog(log, appliedIndex, Infinity);
  if (unapplied.changesAccess) return false;
  if (isAccessWitnessed(store, evidence)) return true;
  // The witness is at least as recent as the store, and does not confirm its rules.
  if (witness !== undefined && witness.index >= appliedIndex) return false;
  // Lost entries may have changed the rules. That is accepted only if nothing shows that authentication was ever used.
  return !hasLostEntries || !(isAuthConfigured(store.auth.records()) || unapplied.hasUsers);
}

/** Summarizes the readable entries after `after`, up to `upTo`. */
function findInLog(log: LogSalvage, after: number, upTo: number): { changesAccess: boolean; hasUsers: boolean } {
  const found = { changesAccess: false, hasUsers: false };
  for (const { index, kind, data } of log.entries.values()) {
    if (kind !== 'command' || index <= after || index > upTo) continue;
    for (const proposal = new ProposalReader(data); proposal.next();) {
      const command = decodeCommand(data, proposal.start, proposal.end);
      const inner = unguarded(command);
      const setsLimit = inner.kind === 'user-limits' || (inner.kind === 'quota' && inner.request.change?.case === 'setRateLimit');
      found.changesAccess ||= inner.kind === 'auth' || setsLimit;
      found.hasUsers ||= command.kind === 'guarded' || inner.kind === 'authenticate';
    }
  }
  return found;
}
