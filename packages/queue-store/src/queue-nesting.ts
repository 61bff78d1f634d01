// Tells a queue's own keys from those of a queue whose name lies in one of its folders, as `mail/dead` does in `mail`.
//
// An ID may contain slashes, so `mail/dead/todo/…` could also be a dead job of `mail`. But a job's key there has a *companion* with the
// same ID in another folder: a dead job has the reason for its failure, and a running job in `busy/` has the record of its tries. A key
// that is named like one of a queue, and lacks that companion, is therefore a nested queue's.
import { successor } from '@distrokv/base';
import { type Folder, type KeyRange, QUEUE_FOLDERS, type QueueKeys } from './queue-keys.ts';
import { type QueuePair, type QueueReader, rangePages } from './queue-reading.ts';

/** Matches an ID that looks like a key of a queue: it has one of a queue's folders in its path, or ends with `paused` or `window`. */
const QUEUE_KEY = new RegExp(`(^|/)((${QUEUE_FOLDERS.join('|')})/|(paused|window)$)`);
const COMPANIONS = { busy: 'tries', dead: 'reason', reason: 'dead' } as const;

/** Whether the key `dead/<id>`, whose reason is `reason`, is not a dead job. */
export function isOfNestedQueue(id: string, reason: QueuePair | undefined): boolean {
  return reason === undefined && QUEUE_KEY.test(id);
}

/** Yields the IDs in a folder that lack their companions, and are named like the keys of a queue. `read` must be of one revision. */
export async function* nestedIds(
  keys: QueueKeys,
  read: QueueReader,
  folder: keyof typeof COMPANIONS,
  range: KeyRange = keys.range(folder),
): AsyncGenerator<string, void, undefined> {
  for await (const page of rangePages(read, range)) {
    const suspects = page.map(({ key }) => keys.idIn(folder, key) ?? '').filter((id) => QUEUE_KEY.test(id));
    const own = await idsInFolder(keys, read, COMPANIONS[folder], suspects);
    yield* suspects.filter((id) => !own.has(id));
  }
}

/** Returns those of `ids`, which are in the order of their keys, that have a key in the folder. */
export async function idsInFolder(keys: QueueKeys, read: QueueReader, folder: Folder, ids: readonly string[]): Promise<Set<string>> {
  const first = ids[0];
  const last = ids.at(-1);
  const wanted = new Set(ids);
  const found = new Set<string>();
  if (first === undefined || last === undefined) return found;
  for await (const page of rangePages(read, { key: keys.of(folder, first), rangeEnd: successor(keys.of(folder, last)) }))
    for (const id of page.map(({ key }) => keys.idIn(folder, key) ?? '')) if (wanted.has(id)) found.add(id);
  return found;
}
