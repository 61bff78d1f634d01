// Constructs the engine's components and wires them together. Some depend on each other, so the earlier one gets a callback
// that refers to a constant declared further down.
import { Pacer } from '@distrokv/env';
import { BackgroundThread } from './compaction/background-thread.ts';
import type { TableWriteOptions } from './compaction/background-work.ts';
import { toFlushJob, writeFlush } from './compaction/flush-work.ts';
import { Flusher, type FlusherOptions } from './compaction/flusher.ts';
import { toCompactionJob, writeCompaction } from './compaction/compaction-work.ts';
import { Compactor, type CompactionRunner } from './compaction/compactor.ts';
import { CompressionSchedule } from './compaction/compression-schedule.ts';
import { IdleCompactionTrigger } from './compaction/idle-compaction.ts';
import { WriteController } from './compaction/write-stall.ts';
import { DiskReadPolicy } from './read/disk-read-policy.ts';
import { SeekCompactionTrigger } from './read/seek-compaction.ts';
import { Reader } from './read/reader.ts';
import { RowCache } from './row-cache/row-cache.ts';
import { Tree } from './tree/tree.ts';
import { GroupCommit } from './write/group-commit.ts';
import { Ingester } from './write/ingester.ts';
import { EngineUnloggedWriter } from './write/unlogged-writer.ts';
import { Health } from './fail-stop.ts';
import type { KeyspaceState } from './keys/keyspace-state.ts';
import type { Settings } from './options.ts';
import type { Resources, Recovered } from './recovery.ts';
import { IdleReclaimer } from './idle-reclaimer.ts';

export interface Components extends Resources, Omit<Recovered, 'nextSegment' | 'runs'> {
  readonly health: Health;
  readonly rows: RowCache;
  readonly tree: Tree;
  readonly reader: Reader;
  readonly compactor: Compactor;
  readonly flusher: Flusher;
  readonly ingester: Ingester;
  readonly writeController: WriteController;
  /** The write path. Exactly one of `commit` and `unlogged` is set, depending on the WAL mode. */
  readonly commit: GroupCommit | undefined;
  readonly unlogged: EngineUnloggedWriter | undefined;
  readonly thread: BackgroundThread | undefined;
}

/**
 * Builds the components of an engine from its recovered state. `flush` starts a flush and ignores its failure, which is
 * reported to writers and to callers of `Engine.flush` instead.
 */
export function assemble(resources: Resources, recovered: Recovered, flush: () => void): Components {
  const { settings, files, cache, owner, space } = resources;
  // The initial runs are not retained here, because compaction will replace their tables.
  const { runs, nextSegment, ...retained } = recovered;
  const { memtables, sealed, wal, keyspaces } = retained;
  const { clock, timers, fs } = settings.env;
  const health = new Health(settings, { 'too-many-files': () => files.releaseHandles(), 'no-space': () => space.markFull() });
  const tree = new Tree(settings, retained.manifest, files, cache, (retentions) => keyspaces.watermarks(retentions), runs);
  const seekCompaction = new SeekCompactionTrigger(() => compactor.wake(), flush);
  const rows = new RowCache(cache, memtables, () => tree.version.entries);
  // A process that reads little then never pays for the row cache's memory, nor for compiling its code.
  if (settings.sparesMemory) rows.releaseIdleMemory();
  memtables.onFreeze(() => rows.clear());
  const onSlowDisk = (): void => settings.logger.info('reads from disk are slow, so large operations now prefetch what they read', {});
  const policy = new DiskReadPolicy(clock, timers, () => fs.diskReads(), onSlowDisk);
  files.onSyncRead = () => policy.onReturned();
  const reader = new Reader(memtables, rows, tree, health, seekCompaction, policy);
  const reads = (): number => reader.reads;
  keyspaces.attach(reader);
  const flushUnlessDiskFull = (): void => (space.isFull ? undefined : flush());
  const reclaimer = new IdleReclaimer({
    timers,
    memtables,
    rows,
    cache,
    reader,
    flush: flushUnlessDiskFull,
    stopThread: () => thread?.stopIfIdle() ?? true,
    afterBurst: settings.afterBurst,
  });
  // With a simulated file system there is no host to return memory to, so the reclaimer never starts.
  const onWrite = fs.isHost ? (): void => reclaimer.noteActivity() : (): void => {};
  cache.onData = onWrite;
  health.onStop(() => reclaimer.stop());
  const onThreadStart = settings.sparesMemory ? (): void => reclaimer.watchThread() : (): void => {};
  const writeOptions = inlineWriteOptions(settings, health, tree);
  const writeController = new WriteController({ clock, timers, memtables, compactionBacklog: () => compactor.backlog });
  const { thread, prepare, write, compactions } = createBackgroundRunner(settings, health, tree, writeOptions, onThreadStart);
  const idleCompaction = new IdleCompactionTrigger({
    timers,
    memtables,
    flushedBytes: () => flusher.bytesWritten,
    onDue: () => compactor.wake(),
  });
  const compression = new CompressionSchedule(
    settings,
    () => tree.byteLength,
    () => compactor.wake(),
  );
  health.onStop(() => compression.stop());
  const { tableBytes } = writeOptions;
  const shared = { settings, health, memtables, tree, keyspaces, compression, writeController, space };
  const compactor: Compactor = new Compactor({ ...shared, seekCompaction, idleCompaction, tableBytes, runner: compactions });
  const freeze: FlusherOptions['freeze'] = async (then, isFreezing) => (commit ?? unlogged)?.freeze(then, isFreezing);
  const flusher: Flusher = new Flusher({ ...shared, compactor, sealed, write, prepare, onWrite, writeOptions, freeze });
  const { byId } = keyspaces;
  const commit = wal && new GroupCommit({ settings, health, wal, memtables, flusher, writeController, space, keyspaces: byId, reads });
  const unlogged = wal ? undefined : new EngineUnloggedWriter({ owner, health, memtables, flusher, writeController, walFrom: nextSegment });
  const hasPendingWrites = (keyspace: KeyspaceState): boolean => commit?.hasPendingWrites(keyspace) === true;
  const ingester = new Ingester({ ...shared, owner, flusher, compactor, writeOptions, freeze, hasPendingWrites });
  // Regular compactions are suspended while the disk is full.
  space.onChange((isFull) => {
    if (!isFull) compactor.retry();
  });
  return { ...resources, ...retained, health, rows, tree, reader, compactor, flusher, ingester, writeController, commit, unlogged, thread };
}

