// The replica's limits on batching, backpressure and request timeouts.

/**
 * While a log write is in flight, the leader keeps batching commands up to this size, so that they share the next
 * write.
 */
export const MAX_BATCH_BYTES: number = 256 << 10;
/**
 * The limit on this member's proposals in flight while the disk is nearly full. Proposals that are in flight when it
 * fills up consume the log's reserve.
 */
export const LOW_DISK_WINDOW_BYTES: number = 1 << 20;
/** The default request timeout is this plus two election timeouts, as in etcd. */
export const REQUEST_TIMEOUT_MS = 5000;
/**
 * Requests that do not wait out outages fail with "no leader" after this many election timeouts without one. A connected
 * majority elects a leader within that time.
 */
export const LEADERLESS_ELECTIONS = 3;
/**
 * A member that has been isolated, or has lagged without applying anything, for this many election timeouts gives up on
 * the requests whose outcome it cannot learn, unless they wait out outages. A shorter interruption goes unnoticed.
 */
export const STRANDED_ELECTIONS = 1.5;
/** Commands are rejected while more than this many entries are committed but not applied, as in etcd. */
export const MAX_BACKLOG = 5000;
/**
 * The unacknowledged appends per follower. A follower with a slow disk acknowledges late, and can serve its clients only
 * while entries keep arriving.
 */
export const MAX_IN_FLIGHT = 1024;
