// The application's side of a simulated connection, shared by its channels and streams.
import type { ApiHistory } from '../api/api-history.ts';
import type { Call } from '../api/calls.ts';
import type { EventGate } from '../world/event-gate.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

export interface Caller {
  readonly name: string;
  readonly world: World;
  /** Receives every call, for the API checkers. */
  readonly history: ApiHistory;
  /** Every response reaches the calling process through this gate, which queues it during a pause and drops it after a kill. */
  readonly gate: EventGate;
  /** Draws a delay for the request, in addition to the usual network latency. */
  readonly extraDelayMs: (call: Call) => number;
  /** Returns an ID for a LeaseGrant request that leaves the choice to the server. */
  readonly newLease: () => bigint;
  /** Returns whether the caller can connect to the machine. */
  readonly canReach: (machine: Machine) => boolean;
}
