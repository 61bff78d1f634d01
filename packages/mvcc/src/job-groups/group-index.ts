// An in-memory index of one folder of a job queue, which finds the keys that belong to a group of jobs, at the current revision and at
// recent ones. The folder is either a *lane* of unfinished jobs, whose keys name their group, or holds the *reasons* why jobs have
// died, whose values name it (folders.ts).
//
// Invariant: if a key was in a group at revision r, and r is at least `#oldestRevision`, then the group has that key, or
// `#removals` has it with a revision after r. The index may propose more keys than that, because each is then read at r.
import { type FolderKind, groupOfJob } from './folders.ts';
import { SortedStrings, type StringRange } from './sorted-strings.ts';

/** A client reads its pages at the revision of its first request, so the index remembers at least this many removals. */
const MIN_REMOVALS = 4096;
/** Estimates of what an entry takes of the heap, beside its characters. */
const KEY_BYTES: Readonly<Record<FolderKind, number>> = { lane: 32, reasons: 128 };
const GROUP_BYTES = 256;
const REMOVAL_BYTES = 128;

/** A key that has left a group at `revision`, or earlier. */
interface Removal {
  readonly revision: number;
  readonly group: string;
  readonly suffix: string;
}

export interface GroupQuery extends StringRange {
  readonly group: string;
  readonly at: number;
  readonly isDescending: boolean;
}

/** A key is given by its suffix, which is the part after the folder. */
export class GroupIndex {
  readonly #kind: FolderKind;
  readonly #groups = new Map<string, SortedStrings>();
  /** The group of each key in a folder of reasons. Only its value names the group, and that is gone when the key is deleted or replaced. */
  readonly #groupOfReason = new Map<string, string>();
  /** In the order of their revisions. */
  readonly #removals: Removal[] = [];
  #oldestRevision: number;
  #keyCount = 0;
  #bytes = 0;

  /** The caller first sets the keys that the folder has at `revision`, and then applies the later changes in order. */
  constructor(kind: FolderKind, revision: number) {
    this.#kind = kind;
    this.#oldestRevision = revision;
  }

  get keyCount(): number {
    return this.#keyCount;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Records that the key is in `group` from `revision` on. Without a group, the key is deleted or belongs to none. */
  set(suffix: string, group: string | undefined, revision: number): void {
    // A key of a lane leaves its group only when it is deleted, whereas a new value can move a reason to another group.
    if (this.#kind === 'reasons' || group === undefined) {
      const previous = this.#kind === 'reasons' ? this.#groupOfReason.get(suffix) : groupOfJob(suffix);
      if (previous !== undefined && previous !== group) this.#remove({ revision, group: previous, suffix });
    }
    if (group !== undefined) this.#add(suffix, group);
  }

  /** Returns the first `count` keys that may match, or undefined if the query's revision is too old. */
  candidates(query: GroupQuery, count: number): string[] | undefined {
    const { group, at, from, to, isDescending } = query;
    if (at < this.#oldestRevision) return undefined;
    const present = this.#groups.get(group)?.within(query, isDescending).take(count).toArray() ?? [];
    const removed = this.#removals
      .slice(this.#removals.findLastIndex(({ revision }) => revision <= at) + 1)
      .filter((each) => each.group === group && each.suffix >= from && (to === undefined || each.suffix < to))
      .map(({ suffix }) => suffix);
    if (removed.length === 0) return present;
    const all = [...new Set([...present, ...removed])].sort();
    return (isDescending ? all.reverse() : all).slice(0, count);
  }

  #add(suffix: string, group: string): void {
    const keys = this.#groups.get(group);
    if (keys === undefined) {
      this.#groups.set(group, new SortedStrings(suffix));
      this.#bytes += GROUP_BYTES + group.length;
    } else if (!keys.add(suffix)) return;
    if (this.#kind === 'reasons') this.#groupOfReason.set(suffix, group);
    this.#keyCount++;
    this.#bytes += KEY_BYTES[this.#kind] + suffix.length;
  }

  #remove(removal: Removal): void {
    const { group, suffix } = removal;
    const keys = this.#groups.get(group);
    if (keys?.delete(suffix) !== true) return;
    if (keys.isEmpty) {
      this.#groups.delete(group);
      this.#bytes -= GROUP_BYTES + group.length;
    }
    this.#groupOfReason.delete(suffix);
    this.#keyCount--;
    this.#bytes += REMOVAL_BYTES - KEY_BYTES[this.#kind];

    // When the list of removals has doubled, its older half is forgotten. The index then no longer answers for those revisions.
    if (this.#removals.push(removal) < 2 * MIN_REMOVALS) return;
    for (const forgotten of this.#removals.splice(0, MIN_REMOVALS)) {
      this.#oldestRevision = Math.max(this.#oldestRevision, forgotten.revision);
      this.#bytes -= REMOVAL_BYTES + forgotten.suffix.length;
    }
  }
}
