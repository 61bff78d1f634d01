// etcdserverpb.Cluster: lists and changes the membership, with etcd's rules and error messages.
//
// Any member can serve a change. It computes the new configuration from the one that it has applied, and the leader
// accepts the change only if that configuration is still current (`consensus/replica/membership-changes.ts`).
import { type MemberId, hexId, memberId, messageOf } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { ApiError, requestTooLarge } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type Configuration, type TargetConfiguration, majority } from '@distrokv/raft';
import { parseEndpointUrl, serverDefaults } from '../../../common/config/config.ts';
import { isLoopback } from '../../../common/config/endpoint-urls.ts';
import { toListedUrls } from '../../../common/config/peer-urls.ts';
import { afterEffect, noLeader } from '../../../consensus/replica/errors.ts';
import type { JoinedAs } from '../../../consensus/peers/transport.ts';
import { type ServiceContext, header } from '../context.ts';
import { countActiveVoters, hasStartedQuorum } from './reconfig-checks.ts';
import { peerErrorMarkers } from '../../../common/network/peer-errors.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';

/** A learner can be promoted once it has replicated this fraction of the leader's log. */
const PROMOTION_READY_RATIO = 0.9;
const MAX_MEMBERS = 100;
/** The limit for all peer URLs of one member together. Every configuration entry repeats the URLs of all members. */
const MAX_URL_BYTES = 4096;

