// Builds the status of the whole cluster as this member sees it. While the dashboard has subscribers, the member polls
// its peers. For a peer that has not reported a status, it uses the leader's replication progress.
import { EMPTY, type MemberId, hexId, memberId } from '@distrokv/base';
import { type etcdserverpb, type peer as pb } from '@distrokv/proto';
import { type LogRecording, type LogPosition, type MemberStatus, type ClusterStatus, type Sample, problemOf } from '@distrokv/pictures';
import type { ServiceContext } from '../../api/handlers/context.ts';
import { mergeSamples, appendActivity } from './merge-samples.ts';

const MICROS_PER_MS = 1_000;
const HISTORY_TIMEOUT_MS = 300;

interface PollResult {
  readonly response: pb.ObserveResponse;
  readonly atMs: number;
}

export class ClusterPoller {
  readonly #context: ServiceContext;
  readonly #observe: () => pb.ObserveResponse;
  readonly #results = new Map<MemberId, PollResult>();
  readonly #inFlight = new Set<MemberId>();
  /** Each peer's samples from the last 15 minutes. */
  readonly #activity = new Map<MemberId, ReturnType<typeof appendActivity>>();
  /** The last log index of the latest recording that was published. */
  #lastRecordedIndex = 0;
  /**
   * This member's status at the time that it polled its peers. All positions must come from the same moment, or under
   * heavy write load the peers would appear to lag far behind.
   */
  #localResult: PollResult;

  /** `observe` returns this member's own status. */
  constructor(context: ServiceContext, observe: () => pb.ObserveResponse) {
    this.#context = context;
    this.#observe = observe;
    this.#localResult = this.#observeLocal();
  }

  /** Polls all members in the background, for the next call of `status`. */
  poll(): void {
    void this.#pollAll(false);
  }

