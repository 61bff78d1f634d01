// Continuous backup to a target that fails independently of the cluster. Afterward, the backup must catch up, and a
// cluster that is restored from it must have the same state and consistent indexes.
import { Archive, ServerError, listTimelines } from '@distrokv/server';
import { canonicalJson } from '../api/calls.ts';
import { restore } from '../checkers/restore.ts';
import { checkIndexes } from '../checkers/settled.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { stateOf } from '../workload/backup-writer.ts';
import { EventGate } from '../world/event-gate.ts';
import { untilHealthy } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import { BACKUP_RECOVERY_MS, ObjectStore, STORE_FAULTS } from '../world/object-store.ts';
import type { World } from '../world/world.ts';
import type { Feature } from './feature.ts';

const HOUR_MS = 3_600_000;
const POLL_MS = 2000;

export const backups: Feature = ({ world, random }) => {
  const store = new ObjectStore(world.time.timers, random);
  const keys = random.chance(0.5) ? [random.bytes(32)] : undefined;
  const settings = { store, keys, everyMs: pick(random, [15_000, HOUR_MS]), keepMs: pick(random, [30_000, HOUR_MS]) };
  for (const machine of world.machines) machine.backup = settings;
  // The checker's own client of the target. Its gate belongs to no process, so it is never paused or killed.
  const place = store.client(new EventGate());
  let firstClockMs: number | undefined;
  /** Returns whether the backup has caught up with the log entry `index`. If not, it first waits for `POLL_MS`. */
  const hasEntry = async (index: number): Promise<boolean> => {
    const timelines = await listTimelines(new Archive(place, { keys }));
    if (timelines.length > 1) throw new Violation('backup', `a single cluster wrote ${timelines.length} timelines`);
    const head = timelines[0]?.head;
    firstClockMs ??= head?.clockMs;
    // The timeline's head records the log index up to which the backup can be restored. An idle leader does not ship the ticks of
    // its clocks, and only renews the head. A head that was renewed during this wait therefore counts as caught up too.
    const isRenewed = head?.idleMs !== undefined && head.clockMs > (firstClockMs ?? 0) + POLL_MS;
    return (head?.index ?? 0) >= index || isRenewed || (await world.sleep(POLL_MS).then(() => false));
  };
  return {
    async run() {
      // A cluster is not created while its target cannot be read, so the faults begin only after the first upload.
      while (!world.isHealing && (await place.list('')).length === 0) await world.sleep(200);
      for (; !world.isHealing; await world.sleep(8000 * random.float())) {
        store.fault = random.chance(0.3) ? pick(random, STORE_FAULTS) : undefined;
        world.trace.note('fault', `backup target: ${store.fault ?? 'healthy'}`);
      }
      store.fault = undefined;
    },

    async check(core) {
      const source = core[0] as Machine;
      const { revision, appliedIndex } = source.store.state;
      const expected = await contentsOf(world, source, revision);
      await world.until(BACKUP_RECOVERY_MS, () => hasEntry(appliedIndex), `the backup did not reach entry ${appliedIndex}`);
      const restored = await restore(world, { place, keys }, {});
      if (restored instanceof ServerError) throw new Violation('backup', `the latest state cannot be restored: ${restored.message}`);
      const copy = restored.machines[0] as Machine;
      copy.start();
      await untilHealthy(restored);
      const actual = await contentsOf(restored, copy, revision);
      if (actual !== expected) throw new Violation('backup', `the restored cluster has ${actual}, expected ${expected}`);
      await checkIndexes([copy]);
      restored.close();
    },
  };
};

/** Leases and the usage of quotas are left out, because they change as time passes. */
async function contentsOf(world: World, machine: Machine, revision: number): Promise<string> {
  const { auth, quotas, rateLimits } = machine.store;
  const limits = quotas.list().map(({ prefix, maxBytes, maxKeys }) => ({ prefix, maxBytes, maxKeys }));
  return canonicalJson({ hasAuth: auth.isOn, limits, rateLimits: rateLimits.list(), state: await stateOf(world, machine, revision) });
}
