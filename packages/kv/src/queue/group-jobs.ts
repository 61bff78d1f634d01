// The unfinished jobs of one group, in the order in which they must run.
//
// The order is that of the create revisions of their keys, and then that of the keys. A job that has been requeued has a
// newer key than its successors, and so has the rank 0 instead. Every worker derives the same order, whether it has read the
// keys or has watched them appear.
import { type Linked, LinkedList } from './linked-list.ts';

/** A worker has one for each unfinished grouped job, so it is small. */
export interface Member extends Linked<Member> {
  /** The job's key after `todo/`. A string takes less memory than bytes. */
  readonly suffix: string;
  readonly rank: number;
  readonly modRevision: number;
}

export function compareMembers(a: Member, b: Member): number {
  return a.rank - b.rank || (a.suffix < b.suffix ? -1 : Number(a.suffix > b.suffix));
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
