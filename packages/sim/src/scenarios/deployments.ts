// The deployments scenario. A store that restores itself is deployed again and again under load, on hosts that lose their disks.
// Deployments are killed, overlap, start at once, end before their base backup is complete, or start on a leftover or a copy of an
// earlier directory. The target is slow, full or silent, executes uploads late and twice, and is emptied. It checks that:
//
// - the process that accepts a write has every key that any process has acknowledged, or has shown to a reader,
// - at most one process accepts writes, and the others stop with the code `replaced`, and
// - a store outlives a failing or emptied target, and a lone start on a healthy target succeeds.
//
// Each start of such a store is a *run*. It uploads a *claim* to the target, and a run that finds a later claim stops. A run that
// was just restored serves while it still uploads its first base backup. Until then the target has only a *link*, which tells how
// to rebuild that base backup from the previous run's (packages/server/src/operations/backup/FORMAT.md).
import { fromUtf8, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ServerError } from '@distrokv/server';
import { BACKUP_SIZES, type Target, restore } from '../checkers/restore.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { EventGate } from '../world/event-gate.ts';
import type { Machine } from '../world/machine.ts';
import { BACKUP_RECOVERY_MS, MAX_REPEAT_MS, ObjectStore, STORE_FAULTS } from '../world/object-store.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';

const STEPS = 8;
/** An idle run reads its claim every five seconds. */
const NOTICE_MS = 12_000;
const ALL_KEYS = Uint8Array.of(0);

/** One process. It writes and reads from when it is ready until it ends. */
interface Deployment {
  readonly machine: Machine;
  /** Resolves when the start has succeeded or failed, or the process has been killed. */
  readonly started: PromiseWithResolvers<void>;
  channel?: Channel;
  /** Whether its background load is running. */
  isBusy: boolean;
  /** Why it has ended. */
  end?: 'killed' | Error;
}

/** See the top of this file. */
export async function deploymentsScenario(world: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const host = new Host(world);
  const steps = [host.kill, host.overlap, host.overlap, host.startTwo, host.killStart, host.endEarly, host.breakTarget, host.emptyTarget];
  await host.settle();
  for (let i = 0; i < STEPS; i++) {
    await world.sleep(pick(world.random, [50, 500, 6000]) * world.random.float());
    await pick(world.random, steps)();
    await host.settle();
  }
  await host.kill();
  await host.settle();
  await host.killWhileLinked();
  await host.settle();
  await host.kill();
  const restored = await restore(world, host.target, {});
  if (restored instanceof ServerError) throw restored;
  await witness.checkRestored(restored);
}

/**
 * The platform that starts and kills the deployments, which all share one backup target. Its function-valued fields are the
 * random steps of the scenario. After each step, `settle` checks the guarantees.
 */
class Host {
  readonly target: Target;
  readonly #world: World;
  readonly #store: ObjectStore;
  readonly #settings: NonNullable<Machine['backup']>;
  readonly #deployments: Deployment[] = [];
  /** The keys that have been acknowledged or read. Each is written once. */
  readonly #promised = new Set<string>();
  #count = 0;

  constructor(world: World) {
    const { random, time } = world;
    this.#world = world;
    this.#store = new ObjectStore(time.timers, random);
    this.#store.repeatChance = pick(random, [0, 0.1, 0.5]);
    this.target = { place: this.#store.client(new EventGate()), keys: random.chance(0.3) ? [random.bytes(32)] : undefined };
    const everyMs = pick(random, [4000, 3_600_000]);
    const keepMs = pick(random, [60_000, 3_600_000]);
    this.#settings = { store: this.#store, keys: this.target.keys, everyMs, keepMs, restores: true };
  }

  get #running(): Deployment[] {
    return this.#deployments.filter(({ end }) => end === undefined);
  }

