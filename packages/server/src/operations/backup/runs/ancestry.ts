// Passes a store's `Ancestry` on from one timeline to the next, also to another target. `check-directory.ts` judges by it.
//
// The ancestry tells a store that restores itself which data directories are outdated copies of it. `seeds` names the directories
// from elsewhere on which it has begun, and `sources` holds the revision at which it left each earlier backup target. A target is
// identified by its "series", the part of the run ID that all of its runs share.
import type { Store } from '@distrokv/mvcc';
import { type Ancestry, timelineOf } from '../../../data-dir/timeline-record.ts';
import { seriesOf } from './run-claims.ts';
import type { Timeline } from '../target/timelines.ts';

/** Returns the ancestry of a store that continues these timelines, and `others`. */
export function ancestryOf(timelines: readonly Timeline[], ...others: readonly Ancestry[]): Ancestry {
  const all = [...timelines.flatMap(({ head }) => head ?? []), ...others];
  const seeds = [...new Set(all.flatMap((each) => each.seeds ?? []))];
  // The highest revision of each series comes last, and so prevails.
  const sources = all.flatMap((each) => Object.entries(each.sources ?? {})).sort(([, a], [, b]) => a - b);
  return { ...(seeds.length > 0 && { seeds }), ...(sources.length > 0 && { sources: Object.fromEntries(sources) }) };
}

/** Returns the ancestry with which this state leaves the target of its last run. */
export function ancestryOnLeaving(store: Store): Ancestry {
  const record = timelineOf(store);
  return ancestryOf([], record, record.run === undefined ? {} : { sources: { [seriesOf(record.run)]: store.state.revision } });
}
