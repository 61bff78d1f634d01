// The checksum behind HashKV, which detects divergence between members. It is a CRC-32 of the keys as of the compaction
// revision, followed by every later change in revision order. etcd hashes the records of its own backend, so its values
// are not comparable with these.
//
// The engine stores versions in key order, and reading them in revision order would take a lookup per change. Instead,
// one scan in key order computes a CRC for each change and stores it at the change's position in revision order. The
// CRCs are then combined into the CRC of the concatenation.
import { compareBytes, crc32Pure, crc32Combine } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import { keyRanksIn } from './change-order.ts';
import type { Change, History } from '../storage/history.ts';
import { StepWork, type Steps } from '../steps.ts';

export interface StoreHash {
  readonly hash: number;
  /** The store's compaction revision, or -1 if it has never been compacted. */
  readonly compactRevision: number;
  readonly hashRevision: number;
}

/**
 * The header that is hashed before each key: the revision (8 bytes), the key length (4), the value length or -1 for a
 * delete (4), and a zero byte.
 */
const HEAD_BYTES = 17;
/**
 * The number of changes that one scan covers; a revision is never split between scans. Each change takes 8 bytes of
 * memory, and each revision another 5.
 */
const CHANGES_PER_PASS = 4 << 20;

/** Hashes the keys as of revision `from` and the changes after it, up to and including revision `to`. */
export function* hashStore(
  kv: Keyspace,
  history: History,
  { from, to, changesPerPass = CHANGES_PER_PASS }: { readonly from: number; readonly to: number; readonly changesPerPass?: number },
): Steps<number> {
  const work = new StepWork();
  let hash = 0;
  let next = Math.max(1, from + 1);
  for (let isFirst = true; isFirst || next <= to; isFirst = false) {
    const changes = yield* ChangeChecksums.count(history, next, to, changesPerPass);
    const versions = kv.allVersions({ from: Math.max(0, isFirst ? from : next - 1), to: changes.end - 1, patient: true });
    try {
      for (let has = versions.advance(); has !== false; has = versions.advance()) {
        if (has !== true) {
          yield has;
          continue;
        }
        const { key, version, value } = versions;
        if (version >= next) changes.add(key, version, value);
        else if (isFirst) hash = hashOf(key, version, value, hash);
        if (work.add(value?.length ?? 0)) yield;
      }
    } finally {
      versions.close();
    }
    hash = yield* changes.appendTo(hash);
    next = changes.end;
  }
  return hash;
}

const head = Buffer.alloc(HEAD_BYTES);

/** Returns the CRC of one version of a key, continuing from `seed`. */
export function hashOf(key: Uint8Array, version: number, value: Uint8Array | undefined, seed: number): number {
  head.writeUInt32BE(Math.floor(version / 2 ** 32), 0);
  head.writeUInt32BE(version % 2 ** 32, 4);
  head.writeUInt32BE(key.length, 8);
  head.writeInt32BE(value?.length ?? -1, 12);
  const hash = crc32Pure(key, crc32Pure(head, seed));
  return value ? crc32Pure(value, hash) : hash;
}

/** The CRC and length of each change in a range of revisions. */
class ChangeChecksums {
  readonly #history: History;
  readonly #first: number;
  /** The revision after the last one covered. */
  readonly end: number;
  /** For each revision, the index at which its next change is stored. */
  readonly #offsets: Uint32Array;
  /** For each revision, 1 if its changes were not made in key order. */
  readonly #isUnsorted: Uint8Array;
  readonly #hashes: Uint32Array;
  readonly #sizes: Uint32Array;

  /**
   * Counts the changes of revisions `from` to `to` and allocates space for them. Stops at a revision boundary once it
   * has `changesPerPass` changes.
   */
  static *count(history: History, from: number, to: number, changesPerPass: number): Steps<ChangeChecksums> {
    const work = new StepWork();
    const offsets = new Uint32Array(Math.max(0, Math.min(to + 1 - from, changesPerPass)));
    const isUnsorted = new Uint8Array(offsets.length);
    let [first, count, end] = [from, 0, to + 1];
    let last: Change | undefined;
    for (const change of history.between(from, to, true)) {
      if (change instanceof Promise) {
        yield change;
        continue;
      }
      const { revision, key } = change;
      if (last === undefined) first = revision;
      const at = revision - first;
      if (revision !== last?.revision) {
        if (count >= changesPerPass || at >= offsets.length) {
          end = revision;
          break;
        }
        offsets[at] = count;
      } else if (compareBytes(last.key, key) > 0) isUnsorted[at] = 1;
      last = change;
      count++;
      if (work.add(0)) yield;
    }
    const revisions = last === undefined ? 0 : last.revision + 1 - first;
    return new ChangeChecksums(history, { first, end, offsets: offsets.subarray(0, revisions), isUnsorted, count });
  }

  private constructor(
    history: History,
    layout: {
      readonly first: number;
      readonly end: number;
      readonly offsets: Uint32Array;
      readonly isUnsorted: Uint8Array;
      readonly count: number;
    },
  ) {
    this.#history = history;
    this.#first = layout.first;
    this.end = layout.end;
    this.#offsets = layout.offsets;
    this.#isUnsorted = layout.isUnsorted;
    this.#hashes = new Uint32Array(layout.count);
    this.#sizes = new Uint32Array(layout.count);
  }

  /** Records one change. The changes of each revision must be added in key order. */
  add(key: Uint8Array, version: number, value: Uint8Array | undefined): void {
    const at = version - this.#first;
    const index = this.#offsets[at] ?? Infinity;
    this.#offsets[at] = index + 1;
    this.#hashes[index] = hashOf(key, version, value, 0);
    this.#sizes[index] = HEAD_BYTES + key.length + (value?.length ?? 0);
  }

  /**
   * Extends the CRC `hash` with all changes in the order in which they were made. Call it after every change has been
   * added.
   */
  *appendTo(hash: number): Steps<number> {
    const work = new StepWork();
    let index = 0;
    for (const [at, end] of this.#offsets.entries()) {
      const order = this.#isUnsorted[at] === 1 ? yield* keyRanksIn(this.#history, this.#first + at, work) : undefined;
      for (let i = 0, start = index; index < end; i++, index++) {
        const from = order === undefined ? index : start + (order[i] as number);
        hash = crc32Combine(hash, this.#hashes[from] as number, this.#sizes[from] as number);
        if (work.add(0)) yield;
      }
    }
    return hash;
  }
}
