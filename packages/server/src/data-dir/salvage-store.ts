// The first half of a rebuild: finds out what is wrong with a clone of a member's store, and saves its intact records.
import type { Env } from '@distrokv/env';
import { type LostKey, type LostRange, type RepairReport, isStoreFile, repairStore, summarizeManifest, verifyStore } from '@distrokv/lsm';
import {
  type PartName,
  ReplicatedState,
  STATE_KEY,
  StoreError,
  type StoreState,
  checkStateSteps,
  decodeState,
  hasLostAuthRecord,
  lostKeysInHistory,
  storeKeyspaces,
} from '@distrokv/mvcc';
import { ServerError } from '../common/errors.ts';
import { listDirectory, removeIfExists, removeTree } from '../common/files/files.ts';
import { runInSlices } from '../common/scheduling/time-slices.ts';
import { isManifestCut } from './cut-manifest.ts';
import { withEngine } from './offline-engine.ts';
import { MANIFEST, cloneStore } from './staging.ts';

/** One unbounded range for each keyspace. */
const EVERYTHING: readonly LostRange[] = storeKeyspaces.map(({ name }) => ({ keyspace: name }));

export interface SalvagedStore {
  /** One line for each problem with the files, or for a record that is missing. */
  readonly faults: readonly string[];
  /** The report of the storage engine, if its files had to be rebuilt. Its paths are those of the original. */
  readonly report: RepairReport | undefined;
  /** The records that may be missing or outdated. */
  readonly lostRanges: readonly LostRange[];
  readonly lostKeys: readonly LostKey[];
  /** The parts whose indexes or counters disagree with the rest. */
  readonly inconsistent: readonly PartName[];
  readonly hasLostAuthRecord: boolean;
  /** The surviving state record, which may be outdated. */
  readonly state: StoreState | undefined;
  /** The highest revision that the SSTables have held. */
  readonly lastRevision: number;
}

export interface SalvageOptions {
  readonly env: Env;
  readonly from: string;
  readonly to: string;
  /** Whether the store may be opened at the state that its manifest describes. See `isManifestCut`. */
  readonly canContinueFrom: (state: StoreState | undefined) => boolean;
  /** Called with the first fault of the files, before they are rebuilt. Throw to give up. */
  readonly onFault: (fault: string) => void;
}

/** Leaves a store that opens in `to`. Its state parts may not load yet. The original is not modified. */
export async function salvageStore(options: SalvageOptions): Promise<SalvagedStore> {
  const { env, from, to, onFault } = options;
  const faults: string[] = [];
  // A manifest without its last edits looks intact. It is removed from the clone, so that the repair below rebuilds it.
  if (await isManifestCut(env, from, to, options.canContinueFrom)) {
    faults.push(`${from}/${MANIFEST}: its last edits are missing`);
    await cloneStore(env.fs, from, to);
    await removeIfExists(env.fs, `${to}/${MANIFEST}`);
  } else await cloneStore(env.fs, from, to);
  const hasFiles = (await listDirectory(env.fs, to)).some(isStoreFile);
  const original = (file: string): string => from + file.slice(to.length);
  const found = hasFiles ? (await verifyStore(env, to)).faults : [];
  const newer = found.find(({ kind }) => kind === 'newer-format');
  if (newer) throw new ServerError('newer-format', newer.what);
  if (!hasFiles) faults.push(`${from}: the store has no files`);
  if (faults.length === 0) faults.push(...found.map(({ file, offset, what }) => `${original(file)} at byte ${offset}: ${what}`));
  if (faults[0] !== undefined) onFault(faults[0]);
  const repaired = found.length > 0 ? await repairStore(env, to, { keyspaces: storeKeyspaces }) : undefined;
  // The originals are set aside when the result is installed.
  await removeTree(env.fs, `${to}/lost`);
  const report = repaired && { ...repaired, faults: repaired.faults.map((fault) => ({ ...fault, file: original(fault.file) })) };
  const lastRevision = (await summarizeManifest(env, to))?.lastVersions.get('kv') ?? 0;
  const lostValues = report?.lostKeys ?? [];
  // Lost values of user keys, which are in the keyspace `kv`, go into `lostKeys`. Any other lost record counts as a range of one
  // key.
  const lostRanges = [
    ...(hasFiles ? (report?.lostRanges ?? []) : EVERYTHING),
    ...lostValues.filter(({ keyspace }) => keyspace !== 'kv').map(({ keyspace, key }) => ({ keyspace, first: key, last: key })),
    // The deletes of whole ranges are in the manifest, and the store uses them outside `kv`.
    ...(report?.lostManifest === true ? EVERYTHING.filter(({ keyspace }) => keyspace !== 'kv') : []),
  ];
  // The files now open. What remains is to check the records in them against each other.
  return withEngine(env, to, async (engine) => {
    const record = engine.keyspace('meta').getSync(STATE_KEY);
    const state = record && decodeState(record);
    const inconsistent = await runInSlices(env, checkStateSteps(engine), undefined);
    // If only values were lost, the engine's list is exact. Otherwise the history has the only record of the names.
    const isExact = report !== undefined && report.lostRanges === undefined && report.lostManifest !== true;
    const named = !isExact && inconsistent.includes('keys') ? lostKeysInHistory(engine) : [];
    const lostKeys = [...lostValues.filter(({ keyspace }) => keyspace === 'kv'), ...named];
    // An earlier release may have left a store whose checksums are intact: by a repair of the files alone, or by creating
    // an empty store in place of a lost one. Nothing says what else is gone.
    const missing = faults.length > 0 ? undefined : findMissingRecord(() => new ReplicatedState(engine), state, lastRevision);
    if (missing !== undefined) {
      faults.push(`${from}: ${missing}`);
      onFault(`${from}: ${missing}`);
      lostRanges.push(...EVERYTHING);
    }
    return {
      faults,
      report,
      lostRanges,
      lostKeys,
      inconsistent,
      hasLostAuthRecord: hasLostAuthRecord(engine.keyspace('meta')),
      state,
      lastRevision,
    };
  });
}

/** Describes a record that every member's store must have and this one lacks, if there is one. */
function findMissingRecord(load: () => ReplicatedState, state: StoreState | undefined, lastRevision: number): string | undefined {
  if (state === undefined || state.revision < lastRevision) return 'the record of its position in the Raft log is missing or outdated';
  try {
    return load().cluster.members.length === 0 ? 'it contains no membership' : undefined;
  } catch (error) {
    if (error instanceof StoreError && error.code === 'corrupt') return error.message;
    throw error;
  }
}
