// The work of one compaction: which runs it reads, which entries it may drop, and how it runs inline or on the
// background thread.
import { EMPTY } from '@distrokv/base';
import type { Env, Pacer } from '@distrokv/env';
import {
  type JobWriteOptions,
  type TableJob,
  type TableWork,
  type TableWriteOptions,
  unpackBounds,
  toTableJob,
  writeOptionsOf,
} from './background-work.ts';
import { BlockCache } from '../table/block-cache.ts';
import { type Cursor, NEWEST } from '../keys/cursor.ts';
import { LowerLevels, unionBounds } from '../keys/key-bounds.ts';
import { FilePool } from '../table/file-pool.ts';
import { MergingCursor } from '../keys/merging-cursor.ts';
import { tablesOf } from './picker.ts';
import { ReadAhead } from '../tree/read-ahead.ts';
import { Retention, type Watermarks } from '../keys/retention.ts';
import { type Run, RunCursor, makeRun, tablesWithin } from '../tree/sorted-run.ts';
import { type TableEncoding, writeRun } from '../table/run-writer.ts';
import type { WrittenTable } from '../table/table-writer.ts';
import { Table } from '../table/table.ts';
import type { Version } from '../tree/version.ts';
import { ValueFiles } from '../table/value-files.ts';

/**
 * The open-file limit of a compaction, once for its tables and once for its value files, in addition to the engine's
 * own. It reads its inputs sequentially, so it needs few at a time.
 */
const MAX_OPEN_FILES = 32;

export interface CompactionWork extends TableWork {
  /** The runs to compact, newest first. */
  readonly inputs: readonly Run[];
  /** Newer runs that are read but not rewritten. Input entries that they shadow are dropped. */
  readonly above: readonly Run[];
  /** The numbers of the value files whose values move to new files. */
  readonly relocate: ReadonlySet<number>;
  /** A single byte: the percentage of the inputs read so far. It is shared with the thread that does the work. */
  readonly progress: Uint8Array;
}

type TableRefs = readonly { readonly number: number; readonly byteLength: number }[];

export interface CompactionJob extends TableJob {
  readonly kind: 'compaction';
  readonly inputs: readonly TableRefs[];
  readonly above: readonly TableRefs[];
  readonly relocate: ReadonlySet<number>;
  readonly progress: Uint8Array;
  /** The limit on the average write rate. */
  readonly bytesPerSecond: number;
}

/** Plans the compaction of `inputs` into `level` of the given version. */
export function planCompaction(
  inputs: readonly Run[],
  { runs, rangeTombstones }: Version,
  level: number,
  watermarks: Watermarks,
  encoding: TableEncoding,
  above: readonly Run[] = [],
  relocate: ReadonlySet<number> = new Set(),
): CompactionWork {
  const bounds = unionBounds(tablesOf(inputs));
  // A level-0 run that is rewritten in place also has older level-0 runs below it.
  const oldestRunNumber = level > 0 ? 0 : Math.min(...inputs.map(({ number }) => number));
  const below = tablesWithin(
    runs.filter((run) => run.level > level || (run.level === level && run.number < oldestRunNumber)),
    bounds,
  );
  const overlappingTombstones = rangeTombstones?.overlapping(bounds.smallestKey, bounds.largestKey) ?? [];
  return {
    inputs,
    above,
    below,
    watermarks,
    rangeTombstones: overlappingTombstones,
    encoding,
    relocate,
    progress: new Uint8Array(new SharedArrayBuffer(1)),
  };
}

/** Merges the inputs and writes their live entries to tables, which are durable when the promise resolves. */
export async function writeCompaction(work: CompactionWork, writeOptions: TableWriteOptions): Promise<WrittenTable[]> {
  const { env, directory } = writeOptions;
  const files = new ValueFiles(new FilePool(env.fs, MAX_OPEN_FILES), directory, new BlockCache(0));
  for (const table of tablesOf(work.inputs)) files.add(table);
  try {
    return await merge(work, { ...writeOptions, valueInputs: { files, relocate: work.relocate } });
  } finally {
    await files.close();
  }
}

