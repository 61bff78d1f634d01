// The backup-closes scenario. One process after another runs an embedded store, with or without its backup. Each closes the
// store, runs out of work, is killed or loses its disk, or serves another process that closes. Meanwhile the target is slow,
// full or silent, and between two processes the volume may be lost. It checks that:
//
// - if `close` resolved without reporting an incomplete backup, a restore has every acknowledged write,
// - a store whose volume was lost is refused, or comes back with all of those writes, and
// - with a healthy target, `close` reports nothing, and a store that may restore itself starts.
import { defined, fromUtf8, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb, usage } from '@distrokv/proto';
import { type OwnServer, type ServerConfig, ServerError } from '@distrokv/server';
import { BACKUP_SIZES, type Target, restore, restoredState } from '../checkers/restore.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { EventGate } from '../world/event-gate.ts';
import type { Machine } from '../world/machine.ts';
import { ObjectStore, STORE_FAULTS } from '../world/object-store.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';

const OPENINGS = 14;
/**
 * How a process ends. With `exit`, it runs out of work and completes the backup without closing the store. With `guest-closes`,
 * another process that uses the store asks for the backup to be flushed. With `power`, the machine loses power.
 */
const ENDINGS = ['close', 'close', 'close-with-timeout', 'exit', 'guest-closes', 'disk-error', 'kill', 'power'] as const;
const LIFETIMES_MS = [0, 300, 6000, 25_000];
const GRACE_MS = 2000;
const EVERYTHING = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });

type Ending = (typeof ENDINGS)[number];

/** See the top of this file. */
export async function backupClosesScenario(world: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  world.isSupervised = false;
  const run = new Run(world);
  for (let i = 0; i < OPENINGS; i++) {
    if (world.random.chance(0.35)) await run.loseVolume();
    await run.runProcess(world.random.chance(0.8), pick(world.random, ENDINGS), world.random.chance(0.5));
  }
  await run.runProcess(true, 'close', false);
  const restored = await restore(world, run.target, {});
  if (restored instanceof ServerError) throw restored;
  await witness.checkRestored(restored);
}

/** The one machine and the one backup target that all processes use in turn, and what the store has promised so far. */
class Run {
  readonly target: Target;
  readonly #world: World;
  readonly #machine: Machine;
  readonly #store: ObjectStore;
  readonly #config: ServerConfig;
  readonly #settings: NonNullable<Machine['backup']>;
  /** The keys and roles that the store has acknowledged. Each name is written once. */
  #acknowledged = new Set<string>();
  /** The names that a restore must have, because they were acknowledged before a process ended with a complete backup. */
  #promised: readonly string[] = [];
  /** Whether the log may have been truncated past the end of the backup, after which a restore must be refused. */
  #mayHaveGap = false;
  /** Whether the current process was told, when it stopped, that its backup is incomplete. */
  #hasReported = false;
  #count = 0;

