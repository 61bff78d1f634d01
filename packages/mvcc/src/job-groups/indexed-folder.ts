// The life of the index that finds the jobs of a group in one folder of a job queue (group-index.ts): it is built by a scan, then
// follows the writes, and may be given up to free its memory. A key's `suffix` is its part after the folder's prefix.
//
// The scan reads one revision, and can take several requests. The writes since that revision wait in a list, and are applied after
// it. Only then does the index answer.
import { type Revision, isYieldForced, prefixEnd } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import { latin1 } from '../key-range.ts';
import type { Gaps } from '../read/gaps.ts';
import { KeyScan } from '../read/key-scan.ts';
import { StepWork, type Steps, isSteps } from '../steps.ts';
import { type FolderKind, groupOfJob, groupOfReason } from './folders.ts';
import { GroupIndex, type GroupQuery } from './group-index.ts';

/** One request indexes at most this many keys, which bounds its time. */
const MAX_KEYS_PER_REQUEST = 100_000;
/** Indexing a key takes about this many times the work of passing over it. */
const WORK_PER_KEY = 4;
/** An estimate of what a waiting write takes of the heap, beside its key. */
const WRITE_BYTES = 128;
/** See `isUnused`. It keeps the index of a short queue from being built over and over. */
const SPARE_DELETIONS = 10_000;

interface Build {
  readonly revision: Revision;
  /** The key at which the scan continues, or undefined if it has ended. */
  next: Uint8Array | undefined;
  readonly writes: Parameters<GroupIndex['set']>[];
  appliedWrites: number;
  writeBytes: number;
  isRunning: boolean;
}

export class IndexedFolder {
  readonly prefix: Uint8Array;
  readonly #kind: FolderKind;
  /** Undefined once it has been given up. */
  #index: GroupIndex | undefined;
  /** Defined until the index is complete. */
  #build: Build | undefined;
  /** How many more keys may be deleted before the folder counts as unused. Each search resets it. */
  #deletionsLeft = SPARE_DELETIONS;
  readonly #onResize: (addedBytes: number) => void;
  #reportedBytes = 0;

  /** The caller must report every write in the folder after `revision`. `onResize` may call `giveUp`. */
  constructor(prefix: Uint8Array, kind: FolderKind, revision: Revision, onResize: (addedBytes: number) => void) {
    this.prefix = prefix;
    this.#kind = kind;
    this.#index = new GroupIndex(kind, revision);
    this.#build = { revision, next: prefix, writes: [], appliedWrites: 0, writeBytes: 0, isRunning: false };
    this.#onResize = onResize;
  }

  /** Whether more keys have been deleted since the last search than the index had. Keeping it then costs more than a new scan. */
  get isUnused(): boolean {
    return this.#deletionsLeft < 0;
  }

  /** The revision that the next call of `build` has to read, if any. */
  get revisionToScan(): number | undefined {
    return this.#build?.next === undefined ? undefined : this.#build.revision;
  }

  onPut(suffix: string, value: Uint8Array, revision: number): void {
    if (this.#index !== undefined) this.#write(suffix, this.#kind === 'lane' ? groupOfJob(suffix) : groupOfReason(value), revision);
  }

  onDelete(suffix: string, revision: number): void {
    this.#deletionsLeft--;
    this.#write(suffix, undefined, revision);
  }

  /** Like `GroupIndex.candidates`. It also returns undefined if the index is incomplete or has been given up. */
  candidates(query: GroupQuery, count: number): string[] | undefined {
    if (this.#index === undefined) return undefined;
    this.#deletionsLeft = this.#index.keyCount + SPARE_DELETIONS;
    return this.#build === undefined ? this.#index.candidates(query, count) : undefined;
  }

  /** Frees the memory. The folder answers no more queries. */
  giveUp(): void {
    if (this.#index !== undefined) this.#deletionsLeft = this.#index.keyCount + SPARE_DELETIONS;
    this.#index = this.#build = undefined;
    this.#reportSize();
  }

  /** Continues the build, unless another request is doing so. It may be abandoned between any two steps. */
  *build(kv: Keyspace, gaps: Gaps): Steps<void> {
    const build = this.#build;
    if (build === undefined || build.isRunning) return;
    build.isRunning = true;
    try {
      if (build.next !== undefined) yield* this.#scan(build, build.next, kv, gaps);
      if (build.next === undefined) yield* this.#catchUp(build);
    } finally {
      build.isRunning = false;
    }
  }

  *#scan(build: Build, from: Uint8Array, kv: Keyspace, gaps: Gaps): Steps<void> {
    const work = new StepWork(WORK_PER_KEY);
    const keys = new KeyScan(kv, { from, to: prefixEnd(this.prefix) }, { at: build.revision, nonBlocking: true, gaps });
    // A simulation may force a tiny limit, so that even a small folder takes several requests.
    let keysLeft = isYieldForced('step') ? 2 : MAX_KEYS_PER_REQUEST;
    try {
      for (let has = keys.advance(); has !== false; has = keys.advance()) {
        if (has !== true) {
          yield* has;
          continue;
        }
        // Before each pause, the scan records where to continue, because its request may be abandoned there.
        const isLast = keysLeft-- === 0 || this.#index === undefined;
        if (isLast || work.add(this.#kind === 'lane' ? 0 : keys.valueBytes)) {
          build.next = Uint8Array.from(keys.key);
          if (isLast) return;
          yield;
        }
        const suffix = latin1(keys.key.subarray(this.prefix.length));
        const group = this.#kind === 'lane' ? groupOfJob(suffix) : yield* readGroupOfReason(keys);
        this.#index?.set(suffix, group, build.revision);
        this.#reportSize();
      }
      build.next = undefined;
    } finally {
      keys.close();
    }
  }

  *#catchUp(build: Build): Steps<void> {
    const work = new StepWork(WORK_PER_KEY);
    for (let write; (write = build.writes[build.appliedWrites]) !== undefined;) {
      this.#index?.set(...write);
      build.appliedWrites++;
      if (work.add(0)) yield;
    }
    this.#build = undefined;
    this.#reportSize();
  }

  #write(suffix: string, group: string | undefined, revision: number): void {
    if (this.#build === undefined) this.#index?.set(suffix, group, revision);
    else {
      this.#build.writes.push([suffix, group, revision]);
      this.#build.writeBytes += WRITE_BYTES + suffix.length;
    }
    this.#reportSize();
  }

  #reportSize(): void {
    const addedBytes = (this.#index?.bytes ?? 0) + (this.#build?.writeBytes ?? 0) - this.#reportedBytes;
    this.#reportedBytes += addedBytes;
    this.#onResize(addedBytes);
  }
}

function* readGroupOfReason(keys: KeyScan): Steps<string | undefined> {
  const record = keys.record();
  return groupOfReason((isSteps(record) ? yield* record : record).value);
}