/** Merges the input runs and the newer runs in `above` into one sorted stream, and writes the input entries that are still needed. */
function merge(
  { inputs, above, below, watermarks, rangeTombstones, encoding, progress }: CompactionWork,
  writeOptions: TableWriteOptions,
): Promise<WrittenTable[]> {
  const source = new ReadAhead(writeOptions.ownThread === true);
  const inputCursors = inputs.map((run) => new RunCursor(run, source));
  const newerCursors = above.map((run) => new RunCursor(run, source));
  const entries = new MergingCursor([...newerCursors, ...inputCursors], false);
  entries.seek(newerCursors.length === 0 ? EMPTY : unionBounds(tablesOf(inputs)).smallestKey, NEWEST);
  const bytes = tablesOf([...inputs, ...above]).reduce((sum, { dataBytes }) => sum + dataBytes, 0);
  const beforeSlice = async (): Promise<void> => {
    progress[0] = (100 * source.consumedBytes) / bytes;
    await writeOptions.beforeSlice();
    await source.fill();
  };
  const retention = new Retention(watermarks, new LowerLevels(below), rangeTombstones);
  const options = { ...writeOptions, ...encoding, beforeSlice };
  if (newerCursors.length === 0) return writeRun(entries, retention, options);
  // The entries of newer runs are not written, but `retention` must see them in order to drop the input entries that they shadow.
  // The merge ends with the inputs, even if the newer runs have more entries.
  const shadowingCursors = new Set<Cursor>(newerCursors);
  const visible = {
    get top(): Cursor | undefined {
      return inputCursors.some(({ valid }) => valid) ? entries.top : undefined;
    },
    step: () => entries.step(),
  };
  return writeRun(visible, { keeps: (entry) => retention.keeps(entry) && !shadowingCursors.has(entry) }, options);
}

/** Converts a compaction to a job for the background thread. `reserve` allocates file numbers and returns the first. */
export function toCompactionJob(
  { inputs, above, relocate, progress, ...work }: CompactionWork,
  { bytesPerSecond, ...writeOptions }: JobWriteOptions & Pick<CompactionJob, 'bytesPerSecond'>,
  reserve: (count: number) => number,
): CompactionJob {
  let entries = 0;
  let bytes = 0;
  for (const { properties } of tablesOf(inputs)) {
    entries += properties.entries;
    bytes += properties.keyBytes + properties.valueBytes;
  }
  const job = toTableJob(work, { entries, bytes }, writeOptions, reserve);
  const toRefs = (runs: readonly Run[]): TableRefs[] =>
    runs.map((run) => run.tables.map(({ number, byteLength }) => ({ number, byteLength })));
  return { ...job, kind: 'compaction', inputs: toRefs(inputs), above: toRefs(above), relocate, progress, bytesPerSecond };
}

/** Runs a compaction job. `beforeSlice` throws to cancel it. */
export async function runCompactionJob(
  job: CompactionJob,
  env: Env,
  pacer: Pacer,
  beforeSlice: () => Promise<void>,
): Promise<WrittenTable[]> {
  const cache = new BlockCache(0);
  const files = new FilePool(env.fs, MAX_OPEN_FILES);
  const opened: Table[] = [];
  try {
    const openRuns = async (refs: readonly TableRefs[]): Promise<Run[]> => {
      const runs: Run[] = [];
      for (const tables of refs) {
        const first = opened.length;
        for (const table of tables) opened.push(await Table.open(files, job.directory, table.number, table.byteLength, cache));
        runs.push(makeRun(0, 0, opened.slice(first)));
      }
      return runs;
    };
    const [inputs, above] = [await openRuns(job.inputs), await openRuns(job.above)];
    return await writeCompaction(
      { ...job, below: job.below.map(unpackBounds), inputs, above },
      { ...writeOptionsOf(job, env, beforeSlice), afterSlice: (bytes) => pacer.spend(bytes) },
    );
  } finally {
    for (const table of opened) await table.close();
  }
}
