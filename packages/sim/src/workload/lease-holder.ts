// A client that renews a lease as etcd's Go and Rust clients do: on one stream, which it leaves only when the member
// ends it. It lists all members.
import { type Channel, GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Thresholds } from '../thresholds.ts';
import { Violation } from '../violation.ts';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { Balancer, GO_CLIENT, RUST_CLIENT } from './balancer.ts';

/** The Go client waits this long before it opens another stream. */
const REOPEN_MS = 500;
/** How long the client waits for its preferred member. After that, it uses one of the others. */
const CONNECT_MS = 200;
const TIMEOUT_MS = 30_000;

export class LeaseHolder implements Disposable {
  readonly #world: World;
  readonly #ttl: number;
  readonly #metadata: Readonly<Record<string, string>>;
  readonly #preferred: Channel;
  readonly #others: Balancer;

  /** Connects to `preferred`, on which the first stream will open if it is still reachable then. */
  constructor(world: World, preferred: Machine, { leaseTtlSeconds, leaseClient }: Thresholds) {
    const userAgent = leaseClient === 'go' ? GO_CLIENT : RUST_CLIENT;
    const others = world.machines.filter((machine) => machine !== preferred);
    this.#world = world;
    this.#ttl = leaseTtlSeconds;
    // With `hasleader`, the Go client asks a member to end the stream when it has no leader.
    this.#metadata = leaseClient === 'go' ? { hasleader: 'true' } : {};
    this.#preferred = preferred.connect({ userAgent });
    this.#others = new Balancer(world, others, userAgent);
    void this.#preferred.ready().catch(ignoreStatus);
  }

  /** Holds a new lease until `isOver`. Throws a Violation if it expires. */
  async hold(isOver: () => boolean): Promise<void> {
    const [ttl, others] = [this.#ttl, this.#others];
    await Promise.race([this.#preferred.ready().catch(ignoreStatus), this.#world.sleep(CONNECT_MS)]);
    const { id } = await others.call(TIMEOUT_MS, (channel) => channel.unary(pb.Lease.methods.leaseGrant, { id: 0n, ttl }));
    let isDone = this.#preferred.isReady && (await this.#renewOn(this.#preferred, id, isOver));
    while (!isDone) isDone = await others.call(TIMEOUT_MS, (channel) => this.#renewOn(channel, id, isOver));
  }

  [Symbol.dispose](): void {
    this.#preferred.close();
    this.#others[Symbol.dispose]();
  }

  /** Returns false if the member ended the stream. */
  async #renewOn(channel: Channel, id: bigint, isOver: () => boolean): Promise<boolean> {
    const { time, trace } = this.#world;
    trace.note('client', `renews its lease on ${channel.target}`);
    const stream = channel.stream(pb.Lease.methods.leaseKeepAlive, { metadata: this.#metadata, failsIfRefused: true });
    stream.send({ id });
    const timer = time.timers.every((1000 * this.#ttl) / 3, () => stream.send({ id }));
    try {
      for await (const { ttl } of stream.responses) {
        if (ttl <= 0)
          throw new Violation('lease', `a lease of ${this.#ttl} s expired, although its client renewed it and lists all members`);
        if (isOver()) return true;
      }
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      trace.note('client', `its stream on ${channel.target} ends: ${error.message}`);
    } finally {
      timer.cancel();
    }
    await this.#world.sleep(REOPEN_MS);
    return false;
  }
}