  readonly kill = (): Promise<void> => {
    for (const deployment of this.#running) this.#kill(deployment);
    return Promise.resolve();
  };

  readonly overlap = async (): Promise<void> => {
    const { random } = this.#world;
    if (random.chance(0.3)) this.#store.fault = pick(random, STORE_FAULTS);
    await this.#deploy().started.promise;
  };

  readonly startTwo = async (): Promise<void> => {
    const { random } = this.#world;
    const first = this.#deploy();
    await this.#world.sleep(pick(random, [0, 30, 500]) * random.float());
    await Promise.all([first.started.promise, this.#deploy().started.promise]);
  };

  readonly killStart = async (): Promise<void> => {
    const deployment = this.#deploy();
    await this.#world.sleep(1500 * this.#world.random.float());
    this.#kill(deployment);
  };

  /** Some runs in a row take writes, and are killed or replaced while their base backup has only its link. */
  readonly endEarly = async (): Promise<void> => {
    const { random } = this.#world;
    this.#store.partMs = 2000;
    for (let left = 1 + random.below(3); left > 0; left--) {
      await this.#deploy().started.promise;
      await this.#world.sleep(3000 * random.float());
      if (random.chance(0.5)) await this.kill();
    }
    this.#store.partMs = 0;
  };

  /** Random steps seldom kill a run between its first write and the end of its upload, so every seed does that once. */
  async killWhileLinked(): Promise<void> {
    // A run links only to a complete base backup.
    await this.#world.sleep(10_000);
    this.#store.partMs = 2000;
    const deployment = this.#deploy();
    await deployment.started.promise;
    await this.#write(deployment);
    await this.kill();
    this.#store.partMs = 0;
  }

  readonly breakTarget = async (): Promise<void> => {
    const { random } = this.#world;
    this.#store.fault = pick(random, STORE_FAULTS);
    await this.#world.sleep(pick(random, [2000, 40_000]) * random.float());
    if (random.chance(0.3)) return this.kill();
    this.#store.fault = undefined;
    await this.#expectRecovery('a failing target');
  };

  readonly emptyTarget = async (): Promise<void> => {
    // An earlier run's claim that arrived now would look like that of a new store.
    const { repeatChance } = this.#store;
    this.#store.repeatChance = 0;
    for (const deployment of this.#running) deployment.isBusy = false;
    await this.#world.sleep(MAX_REPEAT_MS);
    this.#world.trace.note('fault', 'the backup target is emptied');
    this.#store.empty();
    await this.#expectRecovery('an emptied target');
    this.#store.repeatChance = repeatChance;
  };

  async #expectRecovery(from: string): Promise<void> {
    const [deployment] = this.#running;
    const accepts = async (): Promise<boolean> => deployment !== undefined && (await this.#write(deployment));
    await this.#world.until(BACKUP_RECOVERY_MS, accepts, `the store did not recover from ${from}`);
  }

  /** Heals the target, starts a process if none is left, and checks that exactly one serves, with everything that was promised. */
  async settle(): Promise<void> {
    const world = this.#world;
    const hadFault = this.#store.fault !== undefined;
    this.#store.fault = undefined;
    // The claim of a start that has failed or was killed may still be on its way.
    await world.sleep(hadFault ? 6000 : 20);
    const isSettled = async (): Promise<boolean> => {
      const [only, second] = this.#running;
      return second === undefined && (only === undefined || (await this.#write(only)));
    };
    await world.until(hadFault ? BACKUP_RECOVERY_MS : NOTICE_MS, isSettled, 'the replaced processes did not stop');
    const [survivor = this.#deploy()] = this.#running;
    await survivor.started.promise;

    const promised = [...this.#promised];
    if (!(await this.#write(survivor))) throw new Violation('liveness', `a lone process accepts no write: ${String(survivor.end)}`);
    const keys = new Set(await this.#read(survivor, ALL_KEYS, ALL_KEYS));
    const lost = promised.find((key) => !keys.has(key));
    if (lost !== undefined) throw new Violation('backup', `the store lacks ${lost}, which was acknowledged or read`);
    survivor.isBusy = world.random.chance(0.8);
  }

  /** Starts a process on a new machine, whose disk is empty or a copy of an earlier deployment's. */
  #deploy(): Deployment {
    const world = this.#world.sibling();
    const { random } = world;
    world.isSupervised = false;
    const machine = world.addMachine(1, { ...BACKUP_SIZES, keptEntries: 0 }, { heartbeatMs: 200, requestTimeoutMs: 20_000 });
    machine.backup = this.#settings;
    const served = this.#deployments.filter(({ channel }) => channel !== undefined);
    const earlier = served.length > 0 && random.chance(0.4) ? pick(random, [served.at(-1), pick(random, served)]) : undefined;
    if (earlier) machine.disk.replace(earlier.machine.disk.copy());
    const deployment: Deployment = { machine, started: Promise.withResolvers(), isBusy: true };
    const name = `deployment ${this.#deployments.push(deployment)}`;
    world.trace.note(name, earlier ? `starts on the disk of ${this.#deployments.indexOf(earlier) + 1}` : 'starts on an empty disk');
    world.spawn(() => this.#live(deployment, name));
    return deployment;
  }

  /** Runs a process until it ends by itself. The only valid reasons are that it was replaced, or that its start was refused. */
  async #live(deployment: Deployment, name: string): Promise<void> {
    const { machine } = deployment;
    const note = (message: string): void => this.#world.trace.note(name, `“${message}”`);
    const config = { ...machine.config, listenClientUrls: [], listenPeerUrls: [], isEmbedded: true };
    let failure: unknown;
    try {
      const server = await machine.embed(config, { ...silentLogger, info: note, warn: note, error: note });
      await server.ready;
      deployment.channel = server.connect(machine.name);
      deployment.started.resolve();
      for (let caller = 0; caller < 2; caller++) this.#world.spawn(() => this.#work(deployment));
      failure = await server.stopped;
    } catch (error) {
      failure = error;
    }
    const expected = deployment.channel === undefined ? ['replaced', 'invalid-config'] : ['replaced'];
    if (!(failure instanceof ServerError) || !expected.includes(failure.code)) throw failure;
    note(failure.message);
    deployment.end ??= failure;
    deployment.started.resolve();
  }

  #kill(deployment: Deployment): void {
    this.#world.trace.note(`deployment ${this.#deployments.indexOf(deployment) + 1}`, 'is killed');
    deployment.machine.crash('killed');
    deployment.end ??= 'killed';
    deployment.started.resolve();
  }

  /** Writes keys, and looks for each before it is acknowledged. */
  async #work(deployment: Deployment): Promise<void> {
    const world = this.#world;
    for (; deployment.end === undefined; await world.sleep(pick(world.random, [20, 400]) * world.random.float())) {
      if (!deployment.isBusy) continue;
      const key = `key-${++this.#count}`;
      const writing = this.#write(deployment, key);
      await world.sleep(20 * world.random.float());
      for (const seen of await this.#read(deployment, utf8(key))) this.#promised.add(seen);
      await writing;
    }
  }

  async #write({ channel }: Deployment, key = `key-${++this.#count}`): Promise<boolean> {
    const response = await channel?.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key) })).catch(ignoreStatus);
    if (response) this.#promised.add(key);
    return response !== undefined;
  }

  async #read({ channel }: Deployment, key: Uint8Array, rangeEnd: Uint8Array = new Uint8Array()): Promise<string[]> {
    const response = await channel?.unary(pb.KV.methods.range, pb.RangeRequest.create({ key, rangeEnd })).catch(ignoreStatus);
    return response?.kvs.map((each) => fromUtf8(each.key)) ?? [];
  }
}
