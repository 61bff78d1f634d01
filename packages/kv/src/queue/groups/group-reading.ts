// Reads the keys of grouped jobs for a worker: those of all groups, or those of the few groups that are first in turn.
//
// The keys of a lane begin with a time, so any page may hold the first job of any group. A worker therefore knows a group only when
// it has read the whole lane, or when the member has found the group's keys for it in its index of groups.
import { isYieldForced } from '@distrokv/base';
import { type PageSizes, type QueueKeys, type QueuePair, type QueueReader, groupInLane, rangePages } from '@distrokv/queue-store';
import { type Member, memberOf } from './group-jobs.ts';
import type { ReadRange } from '../common/requests.ts';

const PAGE_JOBS = 10_000;
/** A backlog that fits in the first page is known after one request. */
const FIRST_PAGE_JOBS = 128;
/** One group would often not be enough, because the oldest ones tend to be in a backoff or to run on other workers. */
const EARLY_GROUPS = 4;
/** The keys of those groups are read again with the rest, so the search for them ends after this many. */
const MAX_EARLY_JOBS = 10_000;

/** All jobs of some groups, by name. The groups are in the order of their oldest keys, and their jobs are not sorted. */
export type FoundGroups = Map<string, Member[]>;

export class GroupReader {
  readonly #keys: QueueKeys;
  readonly #lanes: readonly string[];
  readonly #revision: number;

  /** It reads `lanes` at `revision`, and rejects if that is compacted. */
  constructor(keys: QueueKeys, lanes: readonly string[], revision: number) {
    this.#keys = keys;
    this.#lanes = lanes;
    this.#revision = revision;
  }

  async readAll(read: ReadRange): Promise<FoundGroups> {
    const groups: FoundGroups = new Map();
    for (const lane of this.#lanes) for await (const page of this.#pages(read, lane, { firstKeys: PAGE_JOBS })) this.#addTo(groups, page);
    return groups;
  }

  /** Reads the groups with the oldest keys, at a cost that does not depend on the others. It finds none if the server cannot do that. */
  async readFirst(read: ReadRange): Promise<{ readonly groups: FoundGroups; readonly isAll: boolean }> {
    const seen: FoundGroups = new Map();
    const limit = isYieldForced('step') ? 1 : FIRST_PAGE_JOBS;
    let isAll = true;
    for (const lane of this.#lanes) {
      const { kvs, more } = await read(this.#keys.laneRange(lane), { revision: this.#revision, keysOnly: true, skipCount: true, limit });
      this.#addTo(seen, kvs);
      isAll &&= !more;
    }
    if (isAll) return { groups: seen, isAll };

    const groups: FoundGroups = new Map();
    let jobsLeft = MAX_EARLY_JOBS;
    for (const name of seen.keys().take(EARLY_GROUPS)) {
      const members = await this.#search(read, name, jobsLeft);
      if (members === undefined) break;
      groups.set(name, members);
      jobsLeft -= members.length;
    }
    return { groups, isAll };
  }

  /** Returns undefined if the group has over `mostJobs`, or if the server sends the keys of other groups too. */
  async #search(read: ReadRange, name: string, mostJobs: number): Promise<Member[] | undefined> {
    const found: FoundGroups = new Map();
    for (const lane of this.#lanes)
      for await (const page of this.#pages(read, lane, { firstKeys: FIRST_PAGE_JOBS, ...groupInLane(this.#keys, lane, name) })) {
        this.#addTo(found, page);
        if (found.keys().some((other) => other !== name) || (found.get(name)?.length ?? 0) > mostJobs) return undefined;
      }
    return found.get(name);
  }

  #pages(read: ReadRange, lane: string, sizes: PageSizes): AsyncIterable<readonly QueuePair[]> {
    const atRevision: QueueReader = (range, options) => read(range, { ...options, revision: this.#revision, skipCount: true });
    return rangePages(atRevision, this.#keys.laneRange(lane), { ...sizes, mostKeys: PAGE_JOBS });
  }

  #addTo(groups: FoundGroups, pairs: readonly QueuePair[]): void {
    for (const pair of pairs) {
      const place = this.#keys.readTodo(pair.key)?.group;
      if (place !== undefined) groups.getOrInsert(place.name, []).push(memberOf(this.#keys, pair, place));
    }
  }
}
