// Gray failures: members that are half alive. The seed selects the failure and the members that have it, so that
// consecutive seeds enumerate every combination.
//
// While a minority has failed, a client that lists all members must hardly notice, its watch and its lease must go on,
// and the probes must single out the failed members. While a majority has failed, the probes must say whether the
// cluster can still commit, and no member may step aside for being as slow as the others. No client repeats a call. One
// with a single endpoint must not see a failure on a member that is merely slow, or in an outage that is shorter than its
// timeout, and must never lose a watch.
import { utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb, health } from '@distrokv/proto';
import type { StorageSizes } from '@distrokv/server';
import type { HistoryEntry } from '../history.ts';
import { pick, range, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { Balancer, RUST_CLIENT } from '../workload/balancer.ts';
import { Witness } from '../workload/witness.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import { httpStatus } from '../world/probes.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';

const SIZES: StorageSizes = { memtableBytes: 1 << 20, segmentBytes: 1 << 20, recentBytes: 1 << 20 };
const FAILURE_MS = 9000;
/** Time for a verdict and, if the leader was cut off, for an election with a split vote. */
const REACTION_MS = 4500;
const UNNOTICED_MS = 250;
/** No request may fail sooner, which is just below the request timeout. */
const PATIENCE_MS = 6900;
/** The hold of a stream without a deadline, which the other clients of its host share. */
const SHORTEST_HOLD_MS = 500;
const LEASE_TTL_SECONDS = 6;

interface Failure {
  /** Starts the failure, and returns the function that ends it. */
  readonly inject: (world: World, machine: Machine) => () => void;
  /** Whether a member with this failure still serves, however slowly. */
  readonly serves: boolean;
  /** Whether a member is unfit if it alone has this failure. */
  readonly isUnfit: boolean;
  /** The share of requests that may fail or be slow while a minority has it. The call at which a connection is drained stays. */
  readonly maxAffected: number;
}

const FAILURES = {
  'hung disk': { inject: (_, machine) => machine.disk.hangUntilHealed(), serves: false, isUnfit: true, maxAffected: 0.04 },
  'slow disk': { inject: slowDisk, serves: true, isUnfit: false, maxAffected: 0 },
  starvation: { inject: (_, machine) => machine.starve(10, 190), serves: true, isUnfit: true, maxAffected: 0.1 },
  partition: { inject: cutOff, serves: false, isUnfit: true, maxAffected: 0.04 },
} satisfies Record<string, Failure>;

const VICTIMS = ['a follower', 'the leader', 'two members', 'all members'] as const;

/** The number of combinations of a failure and its victims. */
const GRAY_CASES = Object.keys(FAILURES).length * VICTIMS.length;

export async function grayScenario(world: World, seed: number): Promise<void> {
  const [name, failure] = Object.entries<Failure>(FAILURES)[seed % 4] as [string, Failure];
  const which = VICTIMS[(seed % GRAY_CASES) >> 2] as (typeof VICTIMS)[number];
  await startCluster(world, 3, SIZES);
  await world.sleep(2000);
  const leader = await untilLeader(world);
  const follower = pick(
    world.random,
    world.machines.filter((machine) => machine !== leader),
  );
  const victims = { 'a follower': [follower], 'the leader': [leader], 'two members': shuffled(world.random, world.machines).slice(1) };
  const failed = which === 'all members' ? world.machines : victims[which];
  const isMinority = failed.length === 1;
  const when = `${name} on ${which}`;

  using balancer = new Balancer(world, world.machines);
  using single = new Balancer(world, failed.slice(0, 1));
  using unsteered = new Balancer(world, failed.slice(0, 1), RUST_CLIENT);
  const witnesses = ['all', 'one', 'unsteered'].map((client) => new Witness(world, `r/${client}/`));
  let isOver = false;
  const loads = Promise.all(
    [balancer, single, unsteered].map((client, i) => (witnesses[i] as Witness).run(client, i === 0 ? 20 : 250, () => isOver)),
  );
  const streams = await followWatchAndLease(world, balancer);
  let hasWatchEnded = false;
  const watch = (channel: Channel): Promise<unknown> => channel.stream(pb.Watch.methods.watch).responses[Symbol.asyncIterator]().next();
  for (const client of [single, unsteered])
    void client.call(Infinity, watch).then(
      () => (hasWatchEnded = true),
      () => (hasWatchEnded = true),
    );
  await world.sleep(1000);

  world.trace.note('fault', when);
  const [startMs, term, dials] = [world.time.monotonicMs(), termOf(leader), balancer.dialed.length];
  const heals = failed.map((machine) => failure.inject(world, machine));
  await world.sleep(FAILURE_MS - 1500);
  const isFit = (machine: Machine): boolean => (isMinority ? !(failure.isUnfit && failed.includes(machine)) : failure.serves);
  await Promise.all([...world.machines.map((machine) => expectProbes(world, machine, isFit(machine), when)), world.sleep(1500)]);
  if (isMinority) streams.expectProgress(when);
  expect(!isMinority || !failed.includes(world.leader as Machine) || !failure.isUnfit, `the failed member still leads with ${when}`);
  const isCommon = !isMinority && name !== 'partition';
  // One fast disk is enough to attract leadership.
  if (isCommon && (which === 'all members' || name !== 'slow disk')) expect(termOf(leader) === term, `there was an election with ${when}`);
  for (const machine of world.machines) {
    const count = balancer.dialed.slice(dials).filter((dialed) => dialed === machine).length;
    const mayStepAside = isMinority ? !isFit(machine) : !isCommon;
    expect(count <= (mayStepAside ? FAILURE_MS / SHORTEST_HOLD_MS : 0), `${machine.name} drained ${count} connections with ${when}`);
  }
  const endMs = world.time.monotonicMs();
  for (const heal of heals) heal();

  await untilHealthy(world);
  await world.sleep(5000);
  await Promise.all(world.machines.map((machine) => expectProbes(world, machine, true, `the end of ${when}`)));
  isOver = true;
  const [operations = [], ...others] = await loads;
  const singleOperations = others.flat();
  const during = operations.filter((entry) => entry.startMs >= startMs + REACTION_MS && entry.startMs < endMs);
  const affected = during.filter((entry) => hasFailed(entry) || entry.endMs - entry.startMs > UNNOTICED_MS).length;
  expect(!isMinority || affected <= failure.maxAffected * during.length, `${affected} of ${during.length} requests noticed ${when}`);
  expect(!failure.serves || ![...operations, ...singleOperations].some(hasFailed), `a request failed with ${when}`);
  const failedEarly = [...operations, ...singleOperations].find((entry) => hasFailed(entry) && entry.endMs - entry.startMs < PATIENCE_MS);
  expect(failedEarly === undefined, `a request failed before its timeout with ${when}`);
  expect(!hasWatchEnded, `a watch without hasleader ended with ${when}`);
  for (const witness of witnesses) witness.check();
  await streams.finish();
}

async function expectProbes(world: World, machine: Machine, isFit: boolean, when: string): Promise<void> {
  const channel = machine.connect();
  const answers = {
    '/readyz': httpStatus(world, machine, 'GET /readyz').then((status) => status === 200),
    '/health': httpStatus(world, machine, 'GET /health').then((status) => status === 200),
    'gRPC health': channel
      .unary(health.Health.methods.check, { service: '' })
      .then(({ status }) => status === health.ServingStatus.SERVING),
    Status: channel.unary(pb.Maintenance.methods.status, {}).then(({ errors }) => errors.length === 0),
  };
  for (const [probe, answer] of Object.entries(answers))
    if ((await answer) !== isFit)
      throw new Violation('readiness', `${probe} calls ${machine.name} ${isFit ? 'unfit' : 'fit'} with ${when}`);
  channel.close();
}

/** Keeps a watch on all keys and a lease's keep-alive open on every member in turn, and resumes each when it ends, as Kubernetes does. */
async function followWatchAndLease(
  world: World,
  balancer: Balancer,
): Promise<{ expectProgress(when: string): void; finish(): Promise<void> }> {
  const { time } = world;
  const ended = Promise.withResolvers<void>();
  const stop = new AbortController();
  const { signal } = stop;
  const forever = async (work: () => Promise<void>): Promise<void> => {
    for (; !signal.aborted; await world.sleep(100)) await work().catch(ignoreStatus);
  };
  const heardAtMs: number[] = [];
  const followers = range(2 * world.machines.length).map((i) => {
    let revision = 1;
    const watch: Parameters<Balancer['call']>[1] = async (channel, { failsIfRefused = false }) => {
      const stream = channel.stream(pb.Watch.methods.watch, { signal, failsIfRefused, metadata: { hasleader: 'true' } });
      const value = pb.WatchCreateRequest.create({ key: utf8('r'), rangeEnd: utf8('s'), startRevision: revision + 1 });
      stream.send({ requestUnion: { case: 'createRequest', value } });
      for await (const { events } of stream.responses)
        for (const { kv } of events) {
          if (kv?.modRevision !== ++revision) throw new Violation('watch', `revision ${kv?.modRevision} followed ${revision - 1}`);
          heardAtMs[i] = time.monotonicMs();
        }
    };
    const keepAlive: Parameters<Balancer['call']>[1] = async (channel, { failsIfRefused = false }) => {
      const stream = channel.stream(pb.Lease.methods.leaseKeepAlive, { signal, failsIfRefused, metadata: { hasleader: 'true' } });
      const timer = time.timers.every(500, () => stream.send({ id: 1n }));
      try {
        for await (const { ttl } of stream.responses) if (ttl > 0) heardAtMs[i] = time.monotonicMs();
      } finally {
        timer.cancel();
      }
    };
    return () => forever(async () => void (await balancer.call(Infinity, i < world.machines.length ? watch : keepAlive)));
  });
  await balancer.call(5000, (channel) => channel.unary(pb.Lease.methods.leaseGrant, { id: 1n, ttl: LEASE_TTL_SECONDS }));
  await world.sleep(100); // All members are connected by then, so that the streams spread over them.
  world.spawn(() => Promise.all(followers.map((follow) => follow())).then(() => ended.resolve()));
  return {
    expectProgress(when) {
      const stuck = followers.findIndex((_, i) => time.monotonicMs() - (heardAtMs[i] ?? 0) > 1500);
      expect(stuck < 0, `a ${stuck < world.machines.length ? 'watch' : 'keep-alive'} made no progress with ${when}`);
    },
    finish() {
      stop.abort();
      return ended.promise;
    },
  };
}

/**
 * The leader freezes while the followers forward more than its sockets hold, and dies just after it has been replaced.
 * The old connections then report the rest as unsent, when it has already been sent to the new leader.
 */
export async function frozenLeaderScenario(world: World): Promise<void> {
  const { random } = world;
  await startCluster(world, 3, SIZES);
  const leader = await untilLeader(world);
  const followers = world.machines.filter((machine) => machine !== leader);
  const applied = followers.map(({ store }) => store.state.appliedIndex);
  const heals = followers.map((machine) => slowDisk(world, machine, random.between(100, 300)));
  leader.process?.gate.pause();
  const value = new Uint8Array(random.between(200_000, 400_000));
  // Each connection has a window of its own for writes.
  const channels = range(24).map((i) => (followers[i % 2] as Machine).connect());
  const puts = channels.map((channel, i) =>
    channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(`k${i}`), value })).catch(ignoreStatus),
  );
  for (let ms = 0; ms < 10_000 && followers.some(({ store }, i) => store.state.appliedIndex === applied[i]); ms += 10)
    await world.sleep(10);
  leader.crash('killed');
  await Promise.all(puts);
  for (const channel of channels) channel.close();
  for (const heal of heals) heal();
  leader.start();
  await untilHealthy(world);
  const request = pb.RangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l'), keysOnly: true });
  const twice = (await leader.channel.unary(pb.KV.methods.range, request)).kvs.filter(({ version }) => version > 1);
  if (twice.length > 0) throw new Violation('exactly-once', `${twice.length} keys that were put once have a version above 1`);
}

function slowDisk(_: World, { disk }: Machine, ms = 700): () => void {
  const { syncMs } = disk;
  disk.syncMs = [ms, ms];
  return () => (disk.syncMs = syncMs);
}

function cutOff(world: World, machine: Machine): () => void {
  world.partition([machine]);
  return () => world.heal();
}

const termOf = ({ process }: Machine): number | undefined => process?.running?.member.raft.term;
const hasFailed = ({ outcome }: HistoryEntry): boolean => outcome?.kind !== 'answered';

function expect(holds: boolean, failure: string): void {
  if (!holds) throw new Violation('liveness', failure);
}