/** Returns the options for writing SSTables on the main thread. */
function inlineWriteOptions({ env, directory, blockBytes, memtableBytes }: Settings, health: Health, tree: Tree): TableWriteOptions {
  return {
    env,
    directory,
    blockBytes,
    tableBytes: Math.ceil(memtableBytes / 2),
    nextNumber: () => tree.nextNumber(),
    beforeSlice: async () => health.checkWritable(),
  };
}

/** A flush up to this size finishes sooner than a worker thread starts. This helps new and short-lived stores. */
const SMALL_FLUSH_BYTES = 256 << 10;

interface BackgroundRunner {
  /** Undefined if the work runs inline, on the main thread. */
  readonly thread: BackgroundThread | undefined;
  readonly prepare: FlusherOptions['prepare'];
  readonly write: FlusherOptions['write'];
  readonly compactions: CompactionRunner;
}

/** Chooses where flushes and compactions run. `onStart` is called whenever the worker thread starts. */
function createBackgroundRunner(
  { env, background, mergeBytesPerSecond }: Settings,
  health: Health,
  tree: Tree,
  writeOptions: TableWriteOptions,
  onStart: () => void,
): BackgroundRunner {
  const thread = background === 'thread' ? BackgroundThread.create(onStart, env.fs) : undefined;
  if (thread === undefined) {
    const pacer = new Pacer(env, mergeBytesPerSecond);
    health.onStop(() => pacer.stop());
    return {
      thread,
      prepare: () => {},
      write: (work) => writeFlush(work, writeOptions),
      compactions: {
        write(work, bytesPerSecond) {
          pacer.restart(bytesPerSecond);
          return writeCompaction(work, { ...writeOptions, afterSlice: (bytes) => pacer.spend(bytes) });
        },
        setRate: (bytesPerSecond) => pacer.restart(bytesPerSecond),
      },
    };
  }
  health.onStop(() => thread.cancel());
  const { directory, blockBytes, tableBytes } = writeOptions;
  const jobOptions = { directory, blockBytes, tableBytes };
  const reserve = (count: number): number => tree.reserve(count);
  return {
    thread,
    prepare: () => void thread.start(),
    write: (work) => {
      const shouldRunInline = !thread.isStarted && work.memtable.byteLength <= SMALL_FLUSH_BYTES;
      return shouldRunInline ? writeFlush(work, writeOptions) : thread.run(toFlushJob(work, jobOptions, reserve));
    },
    compactions: {
      write: (work, bytesPerSecond) => thread.run(toCompactionJob(work, { ...jobOptions, bytesPerSecond }, reserve)),
      setRate: (bytesPerSecond) => thread.setCompactionRate(bytesPerSecond),
    },
  };
}
