// Leader placement: which member should lead instead of this leader, and which joining member may vote.
//
// Elections ignore fitness and priorities, because a rule that withholds votes can leave a cluster without a leader.
// Instead, each member sends its verdict on itself (fitness.ts) in its heartbeat responses, and whoever won the election
// transfers leadership to a healthy voter in three cases:
//
// - The leader has a problem, so that its heartbeats only suppress an election (hashicorp/raft #503, #614).
// - Its disk has stayed much slower than another voter's.
// - A voter with a higher priority has been healthy for a long time, which a flapping member never is.
//
// Without a healthy voter, the leader stays. A transfer suspends writes, for an election timeout if it fails. The target
// must therefore be nearly up to date, and attempts are far apart.
//
// A leader whose heartbeats arrive but whose entries do not, as when its link drops large packets, cannot bring a target
// up to date. It counts as isolated, and steps down if the others can elect a leader without it.
import type { LogIndex, MemberId } from '@distrokv/base';
import type { MemberState } from './member-state.ts';
import type { Fitness } from './messages.ts';
import type { Progress } from './progress.ts';
import { isQuorum } from './quorum.ts';
import type { Handover, SlowDisk } from './types.ts';

/** The priority of a member that reports none. */
export const DEFAULT_PRIORITY = 1;

/** For each reason, in election timeouts: how long the target must have been healthy, and the pause after an attempt. */
const TIMEOUTS: Readonly<Record<Handover['reason'], { readonly healthy: number; readonly pause: number }>> = {
  unfit: { healthy: 0, pause: 3 },
  'slow-disk': { healthy: 3, pause: 30 },
  priority: { healthy: 30, pause: 30 },
};
/** A joining member may vote once its disk is at most this many election timeouts behind the commit index. */
const JOIN_LAG_TIMEOUTS = 3;
/** Entries cannot reach a follower once its connection has been blocked for this many election timeouts. Replacing one takes less. */
const BLOCKED_TIMEOUTS = 2;

/** An instance belongs to one leader and term. */
export class Placement {
  readonly #member: MemberState;
  readonly #followers: ReadonlyMap<MemberId, Progress>;
  /** For how many consecutive ticks each follower has been healthy. */
  #healthyTicks = new Map<MemberId, number>();
  /** A healthy follower is at most this far behind, with its responses and with its log. */
  readonly #maxLagTicks: number;
  /** The commit index at each of the latest ticks, oldest first. */
  readonly #commits: LogIndex[] = [];
  /** For how many ticks each follower has answered heartbeats behind a blocked connection, since it reached `match`. */
  readonly #blocked = new Map<MemberId, { readonly match: LogIndex; readonly ticks: number }>();
  #ticks = 0;
  #lastAttemptTick = -Infinity;

  constructor(member: MemberState, followers: ReadonlyMap<MemberId, Progress>) {
    this.#member = member;
    this.#followers = followers;
    this.#maxLagTicks = Math.max(Math.ceil(member.limits.electionTicks / 2), 2 * member.limits.heartbeatTicks);
  }

