// Implements `Keyspace.sampleVersions`: reads the blocks that sample-plan.ts chooses, and decides for each entry
// whether it is its key's current value, an older version that is still readable, or garbage.
//
// The indexes alone cannot distinguish these, and neither can a block by itself: any newer source may overwrite or
// delete its keys. Each sampled key is therefore looked up in the newer sources. The keys of a block are sorted, so a
// *probe* on each of those sources only moves forward, and most lookups are a single comparison. Separated values are
// never read, because their handles have their lengths.
//
// The blocks are scattered, and on a busy member each wait for one also costs an iteration of the event loop. Several
// readers are therefore interleaved, and wait for the disk concurrently.
import { EMPTY, compareRanges, copyRange, ensureCapacity, equalRanges, seededRandom } from '@distrokv/base';
import type { SampledVersion } from '../engine.ts';
import { hashKey } from '../keys/bloom.ts';
import { type Cursor, NEWEST } from '../keys/cursor.ts';
import type { KeyRange } from '../keys/key-range.ts';
import { MemtableCursor } from '../memtable/memtable-cursor.ts';
import { BlockCursor } from '../table/block-cursor.ts';
import { ValueHandle } from '../table/value-format.ts';
import { RunCursor } from '../tree/sorted-run.ts';
import type { DiskReadPolicy } from './disk-read-policy.ts';
import { NonBlockingSource, type ReadSteps } from './non-blocking-source.ts';
import { type RangeTombstoneSource, isRangeDeleted } from './range-tombstone-filter.ts';
import { BlockChooser, type Choice, type Stretch, type TableStretch, memtableStretches, runStretches } from './sample-plan.ts';
import type { EngineSnapshot } from './snapshot.ts';

/** A probe steps over this many entries before it resorts to a seek. */
const MAX_PROBE_STEPS = 4;
const MAX_READERS = 32;
const NOT_FOUND = -1;

export interface SampleRequest {
  /** `range.at` is the version at which a value counts as current. */
  readonly range: KeyRange;
  readonly from: number;
  readonly maxBlocks: number;
  readonly visit: (sampled: SampledVersion) => void;
}

type Entry = Omit<Cursor, 'seek' | 'seekBefore' | 'next' | 'prev'>;

/** The blocks to read from one stretch. `source` is an index into the sources of the snapshot, newest first. */
interface Job {
  readonly source: number;
  readonly stretch: Stretch;
  readonly choice: Choice | 'all';
}

/**
 * Returns whether every block of the range was read. The caller must keep `snapshot` open until the steps have ended.
 */
export function* sampleSteps(request: SampleRequest, snapshot: EngineSnapshot, policy: DiskReadPolicy): ReadSteps<boolean> {
  const { range, maxBlocks } = request;
  const { memtables, version } = snapshot;
  const indexes = new NonBlockingSource(policy);
  const plans: ReadSteps<Stretch[]>[] = [
    ...memtables.map(({ memtable, limit }) => memtableStretches(new MemtableCursor(memtable, limit), range)),
    ...version.runs.map((run) => runStretches(run, range, indexes)),
  ];
  const sources: Stretch[][] = [];
  for (const plan of plans) sources.push(yield* plan);
  // An unchanged range gives the same estimate each time, while the errors of different ranges are independent.
  const chooser = new BlockChooser(sources, maxBlocks, seededRandom(hashKey(range.start, 0, range.start.length)));
  const jobs = sources.flatMap((stretches, source) =>
    stretches.flatMap((stretch): Job[] => {
      const choice = chooser.choose(stretch);
      return choice !== 'all' && choice.positions.length === 0 ? [] : [{ source, stretch, choice }];
    }),
  );
  // Readers take their jobs from the end.
  jobs.reverse();
  const hasEntries = sources.map(({ length }) => length > 0);
  const readers: ReadSteps<void>[] = [];
  try {
    while (readers.length > 0 || jobs.length > 0) {
      const waits: Promise<void>[] = [];
      // A reader is added only when all others wait, so one does all the work if the blocks are in memory.
      for (let i = 0; i < readers.length || (i < MAX_READERS && jobs.length > 0);) {
        const reader = (readers[i] ??= new BlockReader(request, snapshot, new NonBlockingSource(policy)).run(jobs, hasEntries));
        const step = reader.next();
        if (step.done === true) readers.splice(i, 1);
        else if (step.value === undefined) yield;
        // The first `waits.length` readers are waiting now, so `i` moves on to the next one.
        else i = waits.push(step.value);
      }
      if (waits.length > 0) yield Promise.all(waits).then(() => {});
    }
  } finally {
    for (const reader of readers) reader.return();
  }
  return chooser.choosesAll;
}

