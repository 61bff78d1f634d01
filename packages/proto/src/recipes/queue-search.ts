// Finds the queues of a store, and the jobs of a queue that contain a text.
//
// A queue is not registered anywhere, so the search reads every key, without its value. A name is a queue if a key under it has
// a form that only a queue writes. A queue that is empty has no keys, and so cannot be told from a name that was never used.
import { ByteSearch, EMPTY, equalBytes, fromUtf8, prefixEnd, successor, utf8 } from '@distrokv/base';
import { isGeneratedId } from './queue-jobs.ts';
import { type KeyRange, QueueKeys } from './queue-keys.ts';
import { type QueuePair, type QueueReader, rangePages } from './queue-reading.ts';
import { parseRecord, readFailure } from './queue-records.ts';

const PAGE_KEYS = 10_000;
/** A job's value can be as large as a request. */
const VALUE_PAGES = { firstKeys: 10, mostKeys: 200, keysOnly: false } as const;
/** It is the smallest key, and as the end of a range it means that there is none. */
const ZERO = Uint8Array.of(0);
const SCHEDULE_HEADER = /^(\{"steps":)?\{"cron":.*,"nextMs":\d+\}\}?\n/;
const TELLING_FOLDERS = ['todo', 'dead', 'reason', 'schedule', 'result'] as const;
/** It matches the slash after what may be a queue's name. */
const AFTER_NAME = new RegExp(`/(?=(${TELLING_FOLDERS.join('|')})/|(paused|window)$)`, 'g');

/** For the keys whose names prove nothing, whether a queue has written the pair. */
const HAS_FORM: Readonly<Record<string, (pair: QueuePair) => boolean>> = {
  reason: (pair) => readFailure(pair) !== undefined,
  schedule: ({ value }) => SCHEDULE_HEADER.test(fromUtf8(value)),
  result: ({ lease }) => lease !== 0n,
  paused: ({ value }) => value.length === 0,
  window: ({ value }) => parseRecord(value, { startMs: 0, used: 0 }) !== undefined,
};

export interface QueueSearchPage {
  /** The queues that no earlier page had. */
  readonly names: readonly string[];
  readonly keyCount: number;
}

/** Yields the queues whose keys begin with `prefix`, once for each page of keys. */
export function findQueues(read: QueueReader, prefix: Uint8Array): AsyncGenerator<QueueSearchPage, void, undefined> {
  return scan(read, { key: prefix.length === 0 ? ZERO : prefix, rangeEnd: prefixEnd(prefix) ?? ZERO }, PAGE_KEYS);
}

/** Whether `findQueues` would find this name. */
export async function isQueue(read: QueueReader, name: string): Promise<boolean> {
  const keys = new QueueKeys(name);
  const singles = [keys.paused, keys.window].map((key) => ({ key, rangeEnd: successor(key) }));
  for (const range of [...TELLING_FOLDERS.map((folder) => keys.range(folder)), ...singles])
    for await (const { names } of scan(read, range, 1)) if (names.includes(name)) return true;
  return false;
}

async function* scan(read: QueueReader, whole: KeyRange, firstKeys: number): AsyncGenerator<QueueSearchPage, void, undefined> {
  const found = new Set<string>();
  /** One value is read in each folder, so that a large folder named `result/` costs one request. */
  const sampled = new Set<string>();
  const isOfQueue = async (key: Uint8Array, text: string, name: string, kind: string): Promise<boolean> => {
    if (kind === 'todo') return new QueueKeys(name).readTodo(key) !== undefined;
    // Release 0.1.0 records no reason for a dead job, and runs only jobs with generated IDs.
    if (kind === 'dead') return isGeneratedId(text.slice(`${name}/dead/`.length));
    const sample = `${kind} ${text.slice(0, text.lastIndexOf('/'))}`;
    if (sampled.has(sample)) return false;
    const [pair] = (await read({ key, rangeEnd: EMPTY })).kvs;
    if (pair !== undefined) sampled.add(sample);
    return pair !== undefined && HAS_FORM[kind]?.(pair) === true;
  };
  for await (const page of rangePages(read, whole, { firstKeys, mostKeys: PAGE_KEYS })) {
    const names: string[] = [];
    for (const { key } of page) {
      const text = fromUtf8(key);
      if (text.search(AFTER_NAME) < 0) continue;
      // A queue's name can contain the name of a folder, as in `app/schedule`, so the longest name comes first.
      for (const { index, 1: folder, 2: single = '' } of [...text.matchAll(AFTER_NAME)].reverse()) {
        const name = text.slice(0, index);
        if (found.has(name)) break;
        if (!equalBytes(utf8(text), key) || !(await isOfQueue(key, text, name, folder ?? single))) continue;
        found.add(name);
        names.push(name);
        break;
      }
    }
    yield { names, keyCount: page.length };
  }
}

/** Yields the IDs of the unfinished and dead jobs whose values contain `text` in any case, once for each page of jobs. */
export async function* findJobIds(
  keys: QueueKeys,
  read: QueueReader,
  text: string,
): AsyncGenerator<{ readonly ids: readonly string[]; readonly jobCount: number }, void, undefined> {
  const search = new ByteSearch(utf8(text), true);
  for (const folder of [...keys.deadFolders, 'todo'] as const)
    for await (const page of rangePages(read, keys.range(folder), VALUE_PAGES)) {
      const matches = page.filter(({ value }) => search.occursIn(value));
      const ids = matches.flatMap(({ key }) => (folder === 'todo' ? keys.readTodo(key)?.id : keys.idIn(folder, key)) ?? []);
      yield { ids, jobCount: page.length };
    }
}
