// The periodic-sync scenario. An embedded store with `sync: 'periodic'` is opened again and again, at times in another mode. It
// writes indexed records, runs jobs, takes locks, compacts its history and is backed up, until its process is killed, its
// machine loses power, or both. Meanwhile its disk may fill up, or fail to sync. It checks that:
//
// - the store opens without repair, with a prefix of its writes (checkers/write-prefix.ts), and its indexes agree with them,
// - that prefix has every write that is older than the period, or came before `sync`, `close` or a snapshot,
// - no fence is issued twice, and no job is left behind, and
// - the backup is never ahead of the disk, and restores the final state.
import { CodedError, defined, fromUtf8, hex } from '@distrokv/base';
import { type Client, createClient } from '@distrokv/client';
import type { CrashMode } from '@distrokv/env';
import { type IndexedSpace, type Job, type Queue, type Store, indexed, storeOn, text } from '@distrokv/kv';
import { Archive, type ServerConfig, ServerError, listTimelines } from '@distrokv/server';
import { restoredState } from '../checkers/restore.ts';
import { checkIndexes } from '../checkers/settled.ts';
import { WritePrefix } from '../checkers/write-prefix.ts';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { stateOf } from '../workload/backup-writer.ts';
import { EventGate } from '../world/event-gate.ts';
import type { Machine } from '../world/machine.ts';
import { BACKUP_RECOVERY_MS, ObjectStore } from '../world/object-store.ts';
import type { MemberProcess } from '../world/process.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';

const OPENINGS = 12;
const MODES = ['periodic', 'periodic', 'periodic', 'periodic', 'blocking', 'background'] as const;
const ENDINGS = [
  'power',
  'power',
  'power-in-write',
  'power-after-flush',
  'power-after-backup',
  'kill',
  'kill-then-power',
  'failed-sync',
  'close',
] as const;
const CRASHES: readonly CrashMode[] = ['lost', 'torn', 'reordered', 'reordered'];
/** The period, the wait of a write on a full disk, and some time for the disk's queue. */
const MAX_UNSYNCED_MS = 1800;
const LIFETIMES_MS = [0, 2500, 2500];
const KEYS = range(24).map((i) => `k${i}`);
/** The sizes lie on both sides of a sector, and of the threshold for value files. */
const VALUE_BYTES = [4, 40, 300, 1500];
const RECORDS = 'records/';
const INDEXES = { start: { keys: (value: string): readonly string[] => [value.slice(0, 2)], unique: false } } as const;

/** The process that has the store open. */
interface Application {
  readonly process: MemberProcess;
  readonly client: Client;
  readonly kv: Store;
  readonly records: IndexedSpace<string, string, typeof INDEXES>;
  readonly jobs: Queue<string>;
}

/** See the top of this file. */
export async function periodicSyncScenario(world: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { random } = world;
  const sizes = {
    memtableBytes: pick(random, [16 << 10, 128 << 10]),
    segmentBytes: pick(random, [32 << 10, 256 << 10, 256 << 10]),
    keptEntries: 0,
  };
  const machine = world.addMachine(1, { ...sizes, separateValueBytes: 1000 }, { requestTimeoutMs: Infinity });
  const asServer = machine.config;
  const run = new Run(world, machine);
  world.isSupervised = false;
  const embedded = { ...asServer, listenClientUrls: [], listenPeerUrls: [] };
  if (random.chance(0.3)) await run.crashWhileOpening({ ...embedded, sync: 'periodic' });
  for (let i = 0; i < OPENINGS; i++) await run.openUntilCrash({ ...embedded, sync: pick(random, MODES) });
  await run.finish(asServer);
  await witness.checkRecovered([machine]);
}

class Run {
  readonly #world: World;
  readonly #machine: Machine;
  readonly #target: ObjectStore;
  readonly #writes = new WritePrefix();
  /** The highest fence so far. */
  #fence = 0;
  /** The jobs that must survive, and those that have run. */
  readonly #durableJobs = new Set<string>();
  readonly #jobsRun = new Set<string>();
  #count = 0;

