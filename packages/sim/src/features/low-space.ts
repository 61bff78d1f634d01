// A storage quota that the workload's history outgrows. An operator responds to the NOSPACE alarm by compacting, and
// the liveness phase requires that the alarm then clears.
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick } from '../random-choice.ts';
import { MAX_LARGE_VALUE_BYTES } from '../workload/large-values.ts';
import { USER } from './auth.ts';
import type { Feature } from './feature.ts';

const TIMEOUT_MS = 2000;

export const lowSpace: Feature = ({ world, plan: { features }, random, operator }) => {
  // The live keys must fit.
  const quotaBytes = pick(random, [48_000, 96_000]) + (features.includes('large-values') ? 7 * MAX_LARGE_VALUE_BYTES : 0);
  for (const machine of world.machines) machine.config = { ...machine.config, quotaBytes };
  const reactionMs = pick(random, [500, 4000]);
  let isFinished = false;
  /** Compacts the whole history if `isNeeded` says so. Its argument is whether the store is full or nearly so. */
  const compactIf = async (isNeeded: (isFull: boolean) => boolean): Promise<void> => {
    const { leader } = world;
    const store = leader?.process?.running?.storage.store;
    if (!leader || !store) return;
    // A user with a rate limit may write only while its history is smaller than the free space, so it is refused before it can
    // raise the alarm. The operator therefore also compacts when that history exceeds half of the free space.
    const isShareLow = store.historyUsage.bytesOf(USER) > Math.max(0, quotaBytes - store.sizeBytes) / 2;
    if (!isNeeded(isShareLow || store.alarms.has(pb.AlarmType.NOSPACE))) return;
    const { revision, compactRevision } = store.state;
    if (revision > compactRevision)
      await operator.send({ kind: 'compact', request: { revision, physical: random.chance(0.5) } }, leader, TIMEOUT_MS);
  };
  return {
    async run() {
      for (; !isFinished; await world.sleep(world.isHealing ? 500 : reactionMs)) await compactIf((isFull) => isFull);
    },
    // The liveness probes must not be the writes that fill the store.
    recover: () => compactIf(() => true),
    check: () => void (isFinished = true),
  };
};
