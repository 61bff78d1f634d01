// The thresholds scenario. It runs the typed API over HTTP/2 with the sizes and times of ../thresholds.ts.
//
// A cluster forms, and applications write in bursts. One follower then misses a bulk load, and returns over a thin link
// while the load goes on, so that it is still far behind when it has installed a snapshot. A majority stays healthy
// throughout. So no call may fail, writes keep their order, no lease or lock is lost, and no member exits.
import { fromUtf8, utf8 } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { type Store, storeOn } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick, range } from '../random-choice.ts';
import { type Thresholds, describeThresholds, drawThresholds, http2Of } from '../thresholds.ts';
import { Violation } from '../violation.ts';
import { Balancer } from '../workload/balancer.ts';
import { BurstWriter, randomText } from '../workload/burst-writer.ts';
import { LeaseHolder } from '../workload/lease-holder.ts';
import { Witness } from '../workload/witness.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import { MEMBERS_FILE, fileOf, useMembersFile } from '../world/members-file.ts';
import type { World } from '../world/world.ts';

const MEMBERS = 3;
const WITNESS_INTERVAL_MS = 500;
const MIN_STREAM_BYTES_PER_MS = 1000;
const FAST_BYTES_PER_SECOND = 100_000_000;
/** More than the default window of a stream, and than a batch of the log. */
const BURST_BYTES = 400_000;
/** The bulk loads during the outage and after it. Together they exceed the size from which a response is streamed. */
const [MISSED_BYTES, BACKLOG_BYTES] = [600_000, 1_200_000];
const MIN_BULK_VALUE_BYTES = 12_000;
/** The leader keeps its log for a minute after it has sent a snapshot, and no follower needs another until then. */
const CHECKPOINT_MS = 61_000;
/** Long enough for everything that the scenario writes to cross the thinnest link. */
const PATIENCE_MS = 240_000;

export async function thresholdsScenario(world: World, seed: number): Promise<void> {
  const { random } = world;
  const drawn = drawThresholds(seed);
  world.trace.note('check', describeThresholds(drawn));
  addMachines(world, drawn);
  for (const machine of world.machines) machine.start();
  await untilVoters(world);
  world.yields.start();
  let hasCaughtUp = false;
  using balancer = new Balancer(world, world.machines);
  const witness = new Witness(world, 'r/witness/');
  const witnessed = witness.run(balancer, WITNESS_INTERVAL_MS, () => hasCaughtUp);

  const leader = await untilLeader(world);
  const lagging = pick(
    random,
    world.machines.filter((machine) => machine !== leader),
  );
  const filler = randomText(random, drawn.valueBytes);
  const [near, far] = [connect(world, leader), connect(world, lagging)];
  const writers = [new BurstWriter(world, near, 'near', filler), new BurstWriter(world, far, 'far', filler)];
  const burst = (): Promise<unknown> => Promise.all(writers.map((writer) => writer.burst(BURST_BYTES)));
  const bulk = new BulkLoad(world, near, drawn.valueBytes);
  using holder = new LeaseHolder(world, lagging, drawn);
  for (const writer of writers) await writer.watch();
  await burst();

  const lock = await far.lock('lock', { ttl: `${drawn.leaseTtlSeconds}s` });
  world.trace.note(lagging.name, `its outage begins: ${drawn.outage}`);
  const endOutage = OUTAGES[drawn.outage](world, lagging);
  await world.sleep(drawn.outageMs);
  await bulk.write(MISSED_BYTES);
  // The next write closes a full segment, and a flush then truncates the log as far as `keptEntries` allows.
  await near.set('loaded', '');
  await leader.process?.running?.storage.engine.flush();
  shapeLinksTo(world, lagging, drawn.catchUpBytesPerSecond);
  world.trace.note(lagging.name, 'its outage ends');
  endOutage();

  // By then, the leader has usually taken its snapshot, and what follows is the backlog.
  await world.sleep(1000 + 1500 * random.float());
  const catchUp = async (): Promise<void> => {
    await Promise.all([bulk.write(BACKLOG_BYTES), burst()]);
    await untilApplied(world, lagging);
    hasCaughtUp = true;
  };
  await Promise.all([catchUp(), holder.hold(() => hasCaughtUp), witnessed]);
  witness.check();
  if (lock.signal.aborted) throw new Violation('held', `a lock was lost: ${String(lock.signal.reason)}`);

  shapeLinksTo(world, lagging, FAST_BYTES_PER_SECOND);
  await untilHealthy(world);
  // Forced yields can make a watcher that is behind read one revision at a time, which no deadline allows for.
  world.yields.stop();
  for (const writer of writers) await writer.finish();
  world.yields.start();
  await bulk.readAndDelete(far, lagging);
  await Promise.all([near.close(), far.close()]);
}

