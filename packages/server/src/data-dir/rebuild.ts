// Rebuilds the newest state that a stopped member's files still hold: its store, plus the log entries that follow it.
// `distrokv repair`, `--force-new-cluster` and automatic recovery all start here. The member's files are only read.
//
// The whole log is applied, including entries that are not known to be committed, because other members may have
// acknowledged them. Whatever cannot be recovered is returned as a `Loss`, and the caller must then begin a new history
// (`new-history.ts`). Damage to the store costs nothing while the log still begins with its first entry.
import { type LogIndex, type Revision, type Term, logIndex, term } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { Engine, RepairReport } from '@distrokv/lsm';
import { isStoreFile } from '@distrokv/lsm';
import {
  ACCESS_PARTS,
  type PartName,
  Store,
  type StoreState,
  freshState,
  isAuthConfigured,
  lockAccess,
  readState,
  salvageState,
  suspendAccessChecks,
} from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Entry, HardState } from '@distrokv/raft';
import { describeLogFault } from '../consensus/raft-log/salvage.ts';
import { dataPath } from '../common/files/data-files.ts';
import type { ServerError } from '../common/errors.ts';
import { emptyDirectory, linkTree, removeTree } from '../common/files/files.ts';
import {
  type Evidence,
  type KnownMember,
  type StoreEvidence,
  examine,
  identify,
  isAccessIntact,
  isAccessWitnessed,
  weighStore,
} from './evidence.ts';
import { type Loss, describeLoss } from './losses.ts';
import { withEngine } from './offline-engine.ts';
import { replay } from './replay.ts';
import { salvageStore } from './salvage-store.ts';
import { cloneStore, stagedStore, stagingDirectory } from './staging.ts';
import { type TimelineRecord, timelineOf } from './timeline-record.ts';

/** The subdirectory of the new store in which the whole log is replayed. */
const WHOLE_LOG_STORE = 'replayed';

export interface RebuildOptions {
  readonly env: Env;
  readonly dataDirectory: string;
  /** The directory for the new store. Its contents are replaced. */
  readonly to: string;
  /** If set, the rebuild neither repairs the store nor gives up a write. It throws this function's error instead. */
  readonly refusal?: (problem: string) => ServerError;
}

/** A revision and log index up to which the data is complete. */
export interface RepairPosition {
  readonly revision: Revision;
  readonly entry: LogIndex;
}

export interface RebuiltMember extends KnownMember {
  /** One line for each problem. */
  readonly storeFaults: readonly string[];
  readonly logFaults: readonly string[];
  /** Set if the files of the storage engine had to be rebuilt. */
  readonly report: RepairReport | undefined;
  /** The parts whose indexes or counters were wrong. */
  readonly corrected: readonly PartName[];
  readonly losses: readonly Loss[];
  /** The state that the old store held, and the state after the replay. */
  readonly flushed: RepairPosition;
  readonly reached: RepairPosition;
  /** The highest entry, term and revision that the member is known to have had. */
  readonly lastEntry: LogIndex;
  readonly lastTerm: Term;
  readonly knownRevision: number;
  readonly hardState: HardState;
  /** The backup timeline that a new history continues. */
  readonly parent: TimelineRecord['parent'];
}

/**
 * Builds the new store in `to`. It salvages the old store, mends it if it is damaged, and then replays either the whole log on an
 * empty store or the rest of the log on the salvaged one. Throws `ServerError` with code `corrupt` or `newer-format`. The caller
 * must remove `to` after a failure.
 */
