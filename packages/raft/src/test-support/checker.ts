// The safety checker of the test cluster. It observes only the members' output and disks, not their internal state. It
// throws if one of the properties in Raft figure 3, or the linearizability of reads, is violated.
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import { decodeConfiguration } from '../configuration-codec.ts';
import type { Configuration } from '../configuration.ts';
import type { Entry, Message } from '../messages.ts';
import type { Ready, RaftStatus } from '../types.ts';
import { overwrite } from './disk.ts';
import type { DiskState } from './disk.ts';

/** The state that the checker tracks for one member. */
export interface ObservedMember {
  readonly appliesAhead: boolean;
  readonly id: MemberId;
  readonly disk: DiskState;
  /** The member's log as reconstructed from its Ready batches, including entries that are not durable. */
  view: Entry[];
  /** The last index returned in `Ready.committed` since the member started. */
  applyingIndex: number;
  commitSeen: number;
  /** Incremented on every start. */
  incarnation: number;
  /** The term in which the member was leader at its last Ready, or undefined if it was not. */
  leaderTerm: Term | undefined;
}

export class Violation extends Error {
  override readonly name = 'Violation';
}

function require(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Violation(what);
}

const sameEntry = (a: Entry | undefined, b: Entry): boolean =>
  a !== undefined && a.term === b.term && a.index === b.index && a.kind === b.kind && a.data === b.data;

/** Counts the quorum independently of the code under test. */
function holdsQuorum({ voters, outgoing }: Configuration, ids: ReadonlySet<MemberId>): boolean {
  const holdsMajority = (list: readonly MemberId[]): boolean => 2 * list.filter((id) => ids.has(id)).length > list.length;
  return holdsMajority(voters) && (outgoing.length === 0 || holdsMajority(outgoing));
}

export class Checker {
  readonly #members: readonly ObservedMember[];
  readonly #initial: Configuration;
  readonly #leaders: Map<Term, string> = new Map();
  readonly #votes: Map<string, MemberId> = new Map();
  readonly #entries: Map<string, { readonly entry: Entry; readonly termBefore: Term }> = new Map();
  /** The terms in which any member has sent a message. */
  readonly #publicTerms: Set<Term> = new Set();
  /** Every entry that any member has ever committed. `committed[i]` holds index i + 1. */
  readonly committed: Entry[] = [];
  /** For each committed entry, the term of the member that reported it first. */
  readonly #commitTerms: Term[] = [];

  constructor(members: readonly ObservedMember[], initial: Configuration) {
    this.#members = members;
    this.#initial = initial;
  }

  /** Checks a Ready. `status` is the member's status when the Ready was taken. */
  ready(member: ObservedMember, ready: Ready, status: RaftStatus): void {
    this.#forgetLostTerm(member, status);
    this.#checkLog(member, ready, status);
    this.#checkCommit(member, status);
    this.#checkLeader(member, status);
    this.#checkApply(member, ready);
  }

  /** A sole member may lead a term again that a crash has erased, with other entries, if no message has revealed that term. */
  #forgetLostTerm({ disk, leaderTerm }: ObservedMember, { role, term }: RaftStatus): void {
    if (role !== 'leader' || leaderTerm === term || disk.hardState.term >= term || this.#publicTerms.has(term)) return;
    for (const [key, { entry }] of this.#entries) if (entry.term === term) this.#entries.delete(key);
  }

  /**
   * Checks Leader Append-Only, and Log Matching by induction: an index and a term identify one entry, which always has
   * the same predecessor.
   */
  #checkLog(member: ObservedMember, { entries }: Ready, status: RaftStatus): void {
    const first = entries[0];
    if (first !== undefined) {
      require(first.index <= member.view.length + 1, `member ${member.id} leaves a gap in its log before entry ${first.index}`);
      const appendOnly = member.leaderTerm === undefined || member.leaderTerm !== status.term || first.index === member.view.length + 1;
      require(appendOnly, `leader append-only: member ${member.id} replaces entry ${first.index} in its own term`);
    }
    overwrite(member.view, entries);
    for (const entry of entries) {
      const termBefore = (member.view[entry.index - 2]?.term ?? 0) as Term;
      const known = this.#entries.get(`${entry.index}/${entry.term}`);
      if (known === undefined) this.#entries.set(`${entry.index}/${entry.term}`, { entry, termBefore });
      else
        require(sameEntry(known.entry, entry) &&
          known.termBefore ===
            termBefore, `log matching: entry ${entry.index} of term ${entry.term} differs between two logs, or follows different entries`);
    }
  }

