// The ways in which a call of the leak sweep ends.
import type { Machine } from '../world/machine.ts';
import type { Application } from './application.ts';

export interface Target {
  readonly application: Application;
  readonly machines: readonly Machine[];
  readonly cancellation: AbortController;
}

export interface Ending {
  /**
   * The process that makes the calls. The default is the resident one, which lives as long as the member. `resident on etcd` is
   * another such process, which finds only the etcd API. A visitor is started for these calls alone.
   */
  readonly process?: 'visitor' | 'resident on etcd';
  /** The signal that the calls get: one that outlives them, or their own. */
  readonly signal?: 'lasting' | 'own';
  /** Whether the chosen request and all later ones fail. */
  readonly refuses?: true;
  /** Runs before the calls. */
  readonly before?: (target: Target) => void;
  /** Runs while the chosen request is in flight. */
  readonly strike?: (target: Target) => unknown;
}

/** Longer than the timeout of a request. */
const STALL_MS = 6000;

/** The ending in which every call must succeed. It also finds out how many requests the calls make. */
export const SUCCESS: Ending = { signal: 'lasting' };

export const ENDINGS: Readonly<Record<string, Ending>> = {
  'success without a signal': {},
  'server with only the etcd API': { process: 'resident on etcd', signal: 'lasting' },
  error: { signal: 'lasting', refuses: true },
  'signal that has already aborted': { signal: 'own', before: ({ cancellation }) => cancellation.abort() },
  abort: { signal: 'own', strike: ({ cancellation }) => cancellation.abort() },
  timeout: { signal: 'lasting', strike: ({ machines }) => Promise.all(machines.map((machine) => machine.pause(STALL_MS))) },
  'lost connection': {
    signal: 'lasting',
    strike({ application: { net }, machines }) {
      // Refusing the members resets the connections to them. The second call allows new connections at once.
      net.refuse(machines.map(({ name }) => name));
      net.refuse([]);
    },
  },
  close: { process: 'visitor', signal: 'lasting', strike: ({ application }) => application.close() },
  // Killing the process's gate stops its timers and destroys its sockets, without any cleanup by the client library.
  'client that vanishes': { process: 'visitor', strike: ({ application }) => application.gate.kill() },
};
