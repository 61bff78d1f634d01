// Keeps `import` and `backup put` from reordering a job queue. The jobs of a group run in the order in which their keys were created.
//
// A copy creates the jobs that the destination lacks, which places them behind those that it already has. That is correct if the
// destination has only the first few of the copied jobs, as after an interrupted copy, and has them under the same keys. Otherwise the
// group has "moved on" there, for example because its first job has finished, and the copy is refused.
import { compareBytes, equalBytes, quote, utf8 } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import { QueueKeys, REQUEUED_TURN, readGroupedJob } from '@distrokv/queue-store';
import { CommandError } from '../errors.ts';
import { pairsWithPrefix } from '../mirror/mirror-pages.ts';

/** A job's position within its group in the copy. */
interface Place {
  readonly order: number;
  readonly key: Uint8Array;
}

interface LiveQueue {
  /** The keys of the destination's grouped jobs, by ID. They fit in memory, because each worker of the queue holds as much. */
  readonly jobs: Map<string, Uint8Array>;
  /** For each group that has jobs, the first copied job that the destination lacks, and the last one that it has. */
  readonly groups: Map<string, { firstAbsent?: Place; lastPresent?: Place }>;
}

export class LiveGroups {
  readonly #client: Client;
  readonly #queues = new Map<string, LiveQueue>();

  constructor(client: Client) {
    this.#client = client;
  }

  /**
   * Takes each key of the copy, in any sequence, before any is written. The jobs of a group run by ascending `order`, and then by
   * their keys. Throws CommandError if the copy would change that.
   */
  async check(key: Uint8Array, order: number): Promise<void> {
    const job = readGroupedJob(key);
    if (job === undefined) return;
    const { jobs, groups } = this.#queues.get(job.queue) ?? (await this.#read(job.queue));
    const liveKey = jobs.get(job.id);
    if (liveKey !== undefined && !equalBytes(liveKey, key)) throw movedOn(job.queue, job.group.name);
    const group = groups.get(job.group.name);
    // A requeued job is the first of its group whenever it is created.
    if (group === undefined || job.group.turn === REQUEUED_TURN) return;
    const place = { order, key: Uint8Array.from(key) };
    if (liveKey === undefined && (group.firstAbsent === undefined || isBefore(place, group.firstAbsent))) group.firstAbsent = place;
    if (liveKey !== undefined && (group.lastPresent === undefined || isBefore(group.lastPresent, place))) group.lastPresent = place;
    if (group.firstAbsent && group.lastPresent && isBefore(group.firstAbsent, group.lastPresent)) throw movedOn(job.queue, job.group.name);
  }

  /** Reads the keys of the grouped jobs that the destination has in this queue. */
  async #read(name: string): Promise<LiveQueue> {
    const keys = new QueueKeys(name, true);
    const queue: LiveQueue = { jobs: new Map(), groups: new Map() };
    for (const lane of keys.groupLanes) {
      const pairs = pairsWithPrefix(utf8(keys.lanePrefix(lane)), (key, page) => this.#client.get(key, { ...page, keysOnly: true }));
      for await (const { key } of pairs) {
        const job = keys.readTodo(key);
        if (job?.group === undefined) continue;
        queue.jobs.set(job.id, key);
        queue.groups.set(job.group.name, {});
      }
    }
    this.#queues.set(name, queue);
    return queue;
  }
}

function isBefore(a: Place, b: Place): boolean {
  return (a.order - b.order || compareBytes(a.key, b.key)) < 0;
}

function movedOn(queue: string, group: string): CommandError {
  return new CommandError(
    'failed',
    `the group ${quote(utf8(group))} of the queue ${quote(utf8(queue))} has moved on since this copy was made, so its jobs would run out of order: wait until that group is empty, or stop the workers and discard all jobs of the queue by deleting the prefix ${quote(utf8(`${queue}/`))}; nothing was written`,
  );
}
