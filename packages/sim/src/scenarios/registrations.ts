// The registrations scenario. Services register a few keys, succeed each other, update, pause, lose their network, leave and
// crash, while members fail and an operator deletes keys and revokes leases. After each round, the faults end, and then:
//
// 1. A key exists exactly if a service has it registered, and has the latest value of one that does.
// 2. Nothing changes while registrations are only renewed, or when one is released whose key a successor has taken.
//
// At the end, the history must show that only the first write of a service has ever replaced the value of another.
import { fromUtf8 } from '@distrokv/base';
import { type Client, mvccpb } from '@distrokv/client';
import { type KvError, type Registration, register } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { type ApplicationProcess, ignoreKvError, startProcess } from '../world/application-process.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import { injectFault } from './exactly-once.ts';

const PREFIX = 'services/';
const KEYS = range(4).map((i) => `${PREFIX}${i}`);
const END_KEY = `${PREFIX}~`;
const TTL_MS = 3000;
/** A request may have to time out, and a dead successor's lease to expire, before a key can return. */
const SETTLE_MS = 20_000;
const ROUNDS = 3;
const NEW_SERVICES = 4;
const STEPS = 4;

export async function registrationsScenario(world: World): Promise<void> {
  await startCluster(world, 3, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  const { client } = startProcess(world);
  const services: Service[] = [];
  let judged = 0;
  for (const round of range(ROUNDS)) {
    const leader = await untilLeader(world);
    const fault = world.sleep(TTL_MS * world.random.float()).then(() => injectFault(world, leader));
    const added = range(NEW_SERVICES).map((i) => new Service(world, `s${round}.${i}`));
    await Promise.all([
      fault,
      ...services.map((each) => each.act(client)),
      ...added.map((each) => each.start().then(() => each.act(client))),
    ]);
    services.push(...added);
    await untilHealthy(world);
    await world.sleep(SETTLE_MS);
    judged += await checkSettled(
      world,
      client,
      services.filter(({ registration }) => registration !== undefined),
    );
  }
  if (judged === 0) throw new Violation('liveness', 'no registration has lasted for a round');
  await checkHistory(client);
  await Promise.all(services.map((each) => each.close()));
  await client.close();
}

/** A process with one registration. Its values are `NAME:N`, where N counts its updates. */
class Service {
  readonly key: string;
  /** The last value that was acknowledged, and the later ones that may have been written. */
  values: string[];
  /** Undefined unless the key is registered. */
  registration: Registration<string> | undefined;
  readonly #world: World;
  readonly #name: string;
  readonly #process: ApplicationProcess;
  #updates = 0;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
    this.#process = startProcess(world);
    this.key = pick(world.random, KEYS);
    this.values = [`${name}:0`];
  }

  async start(): Promise<void> {
    await this.#sleepUpTo(TTL_MS);
    this.registration = await register(this.#process.kv, this.key, `${this.#name}:0`, { ttl: `${TTL_MS}ms` }).catch(ignoreKvError);
  }

  /**
   * Takes a few steps. In each, the service updates its value or leaves, while it is paused, loses its network, or has its key
   * deleted or its lease revoked. Now and then it is killed instead. Its `gate` holds back or drops all of its timers and
   * messages.
   */
  async act(operator: Client): Promise<void> {
    const { random, machines } = this.#world;
    const { gate, net } = this.#process;
    const during = async (begin: () => void, end: () => void): Promise<void> => {
      begin();
      await this.#sleepUpTo(3 * TTL_MS);
      end();
    };
    const mishaps = [
      () =>
        during(
          () => gate.pause(),
          () => gate.resume(),
        ),
      () =>
        during(
          () => net.refuse(machines.map(({ name }) => name)),
          () => net.refuse([]),
        ),
      () => Promise.allSettled([operator.delete(this.key)]),
      () => Promise.allSettled([operator.get(this.key).then(({ kvs }) => operator.leaseRevoke(kvs[0]?.lease ?? 0n))]),
    ];
    for (let step = 0; step < STEPS && this.registration !== undefined; step++) {
      await this.#sleepUpTo(TTL_MS / 2);
      if (random.chance(0.04)) {
        this.registration = undefined;
        return gate.kill();
      }
      const calls = range(random.below(3)).map(() => this.#update());
      if (random.chance(0.08)) calls.push(random.chance(0.7) ? this.release() : this.close());
      // The mishap meets the calls at any of their requests.
      await Promise.all([...calls, this.#sleepUpTo(10).then<unknown>(pick(random, mishaps))]);
    }
  }

  async release(): Promise<void> {
    await this.registration?.release().catch(ignoreKvError);
    this.registration = undefined;
  }

  async close(): Promise<void> {
    this.registration = undefined;
    if (!this.#process.gate.isDead) await this.#process.kv.close();
  }

  async #update(): Promise<void> {
    const value = `${this.#name}:${++this.#updates}`;
    try {
      await this.registration?.update(value);
      this.values = [value];
    } catch (error) {
      ignoreKvError(error);
      if ((error as KvError).maybeApplied) this.values.push(value);
    }
  }

  #sleepUpTo(ms: number): Promise<void> {
    return this.#world.sleep(ms * this.#world.random.float());
  }
}

/** Checks rules 1 and 2 at the top of this file, and returns the number of keys that exist. */
async function checkSettled(world: World, client: Client, registered: readonly Service[]): Promise<number> {
  const read = async (): Promise<{ key: string; value: string; modRevision: number }[]> =>
    (await client.get(PREFIX, { prefix: true })).kvs.map(({ key, value, modRevision }) => ({
      key: fromUtf8(key),
      value: fromUtf8(value),
      modRevision,
    }));
  const pairs = await read();
  for (const key of KEYS) {
    const value = pairs.find((pair) => pair.key === key)?.value;
    const allowed = registered.flatMap((each) => (each.key === key ? each.values : []));
    if (value === undefined ? allowed.length > 0 : !allowed.includes(value))
      fail(`${key} is ${value}, but registered as [${allowed.join()}]`);
  }
  const displaced = registered.filter(({ values }) => !pairs.some(({ value }) => values.includes(value)));
  await Promise.all(displaced.filter(() => world.random.chance(0.5)).map((each) => each.release()));
  await world.sleep(2 * TTL_MS);
  const [before, after] = [JSON.stringify(pairs), JSON.stringify(await read())];
  if (before !== after) fail(`without a fault, ${before} became ${after}`);
  return pairs.length;
}

/** Checks that a service that has already written never replaces the value of another. The history is read up to a marker key. */
async function checkHistory(client: Client): Promise<void> {
  await client.put(END_KEY, '');
  const owners = new Map<string, string | undefined>();
  const writers = new Set<string>();
  for await (const { events } of client.watch(PREFIX, { prefix: true, afterRevision: 0 }))
    for (const { type, kv } of events) {
      const pair = kv as mvccpb.KeyValue;
      const key = fromUtf8(pair.key);
      if (key === END_KEY) return;
      const owner = owners.get(key);
      const writer = type === mvccpb.EventType.PUT ? fromUtf8(pair.value).split(':')[0] : undefined;
      owners.set(key, writer);
      if (writer === undefined) continue;
      if (writers.has(writer) && (owner ?? writer) !== writer)
        fail(`${writer} took ${key} back from ${owner} at revision ${pair.modRevision}`);
      writers.add(writer);
    }
}

function fail(detail: string): never {
  throw new Violation('lease', detail);
}
