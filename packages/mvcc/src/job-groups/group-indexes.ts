// Finds the jobs of one group of a queue without passing over those of the other groups.
//
// A queue keeps its jobs in the order of their times, so those of one group are spread over a whole folder. An index that clients
// stored would be wrong after any write by a client that knows nothing of it: an earlier release, an import, or etcdctl. So each
// member derives the index from the keys, and keeps it in memory (decisions/0038-group-index.md):
//
// 1. The first search in a folder scans it (indexed-folder.ts).
// 2. From then on, each put and deletion in the folder updates the index as it is applied, whoever has sent it.
// 3. A search takes the candidates of its group from the index (group-index.ts), and reads each at the revision of the request.
//
// Invariant: a search returns every key of its group that a scan would. An index that cannot promise that, because it is not built
// yet, is too large, or is newer than the revision, leaves the request to the scan. Nothing of this is stored or replicated.
import { EMPTY, type Revision, compareBytes, concatBytes, prefixEnd } from '@distrokv/base';
import type { Keyspace, PutParts } from '@distrokv/lsm';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { isEmptyRange, keyRange, latin1 } from '../key-range.ts';
import { PrefixTree } from '../quotas/prefix-tree.ts';
import type { Gaps } from '../read/gaps.ts';
import {
  ADMISSION_CHECK_BYTES,
  type JobGroupHint,
  type RangeLimits,
  type RangeReadOptions,
  type RangeResult,
  checkRoom,
  isInKeyOrder,
  rangeSteps,
  readRange,
} from '../read/range.ts';
import { StepWork, type Steps, isSteps } from '../steps.ts';
import type { StoreState } from '../storage/state.ts';
import { kindOfFolder } from './folders.ts';
import type { GroupQuery } from './group-index.ts';
import { IndexedFolder } from './indexed-folder.ts';

/** The memory limit of all indexes together, which is enough for about 650,000 jobs with generated IDs. */
const DEFAULT_LIMIT_BYTES = 64 << 20;
/** A queue has three folders that can be indexed (folders.ts), so this is enough for 256 queues. */
const MAX_FOLDERS = 768;
/** A search takes at most this many keys from the index at a time. */
const BATCH_CANDIDATES = 256;
/** A lookup takes about this many times the work of a scan's step to the next key. */
const WORK_PER_LOOKUP = 4;

type SearchOptions = RangeReadOptions & RangeLimits & { readonly gaps: Gaps };

export class GroupIndexes {
  readonly #kv: Keyspace;
  readonly #state: StoreState;
  readonly #limitBytes: number;
  /** By prefix, from the least recently searched on. */
  readonly #folders = new Map<string, IndexedFolder>();
  #tree = new PrefixTree<IndexedFolder>([]);
  #bytes = 0;
  #lastPutRevision = 0;

  /** `state` is the store's live state. */
  constructor(kv: Keyspace, state: StoreState, limitBytes: number = DEFAULT_LIMIT_BYTES) {
    this.#kv = kv;
    this.#state = state;
    this.#limitBytes = limitBytes;
  }

