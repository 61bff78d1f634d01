// Finds the queues in the store. A queue is not registered anywhere, so this looks for folders that have a queue's
// subfolders. The search is bounded: it visits the likeliest folders first, and gives up after a fixed number.
import { fromUtf8, utf8 } from '@distrokv/base';
import { isGeneratedId } from './queue-jobs.ts';
import { QUEUE_FOLDERS, QueueKeys } from './queue-keys.ts';
import { readFailure } from './queue-records.ts';

const SCHEDULE_HEADER = /^(\{"steps":)?\{"cron":.*,"nextMs":\d+\}\}?\n/;
const MAX_VISITED_FOLDERS = 300;
const CONCURRENCY = 3;
const QUEUE_ENTRIES = new Set([...QUEUE_FOLDERS.map((folder) => `${folder}/`), 'paused', 'window']);
const LIKELY_NAME = /queue|job|task|work/i;

/** Its keys are binary strings, with one character per byte. */
export interface FolderSource {
  /** Lists the first page of a folder. The names do not include the folder, and those of subfolders end with a slash. */
  list(folder: string): Promise<{ readonly names: readonly string[]; readonly isComplete: boolean }>;
  firstKey(prefix: string): Promise<string | undefined>;
  value(key: string): Promise<Uint8Array | undefined>;
}

interface Candidate {
  readonly folder: string;
  /** Grows with the depth and the number of siblings, because a folder with many subfolders usually holds data. */
  readonly cost: number;
}

/**
 * Calls `onFound` with the name of each queue in the folder `root`, as a binary string. Resolves to whether it visited every
 * folder.
 */
export async function findQueues(
  source: FolderSource,
  root: string,
  onFound: (name: string) => void,
  signal?: { readonly aborted: boolean },
): Promise<boolean> {
  const pending: Candidate[] = [{ folder: root, cost: 1 }];
  let isComplete = true;
  const visit = async ({ folder, cost }: Candidate): Promise<void> => {
    const page = await source.list(folder);
    const subfolders = page.names.filter((name) => name.endsWith('/'));
    const isQueue = folder !== '' && (await looksLikeQueue(source, folder, page.names));
    if (isQueue) onFound(folder.slice(0, -1));
    isComplete &&= page.isComplete;
    for (const name of subfolders.filter((each) => !isQueue || !QUEUE_ENTRIES.has(each)))
      pending.push({ folder: folder + name, cost: LIKELY_NAME.test(folder + name) ? cost : cost * (subfolders.length + 1) });
  };
  for (let visited = 0; pending.length > 0 && visited < MAX_VISITED_FOLDERS && signal?.aborted !== true; visited += CONCURRENCY) {
    pending.sort((a, b) => a.cost - b.cost);
    await Promise.all(pending.splice(0, CONCURRENCY).map(visit));
  }
  return isComplete && pending.length === 0;
}

async function looksLikeQueue(source: FolderSource, folder: string, entries: readonly string[]): Promise<boolean> {
  const firstKeyIn = async (entry: string): Promise<string | undefined> =>
    entries.includes(entry) ? source.firstKey(folder + entry) : undefined;
  const firstValueIn = async (entry: string): Promise<Uint8Array | undefined> => {
    const key = await firstKeyIn(entry);
    return key === undefined ? undefined : source.value(key);
  };
  if (entries.includes('todo/')) {
    const first = await firstKeyIn('todo/');
    if (first === undefined || new QueueKeys(folder.slice(0, -1)).readTodo(utf8(first)) !== undefined) return true;
  }
  const reason = await firstValueIn('reason/');
  if (reason !== undefined && readFailure({ value: reason }) !== undefined) return true;
  const schedule = await firstValueIn('schedule/');
  if (schedule !== undefined && SCHEDULE_HEADER.test(fromUtf8(schedule))) return true;
  // The remaining keys have no form of their own, so they count only in a folder that has nothing else.
  if (entries.includes('todo/') || !entries.every((entry) => QUEUE_ENTRIES.has(entry))) return false;
  if (entries.includes('result/') || entries.includes('paused')) return true;
  // Release 0.1.0 records no reason, and runs only jobs with generated IDs.
  return isGeneratedId((await firstKeyIn('dead/'))?.slice(`${folder}dead/`.length) ?? '');
}
