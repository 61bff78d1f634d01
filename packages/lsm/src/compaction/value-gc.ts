// Garbage collection of value files (table/value-format.ts).
//
// When a compaction drops a handle, its record becomes garbage. A file whose records are all garbage is simply deleted,
// and that is the common case for data that is overwritten quickly. A few long-lived values can keep a file alive,
// though, so once a quarter of all value bytes is garbage, a *pass* empties the files with the most garbage:
//
// 1. It chooses its *victims*, the files to empty.
// 2. It rewrites, in their levels, the tables that refer to a victim. Each such *step* relocates the victims' live
//    values to new files (table/value-writer.ts). Steps are short, and no other compaction relocates values, because
//    compactions run one at a time and a long one would end in a write stall.
// 3. Each victim is deleted with the last table that refers to it.
//
// With scattered keys nearly every table refers to every file, so a pass rewrites all keys. That is cheap compared to
// the values, provided that the pass frees enough. It therefore runs only if it frees more bytes than those tables have.
//
// The same passes merge small files, and compress the files whose compression was deferred (compression-schedule.ts).
//
// A pass is not recorded anywhere. After a restart, its partly emptied victims have the most garbage and are chosen
// again.
import type { Table } from '../table/table.ts';
import type { ValueFileUsage, ValueFiles } from '../table/value-files.ts';
import { makeRun } from '../tree/sorted-run.ts';
import { type Version, bytesOf } from '../tree/version.ts';
import type { Compaction } from './picker.ts';

/** A pass starts when this fraction of all value bytes is garbage. Each victim has at least this much. */
const GARBAGE_RATIO = 1 / 4;
/** The same fraction for a full disk, where space matters more than write amplification. */
const LOW_SPACE_GARBAGE_RATIO = 1 / 8;
/** A pass aims to free this fraction of all value bytes. A larger pass would need more temporary space. */
const PASS_RATIO = 1 / 32;
/** A pass also aims to free this multiple of the size of all tables, since it may have to rewrite them all. */
const PASS_TABLES_FACTOR = 4;
/** The size that values are assumed to have after compression, as a fraction of their size before. */
const ASSUMED_COMPRESSION_RATIO = 1 / 2;
/** Files below this fraction of the table size are merged once there are `MANY_SMALL_FILES` more than necessary. */
const SMALL_FILE_RATIO = 1 / 16;
const MANY_SMALL_FILES = 64;
/** A step takes no further table once its keys and relocated values reach this multiple of the table size. */
const STEP_TABLES = 2;

export class ValueGc {
  /** The numbers of the files that the current pass empties. */
  #victims: ReadonlySet<number> = new Set();
  #isCompressing = false;
  readonly #files: ValueFiles;
  readonly #tableBytes: number;

  constructor(files: ValueFiles, tableBytes: number) {
    this.#files = files;
    this.#tableBytes = tableBytes;
  }

  /** Returns the next compaction of the current pass, or of a new one if one is due. */
  pick(version: Version, mayCompress: boolean): Compaction | undefined {
    // A pass that can no longer compress would only copy its files.
    const next = this.#isCompressing && !mayCompress ? undefined : this.#nextStep(version);
    if (next !== undefined) return next;
    const wasteful = this.#pickGarbage(version) ?? this.#pickSmallFiles(version);
    this.#isCompressing = wasteful === undefined;
    this.#victims = wasteful ?? (mayCompress ? this.#pickCompressible(version) : undefined) ?? new Set();
    return this.#nextStep(version);
  }

  /**
   * Like `pick`, but empties only the file with the most garbage, and only if its live values fit into `freeBytes`.
   * Its deletion then makes space for the next.
   */
  pickForLowSpace(version: Version, freeBytes: number): Compaction | undefined {
    const best = filesByGarbage(this.#files, LOW_SPACE_GARBAGE_RATIO).find(({ liveBytes }) => liveBytes <= freeBytes);
    this.#isCompressing = false;
    this.#victims = new Set(best === undefined ? [] : [best.number]);
    return this.#nextStep(version);
  }

  #pickGarbage(version: Version): Set<number> | undefined {
    const { byteLength, liveBytes } = this.#files;
    if (byteLength === 0 || byteLength - liveBytes < byteLength * GARBAGE_RATIO) return undefined;
    return this.#pickWorthwhile(version, filesByGarbage(this.#files, GARBAGE_RATIO), (file) => file.byteLength - file.liveBytes);
  }

