// The leader role: log replication (Raft §5.3), commitment (Raft §5.4.2), reads (dissertation §6.4), membership changes
// and leadership transfer (dissertation §3.10). An instance belongs to one term.
//
// The leader appends each proposal to its log and sends it to the followers, along with the index and term of the
// preceding entry. A follower accepts the entries only if it has that preceding entry, so by induction its log matches
// the leader's up to that point. After a rejection, the leader backs up until the logs match, and the follower
// overwrites the rest. progress.ts tracks this for each follower.
//
// An entry is committed once it is durable on a quorum, but replicas are counted only for entries of the leader's own
// term. An older entry can be overwritten even after it has reached a majority (Raft figure 8), so it commits only
// indirectly, along with a newer one. A new leader therefore starts its term by appending a no-op. The leader writes to
// its own disk in parallel with replication, and counts itself only when that write is durable.
//
// A proposal or a response does not trigger an AppendEntries message immediately. The messages are built when the
// driver takes a Ready, at most one per follower. This bounds the work in a Ready and batches concurrent proposals into
// one message.
import { assert, EMPTY, unreachable } from '@distrokv/base';
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import { ByteWindow } from './byte-window.ts';
import { encodeConfiguration } from './configuration-codec.ts';
import { admit, isJoint, leaveJoint, stepTowards } from './configuration.ts';
import type { Configuration } from './configuration.ts';
import { dataBytes } from './entry-size.ts';
import { LeaderLease } from './leader-lease.ts';
import type { MemberState } from './member-state.ts';
import type { AppendEntriesResponse, Entry, EntryKind, HeartbeatResponse, Message, Survey } from './messages.ts';
import { Placement } from './placement.ts';
import { Progress } from './progress.ts';
import { isQuorum, quorumValue } from './quorum.ts';
import { ReadIndexQueue } from './read-index-queue.ts';
import type { PendingRead } from './read-index-queue.ts';
import { takeSurvey } from './survey.ts';
import type { ConfigurationResult, Handover, ProposeResult, ReadIndexResult, Rejection } from './types.ts';

/**
 * Invariants:
 * 1. The leader only appends to its log (Raft §5.3, Leader Append-Only), so the log's stable index serves as its own
 *    match index.
 * 2. It commits by counting replicas only for entries of its own term (Raft §5.4.2, figure 8).
 * 3. It serves no reads until an entry of its own term is committed (Raft §8).
 * 4. It appends nothing during a leadership transfer (dissertation §3.10), so a target that has caught up stays caught
 *    up.
 * 5. It has a `Progress` for exactly the other members of the current configuration.
 * 6. At most one configuration in its log is uncommitted. A new change starts only from a committed, non-joint
 *    configuration.
 */
export class Leader {
  readonly role = 'leader';
  readonly leader: MemberId;
  readonly placement: Placement;
  readonly #member: MemberState;
  readonly #followers: Map<MemberId, Progress> = new Map();
  readonly #reads: ReadIndexQueue;
  readonly #lease: LeaderLease | undefined;
  readonly #uncommitted: ByteWindow;
  /** The index of the no-op entry that starts this leader's term. */
  readonly firstIndex: LogIndex;
  /** The number of ticks since the election. */
  #ticks = 0;
  #ticksSinceHeartbeat = 0;
  #transfer: { readonly to: MemberId; readonly endsAtTick: number } | undefined;
  /**
   * Proposals that followers forwarded during a leadership transfer. A follower treats them as in flight until it sees
   * a new term. If the transfer fails, the term does not change, so the leader must append them or their clients would
   * wait until they time out.
   */
  #deferredProposals: (readonly Uint8Array[])[] = [];
  #deferredBytes = 0;

