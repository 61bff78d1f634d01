// Checks a new store before `install` lets it replace a member's data. Intact checksums do not make a store usable: its
// records may contradict each other, or the engine may reject the next write. So a store is tried out on a scratch clone,
// which leaves its own files as they are.
import { type LogIndex, type Term, logIndex, messageOf, utf8 } from '@distrokv/base';
import { type Env, FsError } from '@distrokv/env';
import { type Engine, type Fault, LsmError, isShortage, verifyStore } from '@distrokv/lsm';
import { OWN_LEVEL, Store, checkStateSteps, openStoreEngine } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ServerError } from '../common/errors.ts';
import { removeTree } from '../common/files/files.ts';
import { runInSlices } from '../common/scheduling/time-slices.ts';
import { appliedConfiguration } from '../consensus/replica/membership.ts';
import { cloneStore, stagedStore, stagingDirectory } from './staging.ts';

/** The member may be running meanwhile, under a memory limit. */
const TRIAL_MEMORY = { memoryLimitBytes: 32 << 20, memtableBytes: 256 << 10, sparesMemory: true } as const;
const TRIAL_METADATA_CACHE_BYTES = 64 << 10;
const TRIAL_KEY = utf8('distrokv-trial-write');

declare const checked: unique symbol;

/** A store that may be installed. Only this file can make one. */
export interface CheckedStore {
  readonly [checked]: true;
  /** The index of the last entry that the store has applied. */
  readonly index: LogIndex;
  readonly term: Term;
  /** The feature level that is required to read the store. */
  readonly level: number;
}

/** A new store has failed its check. */
export class RejectedStoreError extends ServerError {
  readonly reason: string;

  constructor(dataDirectory: string, reason: string, remedy: string, cause?: unknown) {
    super('corrupt', `the new store for ${dataDirectory} failed its check (${reason}), so nothing was replaced: ${remedy}`, { cause });
    this.reason = reason;
  }
}

export interface CheckOptions {
  /** What the operator should do if the store is rejected. */
  readonly remedy: string;
  /** The store to check. It defaults to the staged one. */
  readonly directory?: string;
  /** Omits the checks that read the whole store, for a caller that has made them since the store was loaded. */
  readonly wasScanned?: boolean;
  /** The names and sizes of the files whose checksums the caller has verified. */
  readonly verified?: ReadonlyMap<string, number>;
}

/**
 * Checks that a store's checksums are intact, that it opens, that every state part agrees with the others, and that it
 * applies a write. Throws `RejectedStoreError` otherwise. Errors that say nothing about the store propagate.
 */
export async function checkStore(env: Env, dataDirectory: string, options: CheckOptions): Promise<CheckedStore> {
  const { remedy, directory = stagedStore(dataDirectory), wasScanned = false } = options;
  const scratch = `${stagingDirectory(dataDirectory)}/trial`;
  try {
    const fault = wasScanned ? undefined : await findFault(env, directory, options.verified);
    if (fault?.kind === 'newer-format') throw new ServerError('newer-format', fault.what);
    if (fault) throw new Error(`${fault.file.slice(directory.length + 1)} is corrupt at byte ${fault.offset}: ${fault.what}`);
    await cloneStore(env.fs, directory, scratch);
    const engine = await openStoreEngine({ env, directory: scratch, directoryIsLocked: true, ...TRIAL_MEMORY });
    try {
      return await tryOut(env, engine, wasScanned);
    } finally {
      await engine.close();
    }
  } catch (error) {
    if (error instanceof ServerError || isEnvironmental(error)) throw error;
    throw new RejectedStoreError(dataDirectory, messageOf(error), remedy, error);
  } finally {
    await removeTree(env.fs, scratch);
  }
}

/** A read error counts against the store only if it recurs. */
async function findFault(env: Env, directory: string, verified: CheckOptions['verified']): Promise<Fault | undefined> {
  const verify = async (): Promise<Fault | undefined> => (await verifyStore(env, directory, { checksumsOnly: true, verified })).faults[0];
  const fault = await verify();
  return fault?.kind === 'unreadable' ? verify() : fault;
}

/** Whether the error comes from the file system or from a lack of resources, and so says nothing about the store. */
function isEnvironmental(error: unknown): boolean {
  return error instanceof FsError || isShortage(error) || (error instanceof LsmError && isEnvironmental(error.cause));
}

async function tryOut(env: Env, engine: Engine, wasScanned: boolean): Promise<CheckedStore> {
  const store = new Store(engine, { headsBytes: TRIAL_METADATA_CACHE_BYTES });
  if (store.level > OWN_LEVEL)
    throw new ServerError('newer-format', `the new store needs feature level ${store.level}: use the version that wrote it`);
  if (appliedConfiguration(store).configuration.addresses.size === 0) throw new Error('it contains no cluster membership');
  const parts = wasScanned ? [] : await runInSlices(env, checkStateSteps(engine), undefined);
  if (parts.length > 0) throw new Error(`its indexes or counters disagree with its data: ${parts.join(', ')}`);
  const result = { index: store.state.appliedIndex, term: store.state.appliedTerm, level: store.level } as CheckedStore;
  // The write must not be refused by a policy of the cluster.
  store.auth.apply({ method: 'authDisable', request: {} });
  for (const alarm of store.alarms.list(pb.AlarmType.NONE)) store.alarms.handle({ ...alarm, action: pb.AlarmAction.DEACTIVATE });
  for (const { prefix } of store.quotas.list()) if (Buffer.from(TRIAL_KEY).indexOf(prefix) === 0) store.quotas.remove(prefix);
  store.apply({ kind: 'put', request: pb.PutRequest.create({ key: TRIAL_KEY }) });
  await store.commit(logIndex(result.index + 1), result.term);
  await engine.flush();
  if (store.spaces.kv.getEntrySync(TRIAL_KEY)?.version !== store.state.revision) throw new Error('it does not return what is written');
  return result;
}