  #pickCompressible(version: Version): Set<number> | undefined {
    const files = this.#files.current().filter(({ isCompressible }) => isCompressible);
    return this.#pickWorthwhile(version, files, (file) => file.byteLength - file.liveBytes * ASSUMED_COMPRESSION_RATIO);
  }

  /** Takes enough of the candidates for one pass. Returns undefined if the pass would cost more than it frees. */
  #pickWorthwhile(
    version: Version,
    candidates: readonly ValueFileUsage[],
    freedBy: (file: ValueFileUsage) => number,
  ): Set<number> | undefined {
    if (candidates.length === 0) return undefined;
    // The target is the largest of a share of all values, a multiple of all tables, and the target size of one table.
    const targetBytes = Math.max(this.#files.byteLength * PASS_RATIO, PASS_TABLES_FACTOR * version.byteLength, this.#tableBytes);
    const victims = new Set<number>();
    let freedBytes = 0;
    for (const file of candidates) {
      if (freedBytes >= targetBytes) break;
      victims.add(file.number);
      freedBytes += freedBy(file);
    }
    return freedBytes >= bytesOf(referringTo(victims, version)) ? victims : undefined;
  }

  /**
   * Picks small files to merge, because every flush may add one, however small. Each rewritten table gets a new value file of its
   * own, so the pass runs only if the small files far outnumber the tables that refer to them.
   */
  #pickSmallFiles(version: Version): Set<number> | undefined {
    if (this.#files.count < MANY_SMALL_FILES) return undefined;
    const small = this.#files.current().filter(({ byteLength }) => byteLength < this.#tableBytes * SMALL_FILE_RATIO);
    if (small.length < MANY_SMALL_FILES) return undefined;
    const victims = new Set(small.map(({ number }) => number));
    return victims.size >= MANY_SMALL_FILES + 2 * referringTo(victims, version).length ? victims : undefined;
  }

  #nextStep(version: Version): Compaction | undefined {
    return relocationStep(version, this.#victims, this.#tableBytes);
  }
}

/** Returns the files that have at least `minRatio` of garbage, those with the highest ratio first. */
export function filesByGarbage(files: ValueFiles, minRatio: number): ValueFileUsage[] {
  const ratioOf = ({ liveBytes, byteLength }: ValueFileUsage): number => 1 - liveBytes / byteLength;
  return files
    .current()
    .filter((file) => ratioOf(file) >= minRatio)
    .sort((a, b) => ratioOf(b) - ratioOf(a));
}

/** Returns a rewrite of the first tables that refer to a victim, or undefined if the pass is over. */
export function relocationStep({ runs }: Version, victims: ReadonlySet<number>, tableBytes: number): Compaction | undefined {
  if (victims.size === 0) return undefined;
  for (const { level, number, tables } of runs) {
    const start = tables.findIndex((table) => refersTo(victims, table));
    if (start < 0) continue;
    const inputs: Table[] = [];
    let bytes = 0;
    for (const table of tables.slice(start)) {
      if (!refersTo(victims, table) || bytes >= STEP_TABLES * tableBytes) break;
      inputs.push(table);
      bytes += table.byteLength + referencedBytes(victims, table);
    }
    return { inputs: [makeRun(level, number, inputs)], level, kind: 'merge', relocate: victims };
  }
  return undefined;
}

function referringTo(files: ReadonlySet<number>, version: Version): Table[] {
  return [...version.tables()].filter((table) => refersTo(files, table));
}

function refersTo(files: ReadonlySet<number>, table: Table): boolean {
  return referencedBytes(files, table) > 0;
}

/** Returns the size of the table's values that are in `files`. */
function referencedBytes(files: ReadonlySet<number>, { properties }: Table): number {
  let total = 0;
  properties.valueRefs.forEach((number, _, bytes) => (total += files.has(number) ? bytes : 0));
  return total;
}
