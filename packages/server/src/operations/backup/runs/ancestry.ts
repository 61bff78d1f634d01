// Carries the record of where a store's data has come from, its "ancestry", from one backup timeline to the next.
//
// A store that restores itself from its backup target may find an old data directory when it starts, such as one inside a container image.
// Going on from an outdated directory would undo later writes, so `check-directory.ts` uses the ancestry to recognize one.
//
// Each start of such a store is a "run", and writes a timeline of its own. A run ID consists of a rising number, a "series" and a random
// part. The first run in a target draws the series, and all later runs there keep it, so the series identifies the target.
//
// An ancestry has two parts:
// - `seeds` names the "seeds": data directories that were made elsewhere, for example from a snapshot, and on which a run has begun. Any
//   other copy of such a directory is outdated from then on.
// - `sources` holds, for the series of each target that the store has moved away from, the revision that the store had when it left.
import type { Store } from '@distrokv/mvcc';
import { type Ancestry, timelineOf } from '../../../data-dir/timeline-record.ts';
import { seriesOf } from './run-claims.ts';
import type { Timeline } from '../target/timelines.ts';

/**
 * Merges the ancestries of these timelines, each stored in its head object, and `others`: all seeds, and the highest revision of each
 * series.
 */
export function ancestryOf(timelines: readonly Timeline[], ...others: readonly Ancestry[]): Ancestry {
  const all = [...timelines.flatMap(({ head }) => head ?? []), ...others];
  const seeds = [...new Set(all.flatMap((each) => each.seeds ?? []))];
  // The highest revision of each series comes last, and so prevails.
  const sources = all.flatMap((each) => Object.entries(each.sources ?? {})).sort(([, a], [, b]) => a - b);
  return { ...(seeds.length > 0 && { seeds }), ...(sources.length > 0 && { sources: Object.fromEntries(sources) }) };
}

/** Returns the ancestry of a store that moves to another target: its own, plus its current revision under the series of its last run. */
export function ancestryOnLeaving(store: Store): Ancestry {
  const record = timelineOf(store);
  return ancestryOf([], record, record.run === undefined ? {} : { sources: { [seriesOf(record.run)]: store.state.revision } });
}
