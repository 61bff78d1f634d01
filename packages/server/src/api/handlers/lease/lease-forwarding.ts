// Keeps leases alive through a member that lags.
//
// A member answers a renewal once it has applied it. One whose disk hangs stops applying, and a client that has no other
// endpoint, or does not reopen its stream, would lose its lease. etcd's followers need no log entry for
// a renewal, and forward it. A member that lags, or is catching up after a Raft snapshot, therefore asks the leader to
// propose the renewal and to report the result.
//
// Renewing twice is harmless, so the renewals that were in flight when the lag was noticed are forwarded too.
import { defined } from '@distrokv/base';
import type { Caller } from '@distrokv/mvcc';
import { type peer, etcdserverpb as pb } from '@distrokv/proto';
import type { ServiceContext } from '../context.ts';

type Response = pb.LeaseKeepAliveResponse;

export class LeaseForwarding {
  readonly #context: Pick<ServiceContext, 'peers' | 'replica'>;
  /** Forwards each renewal that waits to be applied here. */
  readonly #inFlight = new Set<() => void>();

  constructor(context: Pick<ServiceContext, 'peers' | 'replica'>) {
    this.#context = context;
  }

  start(): void {
    const { replica } = this.#context;
    const forwardAll = (): void => {
      if (this.#lags) for (const forward of this.#inFlight) forward();
    };
    replica.fitness.onChange(forwardAll);
    replica.onLeaderChange(forwardAll);
  }

  /** Resolves once the renewal is committed. If the leader cannot be asked, the log is the fallback. */
  renew(id: bigint, caller: Caller | undefined, waitsOutOutage: boolean): Promise<Response> {
    const propose = (): Promise<Response> =>
      new Promise((resolve, reject) => {
        const forward = (): void => void this.#forward(id, caller).then(resolve, () => undefined);
        this.#inFlight.add(forward);
        const applied = this.#context.replica.propose({ kind: 'lease-renew', request: { id } }, caller, waitsOutOutage);
        void applied.then(resolve, reject).then(() => this.#inFlight.delete(forward));
      });
    return this.#lags ? this.#forward(id, caller).catch(propose) : propose();
  }

  /** Serves a renewal that a peer has forwarded. */
  async onRenew({ id, isAuthenticated, user, authRevision }: peer.RenewRequest): Promise<peer.RenewResponse> {
    const caller = isAuthenticated ? { name: user, revision: authRevision } : undefined;
    const { header, ttl } = await this.#context.replica.propose({ kind: 'lease-renew', request: { id } }, caller);
    return { ttl, revision: header?.revision ?? 0 };
  }

  get #lags(): boolean {
    const { fitness, id, isReady, leader } = this.#context.replica;
    const isBehind = !isReady || (fitness.verdict.problem === 'lagging' && !fitness.canServe);
    return isBehind && leader !== undefined && leader !== id;
  }

  async #forward(id: bigint, caller: Caller | undefined): Promise<Response> {
    const { peers, replica } = this.#context;
    const request = { id, isAuthenticated: caller !== undefined, user: caller?.name ?? '', authRevision: caller?.revision ?? 0 };
    const { ttl, revision } = await peers.renew(defined(replica.leader, 'the leader of a lagging member'), request);
    return { header: pb.ResponseHeader.create({ revision }), id, ttl };
  }
}
