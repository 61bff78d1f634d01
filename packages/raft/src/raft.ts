// The Raft core: one member of a Raft group, written as a deterministic state machine.
//
// Raft keeps an identical log on every member. The members elect a leader for each term, the leader replicates its
// entries, and an entry is committed once a majority has stored it. All members apply committed entries in the same
// order, so their state machines agree. Comments in this package cite "Raft" (Ongaro and Ousterhout, "In Search of an
// Understandable Consensus Algorithm", extended version, 2014) and the "dissertation" (Ongaro, "Consensus: Bridging
// Theory and Practice", 2014).
//
// Like etcd's raft library, the core performs no I/O. Its caller, the driver, runs the Ready loop:
//
// 1. Pass in events: `tick` for time, `step` for peer messages, and `propose` and `readIndex` for client requests.
// 2. While `hasReady()` is true, call `ready()` to get a batch of messages to send, state to persist and entries to
//    apply.
// 3. Report completion with `persisted` and `applied`.
//
// The loop is asynchronous: the driver may take the next Ready while earlier writes are still in flight, so
// replication, disk writes and applying overlap. Safety depends on the driver following the order documented on
// `Ready`. In particular, it must not send `messagesAfterPersist` until the write is durable.
//
// Randomness and the clock for lease reads are injected, so the same events always produce the same output, and a test
// can replay any schedule from a seed. This file has the rules that apply in every role (Raft figure 2, "All Servers")
// and all role transitions. The roles themselves are in follower.ts, election.ts and leader.ts.
import { assert } from '@distrokv/base';
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import { faultOf, isJoint } from './configuration.ts';
import type { Configuration } from './configuration.ts';
import { handlePreVote, handleRequestVote, Candidate, PreCandidate, rejectStaleVote } from './election.ts';
import { Follower, rejectStaleLeader } from './follower.ts';
import { validateMessage } from './message-validation.ts';
import { Leader } from './leader.ts';
import { MemberState } from './member-state.ts';
import type { Message, PreVote } from './messages.ts';
import type {
  ConfigurationResult,
  Handover,
  ProposeResult,
  RaftOptions,
  RaftStatus,
  ReadIndexResult,
  Ready,
  Rejection,
  SelfReport,
  SlowDisk,
  SoftState,
  TransferResult,
  Verdict,
} from './types.ts';

const NO_MATCH_INDEXES: ReadonlyMap<MemberId, LogIndex> = new Map();
const NO_MEMBERS: ReadonlySet<MemberId> = new Set();

export class Raft {
  readonly #member: MemberState;
  #role: Follower | PreCandidate | Candidate | Leader;
  #softState: SoftState;
  #rejected = 0;

  /**
   * Starts as a follower from the persisted state. Throws `RaftError` if the options are invalid or the state is
   * inconsistent.
   */
  constructor(options: RaftOptions) {
    this.#member = new MemberState(options);
    this.#role = new Follower(this.#member, undefined);
    this.#softState = this.#currentSoftState();
  }