  /** Checks that committed entries are durable on a quorum and identical on all members. */
  #checkCommit(member: ObservedMember, { commit, term }: RaftStatus): void {
    require(commit <= member.view.length, `member ${member.id} commits entry ${commit}, which is beyond its log`);
    for (let i = member.commitSeen; i < commit; i++) {
      const entry = member.view[i] as Entry;
      if (i === this.committed.length) {
        const replicas = new Set(this.#members.filter((other) => sameEntry(other.disk.log[i], entry)).map(({ id }) => id));
        const hasQuorum = this.#configurationsFrom(member.view, i + 1).some((configuration) => holdsQuorum(configuration, replicas));
        require(hasQuorum, `entry ${i + 1} is committed, but durable on members ${[...replicas].join()} only`);
        this.committed.push(entry);
        this.#commitTerms.push(term);
      }
      require(sameEntry(this.committed[i], entry), `state machine safety: member ${member.id} commits a different entry at index ${i + 1}`);
    }
    member.commitSeen = commit;
  }

  /**
   * Returns the configuration in effect at `index` and all later ones in the log. A quorum of any of them may have
   * committed the entry.
   */
  #configurationsFrom(log: readonly Entry[], index: number): Configuration[] {
    let found = [this.#initial];
    for (const entry of log) {
      const configuration = entry.kind === 'config' ? decodeConfiguration(entry.data) : undefined;
      if (configuration !== undefined) found = entry.index <= index ? [configuration] : [...found, configuration];
    }
    return found;
  }

  /**
   * Checks Election Safety (at most one leader per term) and Leader Completeness (a new leader has every entry that
   * was committed up to its term). Delayed votes can elect a leader after a later term has committed more.
   */
  #checkLeader(member: ObservedMember, { role, term, configuration }: RaftStatus): void {
    const previousLeaderTerm = member.leaderTerm;
    member.leaderTerm = role === 'leader' ? term : undefined;
    if (role !== 'leader' || previousLeaderTerm === term) return;
    const name = `member ${member.id} (start ${member.incarnation})`;
    // A sole member leads before its vote is durable, so it may lead that term again after a crash. No peer can tell.
    const isSoleAgain = configuration.addresses.size === 1 && this.#leaders.get(term)?.startsWith(`member ${member.id} `) === true;
    require(isSoleAgain ||
      (this.#leaders.get(term) ?? name) === name, `election safety: ${name} and ${this.#leaders.get(term)} lead term ${term}`);
    this.#leaders.set(term, name);
    for (const entry of this.committed.filter((_, i) => (this.#commitTerms[i] as Term) <= term)) {
      require(sameEntry(
        member.view[entry.index - 1],
        entry,
      ), `leader completeness: ${name} leads term ${term} without the committed entry ${entry.index}`);
    }
  }

  /**
   * Checks that entries are applied in order, once per incarnation, identically on all members, and never while the disk
   * holds a different entry.
   */
  #checkApply(member: ObservedMember, { committed }: Ready): void {
    for (const entry of committed) {
      require(entry.index ===
        member.applyingIndex +
          1, `member ${member.id} hands out entry ${entry.index} to be applied, but entry ${member.applyingIndex + 1} is next`);
      require(sameEntry(
        this.committed[entry.index - 1],
        entry,
      ), `state machine safety: member ${member.id} applies a different entry at index ${entry.index}`);
      const onDisk = member.disk.log[entry.index - 1] ?? (member.appliesAhead ? entry : undefined);
      require(sameEntry(onDisk, entry), `member ${member.id} applies entry ${entry.index}, which is not on its disk`);
      member.applyingIndex = entry.index;
    }
  }

  /**
   * Checks that a member votes at most once per term, across restarts. Requesting votes counts as voting for itself.
   */
  sent(message: Message): void {
    this.#publicTerms.add(message.term);
    if (message.kind !== 'request-vote' && !(message.kind === 'request-vote-response' && message.granted)) return;
    const voted = message.kind === 'request-vote' ? message.from : message.to;
    const before = this.#votes.get(`${message.from}/${message.term}`);
    require(before === undefined ||
      before === voted, `member ${message.from} votes for both ${before} and ${voted} in term ${message.term}`);
    this.#votes.set(`${message.from}/${message.term}`, voted);
  }

  /** Checks the read index of a read that was issued when the commit index was `committedAtRequest`. */
  read(reader: MemberId, committedAtRequest: number, readIndex: LogIndex): void {
    require(readIndex >=
      committedAtRequest, `stale read: member ${reader} got read index ${readIndex}, but ${committedAtRequest} was committed before the request`);
    require(readIndex <= this.committed.length, `member ${reader} got read index ${readIndex}, which is not committed`);
  }
}
