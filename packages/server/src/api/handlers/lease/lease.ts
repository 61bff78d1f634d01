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
import { ApiError, type Lease, type Steps, secondsLeft } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type ReadMemory, heapBytesOf } from '../../../admission/read-queue.ts';
import type { Sender } from '../../../admission/sender.ts';
import { budgetOf } from '../../../common/config/memory-budget.ts';
import { Interrupted, NotReady, serverStopped } from '../../../consensus/replica/errors.ts';
import type { Principal } from '../../auth/principal.ts';
import { type ServiceContext, header, isReplaced, principalInStore, withHeader } from '../context.ts';
import { encodeLeaseList } from '../read/encode.ts';
import type { ExpiryTask } from '../../tasks/expiry.ts';
import type { LeaseForwarding } from './lease-forwarding.ts';
import { type KeepAliveCall, RenewalBudget, RenewalPipeline } from './lease-renewals.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';
import { Requests } from '../requests.ts';
import { waitsOutOutage } from '../../../common/network/clients.ts';
import { leaseRows } from '../../pipeline/methods.ts';
import { authorize, loggedIn } from '../../pipeline/policy.ts';

/** The memory needed to sort and encode one lease ID. */
const LISTED_LEASE_BYTES = 100;
/** A shorter list never waits for memory. */
const SMALL_LIST_BYTES = 256 << 10;

/** These are not saved as a `Progress`, which would make them wait until the next member has caught up. */
const interruptedStreams = new WeakMap<KeepAliveCall, { requests: Requests<pb.LeaseKeepAliveRequest>; unanswered: bigint[] }>();

export class LeaseService {
  readonly #context: ServiceContext;
  readonly #clock: ExpiryTask;
  readonly #forwarding: LeaseForwarding;
  readonly #renewals: RenewalBudget;
  /** The function that stops each stream. */
  readonly #streams = new Set<() => void>();
  #isStopped = false;

  constructor(context: ServiceContext, clock: ExpiryTask, forwarding: LeaseForwarding) {
    this.#forwarding = forwarding;
    this.#context = context;
    this.#clock = clock;
    this.#renewals = new RenewalBudget(budgetOf(context.config.memoryLimitBytes).proposalQueueBytes);
  }

