// A careless and a quiet tenant, and users that come and go, during the faults. The API checkers verify the tenants'
// calls like any others. scenarios/tenants.ts has the heavier load and the bound on latency.
import { checkNotRefused, checkRevoked } from '../checkers/tenants.ts';
import { pick, shuffled } from '../random-choice.ts';
import { CarelessTenant, HABITS } from '../workload/careless-tenant.ts';
import { Guests } from '../workload/guests.ts';
import { QuietTenant } from '../workload/quiet-tenant.ts';
import type { Send } from '../workload/tenant.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { Feature } from './feature.ts';

const TIMEOUT_MS = 3000;
/** Users take space that the final check does not get back. */
const MAX_GUESTS = 8;

export const tenants: Feature = ({ world, plan, random, operator }) => {
  // Shrinking may have removed it.
  if (!plan.features.includes('auth')) return {};
  const send: Send = async (call, machine, session) =>
    (await operator.send(call, machine, TIMEOUT_MS, session)).outcome ?? { kind: 'unknown', why: 'no outcome' };
  const careless = new CarelessTenant({ world, random, send, burst: pick(random, [4, 12]), expiringKeys: 3, largeValueBytes: 1500 });
  const habits = shuffled(random, HABITS).slice(0, random.between(2, HABITS.length));
  const quiet = new QuietTenant(world, send);
  const guests = new Guests(world, random, quiet);
  const repeat = async (pauseMs: number, work: () => Promise<void>, times = Infinity): Promise<void> => {
    for (let i = 0; i < times && !world.isHealing; i++) {
      await work();
      await world.sleep(random.below(pauseMs));
    }
  };
  let running: Promise<unknown> | undefined;
  return {
    async setUp() {
      for (const tenant of [careless, quiet]) await tenant.add(world, await untilLeader(world));
      await untilHealthy(world);
    },
    async run() {
      await (running = Promise.all([
        repeat(2000, () => careless.indulge(pick(random, habits), pick(random, world.machines))),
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
      guests.close();
    },
  };
};
