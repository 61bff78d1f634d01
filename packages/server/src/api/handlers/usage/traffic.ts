// Usage.Traffic: the busiest clients and folders of the whole cluster. Each member samples the calls that it serves.
// The member that receives the request asks its peers for their reports and merges them, so a client needs to reach
// only one.
import { EMPTY, hexId, memberId } from '@distrokv/base';
import { GrpcError, type ServerCounts } from '@distrokv/grpc';
import { type etcdserverpb, peer, usage as pb } from '@distrokv/proto';
import { type ServiceContext, header } from '../context.ts';
import { type LevelLimits, checkLevel } from './level.ts';
import { SAMPLED_KEY_BYTES, observeTraffic } from './traffic-observer.ts';
import { mergeTraffic, trafficReport } from './traffic-report.ts';
import { TrafficSampler } from './traffic-sampler.ts';
import type { Principal } from '../../auth/principal.ts';

const LIMITS: LevelLimits = { maxPrefixBytes: SAMPLED_KEY_BYTES, defaultRows: 10, maxRows: 100 };

export class TrafficService {
  readonly #context: ServiceContext;
  readonly #sampler: TrafficSampler;

  constructor(context: ServiceContext) {
    this.#context = context;
    this.#sampler = new TrafficSampler(context.env);
  }

  /** Call it after the services have been added to the server. */
  observe(counts: ServerCounts): void {
    observeTraffic(counts, this.#sampler, this.#context);
  }

  stop(): void {
    this.#sampler.stop();
  }

  /** Returns the traffic of this member alone: that of `user`, or of all clients if it is empty. */
  local(request: pb.TrafficRequest, user = ''): pb.TrafficResponse {
    return trafficReport(this.#sampler.recent(), checkLevel(request, LIMITS), user);
  }

  /** Responds to the `traffic` field of a peer's ObserveRequest. */
  respondToPeer(encoded: Uint8Array): peer.ObserveResponse {
    const { request = pb.TrafficRequest.create(), user } = pb.PeerTrafficRequest.decode(encoded);
    return peer.ObserveResponse.create({ traffic: pb.TrafficResponse.encode(this.local(request, user)) });
  }

  /** Returns the traffic of all members. Only root sees that of other users. */
  async ofCluster(unchecked: pb.TrafficRequest, principal: Principal | undefined): Promise<pb.TrafficResponse> {
    const context = this.#context;
    const request = checkLevel(unchecked, LIMITS);
    const user = principal === undefined || principal.isRoot ? '' : principal.name;
    // Each member lists as many rows as it can, because a row that it leaves out is missing from the sum.
    const wide = { ...request, limit: LIMITS.maxRows };
    const own = this.local(wide, user);
    const query = pb.PeerTrafficRequest.encode({ request: wide, user });
    const others = context.store.members.filter(({ id }) => id !== context.memberId);
    const results = await Promise.all(others.map((member) => this.#ask(member, query)));
    const merged = mergeTraffic([own, ...results.filter((result) => 'total' in result)], request.limit);
    return { ...merged, header: header(context, context.store.state.revision), missing: results.filter((result) => 'name' in result) };
  }

  async #ask(member: etcdserverpb.Member, query: Uint8Array): Promise<pb.TrafficResponse | pb.MissingMember> {
    const id = memberId(member.id);
    const missing = pb.MissingMember.create({ name: member.name || hexId(id) });
    try {
      const { traffic = EMPTY } = (await this.#context.peers.observe?.(id, { withAllActivity: false, traffic: query })) ?? {};
      return traffic.length === 0 ? missing : pb.TrafficResponse.decode(traffic);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      return missing;
    }
  }
}
