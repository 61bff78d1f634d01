// The sweep of careless loads (method-table.ts). A load is the most expensive way in which a tenant may use some methods. The
// seed selects one, which a tenant runs against a member with little memory. A quiet tenant must see no failure and little added
// latency, the member must keep to its budgets, and it must hold nothing for the tenant once that has gone.
//
// Computation takes no simulated time, so only the benchmark shows how the CPU is shared.
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import { quotapb, usage } from '@distrokv/proto';
import { LEAST_MEMORY_BYTES } from '@distrokv/server';
import { invoke } from '../api/invoke.ts';
import { checkProgress } from '../checkers/tenants.ts';
import { enableAuthentication } from '../features/auth.ts';
import { Careless, LOADS, type Load, type LoadHost, type LoadSize, denied, pathsOf } from '../method-table.ts';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { outcomeOf } from '../workload/api-client.ts';
import { callMember } from '../workload/call-member.ts';
import { QuietTenant } from '../workload/quiet-tenant.ts';
import { Tenant } from '../workload/tenant.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

const SIZE: LoadSize = { keys: 2400, valueBytes: 560_000, calls: 40 };
const LIMITS = { requestsPerSecond: 200, burst: 200, limits: { maxLeases: 50, maxLeaseTtl: 0, maxWatches: 60, maxWriteRate: 1 << 20 } };
const LOAD_MS = 1500;
const THINK_MS = 100;
/** A write takes up to three syncs of 25 ms when it is alone. */
const QUIET_BOUND_MS = 400;
/** The parts of `Usage.Memory` that clients fill. */
const CLIENT_PARTS = ['calls', 'events', 'lists', 'proposals', 'requests', 'answers'];
/** Each stream may hold one small batch beyond the budget. */
const SMALL_BATCH_BYTES = 64 << 10;

export async function sweepScenario(world: World, seed: number): Promise<void> {
  const { random, machines, operator } = world;
  // A campaign runs this scenario for every fiftieth seed, and `--scenario` for consecutive seeds. Both reach every load.
  const load = LOADS[((seed % 50) + Math.floor(seed / 50)) % LOADS.length] as Load;
  const size = pick(random, [1, 3]);
  while (machines.length < size)
    world.addMachine(size, { memtableBytes: 2 << 20 }, { memoryLimitBytes: LEAST_MEMORY_BYTES }, { syncMs: [15, 25] }).start();
  await untilHealthy(world);
  await enableAuthentication(world);
  const leader = await untilLeader(world);
  const tenant = new Tenant('careless', 'careless/');
  const quiet = new QuietTenant(world, async (call, machine, session) =>
    outcomeOf(await callMember(session, machine, 10_000, (options) => invoke(machine.channel, call, options))),
  );
  for (const each of [tenant, quiet]) await each.add(world, leader);
  await operator.unary(leader, quotapb.Quotas.methods.setRateLimit, { user: tenant.name, ...LIMITS });
  await untilHealthy(world);

  world.trace.note('fault', load.label);
  const target = pick(random, machines);
  const host = new SimulatedHost(world, target, await tenant.session.streamOptions(target), await operator.streamOptions(target));
  await load.start(new Careless(host));
  const endMs = world.time.monotonicMs() + LOAD_MS;
  const beside = async (machine: Machine): Promise<void> => {
    while (world.time.monotonicMs() < endMs) {
      await quiet.round(machine, THINK_MS);
      if (machine === target) await checkMemory(world, target, load, 'within its budget');
    }
  };
  await Promise.all(machines.map(beside));
  await host.stop();
  checkProgress(quiet.steps, QUIET_BOUND_MS, `beside the load ${load.name}`);
  // The load must have called every method for which the table names it. The load `denied` has the methods that no tenant may
  // call.
  for (const path of pathsOf(load)) {
    if (!host.called.has(path)) throw new Violation('liveness', `the load ${load.name} never called ${path}`);
    if (load === denied && host.allowed.has(path)) throw new Violation('liveness', `a tenant may call ${path}, so it needs a load`);
  }
  await world.sleep(3000);
  await checkMemory(world, target, load, 'empty');
}

async function checkMemory({ operator }: World, machine: Machine, load: Load, expected: 'within its budget' | 'empty'): Promise<void> {
  const { parts } = await operator.unary(machine, usage.Usage.methods.memory, {});
  for (const { name, bytes, limitBytes } of parts.filter((part) => CLIENT_PARTS.includes(part.name))) {
    // The client of the scenario's linearizability check may have a small call in flight.
    const maxBytes = expected === 'empty' ? 1024 : allowedBytes(name, limitBytes);
    if (bytes > maxBytes)
      throw new Violation(
        'liveness',
        `the memory for ${name} is not ${expected} with the load ${load.name}: ${bytes} of ${maxBytes} bytes`,
      );
  }
}

function allowedBytes(part: string, limitBytes: number): number {
  // One tenant gets half of the memory for calls. The quiet one needs less than one large request.
  if (part === 'calls') return limitBytes / 2 + SIZE.valueBytes;
  // No load leaves the responses of writes unread, and those of reads stay within their budget.
  if (part === 'answers') return 16 << 20;
  return limitBytes + (part === 'events' ? SIZE.calls * SMALL_BATCH_BYTES : 0);
}

/** Runs a load against one simulated machine, and records which methods it calls. */
class SimulatedHost implements LoadHost {
  readonly name = 'careless';
  readonly size = SIZE;
  readonly call: CallOptions;
  readonly root: CallOptions;
  /** The paths that the tenant has called, and those for which a unary call has succeeded. */
  readonly called = new Set<string>();
  readonly allowed = new Set<string>();
  readonly #world: World;
  readonly #machine: Machine;
  readonly #channels: Channel[] = [];
  readonly #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(world: World, machine: Machine, call: CallOptions, root: CallOptions) {
    this.#world = world;
    this.#machine = machine;
    this.call = call;
    this.root = root;
  }

  connect(): Channel {
    const channel = this.#machine.connect();
    const [unary, stream] = [channel.unary.bind(channel), channel.stream.bind(channel)];
    channel.unary = (method, request, options) => {
      this.called.add(method.path);
      return unary(method, request, options).then((response) => {
        this.allowed.add(method.path);
        return response;
      });
    };
    channel.stream = (method, options) => {
      this.called.add(method.path);
      return stream(method, options);
    };
    this.#channels.push(channel);
    return channel;
  }

  sleep(ms: number): Promise<void> {
    return this.#world.sleep(ms);
  }

  wallMs(): number {
    return this.#world.time.wallMs();
  }

  randomBytes(length: number): Uint8Array {
    return this.#world.random.bytes(length);
  }

  settle(): Promise<void> {
    return this.sleep(200);
  }

  repeat(inFlight: number, pauseMs: number, operation: (i: number, caller: number) => Promise<unknown>): void {
    let count = 0;
    const loop = async (caller: number): Promise<void> => {
      while (!this.#isStopped) {
        const error = await operation(count++, caller).then(
          () => undefined,
          (thrown: unknown) => thrown,
        );
        if (error !== undefined && !(error instanceof GrpcError)) throw error as Error;
        // Without a pause, a simulated client could make a thousand calls in a millisecond.
        await this.sleep(Math.max(10, error === undefined ? 0 : pauseMs));
      }
    };
    this.#loops.push(...range(Math.ceil(inFlight)).map(loop));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const channel of this.#channels) channel.close();
    await Promise.all(this.#loops);
  }
}