  /** `ticks` is the leader's count, to which `Progress.lastContactTick` refers. */
  tick(ticks: number): void {
    const { peers, log, limits, fitness } = this.#member;
    this.#ticks = ticks;
    if (this.#commits.push(log.commit) > JOIN_LAG_TIMEOUTS * limits.electionTicks) this.#commits.shift();
    this.#healthyTicks = new Map(peers.map((id) => [id, this.#isHealthy(id) ? (this.#healthyTicks.get(id) ?? 0) + 1 : 0]));
    for (const [id, progress] of this.#followers) {
      const { match } = progress;
      if (this.#blocked.get(id)?.match !== match) this.#blocked.delete(id);
      if (match < log.lastIndex && this.#isResponsive(progress) && fitness.selfReport?.blockedPeers?.includes(id) === true)
        this.#blocked.set(id, { match, ticks: (this.#blocked.get(id)?.ticks ?? 0) + 1 });
    }
    if (this.#isCutOff) fitness.recordCutOff();
  }

  /** Whether this leader should step down without a transfer. */
  get mustStepDown(): boolean {
    return this.#isCutOff && isQuorum(this.#member.configuration, (id) => this.#responds(id));
  }

  /** Whether a quorum answers heartbeats, but entries cannot reach one. */
  get #isCutOff(): boolean {
    if (this.#blocked.size === 0) return false;
    const { id: leader, configuration, limits } = this.#member;
    const isBlocked = (id: MemberId): boolean => (this.#blocked.get(id)?.ticks ?? 0) >= BLOCKED_TIMEOUTS * limits.electionTicks;
    const answers = (id: MemberId): boolean => id === leader || this.#responds(id);
    return isQuorum(configuration, answers) && !isQuorum(configuration, (id) => answers(id) && !isBlocked(id));
  }

  #responds(id: MemberId): boolean {
    const progress = this.#followers.get(id);
    return progress !== undefined && this.#isResponsive(progress);
  }

  /** A member that restarts quickly may never look unhealthy at a tick. */
  peerDown(id: MemberId): void {
    this.#healthyTicks.delete(id);
  }

  get slowDisks(): SlowDisk[] {
    return [this.#member.id, ...this.#member.peers].flatMap((id) => {
      const fitness = this.#fitnessOf(id);
      return fitness?.hasSlowDisk === true ? [{ id, syncMs: fitness.syncMs }] : [];
    });
  }

  get laggingFollowers(): MemberId[] {
    return this.#member.peers.filter((id) => this.#fitnessOf(id)?.problem === 'lagging');
  }

  /** Returns the best of the followers in `candidates`: by health, then by priority, and then by match index. */
  best(candidates: readonly MemberId[]): MemberId | undefined {
    const matchOf = (id: MemberId): number => this.#followers.get(id)?.match ?? 0;
    const healthy = candidates.filter((id) => this.#isHealthy(id));
    // A lagging member would block writes while it catches up, so its priority does not count.
    if (healthy.length === 0) return candidates.toSorted((a, b) => matchOf(b) - matchOf(a))[0];
    return healthy.toSorted((a, b) => this.#priorityOf(b) - this.#priorityOf(a) || matchOf(b) - matchOf(a))[0];
  }

  /** Returns the transfer that is due, if any, and counts it as attempted. */
  takeHandover(): Handover | undefined {
    const { id: leader, votingPeers, limits, fitness } = this.#member;
    const isUnfit = fitness.shouldHandOver;
    const reason = isUnfit ? 'unfit' : fitness.verdict.hasSlowDisk ? 'slow-disk' : 'priority';
    const { healthy, pause } = TIMEOUTS[reason];
    if (this.#ticks - this.#lastAttemptTick < pause * limits.electionTicks) return undefined;
    const isBetter = (id: MemberId): boolean =>
      (this.#healthyTicks.get(id) ?? 0) > healthy * limits.electionTicks &&
      (isUnfit || this.#fitnessOf(id) !== undefined) &&
      (reason !== 'priority' || this.#priorityOf(id) > this.#priorityOf(leader));
    const to = this.best(votingPeers.filter(isBetter));
    if (to === undefined) return undefined;
    this.#lastAttemptTick = this.#ticks;
    return { to, reason };
  }

  /**
   * Whether a joining member can contribute to a quorum. It may be slow or distant, but it must respond, be fit, and keep
   * up. It must also have the entry at `firstIndex`, or an empty log would qualify while nothing is committed.
   */
  mayVote(id: MemberId, firstIndex: LogIndex): boolean {
    const progress = this.#followers.get(id);
    if (progress === undefined || !this.#isResponsive(progress) || progress.fitness?.problem !== undefined) return false;
    return progress.match >= Math.max(firstIndex, this.#commits[0] ?? 0);
  }

  #isHealthy(id: MemberId): boolean {
    const progress = this.#followers.get(id);
    const recentCommit = this.#commits.at(-this.#maxLagTicks) ?? this.#commits[0] ?? 0;
    return progress !== undefined && this.#isResponsive(progress) && progress.match >= recentCommit && progress.fitness?.canLead !== false;
  }

  #isResponsive({ lastContactTick }: Progress): boolean {
    return this.#ticks - lastContactTick <= this.#maxLagTicks;
  }

  /** Returns undefined for a member that is silent, or whose version reports nothing. */
  #fitnessOf(id: MemberId): Fitness | undefined {
    if (id === this.#member.id) return this.#member.fitness.report;
    const progress = this.#followers.get(id);
    return progress !== undefined && this.#isResponsive(progress) ? progress.fitness : undefined;
  }

  #priorityOf(id: MemberId): number {
    return this.#fitnessOf(id)?.priority ?? DEFAULT_PRIORITY;
  }
}