  /** Call it for every put. */
  onPut(at: Revision, { key, keyStart, keyEnd, rest, restStart, restEnd }: PutParts): void {
    this.#lastPutRevision = at;
    for (let folder = this.#tree.longest(key, keyStart, keyEnd); folder !== undefined; folder = this.#around(folder))
      folder.onPut(latin1(key.subarray(keyStart + folder.prefix.length, keyEnd)), rest.subarray(restStart, restEnd), at);
  }

  /** Call it for every deletion. `at` may be later than its revision, but not earlier than that of any other write so far. */
  onDelete(at: Revision, key: Uint8Array): void {
    for (let folder = this.#tree.longest(key, 0, key.length); folder !== undefined; folder = this.#around(folder)) {
      folder.onDelete(latin1(key.subarray(folder.prefix.length)), at);
      if (folder.isUnused) this.#drop(folder);
    }
  }

  /** Like `rangeSteps`, but may leave out the keys of other groups. The caller must have pinned the store's history. */
  *search(request: pb.RangeRequest, { folderBytes, name }: JobGroupHint, options: SearchOptions): Steps<RangeResult> {
    const folder = isPageOfFolder(request, folderBytes) ? this.#open(request.key.subarray(0, folderBytes)) : undefined;
    if (folder !== undefined) {
      yield* folder.build(this.#kv, options.gaps);
      const result = yield* this.#readGroup(folder, request, latin1(name), options);
      if (result !== undefined) return result;
    }
    return yield* rangeSteps(this.#kv, request, options);
  }

  /** Returns undefined if the index cannot answer. */
  *#readGroup(folder: IndexedFolder, request: pb.RangeRequest, group: string, options: SearchOptions): Steps<RangeResult | undefined> {
    const { at, sizeLimit, hasRoom } = options;
    const kvs: mvccpb.KeyValue[] = [];
    const work = new StepWork(WORK_PER_LOOKUP);
    let nextCheckBytes = sizeLimit.bytes + ADMISSION_CHECK_BYTES;
    for (let query = queryOf(request, folder.prefix, group, at); ;) {
      // One key beyond the limit tells whether there are more.
      const wanted = Math.min(BATCH_CANDIDATES, request.limit + 1 - kvs.length);
      const suffixes = folder.candidates(query, wanted);
      // If the index has lost the revision between two batches, the page ends early, and the request for the next one scans.
      if (suffixes === undefined) return kvs.length === 0 ? undefined : { kvs, more: true, count: kvs.length };
      for (const suffix of suffixes) {
        const key = concatBytes([folder.prefix, Buffer.from(suffix, 'latin1')]);
        const lookup = readRange(this.#kv, { ...request, key, rangeEnd: EMPTY }, options);
        const [found] = (isSteps(lookup) ? yield* lookup : lookup).kvs;
        if (found !== undefined && kvs.length === request.limit) return { kvs, more: true, count: kvs.length + 1 };
        if (found !== undefined) kvs.push(found);
        if (sizeLimit.bytes >= nextCheckBytes) {
          yield checkRoom(hasRoom, sizeLimit);
          nextCheckBytes = sizeLimit.bytes + ADMISSION_CHECK_BYTES;
        }
        if (work.add(found?.value.length ?? 0)) yield;
      }
      if (suffixes.length < wanted) return { kvs, more: false, count: kvs.length };
      const last = suffixes.at(-1) as string;
      query = query.isDescending ? { ...query, to: last } : { ...query, from: `${last}\0` };
    }
  }

  /** Returns undefined if the prefix is not a folder of a queue, or if its index cannot be begun right now. */
  #open(prefix: Uint8Array): IndexedFolder | undefined {
    const id = latin1(prefix);
    const known = this.#folders.get(id);
    // An unfinished build can go on only while its revision is not compacted. Inserting the folder again marks it as recently searched.
    if (known !== undefined && (known.revisionToScan ?? Infinity) >= this.#state.compactRevision) {
      this.#folders.delete(id);
      this.#folders.set(id, known);
      return known;
    }
    if (known !== undefined) this.#drop(known);

    const kind = kindOfFolder(id);
    // The puts that an unfinished command has already made would be neither in the scan nor among the later writes. A deletion that
    // is missed in this way only leaves a candidate that is not found.
    if (kind === undefined || this.#lastPutRevision > this.#state.revision) return undefined;
    if (this.#folders.size === MAX_FOLDERS) this.#drop(this.#folders.values().next().value as IndexedFolder);
    const folder: IndexedFolder = new IndexedFolder(Uint8Array.from(prefix), kind, this.#state.revision, (addedBytes) => {
      this.#bytes += addedBytes;
      // The folder stays until it counts as unused, so that no search builds its index again before it has shrunk.
      if (addedBytes > 0 && this.#bytes > this.#limitBytes) folder.giveUp();
    });
    this.#folders.set(id, folder);
    this.#rebuildTree();
    return folder;
  }

  #drop(folder: IndexedFolder): void {
    folder.giveUp();
    this.#folders.delete(latin1(folder.prefix));
    this.#rebuildTree();
  }

  #rebuildTree(): void {
    this.#tree = new PrefixTree([...this.#folders.values()].sort((a, b) => compareBytes(a.prefix, b.prefix)));
  }

  /**
   * Returns the next indexed folder that contains this one. There can be one, because the name of a queue can lie in a folder of
   * another.
   */
  #around({ prefix }: IndexedFolder): IndexedFolder | undefined {
    return this.#tree.longest(prefix, 0, prefix.length - 1);
  }
}

/** Whether the request reads a limited number of keys in their order or its reverse, all of which share their first `folderBytes`. */
function isPageOfFolder(request: pb.RangeRequest, folderBytes: number): boolean {
  if (request.limit <= 0 || request.countOnly || !isInKeyOrder({ ...request, sortOrder: pb.SortOrder.NONE })) return false;
  const range = keyRange(request.key, request.rangeEnd);
  if (range.to === undefined || isEmptyRange(range) || folderBytes > request.key.length) return false;
  const folderEnd = prefixEnd(request.key.subarray(0, folderBytes));
  return folderEnd !== undefined && compareBytes(range.to, folderEnd) <= 0;
}

function queryOf({ key, rangeEnd, sortOrder }: pb.RangeRequest, prefix: Uint8Array, group: string, at: Revision): GroupQuery {
  const endsWithFolder = compareBytes(rangeEnd.subarray(0, prefix.length), prefix) > 0;
  const to = endsWithFolder ? undefined : latin1(rangeEnd.subarray(prefix.length));
  return { group, at, from: latin1(key.subarray(prefix.length)), to, isDescending: sortOrder === pb.SortOrder.DESCEND };
}
