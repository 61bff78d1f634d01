// The scenario for isolation between tenants. On a healthy cluster, a careless tenant runs each of its habits, which are ways to
// overuse a shared resource, in turn and then all at once. A quiet tenant must see no failure, and little more latency than it
// has alone. Then root also adds and removes users. The quiet tenant must still see no failure, and a revoked watch must end at
// once.
//
// Computation takes no simulated time, so latency comes only from waiting in a queue, behind a barrier or for a disk.
import type { Channel } from '@distrokv/grpc';
import { invoke } from '../api/invoke.ts';
import { checkProgress, checkRevoked } from '../checkers/tenants.ts';
import { enableAuthentication } from '../features/auth.ts';
import { pick, shuffled } from '../random-choice.ts';
import { outcomeOf } from '../workload/api-client.ts';
import { callMember } from '../workload/call-member.ts';
import { CarelessTenant, HABITS, type Habit } from '../workload/careless-tenant.ts';
import { Guests } from '../workload/guests.ts';
import { type QuietStep, QuietTenant } from '../workload/quiet-tenant.ts';
import type { Send } from '../workload/tenant.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';

const TIMEOUT_MS = 10_000;
const THINK_MS = 100;
const ALONE_MS = 1000;
/** Holds all writes of a run. A simulated disk does one sync at a time, so a flush would delay everyone, even fairly. */
const MEMTABLE_BYTES = 16 << 20;
/** The bound on the quiet tenant's latency, as a multiple of its highest latency alone. A write may wait for a sync in progress. */
const SLOWDOWN = 4;
/** The bound while users change. It is higher, because each change makes the members propose the writes in flight again. */
const BOUND_BESIDE_CHANGES_MS = 1000;
const GUESTS = 4;
const REVOCATION_MS = 200;

export async function tenantsScenario(world: World): Promise<void> {
  const { random, machines } = world;
  const size = pick(random, [1, 3, 3]);
  while (machines.length < size) world.addMachine(size, { memtableBytes: MEMTABLE_BYTES }, {}, { syncMs: [15, 25] }).start();
  await untilHealthy(world);
  await enableAuthentication(world);
  // On a shared connection, the quiet tenant's responses would queue behind its neighbor's.
  const ownChannels = machines.map((machine) => machine.connect());
  const send: Send = async (call, machine, session) => {
    const channel = session === quiet.session ? machine.channel : (ownChannels[machine.index] as Channel);
    return outcomeOf(await callMember(session, machine, TIMEOUT_MS, (options) => invoke(channel, call, options)));
  };
  const careless = new CarelessTenant({
    world,
    random,
    send,
    burst: random.between(50, 70),
    expiringKeys: 100,
    largeValueBytes: 32 << 10,
  });
  const quiet: QuietTenant = new QuietTenant(world, send);
  const guests = new Guests(world, random, quiet);
  const leader = await untilLeader(world);
  for (const tenant of [careless, quiet]) await tenant.add(world, leader);
  await untilHealthy(world);

  /** Returns the steps that the quiet tenant takes on all members until `work` ends. */
  const beside = async (work: Promise<unknown>): Promise<QuietStep[]> => {
    let isDone = false;
    const rounds = machines.map(async (machine) => {
      do await quiet.round(machine, THINK_MS);
      while (!isDone);
    });
    await Promise.all([work.finally(() => (isDone = true)), ...rounds]);
    return quiet.steps.splice(0);
  };
  const alone = await beside(world.sleep(ALONE_MS));
  checkProgress(alone, Infinity, 'alone');
  const boundMs = Math.max(...alone.map(({ latencyMs }) => latencyMs)) * SLOWDOWN;
  const runHabits = (habits: readonly Habit[]): Promise<unknown> =>
    Promise.all(habits.map((habit) => careless.runHabit(habit, pick(random, [leader, ...machines]))));
  for (const habits of [...shuffled(random, HABITS).map((habit) => [habit]), HABITS])
    checkProgress(await beside(runHabits(habits)), boundMs, `beside a neighbor's ${habits.join(', ')}`);

  const changeUsers = async (): Promise<void> => {
    for (let i = 0; i < GUESTS; i++) await guests.next(machines);
  };
  checkProgress(await beside(Promise.all([runHabits(HABITS), changeUsers()])), BOUND_BESIDE_CHANGES_MS, 'while users change');
  await world.sleep(REVOCATION_MS);
  checkRevoked(guests.revoked, () => true);
  world.addEvidence({ 'revoked watches': guests.revoked.length });
  guests.close();
  for (const channel of ownChannels) channel.close();
}