  constructor(world: World) {
    const { random, time } = world;
    this.#world = world;
    this.#machine = world.addMachine(1, { ...BACKUP_SIZES, keptEntries: 0 }, { heartbeatMs: 200, requestTimeoutMs: Infinity });
    this.#config = { ...this.#machine.config, listenClientUrls: [], listenPeerUrls: [], isEmbedded: true };
    this.#store = new ObjectStore(time.timers, random);
    this.target = { place: this.#store.client(new EventGate()), keys: random.chance(0.3) ? [random.bytes(32)] : undefined };
    this.#settings = {
      store: this.#store,
      keys: this.target.keys,
      everyMs: pick(random, [4000, 3_600_000]),
      keepMs: pick(random, [5000, 3_600_000]),
      restores: random.chance(0.7),
      // If writes waited for their upload, a close would have nothing left to do. The deployments scenario covers that mode.
      waits: false,
      onFailure: ({ isAtStop }) => void (this.#hasReported ||= isAtStop),
    };
  }

  /** The volume is replaced with an empty one, and some starts fail on it, until one has the store or an operator restores it. */
  async loseVolume(): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    const { random } = world;
    world.trace.note('fault', 'the volume is lost');
    machine.disk.replace();
    const hasBackup = !((await restore(world, this.target, { allowsIncomplete: true })) instanceof ServerError);
    if (!hasBackup && this.#promised.length > 0) throw new Violation('backup', 'the promised backup is gone');
    // A script that knows nothing of the backup creates a new store on the empty volume. The application must refuse that store.
    if (hasBackup && random.chance(0.2)) {
      const script = defined(await this.#open(false), 'a store without a backup');
      await script.connect(machine.name).unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8('script') }));
      await script.stop();
      if ((await this.#open(true)) !== undefined) throw new Violation('backup', 'a store that a script created started beside the backup');
      machine.disk.replace();
    }
    // The first starts may crash or meet a failing target. The last one has a healthy target.
    if (random.chance(0.4)) await this.#crashWhileOpening();
    this.#store.fault = random.chance(0.4) ? pick(random, STORE_FAULTS) : undefined;
    let server = await this.#open(true);
    this.#store.fault = undefined;
    server ??= await this.#open(true);
    if (server === undefined) {
      // A refusal is correct only if there is a backup that the store may not restore by itself. An operator then restores it.
      if (!hasBackup || (this.#settings.restores === true && !this.#mayHaveGap)) throw new Violation('liveness', 'the store was refused');
      const restored = await restore(world, this.target, { allowsIncomplete: true });
      if (restored instanceof ServerError) throw restored;
      machine.disk.replace((restored.machines[0] as Machine).disk.copy());
      server = defined(await this.#open(true), 'the restored store');
    }
    this.#acknowledged = new Set(await contentsOf(server.connect(machine.name)));
    const lost = this.#promised.find((name) => !this.#acknowledged.has(name));
    if (lost !== undefined) throw new Violation('backup', `the store came back without ${lost}, which close had promised`);
    machine.crash('killed');
  }

  async #crashWhileOpening(): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    const opening = this.#open(true);
    await Promise.race([opening, world.sleep(pick(world.random, [100, 400, 1500]) * world.random.float())]);
    machine.crash(pick(world.random, ['killed', 'torn'] as const));
    // A call of the dead process may still reach the target.
    await world.sleep(20);
  }

  /** Resolves to undefined if the start is refused. */
  async #open(hasBackup: boolean): Promise<OwnServer | undefined> {
    const [world, machine] = [this.#world, this.#machine];
    world.raftCheckers.clear();
    machine.backup = hasBackup ? this.#settings : undefined;
    this.#hasReported = false;
    const note = (message: string): void => world.trace.note(machine.name, `“${message}”`);
    let server: OwnServer | undefined;
    try {
      server = await machine.embed(this.#config, { ...silentLogger, info: note, warn: note, error: note });
      await server.ready;
      return server;
    } catch (error) {
      if (!(error instanceof ServerError) || error.code !== 'invalid-config') throw error;
      note(error.message);
      await server?.stopped;
      return undefined;
    }
  }

  /** Runs one process from its start to `ending`, and then checks what it has promised. `hasFaults` makes the target fail meanwhile. */
  async runProcess(hasBackup: boolean, ending: Ending, hasFaults: boolean): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    const { random } = world;
    world.trace.note(machine.name, `runs ${hasBackup ? 'with' : 'without'} its backup until: ${ending}`);
    const server = await this.#open(hasBackup);
    if (server === undefined) throw new Violation('liveness', 'a store with data, or without a backup, was refused');
    this.#mayHaveGap ||= !hasBackup;
    const channel = server.connect(machine.name);
    const life = { isOver: false };
    if (hasFaults) world.spawn(() => this.#breakTarget(life));
    await this.#writeFor(channel, pick(random, LIFETIMES_MS));
    const acknowledged = [...this.#acknowledged];
    const isPromised = await this.#end(ending, server, channel);
    life.isOver = true;
    machine.crash('killed');
    machine.disk.heal();
    this.#store.fault = undefined;
    // Calls of the process that has ended may still be on their way.
    await world.sleep(hasFaults ? 3000 : 20);
    if (!hasBackup) return;
    if (isPromised) return this.#checkPromise(ending, acknowledged);
    if (!hasFaults && ['close', 'exit', 'guest-closes'].includes(ending))
      throw new Violation('liveness', `${ending} reported an incomplete backup although the target was healthy`);
  }

  /** Returns whether the application was led to believe that its backup is complete. */
  async #end(ending: Ending, server: OwnServer, channel: Channel): Promise<boolean> {
    const [{ random }, machine] = [this.#world, this.#machine];
    if (ending === 'kill' || ending === 'power') {
      machine.crash(ending === 'kill' ? 'killed' : 'torn');
      return false;
    }
    if (ending === 'exit') return (await server.completeBackup(Infinity)) === undefined;
    if (ending === 'guest-closes') return (await channel.unary(usage.Usage.methods.backup, { flushes: true })).shortfall === '';
    if (ending === 'disk-error') {
      machine.disk.errorInjection = { code: 'io', kinds: ['sync'], chance: 1 };
      await this.#writeFor(channel, 0);
      // The application may close the store before or after the member has stopped.
      if (random.chance(0.5)) await this.#world.sleep(5000);
    }
    await server.completeBackup(ending === 'close-with-timeout' ? pick(random, [0, 30, 2000]) : Infinity);
    await server.stop({ graceMs: GRACE_MS });
    return !this.#hasReported;
  }

  async #checkPromise(ending: Ending, acknowledged: readonly string[]): Promise<void> {
    const state = await restoredState(this.#world, this.target, {});
    if (state instanceof ServerError) throw new Violation('backup', `${ending} reported nothing, but the restore fails: ${state.message}`);
    const lost = acknowledged.find((name) => !state.keys.includes(`${name}=`) && !state.roles.includes(name));
    if (lost !== undefined) throw new Violation('backup', `${ending} reported nothing, but the restore lacks ${lost}`);
    this.#promised = acknowledged;
    this.#mayHaveGap = false;
  }

  async #breakTarget(life: { readonly isOver: boolean }): Promise<void> {
    const { random, trace } = this.#world;
    for (; !life.isOver; await this.#world.sleep(pick(random, [100, 8000, 40_000]) * random.float())) {
      this.#store.fault = pick(random, [...STORE_FAULTS, undefined]);
      trace.note('fault', `backup target: ${this.#store.fault ?? 'healthy'}`);
    }
  }

  /** Writes at least once. A role is a write that has no revision. */
  async #writeFor(channel: Channel, ms: number): Promise<void> {
    const { random, time } = this.#world;
    for (const endMs = time.monotonicMs() + ms; ;) {
      const name = `name-${++this.#count}`;
      const writing = random.chance(0.3)
        ? channel.unary(pb.Auth.methods.roleAdd, { name })
        : channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(name), value: utf8('.'.repeat(pick(random, [1, 1500]))) }));
      await writing.then(() => this.#acknowledged.add(name), ignoreStatus);
      const pauseMs = Math.min(endMs - time.monotonicMs(), pick(random, [100, 2000, 20_000]) * random.float());
      if (pauseMs <= 0) return;
      await this.#world.sleep(pauseMs);
      if (time.monotonicMs() >= endMs && random.chance(0.5)) return;
    }
  }
}

async function contentsOf(channel: Channel): Promise<string[]> {
  const { kvs } = await channel.unary(pb.KV.methods.range, EVERYTHING);
  return [...kvs.map(({ key }) => fromUtf8(key)), ...(await channel.unary(pb.Auth.methods.roleList, {})).roles];
}
