// A careless tenant with limits, a quiet one, and users that come and go, during the faults. The API checkers verify the
// tenants' calls like any others. scenarios/tenants.ts has the heavier load and the bound on latency.
import { quotapb } from '@distrokv/proto';
import { checkNotRefused, checkRevoked, checkWithinLimit } from '../checkers/tenants.ts';
import { pick, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { CarelessTenant, HABITS, type Habit } from '../workload/careless-tenant.ts';
import { Guests } from '../workload/guests.ts';
import { QuietTenant } from '../workload/quiet-tenant.ts';
import type { Send } from '../workload/tenant.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { Feature } from './feature.ts';

const TIMEOUT_MS = 3000;
const SETUP_TIMEOUT_MS = 10_000;
/** Users take space that the final check does not get back. */
const MAX_GUESTS = 8;
const LARGE_VALUE_BYTES = 1500;
/** Even the smallest burst exceeds each of these. The API model enforces the one on leases. */
const LIMITS = quotapb.UserLimits.create({ maxLeases: 3, maxWatches: 3, maxWriteRate: 4000 });

export const tenants: Feature = ({ world, plan, random, operator }) => {
  // Tenants need authentication, which the shrinking of a failed plan may have removed.
  if (!plan.features.includes('auth')) return {};
  const send: Send = async (call, machine, session) =>
    (await operator.send(call, machine, TIMEOUT_MS, session)).outcome ?? { kind: 'unknown', why: 'no outcome' };
  const careless = new CarelessTenant({
    world,
    random,
    send,
    burst: pick(random, [4, 12]),
    expiringKeys: 3,
    largeValueBytes: LARGE_VALUE_BYTES,
  });
  const habits = shuffled(random, HABITS).slice(0, random.between(2, HABITS.length));
  const quiet = new QuietTenant(world, send);
  const guests = new Guests(world, random, quiet);
  // A cluster that holds its feature level refuses to set limits.
  const isLimited = !plan.features.includes('held-level');
  const setLimits = async (leader: Machine): Promise<void> => {
    const value = { user: careless.name, requestsPerSecond: 1000, burst: 1000, limits: LIMITS };
    const request = { change: { case: 'setRateLimit', value }, countKeys: 0 } as const;
    const { outcome } = await operator.send({ kind: 'quota', request }, leader, SETUP_TIMEOUT_MS);
    if (outcome?.kind !== 'answered') throw new Violation('fairness', `setting the limits of a tenant was ${outcome?.kind}`);
  };
  /** Runs one burst of a habit, which is one way to overuse a resource, and checks that the member has kept the tenant to its limit. */
  const runHabit = async (habit: Habit, machine: Machine): Promise<void> => {
    const member = machine.process?.running;
    const startMs = machine.clock.monotonicMs();
    const served = await careless.runHabit(habit, machine);
    if (!isLimited) return;
    if (habit === 'watches') checkWithinLimit(served, LIMITS.maxWatches, `watches on ${machine.name}`);
    // A member that restarts has a full token bucket again.
    if (habit !== 'large-key' || member === undefined || machine.process?.running !== member) return;
    const allowedBytes = LIMITS.maxWriteRate * (1 + (machine.clock.monotonicMs() - startMs) / 1000);
    checkWithinLimit(served * LARGE_VALUE_BYTES, allowedBytes, `bytes written through ${machine.name}`);
  };
  const repeat = async (pauseMs: number, work: () => Promise<void>, times = Infinity): Promise<void> => {
    for (let i = 0; i < times && !world.isHealing; i++) {
      await work();
      await world.sleep(random.below(pauseMs));
    }
  };
  let running: Promise<unknown> | undefined;
  return {
    async setUp() {
      const leader = await untilLeader(world);
      await careless.add(world, leader);
      if (isLimited) await setLimits(leader);
      await quiet.add(world, leader);
      await untilHealthy(world);
    },
    async run() {
      await (running = Promise.all([
        repeat(2000, () => runHabit(pick(random, habits), pick(random, world.machines))),
        repeat(200, () => quiet.round(pick(random, world.machines), random.below(1000))),
        repeat(plan.durationMs / 5, () => guests.next(world.machines), MAX_GUESTS),
      ]));
    },
    async finish() {
      await running;
    },
    check(core) {
      checkNotRefused(quiet.steps);
      checkRevoked(guests.revoked, ({ machine }) => core.includes(machine));
      world.addEvidence({ 'revoked watches': guests.revoked.length });
      guests.close();
    },
  };
};