  /**
   * Advances the logical clock by one tick. Election timeouts, heartbeats and check-quorum are all driven from here.
   */
  tick(): void {
    this.#member.fitness.tick(this.#role.role === 'leader');
    if (this.#role.role !== 'leader') {
      if (this.#member.tickElection()) this.campaign();
      else if (this.#role.role === 'candidate') this.#role.tick();
      return;
    }
    this.#role.tick();
    this.#maybeStepDown();
  }

  /** Steps down, without changing the term, if this leader is unable to continue. See `Leader.canLead`. */
  #maybeStepDown(): void {
    if (this.#role.role !== 'leader' || this.#role.canLead) return;
    if (this.#role.hasQuorum) this.#role.resign();
    this.#stepDown();
  }

  /** Steps down if the last event committed a configuration that removes this leader. */
  #stepDownIfRemoved(): void {
    if (this.#role.role === 'leader' && this.#role.isRemoved) this.#maybeStepDown();
  }

  /**
   * Starts an election now, beginning with a pre-vote, which members with an active leader reject. It has no effect on
   * a leader, a non-voter, a member with a stalled disk, a former leader whose entries were blocked, or a member in a
   * lease's quiet period. A sole voter ignores the quiet period, since no other member can hold a lease.
   */
  campaign(): void {
    const { votingPeers, isInQuietPeriod } = this.#member;
    if (this.#role.role === 'leader' || !this.#canCampaign || (votingPeers.length > 0 && isInQuietPeriod)) return;
    this.#role = new PreCandidate(this.#member);
    this.#maybeBecomeCandidate(this.#role);
  }

  /**
   * Shortens the first election timeout after a restart to a few ticks, as etcd does. If the whole cluster has restarted,
   * there is no leader to wait for. It has no effect once the member has heard from a leader or a candidate.
   */
  campaignSoon(): void {
    this.#member.shortenFirstTimeout();
  }

  /**
   * Reports evidence that a peer's process is gone. A follower of that peer stops waiting for it: it grants pre-votes
   * and campaigns. A wrong report is safe. The leader is replaced only if a quorum has given up on it, and not before
   * the quiet period of its lease has ended.
   */
  peerDown(peer: MemberId): void {
    if (this.#role.role === 'leader') return this.#role.placement.peerDown(peer);
    if (this.#role.leader !== peer) return;
    this.#member.recordLeaderDown();
    this.#role = new Follower(this.#member, undefined);
    if (this.#member.hasLowPriority) return;
    this.#member.startPreVoteRetryTimer();
    this.campaign();
  }

  get #canCampaign(): boolean {
    const { isPromotable, votingPeers, fitness } = this.#member;
    return isPromotable && !((fitness.isWriteOverdue || fitness.wasCutOff) && votingPeers.length > 0);
  }

  #maybeBecomeCandidate(preCandidate: PreCandidate): void {
    if (preCandidate.electable) this.#becomeCandidate(undefined);
  }

  #becomeCandidate(predecessor: MemberId | undefined): void {
    this.#role = new Candidate(this.#member, predecessor);
    // A sole member need not wait for its vote to be durable, because no peer could observe it leading the same term
    // twice. The vote is written together with the first entry, which commits only when both are durable.
    if (this.#member.isSingleton) this.#role.countOwnVote();
    this.#maybeBecomeLeader(this.#role);
  }

  /**
   * Starts a leadership transfer (dissertation §3.10). During the transfer, the leader rejects proposals but still
   * serves reads.
   */
  transferLeadership(to: MemberId): TransferResult {
    if (this.#role.role !== 'leader') return 'not-leader';
    if (!this.#member.votingPeers.includes(to)) return 'bad-target';
    this.#role.transferTo(to);
    return 'started';
  }

  /**
   * Returns the best target for a leadership transfer that is not in `excluded`. Returns undefined if this member is
   * not the leader or no eligible voter has responded recently.
   */
  successor(excluded: ReadonlySet<MemberId> = NO_MEMBERS): MemberId | undefined {
    return this.#role.role === 'leader' ? this.#role.successor(excluded) : undefined;
  }

  /**
   * Lowers this member's election priority. It then campaigns only after the others have had time to elect a leader and
   * have failed.
   */
  set hasLowPriority(hasLowPriority: boolean) {
    if (hasLowPriority === this.#member.hasLowPriority) return;
    this.#member.hasLowPriority = hasLowPriority;
    this.#member.resetElectionTimer();
  }

  /** Sets what the next tick judges this member by. Until it is set, the member counts as fit and reports nothing. */
  set selfReport(report: SelfReport) {
    this.#member.fitness.selfReport = report;
  }

  /** This member's fitness as of the last tick. See fitness.ts. */
  get verdict(): Verdict {
    return this.#member.fitness.verdict;
  }

  /** The members that the leader last found silent or unfit. */
  get unfitMembers(): readonly MemberId[] {
    return this.#member.fitness.unfitMembers;
  }

  /** Returns the transfer that this leader should start now, if any. Call it after each tick. */
  takeHandover(): Handover | undefined {
    return this.#role.role === 'leader' ? this.#role.takeHandover() : undefined;
  }

  /** Empty unless this member is the leader. */
  get slowDisks(): readonly SlowDisk[] {
    return this.#role.role === 'leader' ? this.#role.placement.slowDisks : [];
  }

  /** The followers that report the problem `lagging`. Empty unless this member is the leader. */
  get laggingFollowers(): readonly MemberId[] {
    return this.#role.role === 'leader' ? this.#role.placement.laggingFollowers : [];
  }

  #maybeBecomeLeader(candidate: Candidate): void {
    if (candidate.elected) this.#role = new Leader(this.#member, candidate.predecessor);
  }

  /** Processes a message from a peer. Returns the reason if the message was rejected. */
  step(message: Message): Rejection | undefined {
    const rejection = validateMessage(message, this.#member) ?? this.#stepWellFormed(message);
    if (rejection !== undefined) this.#rejected++;
    return rejection;
  }

  #stepWellFormed(message: Message): Rejection | undefined {
    this.#member.fitness.received(message);
    if (message.kind === 'pre-vote') return this.#stepPreVote(message);
    if (message.term < this.#member.term && message.kind !== 'pre-vote-response') return this.#stepStale(message);
    // Leader stickiness: while there is an active leader, ignore a vote request without adopting its term (dissertation
    // §4.2.3).
    if (message.kind === 'request-vote' && !message.byTransfer && this.#ignoresVoteRequest(message.term)) return undefined;
    if (message.term > this.#member.term) this.#becomeFollower(message.term, undefined);
    if (message.kind === 'append-entries' || message.kind === 'heartbeat' || message.kind === 'timeout-now') {
      if (this.#role.leader === undefined) this.#becomeFollower(message.term, message.from);
      else if (this.#role.leader !== message.from) return 'second-leader';
    }
    return this.#dispatch(message);
  }

  /** Processes a message once the member's term and leader have been brought in line with it. */
  #dispatch(message: Message): Rejection | undefined {
    if (message.kind === 'request-vote') {
      handleRequestVote(this.#member, this.#role.leader, message);
      return undefined;
    }
    if (message.kind === 'timeout-now') {
      if (this.#canCampaign) this.#becomeCandidate(message.from);
      return undefined;
    }
    return this.#stepInRole(message);
  }

  /**
   * Followers learn of a crash at the same moment, so no random timeout keeps them from splitting the vote. Of two such
   * pre-candidates, one withdraws, and the other repeats its request, which may have come too early. This rule ends with
   * the election timeout, so a member that goes first but cannot win does not block the others.
   */
  #stepPreVote(request: PreVote): undefined {
    if (this.#role.role === 'pre-candidate' && this.#member.isFailingOver && request.term === this.#member.term) {
      if (this.#role.precedes(request)) {
        this.#role.ask(request.from);
        return undefined;
      }
      this.#becomeFollower(request.term, undefined);
    }
    handlePreVote(this.#member, this.#hasActiveLeader, request);
    return undefined;
  }

  #stepInRole(message: Message): Rejection | undefined {
    const role = this.#role;
    if (role.role === 'leader' || role.role === 'follower') {
      const rejection = role.step(message);
      this.#stepDownIfRemoved();
      return rejection;
    }
    if (role.role === 'pre-candidate' && message.kind === 'pre-vote-response') {
      role.stepPreVote(message);
      this.#maybeBecomeCandidate(role);
    } else if (role.role === 'candidate' && message.kind === 'request-vote-response') {
      role.stepVote(message);
      this.#maybeBecomeLeader(role);
    }
    return undefined;
  }

  /**
   * Whether this member is the leader, has heard from its leader within the last election timeout, or is in a lease's
   * quiet period.
   */
  get #hasActiveLeader(): boolean {
    if (this.#role.role === 'leader' || this.#member.isInQuietPeriod) return true;
    return this.#role.leader !== undefined && this.#member.hasRecentLeaderContact;
  }

  /**
   * The quiet period forbids votes in any term. Outside it, only requests for a later term are ignored, because a vote
   * in the current term cannot depose a leader.
   */
  #ignoresVoteRequest(term: Term): boolean {
    return term > this.#member.term ? this.#hasActiveLeader : this.#member.isInQuietPeriod;
  }

  /** Ignores a message from an earlier term, but tells a stale candidate or leader the current term (Raft §5.1). */
  #stepStale(message: Message): undefined {
    if (message.kind === 'request-vote') rejectStaleVote(this.#member, message);
    else if (message.kind === 'append-entries' || message.kind === 'heartbeat') rejectStaleLeader(this.#member, message);
  }

  /**
   * Becomes a follower of `leader`, which is undefined if unknown. A higher term alone is not contact with a leader, so
   * a follower's election timer keeps running.
   */
  #becomeFollower(term: Term, leader: MemberId | undefined): void {
    assert(this.#role.role !== 'leader' || term > this.#member.term, 'a leader must not follow another member in its own term');
    if (term > this.#member.term) this.#member.enterTerm(term);
    if (this.#role.role !== 'follower') this.#member.resetElectionTimer();
    this.#role = new Follower(this.#member, leader);
  }

  /** Turns the leader into a follower without changing the term. No other member can lead this term. */
  #stepDown(): void {
    this.#member.resetElectionTimer();
    this.#role = new Follower(this.#member, undefined);
  }

  /** Proposes one or more commands, each as its own entry. The caller must not modify their bytes afterward. */
  propose(commands: readonly Uint8Array[]): ProposeResult {
    assert(commands.length > 0, 'a proposal must have at least one command');
    const role = this.#role;
    return role.role === 'leader' || role.role === 'follower' ? role.propose(commands) : { outcome: 'no-leader' };
  }

  /**
   * Proposes a membership change based on the configuration at log index `basis`. It works like a compare-and-swap: the
   * change is accepted only while that configuration is current, so the caller cannot overwrite a change that it has
   * not seen, and may safely retry. The change is complete when a non-joint configuration later than `basis` has been
   * applied.
   */
  proposeConfiguration(basis: LogIndex, target: Configuration): ConfigurationResult {
    assert(faultOf(target) === undefined && !isJoint(target), 'a proposed configuration must be valid and not joint');
    const role = this.#role;
    return role.role === 'leader' || role.role === 'follower' ? role.proposeConfiguration(basis, target) : 'no-leader';
  }

  /**
   * Reports the outcome of a snapshot transfer. `index` is the last entry of the installed snapshot, or undefined if
   * the transfer failed.
   */
  snapshotSent(to: MemberId, index: LogIndex | undefined): void {
    if (this.#role.role === 'leader') this.#role.snapshotSent(to, index);
  }

  /**
   * Returns whether this member should install a snapshot that ends at `index` and `term`. It should not if that index
   * is already committed here, or if the log contains that entry: installing would discard entries that the member may
   * have acknowledged.
   */
  needsSnapshot(index: LogIndex, term: Term): boolean {
    return index > this.#member.log.commit && this.#member.log.termAt(index) !== term;
  }

  /**
   * Requests a read index (dissertation §6.4), which covers every entry that was committed anywhere at the time of this
   * call. The result arrives as a `ReadState` with the same `context`. The caller must not reuse a context.
   */
  readIndex(context: number): ReadIndexResult {
    const role = this.#role;
    return role.role === 'leader' || role.role === 'follower' ? role.readIndex(context) : 'no-leader';
  }

  /**
   * Writes the commit index without waiting for the next entries. A member that restarts without a leader then applies
   * everything that it has applied so far, if that is in its log.
   */
  persistCommit(): void {
    this.#member.isCommitWanted = true;
  }

  /** Returns whether `ready` would return any work. */
  hasReady(): boolean {
    const { log, outbox, hardStateChanged, isCommitWanted, isDiskProbeWanted, hasNewConfiguration } = this.#member;
    return (
      !outbox.empty ||
      hardStateChanged ||
      isCommitWanted ||
      isDiskProbeWanted ||
      log.hasUnwritten ||
      log.hasCommitted ||
      hasNewConfiguration ||
      (this.#role.role === 'leader' && this.#role.hasWork) ||
      this.#softStateChanged
    );
  }

  /** Returns the accumulated work. See `Ready` for how the driver must process it. */
  ready(): Ready {
    if (this.#role.role === 'leader') this.#role.flush();
    const { log, outbox, isDiskProbeWanted: probesDisk } = this.#member;
    this.#member.isDiskProbeWanted = false;
    const softState = this.#softStateChanged ? this.#currentSoftState() : undefined;
    if (softState !== undefined) this.#softState = softState;
    const hardState = this.#member.takeHardState(log.hasUnwritten);
    // Messages that require durability must also wait for earlier writes. If there is nothing new to write, an empty
    // write orders them after those.
    const mustWrite = hardState !== undefined || log.hasUnwritten || probesDisk || (outbox.hasAfterPersist && log.writing);
    const write = mustWrite ? this.#member.beginWrite(hardState) : { id: 0, entries: [] };
    const { messages, afterPersist, readStates, snapshots } = outbox.take();
    return {
      writeId: write.id,
      hardState,
      entries: write.entries,
      probesDisk,
      messages: mustWrite ? messages : [...messages, ...afterPersist],
      messagesAfterPersist: mustWrite ? afterPersist : [],
      committed: log.takeCommitted(),
      readStates,
      snapshots,
      configuration: this.#member.takeConfiguration(),
      softState,
    };
  }

  /** Reports that write `writeId` and all earlier writes are durable. */
  persisted(writeId: number): void {
    this.#member.log.persisted(writeId);
    if (this.#role.role === 'leader') this.#role.persisted();
    else if (this.#role.role === 'candidate' && this.#member.isVoteDurable(writeId)) {
      this.#role.countOwnVote();
      this.#maybeBecomeLeader(this.#role);
    }
    this.#stepDownIfRemoved();
  }

  /**
   * Reports that the state machine has applied every entry up to `index`. The entries must have been returned in
   * `Ready.committed`.
   */
  applied(index: LogIndex): void {
    this.#member.log.appliedTo(index);
  }

  /**
   * If this member is the leader and the only member, the log index since which that has been true. Once that entry is
   * applied, reads need no read index, because no client can have seen a write that is not applied here. It is
   * undefined for a leader that has removed itself.
   */
  get soleMemberSince(): LogIndex | undefined {
    const { peers, isVoter, configurationIndex } = this.#member;
    if (this.#role.role !== 'leader' || peers.length > 0 || !isVoter) return undefined;
    const { firstIndex } = this.#role;
    return configurationIndex > firstIndex ? configurationIndex : firstIndex;
  }

  /**
   * The index up to which entries are applied and no follower needs them, so that the driver can release them from
   * memory. This holds as long as the leader and the membership do not change.
   */
  get releasableIndex(): LogIndex {
    const { applied } = this.#member.log;
    return this.#role.role === 'leader' ? this.#role.minMatch(applied) : applied;
  }

  /** Whether a quorum has made entries durable that this member's disk has not. */
  get isDiskBehind(): boolean {
    return this.#member.log.commit > this.#member.log.stableIndex;
  }

  /** The number of entries that are committed but not yet applied. */
  get backlog(): number {
    return this.#member.log.commit - this.#member.log.applied;
  }

  get term(): Term {
    return this.#member.term;
  }

  get configuration(): Configuration {
    return this.#member.configuration;
  }

  status(): RaftStatus {
    const { id, log, configuration, configurationIndex } = this.#member;
    return {
      role: this.#role.role,
      leader: this.#role.leader,
      term: this.#member.term,
      id,
      commit: log.commit,
      applied: log.applied,
      lastIndex: log.lastIndex,
      durableIndex: log.stableIndex,
      firstIndex: log.firstIndex,
      configuration,
      configurationIndex,
      match: this.#role.role === 'leader' ? this.#role.match : NO_MATCH_INDEXES,
      ticksSinceLeader: this.#member.ticksSinceLeader,
      rejected: this.#rejected,
    };
  }

  #currentSoftState(): SoftState {
    return { role: this.#role.role, leader: this.#role.leader, term: this.#member.term };
  }

  get #softStateChanged(): boolean {
    const { role, leader, term } = this.#softState;
    return role !== this.#role.role || leader !== this.#role.leader || term !== this.#member.term;
  }
}
