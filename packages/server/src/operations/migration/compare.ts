// Compares a followed store with etcd, a page at a time.
import { EMPTY, compareBytes, equalBytes, quote } from '@distrokv/base';
import type { FollowedStore } from '@distrokv/mvcc';
import type { mvccpb } from '@distrokv/proto';
import { type EtcdSource, differs } from './etcd-source.ts';

/** The lowest key. As the end of a range, it means that there is no end. */
export const FIRST_KEY: Uint8Array = Uint8Array.of(0);
const PAGE_PAIRS = 5000;
const PAGE_BYTES = 4 << 20;

/**
 * Compares the page that starts at `key`, at the store's revision. Returns the key at which to continue, or undefined
 * after the last page. Throws `MigrationError` with code `differs`.
 */
export async function comparePage(store: FollowedStore, source: EtcdSource, key: Uint8Array): Promise<Uint8Array | undefined> {
  const { revision } = store.state;
  // etcd counts all keys of a range whatever its limit, so the range must end with the page.
  const { pairs, end } = readPage(store, key);
  const expected = await source.range({ key, rangeEnd: end ?? FIRST_KEY, revision, limit: pairs.length + 1 });
  if (expected === undefined) return key;
  for (let i = 0; i < Math.max(pairs.length, expected.length); i++) {
    const difference = describeDifference(pairs[i], expected[i]);
    if (difference !== undefined) throw differs(`at revision ${revision}, ${difference}`);
  }
  return end;
}

function readPage(store: FollowedStore, from: Uint8Array): { pairs: mvccpb.KeyValue[]; end?: Uint8Array } {
  const pairs: mvccpb.KeyValue[] = [];
  let bytes = 0;
  for (const pair of store.pairsFrom(from)) {
    if (pairs.length === PAGE_PAIRS || bytes >= PAGE_BYTES) return { pairs, end: pair.key };
    pairs.push(pair);
    bytes += pair.key.length + pair.value.length;
  }
  return { pairs };
}

function describeDifference(copy: mvccpb.KeyValue | undefined, original: mvccpb.KeyValue | undefined): string | undefined {
  if (original && (!copy || compareBytes(original.key, copy.key) < 0)) return `key ${quote(original.key)} is missing from the copy`;
  if (!copy) return undefined;
  if (!original || !equalBytes(original.key, copy.key)) return `key ${quote(copy.key)} is missing from etcd`;
  const field = (['createRevision', 'modRevision', 'version', 'lease'] as const).find((name) => copy[name] !== original[name]);
  if (field) return `key ${quote(copy.key)} has ${field} ${copy[field]} instead of ${original[field]}`;
  return equalBytes(copy.value, original.value) ? undefined : `key ${quote(copy.key)} has another value`;
}

export async function isCompacted(source: EtcdSource, revision: number): Promise<boolean> {
  return (await source.range({ key: FIRST_KEY, rangeEnd: EMPTY, revision, limit: 1 })) === undefined;
}

/** Compacts the store as far as etcd is compacted. etcd does not report that revision, so it is found by bisection. */
export async function copyCompaction(store: FollowedStore, source: EtcdSource): Promise<void> {
  let [low, high]: [number, number] = [Math.max(1, store.state.compactRevision), store.state.revision];
  // The first probe settles the usual case, in which nothing has changed.
  for (let revision = low; low < high; revision = Math.floor((low + high) / 2)) {
    if (await isCompacted(source, revision)) low = revision + 1;
    else high = revision;
  }
  await store.compact(low);
}
