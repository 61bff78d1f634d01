// Quotas on the live bytes and keys under a prefix. The limits and the usage are replicated state: every member counts
// the same changes as it applies them, so every member accepts and rejects the same writes (quota-check.ts). A key
// counts toward every quota whose prefix it starts with. Old versions do not count, because history compaction is not
// under a tenant's control.
//
// A new quota may cover millions of keys, and counting them in one command would hold up all other commands for
// seconds. They are counted in key order by a series of commands instead, which the leader proposes. Meanwhile a change
// to a key is charged only if the count has passed that key; otherwise the count will find its result.
//
// The usage is stored in *pages*, which are records that each hold the counters of `QUOTAS_PER_PAGE` consecutive quotas in prefix
// order (records.ts). A log entry marks the pages that it changes, and `endEntry` writes each of them once.
//
// Invariants:
// 1. The usage of a quota is that of the live keys that start with its prefix and sort before its `uncountedFrom`.
// 2. After `endEntry`, the engine holds the same quotas and usage as memory.
import { EMPTY, compareBytes, compareRanges, equalBytes, partitionPoint, prefixEnd } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import type { quotapb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { mix } from '../hash/mix.ts';
import { StepWork, type Steps } from '../steps.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { valueBytesOf } from '../storage/record.ts';
import type { Check } from '../storage/scan.ts';
import { PrefixQuota, type Usage } from './prefix-quota.ts';
import { PrefixTree } from './prefix-tree.ts';
import { QUOTAS_PER_PAGE, deleteQuota, pageKey, readQuotas, usagePage, writeQuota } from './records.ts';

/** This decides what a logged command does, so it must stay the same in every version of a feature level. */
export const MAX_QUOTAS = 10_000;

export class Quotas {
  /** Whether a command is between two steps of `count`, and so has only a part of its effect. */
  isMidCount = false;
  /** A checksum of the limits and the usage as of the last `endEntry`. It is the sum of `#pageSums`, which has one for each page. */
  sum = 0;
  readonly #pageSums: number[] = [];
  readonly #spaces: StoreKeyspaces;
  /** Sorted by prefix. */
  readonly #all: PrefixQuota[];
  /** Built on first use after the set of prefixes has changed. */
  #tree: PrefixTree<PrefixQuota> | undefined;
  /** The usage pages that the current log entry has changed, as a list and as a flag for each page. */
  readonly #dirtyPages: number[] = [];
  readonly #isDirty = new Uint8Array(Math.ceil(MAX_QUOTAS / QUOTAS_PER_PAGE));
  #onUncounted: () => void = () => {};

  /** Loads the quotas from the storage engine. */
  constructor(spaces: StoreKeyspaces) {
    this.#spaces = spaces;
    this.#all = readQuotas(spaces.meta);
    for (let page = 0; page * QUOTAS_PER_PAGE < this.#all.length; page++) this.#sumPage(page);
  }

  get size(): number {
    return this.#all.length;
  }

  /** Returns a copy of all limits and their current usage, sorted by prefix. */
  list(): quotapb.Quota[] {
    return this.#all.map((quota) => quota.toMessage());
  }

  /** Whether some quota has keys that are not counted yet. */
  get isCounting(): boolean {
    return this.#all.some(isUncounted);
  }

  /** Sets the listener that is called when a command leaves keys uncounted. */
  onUncounted(listener: () => void): void {
    this.#onUncounted = listener;
  }

  /** Returns the innermost quota of the key `bytes[start, end)`. Its chain of parents holds the others. */
  find(bytes: Uint8Array, start: number, end: number): PrefixQuota | undefined {
    return this.#all.length === 0 ? undefined : (this.#tree ?? this.#link()).longest(bytes, start, end);
  }

  /** Accounts for a change of the key `key[start, end)`, which adds these amounts. */
  charge(key: Uint8Array, start: number, end: number, bytes: number, keys: number): void {
    if (bytes === 0 && keys === 0) return;
    for (let quota = this.find(key, start, end); quota !== undefined; quota = quota.parent) {
      const { uncountedFrom } = quota;
      if (uncountedFrom !== undefined && compareRanges(key, start, end, uncountedFrom, 0, uncountedFrom.length) >= 0) continue;
      quota.bytes += bytes;
      quota.keys += keys;
      if (quota.bytes < 0 || quota.keys < 0) this.#countAgain(quota);
      this.#markDirty(quota.position);
    }
  }

  /** Writes the usage that has changed. Call it once at the end of each log entry. */
  endEntry(): void {
    for (let page = this.#dirtyPages.pop(); page !== undefined; page = this.#dirtyPages.pop()) {
      this.#isDirty[page] = 0;
      const usage = usagePage(this.#all, page);
      if (usage.length === 0) this.#spaces.writer.delete(this.#spaces.meta, pageKey(page));
      else this.#spaces.writer.put(this.#spaces.meta, pageKey(page), usage);
      this.#sumPage(page);
    }
  }

  #sumPage(page: number): void {
    let sum = 0;
    for (const { recordSum, bytes, keys } of this.#all.slice(page * QUOTAS_PER_PAGE, (page + 1) * QUOTAS_PER_PAGE))
      sum = (sum + mix(mix(recordSum, bytes), keys)) | 0;
    this.sum = (this.sum + sum - (this.#pageSums[page] ?? 0)) | 0;
    this.#pageSums[page] = sum;
  }

  // --- Commands from the log. A rejected command changes nothing. ---

  /**
   * Creates a quota, or replaces its limits. `isEmpty` says that there are no keys to count yet. Throws `ApiError` if
   * there would be too many quotas.
   */
  set({ prefix, maxBytes, maxKeys }: quotapb.SetQuotaRequest, isEmpty = false): PrefixQuota {
    const { position, quota: existing } = this.#search(prefix);
    const quota = existing ?? new PrefixQuota(new Uint8Array(prefix));
    if (existing === undefined) {
      if (this.#all.length >= MAX_QUOTAS) throw new ApiError('invalid-quota', { detail: `a cluster has at most ${MAX_QUOTAS} quotas` });
      if (!isEmpty) quota.uncountedFrom = quota.prefix;
      this.#all.splice(position, 0, quota);
      this.#shifted(position, this.#all.length);
    }
    quota.maxBytes = maxBytes;
    quota.maxKeys = maxKeys;
    writeQuota(this.#spaces, quota);
    this.#markDirty(position);
    return quota;
  }

  /** Returns false if the prefix has no quota. */
  remove(prefix: Uint8Array): boolean {
    const { position, quota } = this.#search(prefix);
    if (quota === undefined) return false;
    this.#all.splice(position, 1);
    this.#shifted(position, this.#all.length + 1);
    deleteQuota(this.#spaces, prefix);
    return true;
  }

  /** Counts up to `maxKeys` uncounted keys of a quota, by default of the first one that has any. */
  *count(maxKeys: number, nonBlocking: boolean, quota: PrefixQuota | undefined = this.#all.find(isUncounted)): Steps<void> {
    if (quota?.uncountedFrom === undefined) return;
    const range = { from: quota.uncountedFrom, to: prefixEnd(quota.prefix) };
    this.isMidCount = true;
    const { bytes, keys, next } = yield* measure(this.#spaces.kv, range, nonBlocking, (found) => found.keys >= maxKeys);
    this.isMidCount = false;
    quota.bytes += bytes;
    quota.keys += keys;
    quota.uncountedFrom = next;
    writeQuota(this.#spaces, quota);
    this.#markDirty(this.#search(quota.prefix).position);
    if (next !== undefined) this.#onUncounted();
  }

  /**
   * Discards a usage that has turned out to be wrong. That happens only in a store that an earlier release has
   * repaired. An assertion would stop such a member again on every replay of its log.
   */
  #countAgain(quota: PrefixQuota): void {
    quota.bytes = quota.keys = 0;
    quota.uncountedFrom = quota.prefix;
    writeQuota(this.#spaces, quota);
    this.#onUncounted();
  }

  /** Returns the quota of exactly this prefix, and the position that it has or would have. */
  #search(prefix: Uint8Array): { readonly position: number; readonly quota: PrefixQuota | undefined } {
    const position = partitionPoint(this.#all, (quota) => compareBytes(quota.prefix, prefix) < 0);
    const quota = this.#all[position];
    return { position, quota: quota !== undefined && equalBytes(quota.prefix, prefix) ? quota : undefined };
  }

  /** Notes that an insertion or a removal has changed the positions `[from, to)`. */
  #shifted(from: number, to: number): void {
    this.#tree = undefined;
    for (let position = from - (from % QUOTAS_PER_PAGE); position < to; position += QUOTAS_PER_PAGE) this.#markDirty(position);
  }

  /** Builds the tree, and sets the position and the parent of each quota. */
  #link(): PrefixTree<PrefixQuota> {
    const tree = new PrefixTree(this.#all);
    this.#all.forEach((quota, position) => {
      const { prefix } = quota;
      quota.position = position;
      quota.parent = prefix.length === 0 ? undefined : tree.longest(prefix, 0, prefix.length - 1);
    });
    return (this.#tree = tree);
  }

  #markDirty(position: number): void {
    const page = Math.floor(position / QUOTAS_PER_PAGE);
    if (this.#isDirty[page] === 1) return;
    this.#isDirty[page] = 1;
    this.#dirtyPages.push(page);
  }
}

const isUncounted = (quota: PrefixQuota): boolean => quota.uncountedFrom !== undefined;

/** Counts the keys of every quota, and yields the usage pages that are wrong or missing. */
export function* checkUsage({ kv, meta }: StoreKeyspaces): Check {
  const quotas = readQuotas(meta, { needsUsage: false });
  for (const quota of quotas) {
    const counted = { from: quota.prefix, to: quota.uncountedFrom ?? prefixEnd(quota.prefix) };
    ({ bytes: quota.bytes, keys: quota.keys } = yield* measure(kv, counted, false, () => false));
  }
  for (let page = 0; page * QUOTAS_PER_PAGE < quotas.length; page++) {
    const usage = usagePage(quotas, page);
    if (!equalBytes(usage, meta.getSync(pageKey(page)) ?? EMPTY)) yield [meta, pageKey(page), usage];
  }
}

/**
 * Adds up the live keys of a range, in key order, until `isEnough` holds. `next` is the first key that was left out. No
 * separated value is read.
 */
export function* measure(
  kv: Keyspace,
  { from, to }: { readonly from: Uint8Array; readonly to: Uint8Array | undefined },
  nonBlocking: boolean,
  isEnough: (found: Usage) => boolean,
): Steps<Usage & { readonly next: Uint8Array | undefined }> {
  const found = { bytes: 0, keys: 0 };
  const work = new StepWork();
  const keys = kv.iterator({ gte: from, ...(to && { lt: to }), keysOnly: true, patient: nonBlocking });
  try {
    for (let has = keys.advance(); has !== false; has = keys.advance()) {
      if (has !== true) {
        yield has;
        continue;
      }
      if (isEnough(found)) return { ...found, next: new Uint8Array(keys.key) };
      found.bytes += keys.key.length + valueBytesOf(keys);
      found.keys++;
      if (work.add(keys.key.length)) yield;
    }
    return { ...found, next: undefined };
  } finally {
    keys.close();
  }
}
