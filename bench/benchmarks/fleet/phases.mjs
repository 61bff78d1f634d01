// The phases of the `fleet` benchmark, of which go-client/fleet/main.go knows those with a job of their own.
import { serversOf } from '../../lib/comparison.mjs';
import { medianOf } from '../../lib/statistics.mjs';

/** What happens in each phase, in the order of a round. Except in `capacity`, requests arrive at a fixed rate. */
export const DESCRIPTIONS = {
  capacity: 'A burst of 500 callers at full speed',
  steady: 'The first 10 s after the burst',
  'first-minute': 'The rest of the first minute',
  settled: 'Settled: all background work has ended',
  cold: 'With nothing in the page cache',
  compact: 'The history is compacted',
  stream: 'A client lists all pods three times, as a stream',
  relist: 'A client lists all pods three times, in pages',
  snapshot: 'A client saves an etcd snapshot',
  'slow-follower': "A follower's syncs take 200 ms longer",
  'slow-leader': "The leader's syncs take 200 ms longer",
  'restart-leader': 'The leader is stopped and started',
  'kill-leader': 'The leader crashes',
  'kill-all': 'All members crash and start again',
};

/** These tell something only about a large store. */
export const LARGE_STORE_PHASES = ['first-minute', 'settled', 'cold'];

/** The phases in which a member is half alive. They follow the others. */
export const GRAY_PHASES = {
  'hung-follower': "A follower's disk hangs",
  'hung-leader': "The leader's disk hangs",
  'cut-follower': 'A follower is cut off from the other members',
  'cut-leader': 'The leader is cut off from the other members',
  'starved-follower': 'A follower gets 5% of a CPU',
  'starved-leader': 'The leader gets 5% of a CPU',
};

/** Returns the median share of requests that failed or took over 250 ms, for each server. */
export const affectedPercent = (rounds) =>
  serversOf(rounds).map((server) => medianOf(rounds, (round) => (100 * round[server].affected) / round[server].requests));

/** Whether a phase has rounds, and they compare the two servers. */
export const hasBothServers = (rounds) => rounds?.[0].distrokv !== undefined && rounds[0].etcd !== undefined;
