// The mass-expiry scenario. A cluster is down while nearly all of its keys expire, and comes back with slow disks. Deleting the
// keys then takes longer than a call may last. Applications call every member meanwhile.
import { createClient } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { type Pair, type Store, storeOn, text } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { startCluster, untilHealthy } from '../world/health.ts';
import type { World } from '../world/world.ts';

const EXPIRING = { 'cache/': 24_000, 'tokens/': 1500 };
type Folder = keyof typeof EXPIRING;
const LASTING_KEYS = 5;
const TTL_MS = 10_000;
/** A batch of 1,000 keys takes about one sync. */
const SYNC_MS = 100;
const TIMEOUT_MS = 1500;

/** Each call resolves to the number of expired keys that it has seen, or is negative if it lacks a key that does not expire. */
const CALLS: Readonly<Record<string, (kv: Store, prefix: Folder) => Promise<number>>> = {
  count: async (kv, prefix) => (await kv.space(prefix, text).count()) - LASTING_KEYS,
  list: async (kv, prefix) => (await kv.space(prefix, text).list().toArray()).length - LASTING_KEYS,
  get: async (kv, prefix) => Number((await kv.get(`${prefix}999`)) !== undefined),
  getMany: async (kv, prefix) => (await kv.getMany(range(300).map((i) => `${prefix}${600 + i}`))).filter(Boolean).length,
  delete: async (kv, prefix) => Number(await kv.delete(`${prefix}998`)),
  clear: (kv, prefix) => kv.space(prefix, text).clear({ gte: '2', lt: '6' }),
  transaction: (kv, prefix) =>
    kv.transaction(async (tx) => {
      await tx.get('other');
      return (await tx.list({ prefix, limit: 2 * LASTING_KEYS })).length - LASTING_KEYS;
    }),
};

export async function massExpiryScenario(world: World): Promise<void> {
  await startCluster(world, pick(world.random, [1, 3, 3]), { memtableBytes: 4 << 20 });
  await world.sleep(2000); // The followers learn each other's feature level.
  await fill(world);

  const crashes = world.random.chance(0.5);
  await Promise.all(world.machines.map(async (machine) => (crashes ? machine.crash('killed') : machine.stop(0))));
  await world.sleep(TTL_MS + 2000);
  for (const machine of world.machines) machine.start();
  const heals = world.machines.map(({ disk }) => {
    const { syncMs } = disk;
    disk.syncMs = [SYNC_MS, SYNC_MS];
    return () => (disk.syncMs = syncMs);
  });
  await untilHealthy(world);

  const stores = range(world.machines.length).map((first) => connect(world, first));
  const check = async (name: string, prefix: Folder): Promise<void> => {
    await world.sleep(3 * SYNC_MS * world.random.float());
    const seen = await CALLS[name]?.(pick(world.random, stores), prefix).catch((error: unknown) => {
      throw new Violation('liveness', `${name} of ${prefix} failed during a mass expiry with ${String(error)}`);
    });
    if (seen !== 0) throw new Violation('lease', `${name} of ${prefix} saw ${seen} expired keys`);
  };
  await Promise.all((Object.keys(EXPIRING) as Folder[]).flatMap((prefix) => Object.keys(CALLS).map((name) => check(name, prefix))));
  for (const heal of heals) heal();
  await Promise.all(stores.map((store) => store.close()));
}

async function fill(world: World): Promise<void> {
  await using kv = connect(world, 0);
  const ttl = `${TTL_MS}ms` as const;
  for (const [prefix, count] of Object.entries(EXPIRING)) {
    const pairs = range(count).map((i): Pair<string, string> => [`${prefix}${i}`, '1']);
    while (pairs.length > 0) await kv.setMany(pairs.splice(0, 3000), { ttl });
    for (const i of range(LASTING_KEYS)) await kv.set(`${prefix}lasting/${i}`, '1', { ttl: '1d' });
  }
}

/** Each application prefers another member. */
function connect({ machines, random, time, network }: World, first: number): Store {
  const env = { ...createMemoryEnv({ seed: random.uint32(), time }), net: network.sockets.at('client') };
  const endpoints = machines.map((_, i) => `${machines[(first + i) % machines.length]?.name}:2379`);
  const client = createClient({ endpoints, requestTimeoutMs: TIMEOUT_MS, waitsOutOutages: true, env });
  return storeOn(client, { env, close: () => client.close() });
}
