// The timeouts of work that waits for round trips between members.
//
// The election timeout is the operator's statement of how far apart the members are, so these grow in proportion to it.
// A shorter one does not shrink them, because they also cover disks and scheduling.
import { serverDefaults } from './config.ts';

/** The values at the default election timeout. */
const TIMEOUTS_MS = {
  /** Opening a connection, including TLS. */
  connect: 5000,
  /** A request that the leader must commit or confirm. */
  forward: 5000,
  /** A new member's request for its identity, which may change the membership. */
  join: 10_000,
  /** A question on a new connection, which the peer answers from memory. */
  query: 2000,
  /** The same on an established connection. */
  observe: 1000,
  ping: 5000,
  /** The silence after which an incoming connection is pinged. It is longer than the sender's own keepalive interval. */
  keepalive: 15_000,
  /** The arrival of the messages in flight on a connection that was replaced. */
  drain: 5000,
  /** How long the successor of that connection waits for them, to keep messages in order. */
  switchover: 500,
  /** A read index request, after which it is repeated. As in etcd. */
  readIndex: 500,
} as const;

export function peerTimeoutMs(work: keyof typeof TIMEOUTS_MS, electionMs: number = serverDefaults.electionMs): number {
  return Math.ceil(TIMEOUTS_MS[work] * Math.max(1, electionMs / serverDefaults.electionMs));
}