  constructor(world: World, machine: Machine) {
    this.#world = world;
    this.#machine = machine;
    this.#target = new ObjectStore(world.time.timers, world.random);
    if (world.random.chance(0.7)) machine.backup = { store: this.#target, keys: undefined, everyMs: 15_000, keepMs: 3_600_000 };
  }

  async openUntilCrash(config: ServerConfig): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    const { random, time } = world;
    const { disk } = machine;
    const application = await this.#open(config);
    disk.heal();
    await application.records.migrate();
    const ending = pick(random, ENDINGS);
    const lifeMs = pick(random, LIFETIMES_MS) + 800 * random.float();
    world.trace.note(machine.name, `runs with sync ${config.sync} until: ${ending}`);
    this.#work(application, config.sync !== 'periodic');
    if (random.chance(0.3)) world.later(lifeMs * random.float(), () => application.process.running && disk.fill(random.below(40_000)));
    await world.sleep(lifeMs);
    if (application.process.gate.isDead) throw new Violation('liveness', 'the store stopped on a disk that had not failed');
    this.#writes.promise(this.#writes.revisionAt(time.monotonicMs() - MAX_UNSYNCED_MS));
    await this.#awaitEnding(ending, application.process);
    // A process that is killed leaves its writes to the operating system.
    if (ending === 'close' || ending === 'kill') this.#writes.promise(this.#writes.revisionAt());
    machine.crash(ending.startsWith('power') ? pick(random, CRASHES) : 'killed');
    disk.errorInjection = undefined;
    // Otherwise the store opens on a full disk.
    if (random.chance(0.5)) disk.heal();
    if (ending !== 'kill' && random.chance(0.3)) await this.crashWhileOpening(config);
    else if (ending === 'kill-then-power' || ending === 'close') disk.crash(pick(random, CRASHES));
  }

