// Leader election (Raft §5.2) and pre-vote (dissertation §9.6).
//
// A follower that does not hear from a leader for an election timeout increments its term, votes for itself and
// requests votes. Each member grants at most one vote per term, so at most one candidate wins a quorum. A member votes
// only for a candidate whose log is at least as up-to-date as its own (Raft §5.4.1), which guarantees that the winner
// has every committed entry.
//
// In basic Raft, a partitioned member keeps incrementing its term, and deposes a healthy leader when it reconnects.
// Pre-vote prevents this. A member first asks whether it would win, which changes no state on any member, and
// increments its term only if a quorum agrees. In addition, a member that has heard from a leader within the last
// election timeout grants neither pre-votes nor votes (leader stickiness, dissertation §4.2.3).
//
// A member considers vote requests from candidates outside its configuration, and does so even if it is a learner. The
// candidate may have been added, or the learner promoted, by an entry that this member has not received yet
// (dissertation §4.1). The candidate decides which votes count.
import { assert } from '@distrokv/base';
import type { MemberId, Term } from '@distrokv/base';
import type { MemberState } from './member-state.ts';
import type { PreVote, PreVoteResponse, RequestVote, RequestVoteResponse } from './messages.ts';
import { isQuorum } from './quorum.ts';

/**
 * A member in the pre-vote phase.
 *
 * Invariants:
 * 1. Its term does not change. Only a candidate increments the term.
 * 2. Only responses to requests sent in the current term count.
 */
export class PreCandidate {
  readonly role = 'pre-candidate';
  readonly leader: undefined = undefined;
  readonly #member: MemberState;
  readonly #term: Term;
  readonly #granted: Set<MemberId>;

  /** Sends a pre-vote request to every other voter and starts a short retry timer. */
  constructor(member: MemberState) {
    this.#member = member;
    this.#term = member.term;
    this.#granted = new Set([member.id]);
    member.startPreVoteRetryTimer();
    for (const to of member.votingPeers) this.ask(to);
  }

  ask(to: MemberId): void {
    const { id: from, term, log, outbox } = this.#member;
    outbox.send({ kind: 'pre-vote', from, to, term, lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm });
  }

  /** Orders two pre-candidates: the more up-to-date log goes first, and then the lower id. */
  precedes({ from, lastLogTerm, lastLogIndex }: PreVote): boolean {
    const { id, log } = this.#member;
    return lastLogTerm === log.lastTerm && lastLogIndex === log.lastIndex ? id < from : !log.isUpToDate(lastLogTerm, lastLogIndex);
  }

  get electable(): boolean {
    return isQuorum(this.#member.configuration, (voter) => this.#granted.has(voter));
  }

  stepPreVote(response: PreVoteResponse): void {
    assert(this.#term === this.#member.term, 'pre-candidate 1: the term must not change');
    if (response.granted && response.askedInTerm === this.#term) this.#granted.add(response.from);
  }
}

/** A candidate in a single term. Each new election creates a new instance. */
export class Candidate {
  readonly role = 'candidate';
  readonly leader: undefined = undefined;
  readonly #member: MemberState;
  readonly #granted: Set<MemberId> = new Set();
  /** The leader whose TimeoutNow started this election, if any. */
  readonly predecessor: MemberId | undefined;
  readonly #awaiting: Set<MemberId>;
  #ticksSinceRequest = 0;

  /** Increments the term, votes for itself and requests votes. */
  constructor(member: MemberState, predecessor: MemberId | undefined) {
    this.#member = member;
    member.enterTerm((member.term + 1) as Term);
    member.voteFor(member.id);
    this.predecessor = predecessor;
    this.#awaiting = new Set(member.votingPeers);
    member.resetElectionTimer();
    this.#requestVotes();
  }

  /** Retries unanswered vote requests once per heartbeat interval, in case a message was lost (Raft §5.1). */
  tick(): void {
    if (++this.#ticksSinceRequest >= this.#member.limits.heartbeatTicks) this.#requestVotes();
  }

  #requestVotes(): void {
    this.#ticksSinceRequest = 0;
    const { id: from, term, log, outbox } = this.#member;
    const request = { term, lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm, byTransfer: this.predecessor !== undefined };
    for (const to of this.#awaiting) outbox.send({ kind: 'request-vote', from, to, ...request });
  }

  get elected(): boolean {
    return isQuorum(this.#member.configuration, (voter) => this.#granted.has(voter));
  }

  /**
   * Counts the candidate's own vote. The vote must be durable first, or a single voter could lead the same term again
   * after a crash.
   */
  countOwnVote(): void {
    this.#granted.add(this.#member.id);
  }

  stepVote(response: RequestVoteResponse): void {
    assert(response.term === this.#member.term, 'a vote must be from the current term');
    this.#awaiting.delete(response.from);
    if (response.granted) this.#granted.add(response.from);
  }
}

/**
 * Responds to a pre-vote request of any term, without changing any state. The pre-vote is granted if the election would
 * be for a term after this member's, the sender's log is at least as up-to-date, and there is no active leader.
 */
export function handlePreVote(member: MemberState, hasLeader: boolean, request: PreVote): void {
  const granted = request.term >= member.term && !hasLeader && member.log.isUpToDate(request.lastLogTerm, request.lastLogIndex);
  const { id: from, term, outbox } = member;
  const response = { kind: 'pre-vote-response', from, to: request.from, term, granted, askedInTerm: request.term } as const;
  outbox.send(request.term === 0 && hasLeader && member.fitness.hasWorkingLeader ? { ...response, hasLeader } : response);
}

/**
 * Responds to a vote request in the current term. A member grants one vote per term, to the first candidate whose log
 * is at least as up-to-date as its own. It grants no new vote once it knows the term's leader.
 */
export function handleRequestVote(member: MemberState, leader: MemberId | undefined, request: RequestVote): void {
  const canVote = member.vote === request.from || (member.vote === undefined && leader === undefined);
  const granted = canVote && member.log.isUpToDate(request.lastLogTerm, request.lastLogIndex);
  if (granted) {
    member.voteFor(request.from);
    member.resetElectionTimer();
  }
  sendVoteResponse(member, request.from, granted);
}

/** Rejects a candidate from an earlier term. The response tells it the current term. */
export function rejectStaleVote(member: MemberState, request: RequestVote): void {
  sendVoteResponse(member, request.from, false);
}

function sendVoteResponse(member: MemberState, to: MemberId, granted: boolean): void {
  member.outbox.send({ kind: 'request-vote-response', from: member.id, to, term: member.term, granted });
}
