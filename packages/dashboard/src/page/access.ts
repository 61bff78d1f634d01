// Decides what the dashboard offers to the signed-in user. This is only a convenience: the server checks every call.
// Keys are in base64 here, and are compared as binary strings.
import type { Account, StatusHistory } from '@distrokv/pictures';

/** The signed-in user. `readOnly` is the reason why the whole dashboard is read-only, or undefined if it may make changes. */
export type Viewer = Pick<StatusHistory, 'account' | 'readOnly'>;
/** The keys from `from` up to, but not including, `to`. */
type Range = readonly [from: string, to: string];

/** Sorts after every binary string. */
const END = '\u0100';
/** The part of a key after its last slash. Removing it leaves the key's folder. */
const LAST_SEGMENT = /[^/]*$/;

/** Whether authentication is enabled and the user lacks the root role. */
export function isTenant({ account }: Viewer): boolean {
  return account?.isRoot === false;
}

export function canWriteKey(viewer: Viewer, key: string): boolean {
  return covers(writable(viewer), [atob(key), `${atob(key)}\0`]);
}

/** Whether the user may write every key with the prefix. */
export function canWriteAll(viewer: Viewer, prefix: string): boolean {
  return covers(writable(viewer), prefixRange(atob(prefix)));
}

/** Whether the user may write at least one key with the prefix. */
export function canWriteSome(viewer: Viewer, prefix: string): boolean {
  const [start, end] = prefixRange(atob(prefix));
  return writable(viewer).some(([from, to]) => from < end && start < to);
}

/** Returns the deepest folder that contains all keys that the user may read. */
export function homeFolder(viewer: Viewer): string {
  const ranges = rangesOf(viewer.account, 'canRead');
  // The search starts at the folder of the first readable key, and climbs toward the top level.
  let folder = ranges[0]?.[0].replace(LAST_SEGMENT, '') ?? '';
  const containsAll = (range: Range): boolean => ranges.every((each) => covers([range], each));
  while (folder !== '' && !containsAll(prefixRange(folder))) folder = folder.slice(0, -1).replace(LAST_SEGMENT, '');
  return btoa(folder);
}

/** Returns the prefixes that the user may read in full, which a watch requires. */
export function readablePrefixes({ account }: Viewer): string[] {
  const prefixes = rangesOf(account, 'canRead').filter((range) => covers([range], prefixRange(range[0])));
  return [...new Set(prefixes.map(([from]) => btoa(from)))];
}

function writable({ account, readOnly }: Viewer): Range[] {
  return readOnly === undefined ? rangesOf(account, 'canWrite') : [];
}

/** Returns the ranges in the order of their first keys. */
function rangesOf(account: Account | undefined, access: 'canRead' | 'canWrite'): Range[] {
  if (account?.isRoot !== false) return [['', END]];
  const ranges = account.grants
    .filter((grant) => grant[access])
    .map(({ key, rangeEnd }): Range => {
      const [from, to] = [atob(key), atob(rangeEnd)];
      // As in etcd's API, no end means one key, and a zero byte means the smallest key or no upper bound.
      return to === '' ? [from, `${from}\0`] : [from === '\0' ? '' : from, to === '\0' ? END : to];
    });
  return ranges.sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
}

/**
 * Returns the range of all keys with a prefix. As in etcd, the end is the prefix with its last byte incremented. Trailing 0xff bytes
 * cannot be incremented, so they are dropped first.
 */
function prefixRange(prefix: string): Range {
  const stem = prefix.replace(/\xff+$/, '');
  return [prefix, stem === '' ? END : stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1)];
}

/** Whether `ranges`, which must be sorted by their first keys, together contain every key from `start` to `end`. */
function covers(ranges: readonly Range[], [start, end]: Range): boolean {
  // All keys from `start` up to `reached` are covered. A range extends that stretch only if it leaves no gap.
  return ranges.reduce((reached, [from, to]) => (from <= reached && to > reached ? to : reached), start) >= end;
}
