// The phases of the `fleet` benchmark, which go-client/fleet/main.go knows by the same names.

/** Maps each phase, in the order of a round, to the lines of its label in the chart. */
export const PHASES = {
  capacity: undefined,
  steady: ['Steady', 'load'],
  compact: ['History', 'compaction'],
  stream: ['Streamed', 'lists'],
  relist: ['Paginated', 'lists'],
  snapshot: ['Saving a', 'snapshot'],
  'slow-follower': ['Slow disk:', 'follower'],
  'slow-leader': ['Slow disk:', 'leader'],
  'restart-leader': ['Leader', 'restarts'],
  'kill-leader': ['Leader', 'crashes'],
};

/** A phase records its slowest request in each time slot of this length. */
export const SLOT_MS = 250;

/** Whether a phase has rounds, and they compare the two servers. */
export const hasBothServers = (rounds) => rounds?.[0].distrokv !== undefined && rounds[0].etcd !== undefined;
