// Writes a sorted stream of entries as a sorted run of SSTables. Flushes and compactions share this code. It works in
// time slices and yields to the event loop between them, so even a large flush cannot delay a heartbeat.
import type { Env } from '@distrokv/env';
import { syncDirectoryOrFail } from '@distrokv/log-file';
import type { CursorEntry } from '../keys/cursor.ts';
import { tableName, valueFileName } from '../file-names.ts';
import { type BlockFormat, TableWriter, type WrittenTable } from './table-writer.ts';
import type { Codec } from '../engine.ts';
import type { ValueFormat, ValueInputs } from './value-writer.ts';

/** A slice ends after this many entries examined or bytes written, which takes about a millisecond. */
const SLICE_ENTRIES = 2048;
const SLICE_BYTES = 128 << 10;
/** Slices are this many times larger on a dedicated thread, which yields only to notice new flushes and shutdown. */
const DEDICATED_THREAD_FACTOR = 8;

/** A value file may be this many times as large as a table. */
const VALUE_FILE_FACTOR = 2;

/** How the entries of new tables are compressed and where their values go. */
export interface TableEncoding extends ValueFormat {
  readonly codec: Codec;
}

export interface RunWriterOptions extends BlockFormat, TableEncoding {
  readonly valueInputs?: ValueInputs;
  readonly env: Env;
  readonly directory: string;
  /** A table ends at the first new key after it reaches this size, so all versions of a key stay in one table. */
  readonly tableBytes: number;
  readonly nextNumber: () => number;
  /** Whether this thread is dedicated to background work and may block on the disk. Defaults to false. */
  readonly ownThread?: boolean;
  /** Awaited before each slice. Throwing from it aborts the work. */
  readonly beforeSlice: () => Promise<void>;
  /** Awaited after each slice, with the number of bytes that the slice wrote. */
  readonly afterSlice?: (bytes: number) => Promise<void>;
}

/** A `MergingCursor`, or a key range of one. */
interface Entries<Entry> {
  readonly top: Entry | undefined;
  step(): void;
}

/** Decides which entries to write. `Retention` implements it. */
interface EntryFilter<Entry> {
  keeps(entry: Entry): boolean;
}

/**
 * Writes the remaining `entries` that `retention` keeps. The tables are durable when it returns. On failure it deletes
 * them as far as possible, and the next open deletes any orphans.
 */
export async function writeRun<Entry extends CursorEntry>(
  entries: Entries<Entry>,
  retention: EntryFilter<Entry>,
  options: RunWriterOptions,
): Promise<WrittenTable[]> {
  const { env, directory } = options;
  const finished: WrittenTable[] = [];
  const values = { ...options, valueFileBytes: VALUE_FILE_FACTOR * options.tableBytes };
  let writer: TableWriter | undefined;
  try {
    while (entries.top !== undefined) {
      await options.beforeSlice();
      writer ??= await TableWriter.create(env.fs, directory, options.nextNumber(), options, values);
      const isFull = fillSlice(entries, retention, writer, options);
      const bytes = writer.bufferedBytes;
      await writer.drain();
      await options.afterSlice?.(bytes);
      if (isFull) {
        finished.push(await writer.finish());
        writer = undefined;
      }
      await env.timers.yield();
    }
    if (writer !== undefined && writer.entries > 0) finished.push(await writer.finish());
    else await writer?.abandon();
    if (finished.length > 0) await syncDirectoryOrFail(env.fs, directory);
    return finished;
  } catch (error) {
    await writer?.abandon();
    await removeTables(finished, options);
    throw error;
  }
}

/** Adds one slice of entries. Returns true if the table is full and the next entry has a new key. */
function fillSlice<Entry extends CursorEntry>(
  entries: Entries<Entry>,
  retention: EntryFilter<Entry>,
  writer: TableWriter,
  { tableBytes, ownThread = false }: RunWriterOptions,
): boolean {
  const factor = ownThread ? DEDICATED_THREAD_FACTOR : 1;
  const sliceEntries = SLICE_ENTRIES * factor;
  const sliceBytes = SLICE_BYTES * factor;
  for (let seen = 0; seen < sliceEntries; seen++) {
    const top = entries.top;
    if (top === undefined || writer.bufferedBytes >= sliceBytes) return false;
    if (writer.nominalBytes >= tableBytes && !writer.endsWithKeyOf(top)) return true;
    if (retention.keeps(top)) writer.add(top);
    entries.step();
  }
  return false;
}

/** Deletes tables that the manifest does not list, and their new value files, ignoring errors. */
export async function removeTables(tables: readonly WrittenTable[], { env, directory }: { env: Env; directory: string }): Promise<void> {
  const names = tables.flatMap((table) => [tableName(table.number), ...table.valueFiles.map(({ number }) => valueFileName(number))]);
  for (const name of names) await env.fs.removeFile(`${directory}/${name}`).catch(() => {});
}
