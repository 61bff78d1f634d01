// Ages the history of a store in memory by the time that its clock skips. A member measures that age on its monotonic clock, which
// must not skip, or every lease would end.
import type { Client } from '@distrokv/client';
import { toMs } from '@distrokv/kv';
import { DEFAULT_HISTORY } from '../embedded/member-config.ts';
import type { VirtualClock } from './test-clock.ts';

/**
 * Each skip records the revision and the time at which the skip began, and then compacts to the latest such revision that is older
 * than the default retention.
 */
export function ageHistoryBySkips(time: VirtualClock, client: Client): void {
  const retentionMs = toMs(DEFAULT_HISTORY, 'history');
  let samples: { readonly atMs: number; readonly revision: number }[] = [];
  const age = async (skippedMs: number): Promise<void> => {
    const nowMs = time.wallMs();
    const { header } = await client.get('\0', { countOnly: true });
    samples.push({ atMs: nowMs - skippedMs, revision: header?.revision ?? 0 });
    const expired = samples.findLast(({ atMs }) => atMs <= nowMs - retentionMs);
    if (expired === undefined) return;
    samples = samples.slice(samples.indexOf(expired) + 1);
    await client.compact(expired.revision);
  };
  // It fails if that revision is compacted already, or if the store is closing.
  time.onSkip = (skippedMs) => void age(skippedMs).catch(() => undefined);
}