  /** Fetches the peers' past samples. Resolves when all peers have responded, or after `HISTORY_TIMEOUT_MS`. */
  async fetchHistory(): Promise<void> {
    await Promise.race([this.#pollAll(true), this.#context.env.timers.sleep(HISTORY_TIMEOUT_MS)]);
  }

  /** Turns a sample of this member into a cluster-wide sample. */
  withPeerActivity(sample: Sample): Sample {
    return mergeSamples(sample, this.#activity.values());
  }

  async #pollAll(withAllActivity: boolean): Promise<void> {
    this.#localResult = this.#observeLocal();
    const { store, memberId: localId } = this.#context;
    const others = store.members.map(({ id }) => memberId(id)).filter((id) => id !== localId);
    for (const byMember of [this.#results, this.#activity]) for (const id of byMember.keys()) if (!others.includes(id)) byMember.delete(id);
    await Promise.all(others.filter((id) => withAllActivity || !this.#inFlight.has(id)).map((id) => this.#pollPeer(id, withAllActivity)));
  }

  #observeLocal(): PollResult {
    return { response: this.#observe(), atMs: this.#context.env.clock.monotonicMs() };
  }

  async #pollPeer(id: MemberId, withAllActivity: boolean): Promise<void> {
    const { env, peers } = this.#context;
    this.#inFlight.add(id);
    try {
      const response = await peers.observe?.(id, { withAllActivity, traffic: EMPTY });
      if (response === undefined) return;
      this.#activity.set(id, appendActivity(this.#activity.get(id) ?? [], response.activity, env.clock.wallMs()));
      this.#results.set(id, { response, atMs: env.clock.monotonicMs() });
    } catch {
      // The age of its last result shows that the peer does not respond.
    } finally {
      this.#inFlight.delete(id);
    }
  }

  status(): ClusterStatus {
    const { env, memberId: localId, replica, store } = this.#context;
    const nowMs = env.clock.monotonicMs();
    const results = new Map(this.#results).set(localId, this.#localResult);
    const leader = replica.leader;
    const leaderResponse = leader === undefined ? undefined : results.get(leader)?.response;
    const leaderlessMs = replica.leaderless.currentMs;
    const membership = this.#context.membership?.status;
    const recording = leader === undefined || leaderResponse === undefined ? undefined : this.#takeNewRecording(leader, leaderResponse);
    return {
      kind: 'pulse',
      atMs: env.clock.wallMs(),
      term: replica.term,
      ...(leaderlessMs !== undefined && { leaderlessMs }),
      ...(membership !== undefined && { membership: { progress: membership.progress, warnings: membership.warnings } }),
      ...(recording !== undefined && { film: recording }),
      members: store.members.map((member) => this.#memberStatus(member, results.get(memberId(member.id)), leaderResponse, nowMs)),
    };
  }

  /** Returns the leader's recording of how an entry was replicated, which the dashboard plays back, unless it was already published. */
  #takeNewRecording(leader: MemberId, { recording, followers }: pb.ObserveResponse): LogRecording | undefined {
    const newest = recording.at(-1)?.lastIndex ?? 0;
    if (newest <= this.#lastRecordedIndex) return undefined;
    this.#lastRecordedIndex = newest;
    const members = [leader, ...followers.map(({ memberId: id }) => memberId(id))].map(hexId);
    return {
      members,
      moments: recording.map(({ micros, followerLags, ...frame }) => ({
        ms: micros / MICROS_PER_MS,
        log: positionOf(frame),
        onDisk: followerLags.map((entries) => frame.lastIndex - entries),
      })),
    };
  }

  /** `leaderResponse` is the latest status that the leader reported. */
  #memberStatus(
    member: etcdserverpb.Member,
    result: PollResult | undefined,
    leaderResponse: pb.ObserveResponse | undefined,
    nowMs: number,
  ): MemberStatus {
    const { id, clientURLs, peerURLs } = member;
    const response = result?.response;
    const follower = leaderResponse?.followers.find(({ memberId: each }) => each === id);
    const log = response === undefined ? follower && positionFromMatch(follower, leaderResponse) : positionOf(response);
    const { host, address } = parsePeerUrl(peerURLs[0]);
    // A standalone embedded member without a port never publishes its name.
    const name = member.name || (this.#context.store.members.length === 1 ? this.#context.config.name : '');
    return {
      id: hexId(memberId(id)),
      name: name || address,
      host,
      peerAddress: address,
      clientUrls: clientURLs,
      // A newly added member does not vote until it has caught up with the log.
      isVoter: this.#context.replica.status.configuration.voters.includes(memberId(id)),
      isNew: name === '',
      role: this.#roleOf(member, response),
      ...(result !== undefined && { heardMsAgo: Math.round(nowMs - result.atMs) }),
      ...(log !== undefined && { log }),
      ...(follower !== undefined && follower.delayMicros > 0 && { delayMs: follower.delayMicros / MICROS_PER_MS }),
      ...(response !== undefined && response.syncMicros > 0 && { diskMs: response.syncMicros / MICROS_PER_MS }),
      ...this.#healthOf(member, response?.health),
    };
  }

  /** If a member has not reported its health, all that is known is whether the leader's heartbeats call it unfit to serve. */
  #healthOf({ id, name }: etcdserverpb.Member, health: pb.MemberHealth | undefined): Partial<MemberStatus> {
    const isUnfit = name !== '' && this.#context.replica.unfitMembers.includes(memberId(id));
    if (health === undefined) return { isUnfit, problems: isUnfit ? [problemOf('unfit', name)] : [] };
    return { isUnfit, problems: health.problems, cannotReach: health.unreachablePeers, isDiskSlow: health.hasSlowDisk };
  }

  #roleOf({ id, isLearner }: etcdserverpb.Member, response: pb.ObserveResponse | undefined): MemberStatus['role'] {
    if (id === this.#context.replica.leader) return 'leader';
    if (isLearner) return 'learner';
    return response?.isCandidate === true ? 'candidate' : 'follower';
  }
}

function positionOf({
  lastIndex,
  durableIndex,
  commit,
  applied,
}: Pick<pb.ObserveResponse, 'applied' | 'commit' | 'durableIndex' | 'lastIndex'>): LogPosition {
  return { last: lastIndex, onDisk: durableIndex, commit, applied };
}

/**
 * Estimates the log position of a member that has not reported one from the leader's match index for it. That index is
 * 0 until the member has responded to this leader, which says nothing about its log.
 */
function positionFromMatch({ match }: pb.Follower, leaderResponse: pb.ObserveResponse | undefined): LogPosition | undefined {
  if (match === 0) return undefined;
  const committed = Math.min(match, leaderResponse?.commit ?? 0);
  return { last: match, onDisk: match, commit: committed, applied: committed };
}

function parsePeerUrl(url = ''): { readonly host: string; readonly address: string } {
  if (!URL.canParse(url)) return { host: url, address: url };
  const { hostname, host } = new URL(url);
  return { host: hostname, address: host };
}
