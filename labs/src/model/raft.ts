// The model's Raft: elections, replication, persistence and snapshots, behind the interface of chapter 14.
//
// Several machines must apply the same commands in the same order, although any of them may crash and any message may
// be lost, late or repeated. Raft elects one leader for each term. The leader appends commands to its log and copies
// them to the others, and an entry is committed once a majority has saved it. Any two majorities share a member, and a
// member votes only for a candidate whose log is as up to date as its own, so every later leader has that entry too.
//
// The code follows figure 2 of the paper (https://raft.github.io/raft.pdf), and section numbers refer to it. It is
// written to be read: it saves its whole state after every change, and always before it tells anyone of that change.
import type { CreateMember, Host, Member } from '../design/interface.ts';

const TICK_MS = 10;
const HEARTBEAT_MS = 50;
const MIN_ELECTION_MS = 150;
const MAX_ELECTION_MS = 300;
const MAX_ENTRIES_PER_APPEND = 64;

interface Entry {
  /** The term of the leader that created the entry. Together with the index, it identifies the entry. */
  readonly term: number;
  /** Null for the no-op with which a leader begins its term. */
  readonly command: string | null;
}

/** The state of the state machine after the entry with this index and term. */
interface Snapshot {
  readonly index: number;
  readonly term: number;
  readonly data: string;
}

/** All that survives a crash. */
interface Saved {
  readonly term: number;
  readonly votedFor: number | null;
  readonly snapshot: Snapshot;
  readonly entries: Entry[];
}

type Body =
  | { readonly type: 'request-vote'; readonly lastIndex: number; readonly lastTerm: number }
  | { readonly type: 'vote' }
  | { readonly type: 'append'; readonly prevIndex: number; readonly prevTerm: number; readonly entries: Entry[]; readonly commit: number }
  | { readonly type: 'snapshot'; readonly snapshot: Snapshot }
  | { readonly type: 'accepted'; readonly matchIndex: number }
  | { readonly type: 'rejected'; readonly nextIndex: number };

/** Every message carries the term of its sender. */
type Message<Type = Body['type']> = Extract<Body, { type: Type }> & { readonly term: number };

/** What a leader knows about one follower. */
interface Progress {
  /** The next entry to send. It is a guess, which a rejection corrects. */
  nextIndex: number;
  /** The follower has confirmed that its log equals the leader's up to here. */
  matchIndex: number;
}

/** A snapshot, and the entries that follow it. Indexes start at 1, and do not change when entries are discarded. */
class Log {
  snapshot: Snapshot;
  entries: Entry[];

  constructor(snapshot: Snapshot, entries: Entry[]) {
    this.snapshot = snapshot;
    this.entries = entries;
  }

  get lastIndex(): number {
    return this.snapshot.index + this.entries.length;
  }

  get lastTerm(): number {
    return this.entries.at(-1)?.term ?? this.snapshot.term;
  }

  /** The entry must be in the log. */
  at(index: number): Entry {
    return this.entries[index - this.snapshot.index - 1] as Entry;
  }

  /** Returns undefined beyond the end of the log, and before the last entry of the snapshot. */
  termAt(index: number): number | undefined {
    return index === this.snapshot.index ? this.snapshot.term : this.entries[index - this.snapshot.index - 1]?.term;
  }

  after(index: number, count = Infinity): Entry[] {
    const start = index - this.snapshot.index;
    return this.entries.slice(start, start + count);
  }

  truncateFrom(index: number): void {
    this.entries.length = index - this.snapshot.index - 1;
  }

  /** Entries after the snapshot stay if they continue it, because a leader may have counted them (section 7). */
  compact(snapshot: Snapshot): void {
    this.entries = this.termAt(snapshot.index) === snapshot.term ? this.after(snapshot.index) : [];
    this.snapshot = snapshot;
  }
}

class Raft implements Member {
  readonly #host: Host;
  readonly #majority: number;

  // These three are saved.
  #term: number;
  #votedFor: number | null;
  readonly #log: Log;

  #role: 'follower' | 'candidate' | 'leader' = 'follower';
  /** Entries are applied as soon as they are known to be committed, so this is also the last applied index. */
  #commitIndex = 0;
  /** The time until a leader's next heartbeat, or until any other member's next election. */
  #timerMs = 0;
  /** A set, because a vote may arrive twice. */
  #votes = new Set<number>();
  readonly #followers = new Map<number, Progress>();