  /** Resolves when the process has ended, or at the moment when it should. */
  async #awaitEnding(ending: (typeof ENDINGS)[number], process: MemberProcess): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    const { random, time } = world;
    const crash = (): void => void (process.gate.isDead || machine.crash(pick(random, CRASHES)));
    if (ending === 'close') return machine.stop(0);
    if (ending === 'power-after-backup' && machine.backup !== undefined) {
      const before = await this.#backupRevision();
      for (let i = 0; i < 60 && (await this.#backupRevision()) === before; i++) await world.sleep(100);
      return;
    }
    if (ending === 'power-in-write') machine.disk.crashAtChange(1 + random.below(40), crash);
    else if (ending === 'failed-sync') machine.disk.errorInjection = { code: 'io', kinds: ['sync'], chance: 0.5 };
    else if (ending === 'power-after-flush') {
      const { engine } = defined(process.running, 'the member').storage;
      // A moment later, the member would sync its log for the witness.
      engine.onFlush(() => time.timers.defer(crash));
      engine.flush().catch(() => {});
    } else return;
    for (let i = 0; i < 300 && !process.gate.isDead; i++) await world.sleep(10);
  }

  async crashWhileOpening(config: ServerConfig): Promise<void> {
    const [{ random }, machine] = [this.#world, this.#machine];
    const crash = (): void => machine.crash(pick(random, CRASHES));
    this.#start(config);
    machine.disk.crashAtChange(1 + random.below(40), crash);
    await this.#world.sleep(200);
    crash();
  }

  #start(config: ServerConfig): void {
    // Entries that were lost are written again, with other contents.
    this.#world.raftCheckers.clear();
    this.#machine.config = config;
    this.#machine.start();
  }

  /** Opens the store, and checks what it has. */
  async #open(config: ServerConfig): Promise<Application> {
    const [world, machine] = [this.#world, this.#machine];
    const backupRevision = await this.#backupRevision();
    this.#start(config);
    const process = defined(machine.process, 'the process');
    const server = await process.started;
    await server.ready;
    const { revision } = machine.store.state;
    if (backupRevision > revision)
      throw new Violation('backup', `the backup has revision ${backupRevision}, but the store ends at ${revision}`);
    if (this.#fence > revision) throw new Violation('durability', `the fence ${this.#fence} was issued, but the store ends at ${revision}`);
    const { env } = process.options;
    const client = createClient({ endpoints: [machine.name], channelTo: (target) => server.connect(target), env });
    const sync = config.sync === 'periodic' ? () => server.sync() : undefined;
    const kv = storeOn(client, { env, close: () => client.close(), sync });
    const records = indexed(kv.space(RECORDS, text), { version: 1, indexes: INDEXES });
    const found = (await Promise.all(KEYS.map((key) => client.get(RECORDS + key)))).flatMap(({ kvs }) => kvs);
    const lost = this.#writes.recover(found.map((kv) => ({ key: fromUtf8(kv.key), value: fromUtf8(kv.value), revision: kv.modRevision })));
    world.trace.note(machine.name, `has lost ${lost} writes`);
    if (found.length > 0) {
      const { missing, stale } = await records.verify();
      if (missing + stale > 0) throw new Violation('durability', `the index lacks ${missing} entries, and has ${stale} stale ones`);
    }
    await checkIndexes([machine]);
    return { process, client, kv, records, jobs: kv.queue('jobs', text) };
  }

  /** Most activities sync the store, which would hide that another does not, so each opening runs only a few. */
  #work({ process, client, kv, records, jobs }: Application, isAlwaysDurable: boolean): void {
    const { random, time } = this.#world;
    const writes = this.#writes;
    const repeat = (everyMs: number, step: () => Promise<unknown>): void =>
      this.#world.spawn(async () => {
        while (process.running !== undefined) {
          await process.options.env.timers.sleep(2 * everyMs * random.float());
          await step().catch((error: unknown) => {
            // Any call can fail on a full or failing disk.
            if (!(error instanceof CodedError)) throw error as Error;
          });
        }
      });
    const sent: string[] = [];
    const promisingDurability = async (call: () => Promise<unknown>): Promise<void> => {
      const [revision, ids] = [writes.revisionAt(), [...sent]];
      await call();
      writes.promise(revision);
      for (const id of ids) this.#durableJobs.add(id);
    };
    const writeMs = pick(random, [60, 400, 400]);
    for (const writer of range(3))
      repeat(writeMs, async () => {
        const key = KEYS[writer + 3 * random.below(KEYS.length / 3)] as string;
        const value = `${hex(random.bytes(pick(random, VALUE_BYTES) / 2))} ${++this.#count}`;
        writes.begin(RECORDS + key, value);
        const revision = await records.set(key, value);
        writes.acknowledge({ key: RECORDS + key, value, revision }, time.monotonicMs());
        if (isAlwaysDurable) writes.promise(revision);
      });
    const activities = [
      () => repeat(500, () => promisingDurability(() => kv.sync())),
      () => repeat(1000, () => promisingDurability(() => kv.saveSnapshot('/snapshot.db'))),
      () => repeat(500, () => client.compact(writes.revisionAt(), { physical: random.chance(0.5) })),
      () => repeat(200, async () => sent.push(await jobs.send('', { id: `job-${++this.#count}` }))),
      () =>
        repeat(300, async () => {
          await using lock = await kv.lock(`lock-${++this.#count}`, { ttl: '2s' });
          this.#fence = Math.max(this.#fence, lock.fence);
        }),
      () => {
        const run = (_value: string, job: Job): void => {
          this.#jobsRun.add(job.id);
          this.#fence = Math.max(this.#fence, job.fence);
        };
        jobs.work(run, { concurrency: 4, ttl: '2s', attempts: OPENINGS + 1 }).ended.catch(() => {});
        repeat(300, () => jobs.send(''));
      },
    ];
    const share = pick(random, [0, 0.3]);
    for (const start of activities) if (random.chance(share)) start();
  }

  /** Returns the revision up to which the backup can be restored. */
  async #backupRevision(): Promise<number> {
    const timelines = await listTimelines(new Archive(this.#target.client(new EventGate()), { keys: undefined }));
    if (timelines.length > 1) throw new Violation('backup', `one store wrote ${timelines.length} timelines`);
    return timelines[0]?.head?.revision ?? 0;
  }

  /** Checks the store, as `distrokv server` opens it. */
  async finish(config: ServerConfig): Promise<void> {
    const [world, machine] = [this.#world, this.#machine];
    machine.disk.heal();
    const { jobs, kv } = await this.#open(config);
    jobs.work((_value, { id }) => void this.#jobsRun.add(id), { concurrency: 8, attempts: OPENINGS + 1 });
    const isEmpty = async (): Promise<boolean> => Object.values(await jobs.counts()).every((count) => !count);
    await world.until(60_000, isEmpty, 'the queue was not worked off');
    await kv.close();
    for (const id of this.#durableJobs)
      if (!this.#jobsRun.has(id)) throw new Violation('durability', `job ${id} was synced, but never ran`);
    if (machine.backup === undefined) return;
    const { revision, keys } = await stateOf(world, machine);
    await world.until(BACKUP_RECOVERY_MS, async () => (await this.#backupRevision()) >= revision, 'the backup did not catch up');
    const restored = await restoredState(world, { place: this.#target.client(new EventGate()), keys: undefined }, { revision });
    if (restored instanceof ServerError) throw new Violation('backup', `the final state cannot be restored: ${restored.message}`);
    if (restored.keys !== keys) throw new Violation('backup', `the restored keys differ from those at revision ${revision}`);
  }
}