export async function rebuild(options: RebuildOptions): Promise<RebuiltMember> {
  const { env, dataDirectory, to, refusal } = options;
  const refuse = (problem: string): void => {
    if (refusal) throw refusal(problem);
  };
  const evidence = await examine(env, dataDirectory, to, refuse);
  const { salvaged, log, witness, state, lastEntry, isDamaged } = evidence;
  const { member, losses: storeLosses } = await withEngine(env, to, async (engine) => {
    const losses = isDamaged ? await mend(engine, evidence) : [];
    return { member: identify(dataDirectory, new Store(engine), evidence), losses };
  });
  const isFromScratch = isDamaged && (await replayFromScratch(env, to, evidence, member));
  return withEngine(env, to, async (engine) => {
    const losses = isFromScratch ? [] : await replayOntoStore(env, engine, evidence, member, storeLosses);
    const store = new Store(engine);
    const { revision, appliedIndex, appliedTerm } = store.state;
    const logFaults = faultsOfLog(dataPath(dataDirectory, 'raft'), evidence, appliedIndex);
    if (losses[0]) refuse([logFaults[0], describeLoss(losses[0])].filter(Boolean).join('; '));
    // A cluster without a timeline ID has no backups of its own, so its parent is inherited.
    const { id, parent, origin } = (isDamaged && witness?.timeline) || timelineOf(store);
    // A store without a timeline record or a UUID reads as an `upgrade`. If its cluster part is suspect, it may have lost them
    // instead.
    const hasLostTimeline = !isFromScratch && !witness && evidence.suspect.includes('cluster') && origin === 'upgrade';
    if (hasLostTimeline) losses.push({ kind: 'timeline' });
    if (member.hasLostPeerUrls) losses.push({ kind: 'peer-urls' });
    return {
      ...member,
      storeFaults: salvaged.faults,
      logFaults,
      report: salvaged.report,
      corrected: salvaged.inconsistent,
      losses,
      flushed: isFromScratch
        ? { revision: freshState().revision, entry: logIndex(0) }
        : { revision: state.revision, entry: state.appliedIndex },
      reached: { revision, entry: appliedIndex },
      lastEntry,
      lastTerm: term(Math.max(log.hardState.term, appliedTerm, 1)),
      knownRevision: Math.max(witness?.revision ?? 0, salvaged.lastRevision),
      hardState: log.hardState,
      parent: hasLostTimeline ? undefined : id === undefined ? parent : { id, index: appliedIndex },
    };
  });
}

/**
 * Repairs the staged store of a restore or a standby, which has no log. It must have applied at least the entry
 * `minIndex`. Returns no losses, and changes nothing, if the store is intact.
 */
export async function salvageStaged(env: Env, dataDirectory: string, minIndex = 0): Promise<Loss[]> {
  const from = `${stagingDirectory(dataDirectory)}/original`;
  const to = stagedStore(dataDirectory);
  await cloneStore(env.fs, to, from);
  const canContinueFrom = (state: StoreState | undefined): boolean => (state?.appliedIndex ?? -1) >= minIndex;
  const salvaged = await salvageStore({ env, from, to, canContinueFrom, onFault: () => {} });
  await removeTree(env.fs, from);
  const evidence = weighStore(salvaged, undefined);
  const { isDamaged, suspect, state } = evidence;
  const isShort = !isDamaged && state.appliedIndex < minIndex;
  return withEngine(env, to, async (engine) => {
    const losses = isDamaged ? await mend(engine, evidence) : [];
    if (isShort) losses.push({ kind: 'log', afterRevision: state.revision, entries: minIndex - state.appliedIndex });
    const mayHaveLostAccess = isShort
      ? isAuthConfigured(new Store(engine).auth.records())
      : suspect.some((part) => ACCESS_PARTS.includes(part));
    if (!salvaged.hasLostAuthRecord && !mayHaveLostAccess) return losses;
    await lockAccess(engine);
    return [...losses, { kind: 'access' }];
  });
}

/** Makes the parts of a damaged store load and agree, and returns what they may have lost. */
async function mend(engine: Engine, { salvaged, suspect, state, witness }: StoreEvidence): Promise<Loss[]> {
  const runningMs = suspect.includes('expiries') ? (witness?.runningMs ?? 0) : 0;
  const expiring = await salvageState(engine, { state, runningMs });
  const { lostKeys, lostRanges, report } = salvaged;
  return [
    ...lostKeys.map(({ key, version }): Loss => ({ kind: 'key', key, revision: version })),
    ...lostRanges.flatMap(({ keyspace, first, last }): Loss[] => (keyspace === 'kv' ? [{ kind: 'keys', first, last }] : [])),
    ...(report?.lostManifest === true ? [{ kind: 'manifest' } as const] : []),
    ...[...new Set([...suspect, ...salvaged.inconsistent])].map((part): Loss => ({ kind: 'part', part })),
    ...expiring.map((key): Loss => ({ kind: 'expiry', key })),
  ];
}