export class ClusterService {
  readonly #context: ServiceContext;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  get handlers(): ServiceHandlers<typeof pb.Cluster> {
    const context = this.#context;
    // The headers of this service carry no revision, as in etcd.
    const body = () => ({ header: header(context, 0), members: listedMembers(context) });
    return {
      memberList: () => pb.MemberListResponse.create(body()),
      memberAdd: async (request) => {
        const id = await this.#add(request.peerURLs, request.isLearner);
        return pb.MemberAddResponse.create({ ...body(), member: listedMembers(context).find((m) => m.id === id) });
      },
      memberRemove: async (request) => {
        await this.#remove(memberId(request.id));
        await this.clearAlarms(request.id).catch(afterEffect);
        return pb.MemberRemoveResponse.create(body());
      },
      memberUpdate: async (request) => {
        await this.#update(memberId(request.id), request.peerURLs);
        return pb.MemberUpdateResponse.create(body());
      },
      memberPromote: async (request) => {
        await this.promote(memberId(request.id));
        return pb.MemberPromoteResponse.create(body());
      },
    };
  }

  async #add(peerURLs: readonly string[], isLearner: boolean): Promise<MemberId> {
    checkUrls(peerURLs);
    this.#checkIsManual();
    if (this.#context.config.listenPeerUrls.length === 0)
      throw new GrpcError(
        'failed-precondition',
        'cannot add a member to a standalone embedded store: open it with the "cluster" option first',
      );
    const id = this.#newId();
    await this.#context.replica.changeMembers((before) => {
      const current = this.#withAdvertisedUrls(before);
      this.#checkUrlsAreFree(current, peerURLs);
      if (current.addresses.size >= MAX_MEMBERS)
        throw new GrpcError('failed-precondition', `a cluster has at most ${MAX_MEMBERS} members: remove one first`, { isAnswer: true });
      if (isLearner && current.learners.length >= (this.#context.config.maxLearners ?? serverDefaults.maxLearners))
        throw new ApiError('too-many-learners');
      this.#checkMayAdd(current, isLearner);
      // A joining member becomes a voter as soon as it has caught up. Until then it does not count toward the quorum.
      return withMember(current, id, isLearner ? 'learner' : 'joining', peerURLs);
    });
    return id;
  }

  /**
   * A cluster that started as a single member may list that member at a loopback address, even if it now listens
   * elsewhere. A second member must be able to reach it, so this replaces the address with the advertised peer URLs.
   */
  #withAdvertisedUrls(current: Configuration): Configuration {
    const { config, memberId: self } = this.#context;
    const isLocal = (url: string): boolean => isLoopback(parseEndpointUrl(url, 'a peer URL').host);
    if (current.addresses.size > 1 || current.addresses.get(self)?.every(isLocal) !== true) return current;
    return { ...current, addresses: new Map([[self, config.initialAdvertisePeerUrls.map(({ text }) => text)]]) };
  }

  /** Returns a random member ID. The ID of a removed member is never reused. */
  #newId(): MemberId {
    const { env, store } = this.#context;
    for (;;) {
      const id = memberId((BigInt(env.random.uint32()) << 32n) | BigInt(env.random.uint32()));
      if (id !== 0n && !store.isRemoved(id) && !store.members.some((m) => m.id === id)) return id;
    }
  }

  #remove(id: MemberId): Promise<void> {
    return this.#context.replica.changeMembers((current) => {
      if (!current.addresses.has(id)) throw new ApiError('member-not-found');
      // No voter would remain.
      if (current.voters.every((voter) => voter === id)) throw new ApiError('not-enough-started-members');
      if (current.voters.includes(id)) this.#checkMayRemoveVoter(current, id);
      return withoutMember(current, id);
    });
  }

  /** Disarms the NOSPACE alarms of a removed member, which cannot disarm them itself. */
  async clearAlarms(memberID: bigint): Promise<void> {
    const { replica, store } = this.#context;
    for (const { alarm } of store.alarms.list(pb.AlarmType.NOSPACE).filter((one) => one.memberID === memberID))
      await replica.propose({ kind: 'alarm', request: { action: pb.AlarmAction.DEACTIVATE, memberID, alarm } });
  }

  #update(id: MemberId, peerURLs: readonly string[]): Promise<void> {
    checkUrls(peerURLs);
    return this.#context.replica.changeMembers((current) => {
      if (!current.addresses.has(id)) throw new ApiError('member-not-found');
      this.#checkUrlsAreFree(current, peerURLs, id);
      return { ...current, addresses: new Map([...current.addresses, [id, peerURLs]]) };
    });
  }

  /** The number of learners that this member has promoted as the leader. */
  promotions = 0;
  /** The number of failed promotions, by error message. */
  readonly failedPromotions: Map<string, number> = new Map<string, number>();

  /**
   * Promotes a learner to a voter. Only the leader knows the learner's progress, so other members forward the request.
   */
  async promote(id: MemberId): Promise<void> {
    const { replica, peers, memberId: self } = this.#context;
    const { leader } = replica;
    if (leader === undefined) throw noLeader();
    if (leader !== self) {
      await peers.promote(leader, id);
      await replica.linearize().catch(afterEffect); // The member list in the response must reflect the promotion.
      return;
    }
    const promote = (current: Configuration): TargetConfiguration => {
      if (!current.addresses.has(id)) throw new ApiError('member-not-found');
      if (!current.learners.includes(id) && !current.joining.includes(id)) throw new ApiError('not-learner');
      const { match, lastIndex } = replica.status;
      if ((match.get(id) ?? 0) < PROMOTION_READY_RATIO * lastIndex || replica.unfitMembers.includes(id))
        throw new ApiError('learner-not-ready');
      this.#checkMayVote(current);
      return withMember(current, id, 'voter', current.addresses.get(id) ?? []);
    };
    try {
      await replica.changeMembers(promote);
      this.promotions++;
    } catch (error) {
      const reason = messageOf(error);
      this.failedPromotions.set(reason, (this.failedPromotions.get(reason) ?? 0) + 1);
      throw error;
    }
  }

  /** Returns the cluster ID and member ID for a joining member; see `consensus/membership/join.ts`. */
  async join(advertised: readonly string[], replace: boolean, isProven: boolean): Promise<JoinedAs> {
    checkUrls(advertised);
    this.#checkIsManual();
    const { env, replica, peers, store, clusterId } = this.#context;
    const peerURLs = await toListedUrls(env, advertised, [...replica.status.configuration.addresses.values()]);
    // The new member's vote may be needed to commit its own addition, so it gets its ID as soon as the change is in the
    // log.
    const pending = replace ? undefined : this.#pendingMemberAt(peerURLs);
    if (pending !== undefined) return { clusterId, memberId: pending };
    // A cluster that was restored on one machine has no leader until the others have joined it.
    const isJustRestored = store.cluster.timeline !== undefined && replica.status.lastIndex === 1;
    if (replace || !isJustRestored) await replica.linearize();
    const existing = store.members.find((m) => m.peerURLs.toSorted().join() === peerURLs.toSorted().join());
    if (!existing) throw this.#unknownMemberError(peerURLs);
    // A member without a name has not published one yet, but it may still have run. Its ID is therefore never given to
    // a replacement for a lost disk.
    if (existing.name === '' && !replace && existing.id !== this.#context.memberId) return { clusterId, memberId: memberId(existing.id) };
    // The member has run before, and two processes must not share an ID. The member that serves this call has evidently
    // not lost its disk.
    if (!replace || existing.id === this.#context.memberId) throw new ApiError('member-exists');
    // Otherwise anybody could get all data while a member is down.
    if (store.auth.isOn && !isProven)
      throw new GrpcError(
        'unauthenticated',
        `authentication is enabled, so a rejoin needs a peer certificate or --peer-secret-file on every member; without them, run "distrokv member remove ${hexId(existing.id)}" and "distrokv member add ${existing.name || 'NAME'} --peer-urls=${peerURLs.join()}" as root, and start the member on an empty directory without --rejoin`,
      );
    // The operator may have named a member that is running and healthy. A connection briefly outlives a machine that
    // has vanished, so the joining member retries.
    if (peers.connectedSinceMs(memberId(existing.id)) !== undefined)
      throw new GrpcError('failed-precondition', `member ${existing.name} (${hexId(existing.id)}) ${peerErrorMarkers['member-running']}`);
    const id = this.#newId();
    await replica.changeMembers((current) => {
      const old = memberId(existing.id);
      if (!current.addresses.has(old)) throw new ApiError('member-not-found');
      this.#context.logger.warn('replacing a member that lost its data directory', { old: hexId(old), new: hexId(id) });
      return withMember(withoutMember(current, old), id, current.learners.includes(old) ? 'learner' : 'joining', peerURLs);
    });
    return { clusterId, memberId: id };
  }

  /** Returns the error for a member that was never added, or was added with different peer URLs. */
  #unknownMemberError(peerURLs: readonly string[]): GrpcError {
    const urls = peerURLs.join();
    const unstarted = this.#context.store.members.filter(({ name }) => name === '');
    const advice = unstarted.map(
      ({ id, peerURLs: listed }) =>
        `; member ${hexId(id)} was added at ${listed.join()} and has not started: if this is it, run "distrokv member update ${hexId(id)} --peer-urls=${urls}"`,
    );
    return new GrpcError('not-found', `no member has the peer URLs ${urls}${advice.join('')}`);
  }

  /** Returns the member that is being added at these URLs by a change that is in the local log but not applied yet. */
  #pendingMemberAt(peerURLs: readonly string[]): MemberId | undefined {
    const { replica, store } = this.#context;
    const wanted = peerURLs.toSorted().join();
    for (const [id, urls] of replica.status.configuration.addresses)
      if (urls.toSorted().join() === wanted && !store.members.some((m) => m.id === id)) return id;
    return undefined;
  }

  /** Automatic membership would remove an unlisted member again, and admits only peers that prove that they belong. */
  #checkIsManual(): void {
    if (this.#context.membership === undefined) return;
    const remedy = 'add the member to the members file, and start it with --members-file';
    throw new GrpcError('failed-precondition', `this cluster uses automatic membership: ${remedy}`, { isAnswer: true });
  }

  #checkUrlsAreFree(current: Configuration, peerURLs: readonly string[], self?: MemberId): void {
    for (const [id, urls] of current.addresses)
      if (id !== self && urls.some((url) => peerURLs.includes(url))) throw new ApiError('peer-urls-exist');
  }

  get #isStrict(): boolean {
    return this.#context.config.strictReconfigCheck !== false;
  }

  /**
   * The new member counts as down, so the active voters must be a majority without it. This also applies to a learner,
   * which is expected to become a voter.
   */
  #checkMayAdd(current: Configuration, isLearner: boolean): void {
    if (!this.#isStrict) return;
    if (!isLearner) this.#checkMayVote(current);
    const count = current.voters.length;
    if (count > 1 && countActiveVoters(this.#context, current.voters) < majority(count + 1)) throw new ApiError('unhealthy');
  }

  #checkMayVote(current: Configuration): void {
    if (this.#isStrict && !hasStartedQuorum(this.#context, [...current.voters, ...current.joining], 1))
      throw new ApiError('not-enough-started-members');
  }

  #checkMayRemoveVoter(current: Configuration, id: MemberId): void {
    if (!this.#isStrict) return;
    const { peers, memberId: self } = this.#context;
    const remaining = current.voters.filter((voter) => voter !== id);
    if (!hasStartedQuorum(this.#context, remaining, 0)) throw new ApiError('not-enough-started-members');
    // The member is down, so no quorum depends on it.
    if (id !== self && peers.connectedSinceMs(id) === undefined) return;
    const active = countActiveVoters(this.#context, remaining);
    if (active < majority(remaining.length)) throw new ApiError('unhealthy');
  }
}

/**
 * A member that runs and is still catching up does not vote, so it is listed as a learner. One that has not started is
 * listed as it was added, as in etcd.
 */
function listedMembers({ replica, store }: ServiceContext): readonly pb.Member[] {
  const { joining } = replica.status.configuration;
  return store.members.map((member) =>
    member.name !== '' && joining.includes(memberId(member.id)) ? { ...member, isLearner: true } : member,
  );
}

function checkUrls(peerURLs: readonly string[]): void {
  const bytes = Buffer.byteLength(peerURLs.join());
  if (bytes > MAX_URL_BYTES) throw requestTooLarge(`the peer URLs of a member have at most ${MAX_URL_BYTES} bytes together, not ${bytes}`);
  try {
    if (peerURLs.length === 0 || new Set(peerURLs).size < peerURLs.length)
      throw new Error('the list of peer URLs is empty or has duplicates');
    for (const url of peerURLs) parseEndpointUrl(url, 'a peer URL');
  } catch (cause) {
    throw new ApiError('bad-member-urls', { cause });
  }
}

export function withMember(
  current: TargetConfiguration,
  id: MemberId,
  role: 'voter' | 'learner' | 'joining',
  urls: readonly string[],
): TargetConfiguration {
  const { voters, learners, joining, addresses } = withoutMember(current, id);
  return {
    voters: role === 'voter' ? [...voters, id] : voters,
    learners: role === 'learner' ? [...learners, id] : learners,
    joining: role === 'joining' ? [...joining, id] : joining,
    addresses: new Map([...addresses, [id, urls]]),
  };
}

export function withoutMember({ voters, learners, joining, addresses }: TargetConfiguration, id: MemberId): TargetConfiguration {
  const others = (list: readonly MemberId[]): MemberId[] => list.filter((each) => each !== id);
  const remaining = new Map([...addresses].filter(([each]) => each !== id));
  return { voters: others(voters), learners: others(learners), joining: others(joining), addresses: remaining };
}