function addMachines(world: World, drawn: Thresholds): void {
  const { segmentBytes, recentBytes, memtableBytes, keptEntries, syncMs, membersFileReadMs } = drawn;
  const { maxConcurrentStreams, memoryLimitBytes, watchQueueBytes } = drawn;
  // A window that is small for its round trip would only make the run long.
  const clientDelayMs = Math.min(drawn.clientDelayMs, (drawn.streamWindowBytes ?? Infinity) / MIN_STREAM_BYTES_PER_MS / 2);
  const settings = {
    ...(memoryLimitBytes && { memoryLimitBytes }),
    ...(maxConcurrentStreams && { maxConcurrentStreams }),
    ...(watchQueueBytes && { watchQueueBytes }),
  };
  const sizes = { segmentBytes, recentBytes, memtableBytes, keptEntries };
  const members = range(MEMBERS).map(() => world.addMachine(MEMBERS, sizes, settings, { syncMs: [syncMs / 4, syncMs] }));
  for (const machine of members) {
    machine.http2 = http2Of(drawn);
    if (clientDelayMs > 0) {
      const shape = { delayMs: clientDelayMs, jitterMs: 0, bytesPerSecond: FAST_BYTES_PER_SECOND, loss: 0 };
      world.network.sockets.shape('client', machine.name, shape);
      world.network.sockets.shape(machine.name, 'client', shape);
    }
    if (membersFileReadMs === undefined) continue;
    useMembersFile(machine, 0);
    machine.files.set(MEMBERS_FILE, fileOf({ members, bootstrap: true, restore: false }));
    machine.fileReadMs = membersFileReadMs;
  }
}

/** With a members file, the members join one by one, each through a snapshot. */
async function untilVoters(world: World): Promise<void> {
  const isVoter = ({ process }: Machine): boolean => process?.running?.member.raft.configuration.voters.length === MEMBERS;
  await world.until(PATIENCE_MS, () => world.machines.every(isVoter), 'the cluster did not form');
  await world.sleep(2000); // The followers learn each other's feature level.
  if (world.machines.some(({ config }) => config.autoMembership)) await world.suspend(CHECKPOINT_MS);
  await untilHealthy(world);
}

/** The application lists all members, and prefers `first`. */
function connect({ machines, random, time }: World, first: Machine): Store {
  const env = createMemoryEnv({ seed: random.uint32(), time });
  const client = createClient({
    endpoints: machines.map((_, i) => String((first.index + i) % machines.length)),
    channelTo: (index) => (machines[Number(index)] as Machine).connect(),
    requestTimeoutMs: PATIENCE_MS,
    waitsOutOutages: true,
    env,
  });
  return storeOn(client, { env, close: () => client.close() });
}

/**
 * Each begins an outage of a follower, and returns the function that ends it. The leader queues its appends while the
 * connection lives, so only a follower that has lost the connection needs a snapshot.
 */
const OUTAGES: Readonly<Record<Thresholds['outage'], (world: World, machine: Machine) => () => void>> = {
  firewall({ machines }, { name }) {
    const refuse = (hosts: string[]): void => machines.forEach(({ process }) => process?.options.net.refuse(hosts));
    refuse([name]);
    return () => refuse([]);
  },
  crash(_, machine) {
    machine.crash('lost');
    return () => machine.start();
  },
  partition(world, machine) {
    world.partition([machine]);
    return () => world.heal();
  },
  pause(_, { process }) {
    process?.gate.pause();
    return () => process?.gate.resume();
  },
};

function shapeLinksTo(world: World, to: Machine, bytesPerSecond: number): void {
  for (const from of world.machines)
    if (from !== to) world.network.sockets.shape(from.name, to.name, { delayMs: 1, jitterMs: 0, bytesPerSecond, loss: 0 });
}

async function untilApplied(world: World, machine: Machine): Promise<void> {
  const revision = world.latestRevision;
  const hasApplied = (): boolean => (machine.process?.running?.storage.store.state.revision ?? 0) >= revision;
  await world.until(PATIENCE_MS, hasApplied, `${machine.name} did not catch up`);
}

/** Writes distinct keys concurrently, which makes large batches in the log, and later large responses. */
class BulkLoad {
  readonly #world: World;
  readonly #store: Store;
  readonly #valueBytes: number;
  readonly #values: string[] = [];

  constructor(world: World, store: Store, valueBytes: number) {
    this.#world = world;
    this.#store = store;
    this.#valueBytes = Math.max(valueBytes, MIN_BULK_VALUE_BYTES);
  }

  async write(bytes: number): Promise<void> {
    const writes = range(Math.ceil(bytes / this.#valueBytes)).map(() => {
      const value = randomText(this.#world.random, this.#valueBytes);
      return this.#store.set(`bulk/${1000 + this.#values.push(value)}`, value);
    });
    await Promise.all(writes);
  }

  /** Reads the values in pages, in one response, and as the response of their delete. */
  async readAndDelete(store: Store, { channel }: Machine): Promise<void> {
    const keys = { key: utf8('bulk/'), rangeEnd: utf8('bulk0') };
    const textsOf = (kvs: readonly { readonly value: Uint8Array }[]): string[] => kvs.map(({ value }) => fromUtf8(value));
    const listed = await store.list({ prefix: 'bulk/' }).toArray();
    this.#expect(
      'a list',
      listed.map(([, value]) => value),
    );
    this.#expect('a range', textsOf((await channel.unary(pb.KV.methods.range, pb.RangeRequest.create(keys))).kvs));
    this.#expect('a delete', textsOf((await channel.unary(pb.KV.methods.deleteRange, { ...keys, prevKv: true })).prevKvs));
  }

  #expect(what: string, values: readonly string[]): void {
    if (values.length !== this.#values.length || values.some((value, i) => value !== this.#values[i]))
      throw new Violation('history', `${what} returned ${values.length} values that are not the ${this.#values.length} of the bulk load`);
  }
}
