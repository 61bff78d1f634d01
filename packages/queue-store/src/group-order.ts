// What a tool that copies keys must know to keep the order of job groups.
//
// The jobs of a group run in the order of their create revisions, and then in that of their keys. A copy has other revisions,
// so it must create the jobs in the order of the source, and may give two of them one revision only if their keys ascend.
import { ByteSearch, compareBytes, fromUtf8, utf8 } from '@distrokv/base';
import { type GroupPlace, QueueKeys, REQUEUED_TURN } from './queue-keys.ts';

const JOBS_FOLDER = '/todo/';
const jobsFolder = new ByteSearch(utf8(JOBS_FOLDER));

export interface GroupedJob {
  readonly queue: string;
  readonly id: string;
  readonly group: GroupPlace;
}

/** Returns undefined unless this is the `todo/` key of a job of a group, in any queue. */
export function readGroupedJob(key: Uint8Array): GroupedJob | undefined {
  // A copy asks this of every key, and most need not be decoded.
  if (!jobsFolder.occursIn(key)) return undefined;
  const text = fromUtf8(key);
  for (let at = text.indexOf(JOBS_FOLDER); at >= 0; at = text.indexOf(JOBS_FOLDER, at + 1)) {
    const queue = text.slice(0, at);
    const job = new QueueKeys(queue).readTodo(key);
    if (job?.group !== undefined) return { queue, id: job.id, group: job.group };
  }
  return undefined;
}

/**
 * Identifies the queue and the group of a job whose place depends on its create revision. Returns undefined for any other key,
 * including that of a requeued job, which is always first.
 */
export function groupOfKey(key: Uint8Array): string | undefined {
  const job = readGroupedJob(key);
  return job === undefined || job.group.turn === REQUEUED_TURN ? undefined : JSON.stringify([job.queue, job.group.name]);
}

/** The grouped jobs among the keys that one transaction is going to create. */
export class BatchedGroups {
  /** The highest key of each group. */
  readonly #lastKeys = new Map<string, Uint8Array>();

  /** Whether the key would run before a job of its group that the transaction already has. */
  wouldOvertake(key: Uint8Array): boolean {
    const last = this.#lastKeys.size === 0 ? undefined : this.#lastKeys.get(groupOfKey(key) ?? '');
    return last !== undefined && compareBytes(key, last) < 0;
  }

  add(key: Uint8Array): void {
    const group = groupOfKey(key);
    if (group !== undefined && !this.wouldOvertake(key)) this.#lastKeys.set(group, key);
  }

  clear(): void {
    this.#lastKeys.clear();
  }
}