  /** `predecessor` is the leader that transferred leadership to this member, and therefore has the same log. */
  constructor(member: MemberState, predecessor: MemberId | undefined) {
    const { id, log, limits } = member;
    this.leader = id;
    this.#member = member;
    this.firstIndex = (log.lastIndex + 1) as LogIndex;
    this.#reads = new ReadIndexQueue(id);
    this.#lease = limits.lease && new LeaderLease(id, limits.lease);
    this.#uncommitted = new ByteWindow(limits.maxUncommittedBytes);
    this.#syncProgress();
    this.placement = new Placement(member, this.#followers);
    if (predecessor !== undefined) this.#followers.get(predecessor)?.assumeMatching();
    const command = limits.openingCommand?.(this.firstIndex);
    if (command !== undefined) this.#append('command', [command]);
    this.#append('noop', [this.firstIndex === 1 ? limits.firstEntryData : EMPTY]);
    this.#periodicHeartbeat();
  }

  /**
   * Updates the progress map after a configuration change. New members are probed at the end of the log, and removed
   * members are dropped.
   */
  #syncProgress(): void {
    const { peers, log, limits } = this.#member;
    for (const follower of this.#followers.keys()) if (!peers.includes(follower)) this.#followers.delete(follower);
    for (const peer of peers) {
      if (this.#followers.has(peer)) continue;
      this.#followers.set(peer, new Progress(0 as LogIndex, (log.lastIndex + 1) as LogIndex, limits, this.#ticks));
    }
  }

  /** The match index of each follower. */
  get match(): ReadonlyMap<MemberId, LogIndex> {
    return new Map([...this.#followers].map(([id, progress]) => [id, progress.match]));
  }

  /** Returns the lowest match index of any follower, capped at `limit`. */
  minMatch(limit: LogIndex): LogIndex {
    let min = limit;
    for (const { match } of this.#followers.values()) if (match < min) min = match;
    return min;
  }

  tick(): void {
    this.#ticks++;
    this.placement.tick(this.#ticks);
    if (this.#transfer !== undefined && this.#ticks >= this.#transfer.endsAtTick) this.#abortTransfer();
    this.#maybeLeaveJoint();
    this.#maybePromoteJoining();
    if (++this.#ticksSinceHeartbeat < this.#member.limits.heartbeatTicks) return;
    this.#ticksSinceHeartbeat = 0;
    this.#periodicHeartbeat();
    for (const progress of this.#followers.values()) progress.heartbeatSent();
    this.#maybeSendTimeoutNow(); // The previous TimeoutNow may have been lost.
  }

  /**
   * Whether a quorum has responded within the last election timeout (check-quorum, dissertation §6.2). If not, another
   * leader may have been elected, and this one cannot serve its clients in any case.
   */
  get hasQuorum(): boolean {
    const heard = quorumValue(this.#member.configuration, (voter) => this.#lastContactTick(voter));
    return this.#ticks - heard < this.#member.limits.electionTicks;
  }

  #lastContactTick(voter: MemberId): number {
    return voter === this.leader ? this.#ticks : (this.#followers.get(voter)?.lastContactTick ?? 0);
  }

  /** Whether this member may remain leader: its heartbeats and entries can reach a quorum, and it has not been removed. */
  get canLead(): boolean {
    return this.hasQuorum && !this.placement.mustStepDown && !this.isRemoved;
  }

  /**
   * Whether a committed configuration excludes this member from the voters. It keeps leading until that commit
   * (dissertation §4.2.2).
   */
  get isRemoved(): boolean {
    const { isVoter, configurationIndex, log } = this.#member;
    return !isVoter && configurationIndex <= log.commit;
  }

  /**
   * Sends TimeoutNow to the best successor before stepping down voluntarily, so that the cluster does not
   * wait for an election timeout.
   */
  resign(): void {
    const { id: from, term, outbox } = this.#member;
    const to = this.successor(new Set());
    if (to !== undefined) outbox.send({ kind: 'timeout-now', from, to, term });
  }

  /**
   * Starts a leadership transfer (dissertation §3.10). Does nothing if a transfer to the same member is in progress.
   */
  transferTo(to: MemberId): void {
    if (this.#transfer?.to === to) return;
    this.#transfer = { to, endsAtTick: this.#ticks + this.#member.limits.electionTicks };
    this.#maybeSendTimeoutNow();
  }

  /**
   * Tells the transfer target to campaign once it has the whole log. Appends are suspended, so no voter can have a more
   * up-to-date log.
   */
  #maybeSendTimeoutNow(): void {
    if (this.#transfer === undefined) return;
    const { to } = this.#transfer;
    const { id: from, term, log, outbox } = this.#member;
    if (this.#followers.get(to)?.match !== log.lastIndex) return;
    this.#lease?.revoke();
    outbox.send({ kind: 'timeout-now', from, to, term });
  }

  /**
   * Returns the best transfer target among the voters that responded within the last election timeout and are not in
   * `excluded`.
   */
  successor(excluded: ReadonlySet<MemberId>): MemberId | undefined {
    return this.placement.best(this.#member.votingPeers.filter((id) => !excluded.has(id) && this.#isActive(this.#lastContactTick(id))));
  }

  /** See `Raft.takeHandover`. A transfer or a membership change in progress goes first. */
  takeHandover(): Handover | undefined {
    return this.#canReconfigure && !isJoint(this.#member.configuration) ? this.placement.takeHandover() : undefined;
  }

  #isActive(heardAtTick: number): boolean {
    return this.#ticks - heardAtTick < this.#member.limits.electionTicks;
  }

  step(message: Message): Rejection | undefined {
    switch (message.kind) {
      case 'append-entries-response':
        return this.#stepAppendResponse(message);
      case 'heartbeat-response':
        return this.#stepHeartbeatResponse(message);
      case 'propose':
        if (!this.#followers.has(message.from)) return 'unknown-sender';
        this.#stepForwardedProposal(message.commands);
        return undefined;
      case 'propose-configuration':
        this.proposeConfiguration(message.basis, message.target); // A rejected proposal is dropped like a lost message.
        return undefined;
      case 'read-index':
        if (!this.#followers.has(message.from)) return 'unknown-sender';
        this.#reads.add(message);
        return undefined;
      case 'pre-vote-response':
      case 'request-vote-response':
        return undefined; // The vote arrived after the election was won.
      case 'append-entries':
      case 'heartbeat':
      case 'timeout-now':
      case 'read-index-response':
        return 'second-leader';
      case 'pre-vote':
      case 'request-vote':
        return undefined; // `Raft` handles these for every role.
      default:
        return unreachable(message);
    }
  }

  /**
   * Appends a forwarded proposal, or defers it during a transfer. Beyond `maxUncommittedBytes` it is dropped like a
   * lost message.
   */
  #stepForwardedProposal(commands: readonly Uint8Array[]): void {
    if (this.#transfer === undefined) {
      this.propose(commands);
      return;
    }
    const bytes = commands.reduce((sum, { length }) => sum + length, 0);
    if (this.#deferredBytes + bytes > this.#member.limits.maxUncommittedBytes) return;
    this.#deferredBytes += bytes;
    this.#deferredProposals.push(commands);
  }

  /** Abandons a transfer that has timed out and appends the deferred proposals. */
  #abortTransfer(): void {
    this.#transfer = undefined;
    for (const commands of this.#deferredProposals) this.propose(commands);
    this.#deferredProposals = [];
    this.#deferredBytes = 0;
  }

  propose(commands: readonly Uint8Array[]): ProposeResult {
    if (this.#transfer !== undefined) return { outcome: 'transferring' };
    let bytes = 0;
    for (const command of commands) bytes += command.length;
    if (!this.#uncommitted.empty && bytes > this.#uncommitted.available) return { outcome: 'overloaded' };
    const lastIndex = this.#append('command', commands);
    this.#uncommitted.add(lastIndex, bytes);
    return { outcome: 'appended', term: this.#member.term, lastIndex };
  }

  proposeConfiguration(basis: LogIndex, target: Configuration): ConfigurationResult {
    const { configuration, configurationIndex } = this.#member;
    if (basis !== configurationIndex || isJoint(configuration) || !this.#canReconfigure) return 'not-now';
    this.#appendConfiguration(stepTowards(configuration, target));
    return 'appended';
  }

  /**
   * Whether a configuration may be appended. The current one must be committed, and so must an entry of this leader's
   * term (dissertation §4.3 and its erratum). No transfer may be in progress.
   */
  get #canReconfigure(): boolean {
    const { log, configurationIndex } = this.#member;
    return configurationIndex <= log.commit && log.commit >= this.firstIndex && this.#transfer === undefined;
  }

  #appendConfiguration(configuration: Configuration): void {
    assert(this.#member.configurationIndex <= this.#member.log.commit, 'leader 6: at most one configuration may be uncommitted');
    this.#append('config', [encodeConfiguration(configuration)]);
    this.#lease?.reset();
    this.#syncProgress();
  }

  /** Leaves a joint configuration once it is committed, even if an earlier leader started the change. */
  #maybeLeaveJoint(): void {
    const { configuration } = this.#member;
    if (isJoint(configuration) && this.#canReconfigure) this.#appendConfiguration(leaveJoint(configuration));
  }

  /** Promotes the joining members that have caught up. */
  #maybePromoteJoining(): void {
    const { configuration } = this.#member;
    if (configuration.joining.length === 0 || isJoint(configuration) || !this.#canReconfigure) return;
    const ready = configuration.joining.filter((id) => this.placement.mayVote(id, this.firstIndex));
    if (ready.length > 0) this.#appendConfiguration(admit(configuration, ready));
  }

  /** Records the outcome of a snapshot transfer. See `Ready.snapshots`. */
  snapshotSent(to: MemberId, index: LogIndex | undefined): void {
    this.#followers.get(to)?.snapshotSent(index, this.#member.log.lastIndex);
  }

  readIndex(context: number): ReadIndexResult {
    this.#reads.add({ from: this.#member.id, context });
    return 'asked';
  }

  #append(kind: EntryKind, data: readonly Uint8Array[]): LogIndex {
    assert(this.#transfer === undefined, 'leader 4: must not append during a leadership transfer');
    const { log, term } = this.#member;
    const first = log.lastIndex + 1;
    this.#member.append(data.map((bytes, i): Entry => ({ index: (first + i) as LogIndex, term, kind, data: bytes })));
    return log.lastIndex;
  }

  /** Called when a local write has become durable, which advances the leader's own match index. */
  persisted(): void {
    this.#maybeCommit();
  }

  #stepAppendResponse(response: AppendEntriesResponse): Rejection | undefined {
    const { log } = this.#member;
    const { from, matchIndex, conflictIndex } = response;
    const progress = this.#followers.get(from);
    if (progress === undefined) return 'unknown-sender';
    if (matchIndex > log.lastIndex) return 'beyond-log';
    progress.recordContact(this.#ticks);
    if (response.success) {
      progress.accepted(matchIndex);
      this.#maybeCommit();
      if (from === this.#transfer?.to) this.#maybeSendTimeoutNow();
    } else if (progress.isCurrentRejection(matchIndex)) {
      if (matchIndex === 0) progress.becomeSnapshot();
      else progress.rejected(this.#findProbeIndex(progress.match, Math.min(conflictIndex, matchIndex - 1), response.conflictTerm));
      if (progress.isAwaitingSnapshot) this.#member.outbox.requestSnapshot(from);
    }
    return undefined;
  }

  /**
   * Returns the `prevLogIndex` for the next probe. Starting at the follower's hint, it skips the leader's entries whose
   * term is greater than `conflictTerm`, since they cannot match. The result is never below `match`.
   */
  #findProbeIndex(match: LogIndex, conflictIndex: number, conflictTerm: Term): LogIndex {
    const { log } = this.#member;
    const high = Math.max(match, conflictIndex) as LogIndex;
    const low = Math.max(match, log.firstIndex - 1) as LogIndex;
    return high <= low ? high : log.lastIndexWithTermUpTo(conflictTerm, low, high);
  }

  #stepHeartbeatResponse(response: HeartbeatResponse): Rejection | undefined {
    if (response.readRound > this.#reads.round) return 'beyond-log';
    const progress = this.#followers.get(response.from);
    if (progress === undefined) return 'unknown-sender';
    progress.recordContact(this.#ticks);
    progress.fitness = response.fitness;
    progress.heartbeatAcked(this.#member.log.lastIndex);
    this.#lease?.recordAck(response, this.#member.configuration);
    this.#reads.recordAck(response.from, response.readRound);
    this.#releaseConfirmedReads();
    return undefined;
  }

  /** Advances the commit index to the highest entry of the current term that is durable on a quorum. */
  #maybeCommit(): void {
    const { log, term } = this.#member;
    assert(log.lastTerm === term, "leader 1: the log must end in the leader's term");
    const matchOf = (id: MemberId): number => {
      // The leader writes its own copy while it replicates, so that copy counts only once it is on disk.
      return id === this.leader ? log.stableIndex : (this.#followers.get(id)?.match ?? 0);
    };

    // Any two quorums overlap, so every later election includes a voter that has the log up to here.
    const quorumIndex = quorumValue(this.#member.configuration, matchOf) as LogIndex;

    // The commit index never moves back, although a new leader knows nothing of its followers' logs at first.
    if (quorumIndex <= log.commit) return;

    // An entry of an earlier term can still be overwritten by a candidate whose last entry is newer (Raft figure 8). It is
    // committed later, along with the first entry of this term.
    if (log.termAt(quorumIndex) !== term) return;

    // A commit also makes room for more proposals, and may allow the next step of a change of membership.
    this.#member.commitTo(quorumIndex);
    this.#uncommitted.release(quorumIndex);
    this.#maybeLeaveJoint();
  }

  /** Whether `flush` has reads or appends to process. */
  get hasWork(): boolean {
    if (this.#canStartReads) return true;
    const { lastIndex, commit } = this.#member.log;
    for (const progress of this.#followers.values()) if (progress.shouldSendAppend(lastIndex, commit)) return true;
    return false;
  }

  /** Processes the queued reads and sends pending appends. It is called once per Ready. */
  flush(): void {
    if (this.#canStartReads) {
      const { commit } = this.#member.log;
      const hasLease = this.#lease?.isValid === true;
      this.#respondToReads(
        commit,
        this.#reads.takeQueued(({ from }) => hasLease || this.#formsQuorumWith(from)),
      );
      if (this.#reads.hasQueued) {
        this.#reads.beginRound(commit);
        this.#broadcastHeartbeat();
        this.#releaseConfirmedReads();
      }
    }
    const { lastIndex, commit } = this.#member.log;
    for (const [follower, progress] of this.#followers)
      if (progress.shouldSendAppend(lastIndex, commit)) this.#sendAppend(follower, progress);
  }

  /** Whether a read index request from `requester` confirms this leader by itself. See read-index-queue.ts. */
  #formsQuorumWith(requester: MemberId): boolean {
    return isQuorum(this.#member.configuration, (voter) => voter === this.leader || voter === requester);
  }

  get #canStartReads(): boolean {
    return this.#reads.hasQueued && this.#member.log.commit >= this.firstIndex;
  }

  #sendAppend(to: MemberId, progress: Progress): void {
    const { id: from, term, log, limits, outbox } = this.#member;
    const prevLogIndex = (progress.next - 1) as LogIndex;
    const prevLogTerm = log.termAt(prevLogIndex);
    if (prevLogTerm === undefined) {
      if (!this.#isActive(progress.lastContactTick)) return progress.pause();
      progress.becomeSnapshot();
      outbox.requestSnapshot(to);
      return;
    }
    const entries = progress.canSendEntries ? log.entriesFrom(progress.next, limits.maxAppendBytes) : [];
    const needsNoAnswer = entries.length === 0 && !progress.needsResponse;
    outbox.send({ kind: 'append-entries', from, to, term, prevLogIndex, prevLogTerm, entries, leaderCommit: log.commit, needsNoAnswer });
    progress.sent((prevLogIndex + entries.length) as LogIndex, dataBytes(entries), log.commit);
  }

  /**
   * Broadcasts the periodic heartbeat. With lease reads, each one starts a new round, which renews the lease once
   * acknowledged.
   */
  #periodicHeartbeat(): void {
    if (this.#lease !== undefined) {
      this.#reads.nextRound();
      this.#lease.startRound(this.#reads.round);
    }
    const survey = takeSurvey(this.#member, this.#followers, this.#ticks);
    if (survey !== undefined) this.#member.fitness.surveyed(survey);
    this.#broadcastHeartbeat(survey);
  }

  #broadcastHeartbeat(survey?: Survey): void {
    const { id: from, term, log, outbox } = this.#member;
    for (const [to, { match }] of this.#followers) {
      const leaderCommit = match < log.commit ? match : log.commit;
      outbox.send({ kind: 'heartbeat', from, to, term, leaderCommit, readRound: this.#reads.round, ...(survey && { survey }) });
    }
  }

  #releaseConfirmedReads(): void {
    for (const { readIndex, reads } of this.#reads.takeConfirmed(this.#member.configuration)) this.#respondToReads(readIndex, reads);
  }

  #respondToReads(readIndex: LogIndex, reads: readonly PendingRead[]): void {
    const { id, term, outbox } = this.#member;
    for (const { from, context } of reads) {
      if (from === id) outbox.addReadState({ context, index: readIndex });
      else outbox.send({ kind: 'read-index-response', from: id, to: from, term, context, readIndex });
    }
  }
}