  get handlers(): ServiceHandlers<typeof pb.Lease> {
    const { admission } = this.#context;
    return {
      leaseGrant: (request, call, principal) => this.#grant(request, call, principal),
      leaseRevoke: (request, call, principal) => this.#revoke(request, call, principal),
      leaseKeepAlive: (call) => this.#keepAlive(call),
      leaseTimeToLive: (request, call) =>
        // The index of a lease that has ended is a run of tombstones.
        request.keys && this.#context.store.leases.get(request.id) !== undefined
          ? admission.scan(call, (memory) => this.#describeWithKeys(request, call, memory), this.#deleteOf(request.id))
          : this.#describe(request.id),
      leaseLeases: (request, call) => admission.scan(call, (memory) => this.#list(request, call, memory)),
    };
  }

  /** Fails or interrupts all LeaseKeepAlive streams, and those that their clients reopen. */
  stop(): void {
    this.#isStopped = true;
    for (const stop of this.#streams) stop();
  }

  async #grant(request: pb.LeaseGrantRequest, call: ServerCall, principal: Principal | undefined): Promise<pb.LeaseGrantResponse> {
    const { admission, config } = this.#context;
    const minTtl = Math.ceil((3 * config.electionMs) / 2 / 1000);
    const ttl = Math.max(request.ttl, minTtl);
    for (;;) {
      const id = request.id !== 0n ? request.id : this.#randomId();
      try {
        return withHeader(this.#context, await admission.propose({ kind: 'lease-grant', request: { id, ttl } }, principal, call));
      } catch (error) {
        const isTaken = request.id === 0n && error instanceof ApiError && error.code === 'lease-exists';
        if (!isTaken) throw error;
      }
    }
  }

  async #revoke(request: pb.LeaseRevokeRequest, call: ServerCall, principal: Principal | undefined): Promise<pb.LeaseRevokeResponse> {
    const { admission, replica, store } = this.#context;
    const sender = admission.senders.of(call, principal);
    if (sender.isTenant && store.leases.get(request.id) === undefined) await replica.linearize(waitsOutOutage(call));
    if (isOfAnother(store.leases.get(request.id), sender)) throw new ApiError('permission-denied');
    return withHeader(this.#context, await admission.propose({ kind: 'lease-revoke', request }, principal, call));
  }

  /** The ID is positive, so that it prints the same as a signed and as an unsigned integer. */
  #randomId(): bigint {
    const { random } = this.#context.env;
    return (BigInt(random.uint32() & 0x7fff_ffff) << 32n) | BigInt((random.uint32() | 1) >>> 0);
  }

  async #keepAlive(call: KeepAliveCall): Promise<void> {
    const { admission, auth, env, replica } = this.#context;
    try {
      if (replica.isStale) await replica.linearize(waitsOutOutage(call));
      const caughtUp = this.#isTakingOver ? undefined : auth.authenticator.catchUp(call);
      if (caughtUp !== undefined) await caughtUp;
      if (this.#isStopped) throw serverStopped();
    } catch (error) {
      throw isReplaced(this.#context) ? new Interrupted() : error;
    }
    const { requests, unanswered } = interruptedStreams.get(call) ?? { requests: new Requests(call.requests), unanswered: [] };
    // A flow-control window of the maximum size holds 300,000 requests. On a busy member, a lease could expire while
    // its renewal waits behind them.
    call.stopWindowGrowth?.();
    const sender = admission.senders.of(call);
    const pipeline = new RenewalPipeline({
      env,
      call,
      requests,
      unanswered,
      budget: this.#renewals,
      waitMs: (id) => sender.paceRenewal(id),
      renew: (id) => this.#forwarding.renew(id, this.#renewerOf(id, call), waitsOutOutage(call)),
      withHeader: (response) => withHeader(this.#context, response),
    });
    const stop = (): void => {
      interruptedStreams.set(call, { requests, unanswered: pipeline.unanswered });
      pipeline.fail(isReplaced(this.#context) ? new Interrupted() : serverStopped());
    };
    this.#streams.add(stop);
    try {
      await pipeline.run();
    } finally {
      this.#streams.delete(stop);
    }
  }

  /** Whether this member is catching up after a Raft snapshot, with the clients of its predecessor. Leases cannot wait for that. */
  get #isTakingOver(): boolean {
    return !this.#context.replica.isReady && this.#context.handover?.followsReadyMember === true;
  }

  #renewerOf(id: bigint, call: KeepAliveCall): Principal | undefined {
    if (!this.#isTakingOver) return authorize(this.#context, leaseRows.leaseKeepAlive, { id }, call);
    try {
      const principal = principalInStore(this.#context, call);
      if (principal !== undefined) loggedIn(principal);
      return principal;
    } catch (error) {
      // The caller may have logged in after the snapshot was taken.
      throw error instanceof ApiError ? new NotReady() : error;
    }
  }

  #describe(id: bigint): pb.LeaseTimeToLiveResponse {
    const { store } = this.#context;
    const lease = store.leases.get(id);
    const times = lease ? { ttl: secondsLeft(lease, this.#clock.leaseNowMs), grantedTTL: lease.ttl } : { ttl: -1 };
    return pb.LeaseTimeToLiveResponse.create({ header: header(this.#context, store.state.revision), id, ...times });
  }

  /** Returns a promise if keys of the lease may be being deleted. */
  #deleteOf(id: bigint): Promise<unknown> | undefined {
    const { deletions, leases, state } = this.#context.store;
    return deletions.pending.length === 0 ? undefined : deletions.waitFor([leases.rangeOf(id) ?? []].flat(), state.revision);
  }

  /** The lease and its keys are read in one state, and permission is checked on the very keys that are returned. */
  *#describeWithKeys(request: pb.LeaseTimeToLiveRequest, call: ServerCall, memory: ReadMemory): Steps<pb.LeaseTimeToLiveResponse> {
    const { store } = this.#context;
    const { id } = request;
    yield* store.betweenCommands(() => [store.leases.rangeOf(id) ?? []].flat());
    const response = this.#describe(id);
    const principal = authorize(this.#context, leaseRows.leaseTimeToLive, request, call);
    const size = store.reads.newSizeLimit();
    const check = (key: Uint8Array): Promise<void> | undefined => {
      principal?.rights.checkRead({ key, rangeEnd: EMPTY });
      const bytes = heapBytesOf(size.bytes, size.count);
      const room = bytes < SMALL_LIST_BYTES || memory.grow(bytes);
      return room === true ? undefined : room;
    };
    const keys = yield* store.leases.keysOf(id, true, size, check);
    memory.reserve(heapBytesOf(size.bytes, size.count));
    return { ...response, keys };
  }

  /** The header is taken in the same step that reads the leases, so that both reflect the same state. */
  *#list(request: pb.LeaseLeasesRequest, call: ServerCall, memory: ReadMemory): Steps<pb.LeaseLeasesResponse | Encoded> {
    const { store } = this.#context;
    const bytes = LISTED_LEASE_BYTES * store.leases.size;
    const room = bytes < SMALL_LIST_BYTES || memory.grow(bytes);
    if (room !== true) yield room;
    const principal = authorize(this.#context, leaseRows.leaseLeases, request, call);
    const listHeader = header(this.#context, store.state.revision);
    const ids = yield* store.leases.list();
    memory.reserve(LISTED_LEASE_BYTES * ids.length);
    const visible = principal === undefined || principal.isRoot ? ids : yield* this.#visible(ids, principal, call);
    return yield* encodeLeaseList(listHeader, visible);
  }

  /**
   * As in etcd, listing leases requires read permission on all keys that are attached to them. A tenant could thus never
   * list any, so it gets those that it may read and that are not another's.
   */
  *#visible(ids: readonly bigint[], principal: Principal, call: ServerCall): Steps<bigint[]> {
    const { admission, store } = this.#context;
    const sender = admission.senders.of(call, principal);
    const forbidden = store.auth.rightsOf(principal.name)?.forbidden('read') ?? [{ from: EMPTY, to: undefined }];
    const visible: bigint[] = [];
    for (const id of ids) {
      yield;
      if (isOfAnother(store.leases.get(id), sender)) continue;
      if (!(yield* store.leases.hasKeyIn(id, forbidden, true))) visible.push(id);
      else if (!sender.isTenant) throw new ApiError('permission-denied');
    }
    return visible;
  }
}

/** A lease has an owner if it was granted by a user with a limit on leases. */
function isOfAnother(lease: Lease | undefined, { isTenant, user }: Sender): boolean {
  return isTenant && lease?.owner !== undefined && lease.owner !== user;
}
