// Finds the queues of a store, and the jobs of a queue that contain a text.
//
// A queue is not registered anywhere, so the search reads every key. A name is a queue if a key under it has a form that only a queue
// writes. A key that looks like one of a queue is a *clue*. Some clues are proved by the key alone (`hasTellingName`), and for the
// others the search reads a value (`HAS_FORM`).
//
// A queue that is empty has no keys, and so cannot be told from a name that was never used. An empty key `NAME/paused` may be an
// application's, so `findQueues` lists its name, but `isQueue` does not accept it.
import { ByteSearch, equalBytes, fromUtf8, prefixEnd, successor, utf8 } from '@distrokv/base';
import { type QueueSource, firstKeyOf, isGeneratedId } from './queue-jobs.ts';
import { type KeyRange, QueueKeys } from './queue-keys.ts';
import { type QueuePair, type QueueReader, rangePages } from './queue-reading.ts';
import { parseRecord, readFailure } from './queue-records.ts';

const PAGE_KEYS = 10_000;
/** A transaction has at most 128 operations by default. */
const BATCH_KEYS = 64;
/** A job's value can be as large as a request. */
const VALUE_PAGES = { firstKeys: 10, mostKeys: 200, keysOnly: false } as const;
/** A zero byte is the smallest key. As the end of a range, it means that there is no upper bound. */
const ZERO = Uint8Array.of(0);
/** The line of JSON with which the value of a schedule begins. A schedule with steps wraps it in another object. */
const SCHEDULE_HEADER = /^(\{"steps":)?\{"cron":.*,"nextMs":\d+\}\}?\n/;
/** The generated ID of a job of a group. */
const GROUPED_ID = /^[0-9a-f]{32}$/;
/** The folders whose keys can show that a name is a queue. */
const TELLING_FOLDERS = ['todo', 'dead', 'reason', 'schedule', 'result'] as const;
/** Matches the slash after what may be a queue's name, and captures the folder or the single key that follows. */
const AFTER_NAME = new RegExp(`/(?=(${TELLING_FOLDERS.join('|')})/|(paused|window)$)`, 'g');

/** For the keys whose names prove nothing, whether a queue has written the pair. */
const HAS_FORM: Readonly<Record<string, (pair: QueuePair) => boolean>> = {
  reason: (pair) => readFailure(pair) !== undefined,
  schedule: ({ value }) => SCHEDULE_HEADER.test(fromUtf8(value)),
  paused: ({ value }) => value.length === 0,
  window: ({ value }) => parseRecord(value, { startMs: 0, used: 0, lease: '' }) !== undefined,
};

export type QueueSearchSource = Pick<QueueSource<QueuePair>, 'read' | 'getAll'>;

/** A key that makes `name` a queue if it has the form of its kind. */
interface Clue {
  readonly key: Uint8Array;
  readonly text: string;
  readonly name: string;
  readonly kind: string;
}

export interface QueueSearchPage {
  /** The queues that no earlier page had. */
  readonly names: readonly string[];
  readonly keyCount: number;
}

/** Yields the queues whose keys begin with `prefix`, once for each page of keys. */
export function findQueues(source: QueueSearchSource, prefix: Uint8Array): AsyncGenerator<QueueSearchPage, void, undefined> {
  return scan(source, { key: prefix.length === 0 ? ZERO : prefix, rangeEnd: prefixEnd(prefix) ?? ZERO }, PAGE_KEYS);
}

/** Whether `findQueues` would find this name by another key than `paused`. */
export async function isQueue(source: QueueSearchSource, name: string): Promise<boolean> {
  const keys = new QueueKeys(name);
  for (const range of [...TELLING_FOLDERS.map((folder) => keys.range(folder)), { key: keys.window, rangeEnd: successor(keys.window) }])
    for await (const { names } of scan(source, range, 1)) if (names.includes(name)) return true;
  return false;
}

async function* scan(source: QueueSearchSource, whole: KeyRange, firstKeys: number): AsyncGenerator<QueueSearchPage, void, undefined> {
  const found = new Set<string>();
  for await (const page of rangePages(source.read, whole, { firstKeys, mostKeys: PAGE_KEYS })) {
    const cluesOfKeys = page.map(({ key }) => cluesIn(key));
    const unsure = cluesOfKeys.flat().filter(({ name, kind }) => kind in HAS_FORM && !found.has(name));
    const confirmed = await confirmByValue(source, unsure);
    const names: string[] = [];
    for (const clues of cluesOfKeys) {
      const name = clues.find((clue) => found.has(clue.name) || confirmed.has(clue) || hasTellingName(clue))?.name;
      if (name === undefined || found.has(name)) continue;
      found.add(name);
      names.push(name);
    }
    yield { names, keyCount: page.length };
  }
}

/**
 * Returns each way to read a key as one of a queue, and none if it is not valid UTF-8. A queue's name can contain the name of a folder,
 * as in `app/schedule`, so the longest name comes first.
 */
function cluesIn(key: Uint8Array): Clue[] {
  const text = fromUtf8(key);
  if (text.search(AFTER_NAME) < 0 || !equalBytes(utf8(text), key)) return [];
  return [...text.matchAll(AFTER_NAME)]
    .reverse()
    .map(({ index, 1: folder, 2: single = '' }) => ({ key, text, name: text.slice(0, index), kind: folder ?? single }));
}

/** Returns whether the key alone proves that the name is a queue. */
function hasTellingName({ key, text, name, kind }: Clue): boolean {
  const id = text.slice(`${name}/${kind}/`.length);
  if (kind === 'todo') return new QueueKeys(name).readTodo(key) !== undefined;
  // A result's value is the handler's, and release 0.1.0 writes none.
  if (kind === 'result') return GROUPED_ID.test(id) || firstKeyOf(new QueueKeys(name), id) !== undefined;
  // Release 0.1.0 records no reason for a dead job, and runs only jobs with generated IDs.
  return kind === 'dead' && isGeneratedId(id);
}

/**
 * Returns the clues whose values have the form that a queue writes. It reads one value in each folder, or the next one if that key has
 * been deleted meanwhile.
 */
async function confirmByValue(source: QueueSearchSource, clues: readonly Clue[]): Promise<Set<Clue>> {
  const folders = new Map<string, Clue[]>();
  for (const clue of clues) {
    const folder = `${clue.kind} ${clue.text.slice(0, clue.text.lastIndexOf('/'))}`;
    const isAddedToKnownFolder = folders.get(folder)?.push(clue) !== undefined;
    if (!isAddedToKnownFolder) folders.set(folder, [clue]);
  }
  const pending = [...folders.values()];
  const confirmed = new Set<Clue>();
  while (pending.length > 0) {
    const batch = pending.splice(-BATCH_KEYS) as [Clue, ...Clue[]][];
    const keys = batch.map(([{ key }]) => key);
    const { pairs } = await source.getAll(keys, 0);
    for (const [i, [clue, ...others]] of batch.entries()) {
      const pair = pairs[i];
      if (pair === undefined && others.length > 0) pending.push(others);
      if (pair !== undefined && HAS_FORM[clue.kind]?.(pair) === true) confirmed.add(clue);
    }
  }
  return confirmed;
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
