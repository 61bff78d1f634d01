// Moves leadership away from this member: on request, before it stops, when its disk is full, and when the Raft core
// finds a better leader (packages/raft/src/placement.ts). It also tells the core what the core cannot measure: the
// latency of the disk, event-loop stalls, and the state of the connections. A peer is connected if `peers.levelOf` knows its level.
import type { MemberId } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { DEFAULT_PRIORITY, type Handover, type Raft, type TransferResult, isQuorum } from '@distrokv/raft';
import { badLeaderTransferee, notLeader, timedOutLeaderTransfer } from './errors.ts';
import { memberName } from './membership.ts';
import type { ReplicaOptions } from './options.ts';

/** The interval for checking whether a leadership transfer has completed. */
const TRANSFER_POLL_MS = 10;
const BETTER_MEMBER: Readonly<Record<Handover['reason'], string>> = {
  unfit: 'a fit member',
  'slow-disk': 'a member with a faster disk',
  priority: 'a member with a higher leader priority',
};

export interface LeadershipOptions extends Pick<
  ReplicaOptions,
  'env' | 'logger' | 'log' | 'store' | 'peers' | 'electionMs' | 'heartbeatMs' | 'leaderPriority' | 'stalls'
> {
  readonly id: MemberId;
  readonly raft: Raft;
  readonly transfer: (to: MemberId) => TransferResult;
  readonly leader: () => MemberId | undefined;
  readonly isStopped: () => boolean;
}

