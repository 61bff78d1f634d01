// The exactly-once scenario. Applications increment one counter while members crash, stop, pause, are partitioned and
// install snapshots. Every outage is shorter than their timeout, so no call may fail, and the results must be 1 to n.
import { createClient } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { type Store, storeOn } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

const APPLICATIONS = 3;
const FAULTS = 5;
const CALLS_PER_FAULT = 12;
const TIMEOUT_MS = 60_000;

export async function exactlyOnceScenario(world: World): Promise<void> {
  const { random } = world;
  await startCluster(world, 3, {
    memtableBytes: 64 << 10,
    segmentBytes: 4 << 10,
    recentBytes: 16 << 10,
    keptEntries: pick(random, [5, 5000]),
  });
  await world.sleep(2000); // The followers learn each other's feature level.
  const stores = range(APPLICATIONS).map((first) => connect(world, first));
  const results: number[] = [];
  const count = async (store: Store): Promise<void> => {
    try {
      for (let i = 0; i < CALLS_PER_FAULT; i++) results.push(await store.increment('counter'));
    } catch (error) {
      throw new Violation('exactly-once', `an increment failed with ${String(error)}`);
    }
  };
  await Promise.all(stores.map(count));
  for (let i = 0; i < FAULTS; i++) {
    const leader = await untilLeader(world);
    await Promise.all([...stores.map(count), world.sleep(20 * random.float()).then(() => injectFault(world, leader))]);
    await untilHealthy(world);
  }
  const stored = await stores[0]?.get('counter');
  await Promise.all(stores.map((store) => store.close()));
  if (stored !== String(results.length)) throw new Violation('exactly-once', `the counter is ${stored} after ${results.length} increments`);
  const wrong = results.sort((a, b) => a - b).findIndex((result, i) => result !== i + 1);
  if (wrong >= 0) throw new Violation('exactly-once', `increment ${wrong + 1} returned ${results[wrong]}`);
}

/** Returns a store that tries the members in order, starting with number `first`, so that each application prefers a different one. */
function connect({ machines, random, time }: World, first: number): Store {
  const env = createMemoryEnv({ seed: random.uint32(), time });
  const client = createClient({
    endpoints: machines.map((_, i) => String((first + i) % machines.length)),
    channelTo: (index) => (machines[Number(index)] as Machine).connect(),
    requestTimeoutMs: TIMEOUT_MS,
    waitsOutOutages: true,
    env,
  });
  return storeOn(client, { env, close: () => client.close() });
}

/**
 * Injects one random fault, and resolves when it has ended. It pauses or isolates the leader, or takes down the leader or all
 * members and starts them again. `killed` ends only the process, and `lost` is a power failure that loses unsynced writes.
 */
export async function injectFault(world: World, leader: Machine): Promise<void> {
  const fault = pick(world.random, ['killed', 'lost', 'stop', 'pause', 'partition'] as const);
  if (fault === 'pause') return leader.pause(5000);
  if (fault === 'partition') {
    world.partition([leader]);
    await world.sleep(9000);
    return world.heal();
  }
  const victims = world.random.chance(0.5) ? [leader] : world.machines;
  await Promise.all(victims.map(async (machine) => (fault === 'stop' ? machine.stop(0) : machine.crash(fault))));
  await world.sleep(3000 * world.random.float());
  for (const machine of victims) machine.start();
}
