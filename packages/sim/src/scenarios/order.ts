// The order scenario. Applications write a key each in bursts, without awaiting the calls, directly and through proxies that
// delay and spread them. Calls are cancelled and time out, members and their links fail, permissions change, NOSPACE alarms come
// and go, and the keys expire. Any call may reject, but in the history of each key:
//
// 1. No write is applied after that of a later call, even if it has rejected with `maybeApplied`.
// 2. A call that resolved was applied, and one that rejected without `maybeApplied` was not.
import { fromUtf8 } from '@distrokv/base';
import { createClient, mvccpb } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { KvError, type Store, storeOn } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { callProxy } from '../workload/call-proxy.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { injectFault } from './exactly-once.ts';
import type { ScenarioWitness } from './scenario-witness.ts';

const ROOT = { name: 'root', password: 'secret' };
const ROUNDS = 6;
const BURSTS = 4;
const MAX_BURST_CALLS = 24;
/** A proxy holds an occasional call for up to this long, which exceeds every timeout. */
const MAX_DELAY_MS = 8000;
const END_KEY = 'order/~';
const ROUTES = ['direct', 'slow link', 'proxy', 'balancer'] as const;

export async function orderScenario(world: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { random } = world;
  await startCluster(world, pick(random, [1, 3, 3]), { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  await world.sleep(2000); // The followers learn each other's feature level.
  if (random.chance(0.5)) await enableAuth(world);
  witness.start();
  const writers = ROUTES.map((route) => new Writer(world, route));
  for (const round of range(ROUNDS)) {
    const leader = await untilLeader(world);
    const mishap = world.sleep(100 * random.float()).then(() => pick(random, MISHAPS)(world, leader, round));
    await Promise.all([mishap, ...writers.map((writer) => writer.writeBursts())]);
    await untilHealthy(world);
  }
  await world.sleep(2 * MAX_DELAY_MS);
  const client = connect(world, 'direct', 60_000);
  await client.put(END_KEY, '');
  const events: mvccpb.Event[] = [];
  for await (const response of client.watch('order/', { prefix: true, afterRevision: 0 })) {
    events.push(...response.events);
    if (response.events.some(({ kv }) => kv !== undefined && fromUtf8(kv.key) === END_KEY)) break;
  }
  for (const writer of writers) writer.check(events);
  await Promise.all([client.close(), ...writers.map(({ kv }) => kv.close())]);
}

/** The faults, of which each round has one: a failure of members, lost proposals, changes to roles, and NOSPACE alarms. */
const MISHAPS: readonly ((world: World, leader: Machine, round: number) => Promise<unknown>)[] = [
  injectFault,
  // The followers lose some of the proposals that they forward, and submit those again to the next leader.
  async (world, leader) => {
    const networks = world.machines.flatMap((machine) => (machine !== leader && machine.process?.options.net) || []);
    for (const net of networks) net.silenceDialed();
    await world.sleep(40 * world.random.float());
    for (const net of networks) for (const refused of [[leader.name], []]) net.refuse(refused);
    await world.sleep(500 * world.random.float());
    await leader.stop();
    leader.start();
  },
  async (world, leader, round) => {
    for (const i of range(10)) {
      const name = `role-${round}-${i}`;
      await world.operator.unary(leader, pb.Auth.methods.roleAdd, { name }).catch(ignoreStatus);
      await world.operator.unary(leader, pb.Auth.methods.userGrantRole, { user: ROOT.name, role: name }).catch(ignoreStatus);
    }
  },
  async (world, leader) => {
    for (const _ of range(5))
      for (const action of [pb.AlarmAction.ACTIVATE, pb.AlarmAction.DEACTIVATE]) {
        await world.operator.unary(leader, pb.Maintenance.methods.alarm, { action, memberID: 1n, alarm: pb.AlarmType.NOSPACE });
        await world.sleep(20 * world.random.float());
      }
  },
];

async function enableAuth(world: World): Promise<void> {
  const leader = await untilLeader(world);
  const { operator, user } = world;
  const { methods } = pb.Auth;
  await operator.unary(leader, methods.userAdd, pb.AuthUserAddRequest.create(ROOT));
  await operator.unary(leader, methods.userGrantRole, { user: ROOT.name, role: 'root' });
  await operator.unary(leader, methods.authEnable, {});
  operator.credentials = user.credentials = ROOT;
  await untilHealthy(world);
}

/**
 * Returns a client on one of the routes. A `slow link` delays the calls in order. A `proxy` delays each call independently, so
 * that calls overtake each other, and a `balancer` also sends each to a random member.
 */
function connect(world: World, route: (typeof ROUTES)[number], requestTimeoutMs: number): ReturnType<typeof createClient> {
  const { machines, operator, random, time } = world;
  const first = random.below(machines.length);
  const jitterMs = (): number => (random.chance(0.02) ? MAX_DELAY_MS : 3) * random.float();
  // The time at which the slow link has passed on all calls so far.
  let freeMs = 0;
  const queueMs = (): number => (freeMs = Math.max(freeMs, time.monotonicMs()) + 30 * random.float()) - time.monotonicMs();
  const channelTo = (index: string): Channel => {
    const upstreams = route === 'balancer' ? machines.map((each) => each.connect()) : [(machines[Number(index)] as Machine).connect()];
    return route === 'direct' ? (upstreams[0] as Channel) : callProxy(world, upstreams, route === 'slow link' ? queueMs : jitterMs);
  };
  return createClient({
    endpoints: route === 'direct' ? machines.map((_, i) => String((first + i) % machines.length)) : [String(first)],
    channelTo,
    requestTimeoutMs,
    waitsOutOutages: true,
    ...(operator.credentials && { username: ROOT.name, password: ROOT.password }),
    env: createMemoryEnv({ seed: random.uint32(), time }),
  });
}

interface Call {
  readonly kind: (typeof KINDS)[number];
  outcome?: 'applied' | 'not applied' | 'unknown';
}

const KINDS = ['set', 'set', 'set', 'set', 'set', 'expiring set', 'set keeping its TTL', 'delete', 'setMany', 'transaction'] as const;

/** An application that writes one key. Each write stores the number of its call, so `check` can find the calls in the key's history. */
class Writer {
  readonly kv: Store;
  readonly #world: World;
  readonly #key: string;
  readonly #calls: Call[] = [];

  constructor(world: World, route: (typeof ROUTES)[number]) {
    const client = connect(world, route, pick(world.random, [1000, 5000]));
    this.kv = storeOn(client, { env: createMemoryEnv({ seed: world.random.uint32(), time: world.time }), close: () => client.close() });
    this.#world = world;
    this.#key = `order/${route}`;
  }

  async writeBursts(): Promise<void> {
    const { random } = this.#world;
    for (const _ of range(BURSTS)) {
      const burst: Promise<void>[] = [];
      for (const __ of range(random.between(1, MAX_BURST_CALLS))) {
        const kind = pick(random, KINDS);
        burst.push(this.#call({ kind }));
        // The keys of a transaction are not known until its function has run, so later calls do not wait for it.
        if (kind === 'transaction') await burst.at(-1);
      }
      await Promise.all(burst);
      await this.#world.sleep(20 * random.float());
    }
  }

  async #call(call: Call): Promise<void> {
    const { kv } = this;
    const { random } = this.#world;
    const key = this.#key;
    const value = String(this.#calls.push(call) - 1);
    const cancellation = new AbortController();
    if (random.chance(0.05)) this.#world.later(30 * random.float(), () => cancellation.abort());
    const { signal } = cancellation;
    const writes: Record<Call['kind'], () => Promise<unknown>> = {
      set: () => kv.set(key, value, { signal }),
      'expiring set': () => kv.set(key, value, { signal, ttl: `${random.between(1, 20)}ms` }),
      'set keeping its TTL': () => kv.set(key, value, { signal, ttl: 'keep' }),
      delete: () => kv.delete(key, { signal }),
      setMany: () => kv.setMany([[key, value]], { signal }),
      transaction: () => kv.transaction(async (tx) => tx.set(key, value), { signal }),
    };
    try {
      await writes[call.kind]();
      call.outcome = 'applied';
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      call.outcome = error.maybeApplied ? 'unknown' : 'not applied';
    }
  }

  check(events: readonly mvccpb.Event[]): void {
    const calls = this.#calls;
    const fail = (number: number, problem: string): never => {
      throw new Violation('order', `call ${number} of ${this.#key} (${calls[number]?.kind}, ${calls[number]?.outcome}) ${problem}`);
    };
    if (!calls.some(({ outcome }) => outcome === 'applied')) throw new Violation('liveness', `no write of ${this.#key} has resolved`);
    // The number of the last put in the history so far, whether the key still exists, and whether that put had a TTL.
    let [last, exists, mayExpire] = [-1, false, false];
    /**
     * Checks the calls between the last put and the put of call `next`, none of which has left a put. Such a call may have
     * resolved only if it is a delete and the key is gone. If the key is gone, one of those calls or its TTL must explain that.
     */
    const checkBetween = (next: number): void => {
      const between = range(next - last - 1).map((i) => last + 1 + i);
      for (const number of between)
        if (calls[number]?.outcome === 'applied' && (exists || calls[number].kind !== 'delete')) fail(number, 'is missing from its place');
      const mayDelete = between.some((number) => calls[number]?.kind === 'delete' && calls[number].outcome !== 'not applied');
      if (last >= 0 && !exists && !mayExpire && !mayDelete) fail(last, 'was deleted by an earlier or a later call');
    };
    for (const { type, kv } of events) {
      if (kv === undefined || fromUtf8(kv.key) !== this.#key) continue;
      if (type === mvccpb.EventType.DELETE) {
        exists = false;
        continue;
      }
      const number = Number(fromUtf8(kv.value));
      if (number <= last) fail(number, `was applied after call ${last}`);
      if (calls[number]?.outcome === 'not applied') fail(number, 'was applied');
      checkBetween(number);
      [last, exists, mayExpire] = [number, true, kv.lease !== 0n];
    }
    checkBetween(calls.length);
  }
}