/** Reads the chosen blocks of one job after another, and passes their entries to the request's `visit`, except for garbage. */
class BlockReader {
  readonly #request: SampleRequest;
  readonly #snapshot: EngineSnapshot;
  readonly #blocks: NonBlockingSource;
  readonly #rangeTombstones: RangeTombstoneSource[];
  /** One for each source up to the one that is being read, newest first. */
  #probes: readonly Probe[] = [];
  readonly #blockCursor = new BlockCursor();
  readonly #handle = new ValueHandle();
  /** The last entry of the current block that was visited. `#key` is its internal key, or empty before the first. */
  #key: Uint8Array = EMPTY;
  #version = 0;
  #memory: Uint8Array = new Uint8Array(128);
  /** Views of `#memory` with and without the keyspace's id. They are reused for keys of the same length. */
  #keyBuffer: Uint8Array = EMPTY;
  #userKey: Uint8Array = EMPTY;
  /** Whether a preceding entry of that key has a version ≤ `at`. If so, the following ones are not the current value. */
  #hasCurrent = false;
  /** Whether one has a version ≤ `from`. It is the oldest that can be read, so the following ones are garbage. */
  #hasOldest = false;

  constructor(request: SampleRequest, snapshot: EngineSnapshot, blocks: NonBlockingSource) {
    this.#request = request;
    this.#snapshot = snapshot;
    this.#blocks = blocks;
    this.#rangeTombstones = [
      { ranges: snapshot.version.rangeTombstones, limit: Infinity },
      ...snapshot.memtables.map(({ memtable, limit }) => ({ ranges: memtable.rangeTombstones, limit })),
    ].flatMap(({ ranges, limit }) => (ranges === undefined ? [] : [{ ranges, limit }]));
  }

  /** Takes jobs from the end of `jobs` until there are none. `hasEntries` says which sources overlap the range. */
  *run(jobs: Job[], hasEntries: readonly boolean[]): ReadSteps<void> {
    const { memtables, version } = this.#snapshot;
    const memtableCursors = (): MemtableCursor[] => memtables.map(({ memtable, limit }) => new MemtableCursor(memtable, limit));
    const [scanners, runCursors] = [memtableCursors(), version.runs.map((run) => new RunCursor(run, this.#blocks))];
    const probes = [...memtableCursors(), ...runCursors].map((cursor) => new Probe(cursor));
    try {
      for (let job = jobs.pop(); job !== undefined; job = jobs.pop()) {
        const { source, stretch, choice } = job;
        this.#probes = probes.filter((_, i) => i <= source && hasEntries[i] === true);
        if (stretch.table !== undefined) yield* this.#readPage(stretch, choice);
        else {
          const scanner = scanners[source] as MemtableCursor;
          let left = stretch.entriesPerBlock;
          scanner.seek(stretch.key, stretch.version);
          const weight = choice === 'all' ? 1 : choice.positions.length / choice.expected;
          yield* this.#readEntries(scanner, weight, () => {
            if (--left <= 0) return false;
            scanner.next();
            return true;
          });
        }
      }
    } finally {
      for (const cursor of runCursors) cursor.close();
    }
  }

  *#readPage({ table, page, first, end }: TableStretch, choice: Choice | 'all'): ReadSteps<void> {
    const [blocks, cursor] = [this.#blocks, this.#blockCursor];
    const index = yield* blocks.retrying(() => blocks.index(table, page));
    try {
      const count = (end ?? index.count) - first;
      const chosen = choice === 'all' ? Array(count).keys() : choice.positions.map((at) => Math.min(count - 1, Math.floor(at * count)));
      for (const offset of chosen) {
        const block = yield* blocks.retrying(() => blocks.block(table, index, first + offset));
        try {
          cursor.firstInBlock(block);
          yield* this.#readEntries(cursor, choice === 'all' ? 1 : count / choice.expected, () => {
            cursor.nextInBlock();
            return cursor.valid;
          });
        } finally {
          block.release();
        }
      }
    } finally {
      index.release();
    }
  }

  /** Visits the entries of one block. `next` moves `entry` on, and returns false at the end of the block. */
  *#readEntries(entry: Entry, weight: number, next: () => boolean): ReadSteps<void> {
    this.#key = EMPTY;
    // After an aborted read, this continues with the entry whose lookups it interrupted.
    yield* this.#blocks.retrying(() => {
      for (const probe of this.#probes) probe.reset();
      do this.#visit(entry, weight);
      while (next());
    });
    yield;
  }

  #visit(entry: Entry, weight: number): void {
    const { range, from, visit } = this.#request;
    const { keyBytes, keyStart, keyEnd, version, tombstone } = entry;
    if (version > range.at) return;
    if (!equalRanges(keyBytes, keyStart, keyEnd, this.#key, 0, this.#key.length)) {
      if (compareRanges(keyBytes, keyStart, keyEnd, range.start, 0, range.start.length) < 0) return;
      if (compareRanges(keyBytes, keyStart, keyEnd, range.end, 0, range.end.length) >= 0) return;
      this.#enterKey(entry);
    }
    // An entry repeats if it was written twice, as by a WAL replay.
    if (version === this.#version) return;
    this.#version = version;
    const key = this.#key;
    const isLive = !this.#hasCurrent && !tombstone && !isRangeDeleted(this.#rangeTombstones, key, key.length, version, range.at);
    this.#hasCurrent = true;
    if (version <= from) {
      const isGarbage = this.#hasOldest || tombstone || isRangeDeleted(this.#rangeTombstones, key, key.length, version, from);
      this.#hasOldest = true;
      if (isGarbage) return;
    }
    const { valueBytes, valueStart, valueEnd } = entry;
    const handle = entry.separated ? this.#handle.decode(valueBytes, valueStart, valueEnd) : undefined;
    visit({
      key: this.#userKey,
      valuePrefix: tombstone ? undefined : viewOf(valueBytes, handle?.prefixStart ?? valueStart, valueEnd),
      valueLength: handle?.valueBytes ?? valueEnd - valueStart,
      isLive,
      weight,
    });
  }

  /**
   * Starts a new key. It looks for the key's newer entries in the probed sources, and sets `#hasCurrent` and `#hasOldest` from
   * them. If a read is aborted, it can be called again.
   */
  #enterKey({ keyBytes, keyStart, keyEnd, version }: Entry): void {
    const { range, from } = this.#request;
    // Only the first key of a block can have earlier entries in its own source.
    const newerSources = this.#probes.length - 1;
    const sources = this.#key.length === 0 ? newerSources + 1 : newerSources;
    this.#key = EMPTY;
    const length = keyEnd - keyStart;
    if (length !== this.#keyBuffer.length) {
      this.#memory = ensureCapacity(this.#memory, 0, length);
      this.#keyBuffer = viewOf(this.#memory, 0, length);
      this.#userKey = viewOf(this.#memory, 1, length);
    }
    const key = this.#keyBuffer;
    copyRange(keyBytes, keyStart, keyEnd, key, 0);
    let [hasCurrent, hasOldest, isRepeated] = [false, false, false];
    for (let i = 0; i < sources && !hasOldest; i++) {
      const probe = this.#probes[i] as Probe;
      // An entry precedes this one if its version is higher or, in a newer source, the same.
      const lowest = i < newerSources ? version : version + 1;
      if (probe.find(key, range.at) < lowest) continue;
      hasCurrent = true;
      if (version <= from) hasOldest = probe.find(key, from) >= lowest;
      else isRepeated ||= probe.find(key, version) >= lowest;
    }
    this.#key = key;
    this.#version = isRepeated ? version : NEWEST;
    this.#hasCurrent = hasCurrent;
    this.#hasOldest = hasOldest;
  }
}

/** Looks up keys in one source. Between two resets, the lookups must be in the engine's sort order. */
class Probe {
  readonly #cursor: Cursor;
  #isPositioned = false;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
  }

  reset(): void {
    this.#isPositioned = false;
  }

  /** Returns the key's newest version ≤ `at`, or `NOT_FOUND`. */
  find(key: Uint8Array, at: number): number {
    const cursor = this.#cursor;
    for (let steps = 0; ; steps++) {
      if (this.#isPositioned) {
        const order = cursor.valid ? compareRanges(cursor.keyBytes, cursor.keyStart, cursor.keyEnd, key, 0, key.length) : 1;
        if (order > 0) return NOT_FOUND;
        if (order === 0 && cursor.version <= at) return cursor.version;
      }
      if (this.#isPositioned && steps < MAX_PROBE_STEPS) cursor.next();
      else cursor.seek(key, at);
      this.#isPositioned = true;
    }
  }
}

/** This is faster than `subarray`, which looks up `Symbol.species` first. */
function viewOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}
