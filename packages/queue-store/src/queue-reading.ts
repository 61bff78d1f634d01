// How the queue's recipes read ranges of keys, through the SDK's client or the dashboard's.
import { EMPTY, rangePast, readPages } from '@distrokv/base';
import type { etcdserverpb, mvccpb } from '@distrokv/proto';
import { type KeyRange, type QueueKeys, groupInKey } from './queue-keys.ts';

const PAGE_KEYS = 2000;
const DESCENDING = { by: 'key', descending: true } as const;

export type QueuePair = Pick<mvccpb.KeyValue, 'key' | 'value' | 'createRevision' | 'modRevision' | 'version' | 'lease'>;

/** What a reader may leave out. It may also ignore these, so its caller must check each key. */
export interface SearchHints {
  /** The keys that lack this text. */
  readonly keyContains?: string;
  /** The jobs of other groups. The range lies in a lane of groups or in `reason/`, whose prefix has the length `folderBytes`. */
  readonly jobGroup?: { readonly folderBytes: number; readonly name: string };
}

export type QueueReader = (
  range: KeyRange,
  options?: Partial<Pick<etcdserverpb.RangeRequest, 'revision' | 'limit' | 'keysOnly' | 'countOnly'>> &
    SearchHints & { readonly sort?: typeof DESCENDING },
) => Promise<{
  readonly header: { readonly revision: number } | undefined;
  readonly kvs: readonly QueuePair[];
  readonly more: boolean;
  readonly count: number;
}>;

export interface PageSizes extends SearchHints {
  /** The pages grow from `firstKeys` to `mostKeys`. */
  readonly firstKeys?: number;
  readonly mostKeys?: number;
  readonly keysOnly?: boolean;
  readonly isDescending?: boolean;
}

/** The hints for a search of one group in a lane. Members that have no index of groups use the text. */
export function groupInLane(keys: QueueKeys, lane: string, name: string): SearchHints {
  return { keyContains: groupInKey(name), jobGroup: { folderBytes: keys.todoPrefixBytes + lane.length, name } };
}

/** Yields the pairs of a range in pages, by default without their values. */
export async function* rangePages(
  read: QueueReader,
  whole: KeyRange,
  { mostKeys = PAGE_KEYS, firstKeys = PAGE_KEYS, keysOnly = true, isDescending = false, ...hints }: PageSizes = {},
): AsyncGenerator<readonly QueuePair[], void, undefined> {
  let limit = Math.min(firstKeys, mostKeys);
  const readPage = (range: KeyRange): ReturnType<QueueReader> =>
    read(range, { keysOnly, limit, ...hints, ...(isDescending && { sort: DESCENDING }) });
  for await (const { kvs } of readPages(whole, readPage, (range, last) => rangePast(range, last, isDescending))) {
    yield kvs;
    limit = Math.min(4 * limit, mostKeys);
  }
}

/** Returns a reader of the current revision, and whether the queue is paused at that revision. */
export async function readerAtOneRevision(
  keys: QueueKeys,
  readLatest: QueueReader,
): Promise<{ readonly read: QueueReader; readonly revision: number; readonly paused: boolean }> {
  const { header, kvs } = await readLatest({ key: keys.paused, rangeEnd: EMPTY });
  const revision = header?.revision ?? 0;
  return { read: (range, options) => readLatest(range, { ...options, revision }), revision, paused: kvs.length > 0 };
}
