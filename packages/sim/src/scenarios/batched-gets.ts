// The batched-gets scenario. Applications with `batchGets` write and read a few keys while members fail. The history is recorded
// at the typed API, because the requests below it would look correct even if a get took its result from the wrong one.
import { createClient } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { KvError, type Store, storeOn } from '@distrokv/kv';
import { type TimedOperation, checkLinearizable } from '../checkers/linearizability.ts';
import { ABSENT, type RegisterOperation, registerModel } from '../checkers/registers.ts';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import { injectFault } from './exactly-once.ts';

const APPLICATIONS = 2;
const CALLERS = 6;
const KEYS = ['batched/a', 'batched/b', 'batched/c'];
const FAULTS = 3;
const CALLS_PER_FAULT = 25;
/** Every outage is shorter than this. */
const TIMEOUT_MS = 60_000;
const NO_OPERATION: RegisterOperation = { observed: undefined, observedAny: false, guard: undefined, failed: false, writes: undefined };

export async function batchedGetsScenario(world: World): Promise<void> {
  const { random } = world;
  await startCluster(world, 3, {});
  await world.sleep(2000); // The followers learn each other's feature level.
  let batches = 0;
  const stores = range(APPLICATIONS).map((first) => connect(world, first, () => batches++));
  const histories = new Map(KEYS.map((key) => [key, [] as TimedOperation<RegisterOperation>[]]));
  let order = 0;
  const record = async (key: string, call: () => Promise<Partial<RegisterOperation>>): Promise<void> => {
    const start = order++;
    try {
      const op = { ...NO_OPERATION, ...(await call()) };
      histories.get(key)?.push({ op, start, end: order++ });
    } catch (error) {
      throw new Violation('linearizability', `a call on ${key} failed with ${String(error)}`);
    }
  };
  const write = async (store: Store, key: string): Promise<Partial<RegisterOperation>> => {
    const writes = String(order);
    await store.set(key, writes);
    return { writes };
  };
  const read = async (store: Store, key: string): Promise<Partial<RegisterOperation>> => {
    const controller = random.chance(0.2) ? new AbortController() : undefined;
    if (controller !== undefined) world.time.timers.after(3 * random.float(), () => controller.abort());
    try {
      return { observed: (await store.get(key, { signal: controller?.signal })) ?? ABSENT };
    } catch (error) {
      if (controller?.signal.aborted === true && error instanceof KvError && error.code === 'cancelled') return {};
      throw error;
    }
  };
  const run = async (store: Store): Promise<void> => {
    for (let i = 0; i < CALLS_PER_FAULT; i++) {
      const key = pick(random, KEYS);
      if (random.chance(0.3)) await record(key, () => write(store, key));
      await Promise.all([key, ...KEYS.filter(() => random.chance(0.3))].map((each) => record(each, () => read(store, each))));
    }
  };
  for (let i = 0; i < FAULTS; i++) {
    const leader = await untilLeader(world);
    const callers = stores.flatMap((store) => range(CALLERS).map(() => run(store)));
    await Promise.all([...callers, world.sleep(50 * random.float()).then(() => injectFault(world, leader))]);
    await untilHealthy(world);
  }
  await Promise.all(stores.map((store) => store.close()));
  if (batches === 0) throw new Violation('linearizability', 'no gets shared a request, so there is nothing to judge');
  for (const [key, history] of histories) {
    const verdict = checkLinearizable(registerModel, history);
    if (verdict !== 'linearizable') throw new Violation('linearizability', `the history of ${key} is ${verdict} (${history.length} calls)`);
  }
}

/** Each application prefers another member. */
function connect({ machines, random, time, network }: World, first: number, onBatch: () => void): Store {
  const env = { ...createMemoryEnv({ seed: random.uint32(), time }), net: network.sockets.at('client') };
  const endpoints = machines.map((_, i) => `${machines[(first + i) % machines.length]?.name}:2379`);
  const client = createClient({ endpoints, requestTimeoutMs: TIMEOUT_MS, waitsOutOutages: true, env });
  const txn: typeof client.txn = async (request, call) => {
    if (call?.isReadOnly !== true) return client.txn(request, call);
    onBatch();
    const response = await client.txn(request, call);
    // A slow response lets a whole write pass between the read and its result.
    if (random.chance(0.3)) await time.timers.sleep(100 * random.float());
    return response;
  };
  return storeOn({ ...client, txn }, { env, close: () => client.close(), batchGets: true });
}