  constructor(host: Host, saved: Saved) {
    this.#host = host;
    this.#majority = Math.floor((host.peers.length + 1) / 2) + 1;
    this.#term = saved.term;
    this.#votedFor = saved.votedFor;
    this.#log = new Log(saved.snapshot, saved.entries);
    if (saved.snapshot.index > 0) this.#restore(saved.snapshot);
    this.#resetElectionTimer();
  }

  status(): { term: number; isLeader: boolean } {
    return { term: this.#term, isLeader: this.#role === 'leader' };
  }

  tick(): void {
    this.#timerMs -= TICK_MS;
    if (this.#timerMs > 0) return;
    if (this.#role === 'leader') this.#broadcast();
    else this.#campaign();
  }

  receive(from: number, received: unknown): void {
    const message = received as Message;
    if (message.term > this.#term) this.#enterTerm(message.term);
    if (message.term < this.#term) {
      // The term of this response makes a deposed leader step down. Any other old message is ignored.
      if (message.type === 'append') this.#send(from, { type: 'rejected', nextIndex: message.prevIndex + 1 });
      return;
    }
    switch (message.type) {
      case 'request-vote':
        return this.#onRequestVote(from, message);
      case 'vote':
        return this.#onVote(from);
      case 'append':
        return this.#onAppend(from, message);
      case 'snapshot':
        return this.#onSnapshot(from, message);
      case 'accepted':
        return this.#onAccepted(from, message);
      case 'rejected':
        return this.#onRejected(from, message);
    }
  }

  propose(command: string | null): void {
    this.#log.entries.push({ term: this.#term, command });
    this.#save();
    this.#broadcast();
    this.#advanceCommit(); // A cluster of one needs no response.
  }

  snapshot(index: number, data: string): void {
    this.#log.compact({ index, term: this.#log.at(index).term, data });
    this.#save();
  }

  // Elections (section 5.2)

  /** The timeout is random, so that one member usually wins before the next one begins to campaign. */
  #resetElectionTimer(): void {
    this.#timerMs = MIN_ELECTION_MS + this.#host.random() * (MAX_ELECTION_MS - MIN_ELECTION_MS);
  }

  /** A member has one vote in each term, so only a new term clears it. */
  #enterTerm(term: number): void {
    if (this.#role === 'leader') this.#resetElectionTimer();
    this.#role = 'follower';
    this.#term = term;
    this.#votedFor = null;
    this.#save();
  }

  #campaign(): void {
    this.#role = 'candidate';
    this.#term++;
    this.#votedFor = this.#host.id;
    this.#save();
    this.#votes = new Set();
    this.#resetElectionTimer();
    const { lastIndex, lastTerm } = this.#log;
    for (const peer of this.#host.peers) this.#send(peer, { type: 'request-vote', lastIndex, lastTerm });
    this.#onVote(this.#host.id);
  }

  #onRequestVote(candidate: number, { lastIndex, lastTerm }: Message<'request-vote'>): void {
    const log = this.#log;
    const isFree = this.#votedFor === null || this.#votedFor === candidate;
    // This keeps a member that lacks a committed entry from winning (section 5.4.1). Length only breaks a tie, because
    // a deposed leader can have a long log of entries that were never committed.
    const isUpToDate = lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex);
    if (!isFree || !isUpToDate) return;
    this.#votedFor = candidate;
    this.#save();
    this.#resetElectionTimer();
    this.#send(candidate, { type: 'vote' });
  }

  #onVote(voter: number): void {
    if (this.#role !== 'candidate') return;
    this.#votes.add(voter);
    if (this.#votes.size < this.#majority) return;
    this.#role = 'leader';
    for (const peer of this.#host.peers) this.#followers.set(peer, { nextIndex: this.#log.lastIndex + 1, matchIndex: 0 });
    // Entries of earlier terms commit only with one of this term. The no-op spares them the wait for a client.
    this.propose(null);
  }

  // Replication: the leader (section 5.3)

  #broadcast(): void {
    this.#timerMs = HEARTBEAT_MS;
    for (const [peer, progress] of this.#followers) this.#replicate(peer, progress);
  }

  /**
   * Sends what a follower has not been sent yet. If that is nothing, the append is a heartbeat. The leader assumes that
   * the message arrives; if it does not, the follower rejects the next one. Entries that have been discarded go as the
   * snapshot.
   */
  #replicate(peer: number, progress: Progress): void {
    const { snapshot } = this.#log;
    const prevIndex = progress.nextIndex - 1;
    const prevTerm = this.#log.termAt(prevIndex);
    if (prevTerm === undefined) {
      this.#send(peer, { type: 'snapshot', snapshot });
      progress.nextIndex = snapshot.index + 1;
    } else {
      const entries = this.#log.after(prevIndex, MAX_ENTRIES_PER_APPEND);
      this.#send(peer, { type: 'append', prevIndex, prevTerm, entries, commit: this.#commitIndex });
      progress.nextIndex += entries.length;
    }
  }

  #onAccepted(peer: number, { matchIndex }: Message<'accepted'>): void {
    const progress = this.#followers.get(peer);
    if (this.#role !== 'leader' || progress === undefined || matchIndex <= progress.matchIndex) return;
    progress.matchIndex = matchIndex;
    progress.nextIndex = Math.max(progress.nextIndex, matchIndex + 1);
    this.#advanceCommit();
    if (progress.nextIndex <= this.#log.lastIndex) this.#replicate(peer, progress);
  }

  #onRejected(peer: number, { nextIndex }: Message<'rejected'>): void {
    const progress = this.#followers.get(peer);
    if (this.#role !== 'leader' || progress === undefined || nextIndex >= progress.nextIndex) return;
    // The rejection may be older than a confirmation that has overtaken it.
    progress.nextIndex = Math.max(nextIndex, progress.matchIndex + 1);
    this.#replicate(peer, progress);
  }

  /** Commits up to the highest index that a majority has, which for three members is the middle one of their three. */
  #advanceCommit(): void {
    const matches = [this.#log.lastIndex, ...[...this.#followers.values()].map(({ matchIndex }) => matchIndex)];
    const onMajority = matches.sort((a, b) => b - a)[this.#majority - 1] as number;
    // An entry of an earlier term can still be overwritten although a majority has it (section 5.4.2, figure 8).
    if (this.#log.termAt(onMajority) === this.#term) this.#commit(onMajority);
  }

  // Replication: a follower (sections 5.3 and 7)

  /** A message from the leader of this term also ends a candidate's campaign. */
  #follow(): void {
    this.#role = 'follower';
    this.#resetElectionTimer();
  }

  #onAppend(leader: number, { prevIndex, prevTerm, entries, commit }: Message<'append'>): void {
    const log = this.#log;
    this.#follow();
    // Committed entries are the same in every log, so they need no comparison, and may be in the snapshot already.
    if (prevIndex < this.#commitIndex) return this.#send(leader, { type: 'accepted', matchIndex: this.#commitIndex });
    // If the previous entry is the leader's, then by induction all before it are too. A heartbeat needs this check as
    // well. A rejection names where to try again: at the end of a short log, or after a wrong one's commit index.
    if (log.termAt(prevIndex) !== prevTerm) {
      const nextIndex = prevIndex > log.lastIndex ? log.lastIndex + 1 : this.#commitIndex + 1;
      return this.#send(leader, { type: 'rejected', nextIndex });
    }
    // Only a conflict truncates the log. An append that arrives late must not remove what a later one has added.
    const firstNew = entries.findIndex(({ term }, i) => log.termAt(prevIndex + 1 + i) !== term);
    if (firstNew >= 0) {
      log.truncateFrom(prevIndex + 1 + firstNew);
      log.entries.push(...entries.slice(firstNew));
      this.#save();
    }
    // The log may go on beyond this index, with entries that the leader does not have.
    const matchIndex = prevIndex + entries.length;
    this.#send(leader, { type: 'accepted', matchIndex });
    this.#commit(Math.min(commit, matchIndex));
  }

  #onSnapshot(leader: number, { snapshot }: Message<'snapshot'>): void {
    this.#follow();
    if (snapshot.index > this.#commitIndex) {
      this.#log.compact(snapshot);
      this.#save();
      this.#restore(snapshot);
    }
    this.#send(leader, { type: 'accepted', matchIndex: snapshot.index });
  }

  // The state machine, the disk and the network

  #commit(index: number): void {
    while (this.#commitIndex < index) {
      this.#commitIndex++;
      this.#host.apply(this.#commitIndex, this.#log.at(this.#commitIndex).command);
    }
  }

  #restore({ index, data }: Snapshot): void {
    this.#commitIndex = index;
    this.#host.restore(index, data);
  }

  #save(): void {
    const { snapshot, entries } = this.#log;
    this.#host.save({ term: this.#term, votedFor: this.#votedFor, snapshot, entries } satisfies Saved);
  }

  #send(to: number, body: Body): void {
    this.#host.send(to, { ...body, term: this.#term });
  }
}

export const createMember: CreateMember = (host, saved) =>
  new Raft(host, (saved as Saved | undefined) ?? { term: 0, votedFor: null, snapshot: { index: 0, term: 0, data: '' }, entries: [] });
