// etcdserverpb.Lease: grants, renews, revokes and lists leases.
//
// A lease has a time to live (TTL), and its keys are deleted unless the holder renews it in time. etcd keeps renewals
// in the leader's memory, so its followers must forward them, and a new leader resets every TTL. Here, every change to
// a lease goes through the Raft log, including renewals. As a result, any member can serve a renewal, every later
// leader knows of an acknowledged renewal, and one member can never renew a lease that another has expired.
//
// The price is one log command per renewal, which `lease-renewals.ts` amortizes by pipelining. Expiry goes through the
// log as well. The leader advances a replicated clock (`tasks/expiry.ts`) and expires individual leases on time
// (`tasks/lease-deadlines.ts`). `mvcc/src/leases/leases.ts` explains why a lease never expires early.
//
// A granted TTL is at least one and a half election timeouts, so that a lease can survive a leader change.
import { EMPTY } from '@distrokv/base';
import type { Encoded, ServerCall } from '@distrokv/grpc';
import { ApiError, type Leases, type Span, type Steps, secondsLeft } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { budgetOf } from '../common/memory-budget.ts';
import { noLeader, serverStopped } from '../replica/errors.ts';
import type { Principal } from '../auth/principal.ts';
import { type ServiceContext, header, withHeader } from './context.ts';
import { encodeLeaseList } from './read/encode.ts';
import type { ExpiryTask } from './tasks/expiry.ts';
import { type KeepAliveCall, RenewalBudget, RenewalPipeline } from './lease-renewals.ts';
import type { ServiceHandlers } from './pipeline/chain.ts';
import { leaseRows } from './pipeline/methods.ts';
import { authorize } from './pipeline/policy.ts';

export class LeaseService {
  readonly #context: ServiceContext;
  readonly #clock: ExpiryTask;
  readonly #renewals: RenewalBudget;
  readonly #pipelines = new Set<RenewalPipeline>();

  constructor(context: ServiceContext, clock: ExpiryTask) {
    this.#context = context;
    this.#clock = clock;
    this.#renewals = new RenewalBudget(budgetOf(context.config.memoryLimitBytes).proposalQueueBytes);
  }

  get handlers(): ServiceHandlers<typeof pb.Lease> {
    const { admission, replica } = this.#context;
    return {
      leaseGrant: (request, call, principal) => this.#grant(request, call, principal),
      leaseRevoke: async (request, call, principal) =>
        withHeader(this.#context, await replica.propose({ kind: 'lease-revoke', request }, principal, call)),
      leaseKeepAlive: (call) => this.#keepAlive(call),
      leaseTimeToLive: ({ id, keys }, call, principal) =>
        keys ? admission.runAsync(this.#describeWithKeys(id, principal), call) : this.#describe(id),
      leaseLeases: (_request, call, principal) => this.#list(call, principal),
    };
  }

  /** Fails all LeaseKeepAlive streams. */
  stop(): void {
    for (const pipeline of this.#pipelines) pipeline.fail(serverStopped());
  }

  async #grant(request: pb.LeaseGrantRequest, call: ServerCall, principal: Principal | undefined): Promise<pb.LeaseGrantResponse> {
    const { config, replica } = this.#context;
    const minTtl = Math.ceil((3 * config.electionMs) / 2 / 1000);
    const ttl = Math.max(request.ttl, minTtl);
    for (;;) {
      const id = request.id !== 0n ? request.id : this.#randomId();
      try {
        return withHeader(this.#context, await replica.propose({ kind: 'lease-grant', request: { id, ttl } }, principal, call));
      } catch (error) {
        const isTaken = request.id === 0n && error instanceof ApiError && error.code === 'lease-exists';
        if (!isTaken) throw error;
      }
    }
  }

  /** The ID is positive, so that it prints the same as a signed and as an unsigned integer. */
  #randomId(): bigint {
    const { random } = this.#context.env;
    return (BigInt(random.uint32() & 0x7fff_ffff) << 32n) | BigInt((random.uint32() | 1) >>> 0);
  }

  async #keepAlive(call: KeepAliveCall): Promise<void> {
    const { auth, env, redirector, replica } = this.#context;
    if (replica.leader === undefined) throw noLeader();
    const caughtUp = auth.authenticator.catchUp(call);
    if (caughtUp !== undefined) await caughtUp;
    // A flow-control window of the maximum size holds 300,000 requests. On a busy member, a lease could expire while
    // its renewal waits behind them.
    call.stopWindowGrowth?.();
    const pipeline = new RenewalPipeline({
      env,
      call,
      budget: this.#renewals,
      renew: (id) =>
        replica.propose({ kind: 'lease-renew', request: { id } }, authorize(this.#context, leaseRows.leaseKeepAlive, { id }, call)),
      withHeader: (response) => withHeader(this.#context, response),
    });
    this.#pipelines.add(pipeline);
    using _movable = redirector.trackStream(call, (error) => pipeline.interrupt(error));
    try {
      await pipeline.run();
    } finally {
      this.#pipelines.delete(pipeline);
    }
  }

  #describe(id: bigint): pb.LeaseTimeToLiveResponse {
    const { store } = this.#context;
    const lease = store.leases.get(id);
    const times = lease ? { ttl: secondsLeft(lease, this.#clock.leaseNowMs), grantedTTL: lease.ttl } : { ttl: -1 };
    return pb.LeaseTimeToLiveResponse.create({ header: header(this.#context, store.state.revision), id, ...times });
  }

  /** The lease and its keys are read in one state, and permission is checked on the very keys that are returned. */
  *#describeWithKeys(id: bigint, principal: Principal | undefined): Steps<pb.LeaseTimeToLiveResponse> {
    const { store } = this.#context;
    yield* store.betweenCommands();
    const response = this.#describe(id);
    const check = (key: Uint8Array): void => principal?.rights.checkRead({ key, rangeEnd: EMPTY });
    return { ...response, keys: yield* store.leases.keysOf(id, true, store.reads.newRoom(), check) };
  }

  /** The header is taken in the same step that reads the leases, so that both reflect the same state. */
  *#listIds(): Steps<[pb.ResponseHeader, bigint[]]> {
    const { store } = this.#context;
    return [header(this.#context, store.state.revision), yield* store.leases.list()];
  }

  async #list(call: ServerCall, principal: Principal | undefined): Promise<pb.LeaseLeasesResponse | Encoded> {
    const { admission } = this.#context;
    const [listHeader, ids] = await admission.runAsync(this.#listIds(), call);
    if (principal) await this.#checkReads(ids, principal, call);
    return admission.runAsync(encodeLeaseList(listHeader, ids), call);
  }

  /** Listing leases requires read permission on all keys that are attached to them. */
  async #checkReads(ids: readonly bigint[], principal: Principal, call: ServerCall): Promise<void> {
    if (principal.isRoot) return;
    const { admission, store } = this.#context;
    const all = { from: EMPTY, to: undefined };
    const forbidden = store.auth.rightsOf(principal.name)?.forbidden('read') ?? [all];
    if (await admission.runAsync(hasKeyIn(store.leases, ids, forbidden), call)) throw new ApiError('permission-denied');
  }
}

function* hasKeyIn(leases: Leases, ids: readonly bigint[], spans: readonly Span[]): Steps<boolean> {
  for (const id of ids) {
    if (yield* leases.hasKeyIn(id, spans, true)) return true;
    yield;
  }
  return false;
}
