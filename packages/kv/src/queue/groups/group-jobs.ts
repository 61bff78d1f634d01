// The unfinished jobs of one group, in the order in which they must run.
//
// The order is that of the create revisions of their keys, and then that of the keys. A job that has been requeued has a
// newer key than its successors, but stays first. Every worker derives the same order, whether it has read the keys or has
// watched them appear.
import { fromUtf8 } from '@distrokv/base';
import { type GroupPlace, type QueueKeys, type QueuePair, REQUEUED_TURN } from '@distrokv/queue-store';
import { type Linked, LinkedList } from './linked-list.ts';

/** A worker has one for each unfinished grouped job, so it is small. */
export interface Member extends Linked<Member> {
  /** The job's key after `todo/`. A string takes less memory than bytes. */
  readonly suffix: string;
  /** Whether the job has been moved after an attempt. */
  readonly isRequeued: boolean;
  readonly createRevision: number;
  readonly modRevision: number;
}

export function memberOf(keys: QueueKeys, { key, createRevision, modRevision }: QueuePair, { turn }: GroupPlace): Member {
  const suffix = fromUtf8(key.subarray(keys.todoPrefixBytes));
  return { suffix, isRequeued: turn === REQUEUED_TURN, createRevision, modRevision, previous: undefined, next: undefined };
}

export function compareMembers(a: Member, b: Member): number {
  if (a.isRequeued !== b.isRequeued) return a.isRequeued ? -1 : 1;
  // A copy of a queue does not keep the order of the revisions of requeued jobs, of which an interrupted move leaves two.
  const byRevision = a.isRequeued ? 0 : a.createRevision - b.createRevision;
  return byRevision || (a.suffix < b.suffix ? -1 : Number(a.suffix > b.suffix));
}

export class GroupJobs {
  readonly #members = new LinkedList<Member>();
  /** A neighbor of the last job that was removed from the middle. A series of cancellations usually continues there. */
  #finger: Member | undefined;

  get first(): Member | undefined {
    return this.#members.first;
  }

  /** A job belongs at one of the two ends, unless one revision has created keys out of their order. */
  add(member: Member): void {
    const { first, last } = this.#members;
    let previous = first !== undefined && compareMembers(member, first) < 0 ? undefined : last;
    while (previous !== undefined && compareMembers(member, previous) < 0) ({ previous } = previous);
    this.#members.insertAfter(previous, member);
  }

  remove(suffix: string): void {
    const { first } = this.#members;
    const member = first?.suffix === suffix ? first : this.#search(suffix);
    if (member === undefined) return;
    if (member !== first || member === this.#finger) this.#finger = member.next ?? member.previous;
    this.#members.remove(member);
  }

  /** The event of a deletion has no create revision, and an index by key would cost memory for every job. */
  #search(suffix: string): Member | undefined {
    let earlier = this.#finger ?? this.#members.last;
    for (let later = earlier?.next; earlier ?? later; earlier = earlier?.previous, later = later?.next) {
      if (earlier?.suffix === suffix) return earlier;
      if (later?.suffix === suffix) return later;
    }
    return undefined;
  }
}