export class Leadership {
  readonly #options: LeadershipOptions;
  #isStopping = false;
  #hasMetAllVoters = false;
  #lastTickMs = Infinity;
  #wasLastLeader = false;
  /** The number of heartbeats that this member, as the leader, sent more than one heartbeat interval late. */
  lateHeartbeats = 0;
  /** The peers whose ports have refused a connection since they were last connected. */
  readonly #down = new Set<MemberId>();

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  /** Called before every tick. `isServing` says that the member is up to date and accepts writes. */
  report(isServing: boolean): void {
    const { id, raft, log, peers, stalls, leaderPriority: priority = DEFAULT_PRIORITY } = this.#options;
    for (const peer of this.#down) if (peers.levelOf?.(peer) !== undefined) this.#down.delete(peer);
    // A target that cannot win its election would depose the leader for nothing.
    const canLead = isServing && this.isConnectedToQuorum && !this.#isStopping && !this.#diskFullMembers().has(id);
    raft.selfReport = { priority, syncMs: log.syncMs, stallMs: stalls?.starvedMs ?? 0, canLead, blockedPeers: peers.blocked?.() ?? [] };
    if (!this.#hasMetAllVoters) this.#campaignIfAllConnected();
  }

  /**
   * Lets a member that has just started campaign early, once it is connected to all voters. A quorum is not enough, because a
   * missing voter may be the only one to know that the others' data is stale.
   */
  #campaignIfAllConnected(): void {
    const { id, raft, peers } = this.#options;
    this.#hasMetAllVoters = raft.configuration.voters.every((voter) => voter === id || peers.levelOf?.(voter) !== undefined);
    if (this.#hasMetAllVoters) raft.campaignSoon();
  }

  /** Called on every tick. Counts late heartbeats, and remembers whether the last known leader was this member. */
  noteTick(sinceStartMs: number): void {
    const { id, leader, heartbeatMs } = this.#options;
    // The first period of the timer may be longer (`Timers.every`).
    const hasSettled = this.#lastTickMs > heartbeatMs;
    if (hasSettled && leader() === id && sinceStartMs - this.#lastTickMs > 2 * heartbeatMs) this.lateHeartbeats++;
    this.#lastTickMs = sinceStartMs;
    if (leader() !== undefined) this.#wasLastLeader = leader() === id;
  }

  /** Whether this member has a leader, or was itself the last leader that it knew. In a partitioned cluster, that is not true of all. */
  get hasOrWasLeader(): boolean {
    return this.#options.leader() !== undefined || this.#wasLastLeader;
  }

  /** The time since the leader was last heard. A member that cannot campaign never forgets its leader. */
  get silentMs(): number {
    const { role, ticksSinceLeader } = this.#options.raft.status();
    return role === 'leader' ? 0 : ticksSinceLeader * this.#options.heartbeatMs;
  }

  /** Called after every tick. */
  handOverIfDue(): void {
    const { raft, logger, transfer } = this.#options;
    const handover = raft.takeHandover();
    if (handover === undefined) return;
    const to = memberName(this.#options.store.members, handover.to);
    logger.info(`transferring leadership to ${BETTER_MEMBER[handover.reason]}`, { to });
    transfer(handover.to);
  }

  /** A connection outlives a partition for a while, but not the process at its other end. */
  get isConnectedToQuorum(): boolean {
    const { id, raft, peers } = this.#options;
    return isQuorum(raft.configuration, (voter) => voter === id || peers.levelOf?.(voter) !== undefined);
  }

  peerDown(peer: MemberId): void {
    this.#down.add(peer);
    this.#options.raft.peerDown(peer);
  }

  /** Whether so many processes are gone that no member can have a leader. */
  get isQuorumDown(): boolean {
    return !isQuorum(this.#options.raft.configuration, (voter) => !this.#down.has(voter));
  }

  /** The members whose disks stay much slower than a voter's. Only the leader knows them. */
  get slowDisks(): { readonly name: string; readonly syncMs: number }[] {
    return this.#options.raft.slowDisks.map(({ id, syncMs }) => ({ name: memberName(this.#options.store.members, id), syncMs }));
  }

  /** The warnings for this member's status. */
  get warnings(): string[] {
    const slow = this.slowDisks.map(
      ({ name, syncMs }) => `member ${name} has a slow disk, whose syncs take ${syncMs} ms or more: give it a faster or a dedicated one`,
    );
    // Such a member may be unable to speak for itself.
    const behind = this.#options.raft.laggingFollowers.map(
      (id) =>
        `member ${memberName(this.#options.store.members, id)} is catching up, and may accept no connection until it has: wait, or check its disk, CPU and link`,
    );
    return [...slow, ...behind];
  }

  /**
   * Transfers leadership to `target`, and resolves once it is the leader. Rejects with GrpcError: `failed-precondition`
   * if this member is not the leader or the target is invalid, and `unknown` on a timeout.
   */
  async moveTo(target: MemberId): Promise<void> {
    const { id, leader, transfer, electionMs } = this.#options;
    if (target === id && leader() === id) return;
    const result = transfer(target);
    if (result === 'not-leader') throw notLeader();
    if (result === 'bad-target') throw badLeaderTransferee();
    if (!(await this.#waitFor(() => leader() === target, 2 * electionMs))) throw timedOutLeaderTransfer();
  }

  /**
   * If this member is the leader, transfers leadership to an up-to-date follower, so that stopping causes no election
   * delay. Prefers followers that have disk space. Waits for at most one election timeout.
   */
  async transferBeforeStop(): Promise<void> {
    const { id, raft, leader, transfer, isStopped, electionMs } = this.#options;
    this.#isStopping = true;
    const successor = isStopped() ? undefined : (raft.successor(this.#diskFullMembers()) ?? raft.successor());
    if (successor === undefined || transfer(successor) !== 'started') return;
    await this.#waitFor(() => leader() !== undefined && leader() !== id, electionMs);
  }

  /** If this member is the leader, starts a transfer to a follower without a NOSPACE alarm, if there is one. */
  transferToMemberWithSpace(): void {
    const { raft, transfer, isStopped } = this.#options;
    const successor = isStopped() ? undefined : raft.successor(this.#diskFullMembers());
    if (successor !== undefined) transfer(successor);
  }

  /** Returns the best target among `candidates`, if this member is the leader and any of them responds. */
  bestOf(candidates: readonly MemberId[]): MemberId | undefined {
    const { raft } = this.#options;
    return raft.successor(new Set([...raft.status().match.keys()].filter((id) => !candidates.includes(id))));
  }

  #diskFullMembers(): ReadonlySet<MemberId> {
    return new Set(this.#options.store.alarms.list(pb.AlarmType.NOSPACE).map(({ memberID }) => memberID as MemberId));
  }

  async #waitFor(isDone: () => boolean, timeoutMs: number): Promise<boolean> {
    const { env, isStopped } = this.#options;
    const deadlineMs = env.clock.monotonicMs() + timeoutMs;
    while (!isDone() && !isStopped() && env.clock.monotonicMs() < deadlineMs) await env.timers.sleep(TRANSFER_POLL_MS);
    return isDone();
  }
}
