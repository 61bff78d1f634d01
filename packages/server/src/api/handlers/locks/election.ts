// v3electionpb.Election: leader election for clients, which is unrelated to Raft's own elections.
//
// An election is a wait queue (`wait-queue.ts`) whose keys have values. `Campaign` enqueues a candidate and returns
// once its key is first. The first key is the leader, and its value is what the leader announces, such as its address.
// `Proclaim` changes the value, `Resign` deletes the key, and `Leader` and `Observe` read or follow the head of the
// queue. If the leader's lease expires, its key is deleted and the next candidate takes over.
//
// A leader that pauses can lose its lease without noticing. The response to `Campaign` therefore includes the key's
// create revision. `Proclaim` and `Resign` have an effect only while the key still has that revision, and clients
// should guard their own writes in the same way.
import { equalBytes } from '@distrokv/base';
import { GrpcError, type ServerCall, type ServerStream } from '@distrokv/grpc';
import { ifQueued, put, type v3electionpb } from '@distrokv/proto';
import { type ServiceContext, isReplaced } from '../context.ts';
import type { AbortSignals } from './event-reader.ts';
import { type QueueHead, WaitQueue } from './wait-queue.ts';
import type { InternalCalls, ServiceHandlers } from '../../pipeline/chain.ts';
import { Progress } from '../../pipeline/handover.ts';

/** For each `Observe` call that is passing to a new member (`handover.ts`), the last leader that it has sent. */
const interruptedObservers = new Progress<QueueHead | undefined>();

export class ElectionService {
  readonly #context: ServiceContext;
  readonly #kv: InternalCalls;
  readonly #stopping: AbortSignal;

  constructor(context: ServiceContext, kv: InternalCalls, stopping: AbortSignal) {
    this.#context = context;
    this.#kv = kv;
    this.#stopping = stopping;
  }

  get handlers(): ServiceHandlers<typeof v3electionpb.Election> {
    return {
      campaign: (request, call) => this.#campaign(request, call, [call.signal, this.#stopping]),
      proclaim: (request, call) => this.#proclaim(request, call),
      leader: (request, call) => this.#leader(request, call),
      observe: (request, call) => this.#observe(request, call),
      resign: (request, call) => this.#resign(request, call),
    };
  }

  async #campaign(
    { name, lease, value }: v3electionpb.CampaignRequest,
    call: ServerCall,
    signals: AbortSignals,
  ): Promise<v3electionpb.CampaignResponse> {
    const queue = this.#queue(name, call);
    const waiter = await queue.enqueue(lease, value);
    const leader = { name, key: waiter.key, rev: waiter.revision, lease: waiter.lease };
    await queue.leaveOnFailure(waiter, async () => {
      // The lease already had a key in this election. The key keeps its place, and gets the new value.
      if (waiter.existing && !equalBytes(waiter.existing.value, value)) await this.#proclaim({ leader, value }, call);
      if (!(await queue.wait(waiter, signals))) throw new GrpcError('unknown', 'election: session is expired');
    });
    return { header: waiter.header, leader };
  }

  async #proclaim({ leader, value }: v3electionpb.ProclaimRequest, call: ServerCall): Promise<v3electionpb.ProclaimResponse> {
    const { key, rev, lease } = required(leader);
    const { header, succeeded } = await this.#kv.txn(ifQueued({ key, revision: rev }, put(key, value, lease)), call);
    if (!succeeded) throw new GrpcError('unknown', 'election: not leader');
    return { header };
  }

  async #leader({ name }: v3electionpb.LeaderRequest, call: ServerCall): Promise<v3electionpb.LeaderResponse> {
    const { kv, header } = await this.#queue(name, call).first();
    if (!kv) throw new GrpcError('unknown', 'election: no leader');
    return { header, kv };
  }

  async #resign({ leader }: v3electionpb.ResignRequest, call: ServerCall): Promise<v3electionpb.ResignResponse> {
    const { key, rev, name } = required(leader);
    return { header: await this.#queue(name, call).leave({ key, revision: rev }) };
  }

  async #observe(
    { name }: v3electionpb.LeaderRequest,
    call: ServerStream<v3electionpb.LeaderRequest, v3electionpb.LeaderResponse>,
  ): Promise<void> {
    let last = interruptedObservers.take(call);
    const sender = this.#context.admission.senders.of(call);
    const refusal = sender.addWatch();
    if (refusal !== undefined) throw refusal;
    // Until it ends, the stream counts as one of its sender's watches, and a stranded member may end it (`redirector.ts`).
    using _counted = { [Symbol.dispose]: () => sender.removeWatch() };
    using _movable = this.#context.redirector.trackStream(call, (error) => call.abort(error));
    try {
      for await (last of this.#queue(name, call).leaders([call.signal, this.#stopping], last)) if (!call.send(last)) await call.writable();
    } catch (error) {
      throw isReplaced(this.#context) ? interruptedObservers.save(call, last) : error;
    }
  }

  #queue(name: Uint8Array, call: ServerCall): WaitQueue {
    return new WaitQueue(this.#context, this.#kv, name, call);
  }
}

function required(leader: v3electionpb.LeaderKey | undefined): v3electionpb.LeaderKey {
  if (!leader) throw new GrpcError('unknown', '"leader" field must be provided');
  return leader;
}