/**
 * Applies the whole log to an empty store, puts the result in `to`, and returns true. Returns false, and leaves the store in `to`
 * alone, if the log is incomplete or does not reproduce that store's revision.
 */
async function replayFromScratch(env: Env, to: string, evidence: Evidence, member: KnownMember): Promise<boolean> {
  const { log, lastEntry, state, isPositionKnown } = evidence;
  const entries = log.isEndLost ? [] : entriesAfter(logIndex(0), evidence, member);
  if (entries.length === 0 || entries.length < lastEntry) return false;
  const scratch = `${to}/${WHOLE_LOG_STORE}`;
  const agrees = await withEngine(env, scratch, async (engine) => {
    const store = new Store(engine);
    // The initial members are not in the log. If there were others, the caller does not keep the member list.
    await store.bootstrap([pb.Member.create({ id: member.self.id, peerURLs: member.self.peerURLs })]);
    await replay(env, store, entries.slice(0, state.appliedIndex));
    // An earlier release kept the log after a repair had lost keys, so its later entries may now have other outcomes.
    if (isPositionKnown && store.state.revision !== state.revision) return false;
    await replay(env, store, entries.slice(state.appliedIndex));
    await engine.flush();
    return true;
  });
  if (agrees) {
    await emptyDirectory(env.fs, to, isStoreFile);
    await linkTree(env.fs, scratch, to, isStoreFile);
  }
  await removeTree(env.fs, scratch);
  return agrees;
}

/**
 * Applies the entries that follow the store, and returns all losses, including those in `ofStore`. If the access rules can no
 * longer be trusted, it locks everybody out until `root` is given a new password.
 */
async function replayOntoStore(
  env: Env,
  engine: Engine,
  evidence: Evidence,
  member: KnownMember,
  ofStore: readonly Loss[],
): Promise<Loss[]> {
  const { state, suspect, log, lastEntry, isPositionKnown } = evidence;
  const hasLostAccess =
    evidence.salvaged.hasLostAuthRecord ||
    (suspect.some((part) => ACCESS_PARTS.includes(part)) && !isAccessWitnessed(new Store(engine), evidence));
  // The logged commands were authorized when they were proposed, and must not be rejected because users or roles are lost.
  if (hasLostAccess) await suspendAccessChecks(engine);
  const store = new Store(engine);
  await replay(env, store, isPositionKnown ? entriesAfter(state.appliedIndex, evidence, member) : []);
  await engine.flush();
  const { revision, appliedIndex } = readState(engine);
  const losses = [...ofStore];
  if (ofStore.length > 0 && appliedIndex > state.appliedIndex) losses.push({ kind: 'replay', afterRevision: state.revision });
  const hasLostEntries = !isPositionKnown || lastEntry > appliedIndex || log.isEndLost;
  if (!isPositionKnown) losses.push({ kind: 'position', afterRevision: revision });
  else if (hasLostEntries) losses.push({ kind: 'log', afterRevision: revision, entries: lastEntry - appliedIndex });
  if (!hasLostAccess && (losses.length === 0 || isAccessIntact(store, evidence, hasLostEntries))) return losses;
  await lockAccess(engine);
  return [...losses, { kind: 'access' }];
}

/** Returns the entries after `applied`, up to the first gap. */
function entriesAfter(applied: LogIndex, { log }: Evidence, { hasPeers }: KnownMember): Entry[] {
  const found: Entry[] = [];
  for (let entry = log.entries.get(applied + 1); entry !== undefined; entry = log.entries.get(entry.index + 1)) {
    // An unreadable record may have replaced this entry. Only another leader overwrites entries, so a sole member can ignore that.
    if (hasPeers && log.mayBeOverwritten.has(entry.index)) break;
    found.push(entry);
  }
  return found;
}

/** A log whose records are all intact may still lack its beginning or its end. */
function faultsOfLog(directory: string, { log, lastEntry, isPositionKnown }: Evidence, reached: LogIndex): readonly string[] {
  if (log.faults.length > 0) return log.faults.map(describeLogFault);
  if (log.lastIndex < lastEntry)
    return [`${directory}: the log ends at entry ${log.lastIndex}, but the member has applied entry ${lastEntry}`];
  return isPositionKnown && reached < lastEntry ? [`${directory}: the log lacks entry ${reached + 1}, which follows the store`] : [];
}
