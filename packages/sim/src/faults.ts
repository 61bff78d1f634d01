// The faults that the nemesis can inject. Faults are plain data, so that a schedule can be printed, replayed and
// shrunk.
//
// The `kind` and `what` tags and the field names are stored in recordings and in playground links. Do not rename them.
import type { CrashMode, FsErrorCode, FsOperationKind } from '@distrokv/env';
import { unreachable } from '@distrokv/base';
import type { Message } from '@distrokv/raft';

/** A machine index that resolves to the current leader when the fault is injected. */
export const LEADER = -1;
/** The duration (about eleven days) of a fault that lasts until another fault ends it. */
export const ENDLESS_MS = 1e9;

export type Fault = { readonly atMs: number } & (
  | { readonly kind: 'crash'; readonly machine: number; readonly mode: CrashMode; readonly downMs: number }
  /**
   * The process dies but the machine stays up. Unsynced writes remain in the page cache, where a later power failure
   * can still lose them.
   */
  | { readonly kind: 'kill'; readonly machine: number; readonly downMs: number }
  /** The machine loses power during the `changes`-th mutating disk operation after the fault is injected. */
  | {
      readonly kind: 'crash-at-change';
      readonly machine: number;
      readonly changes: number;
      readonly mode: CrashMode;
      readonly downMs: number;
    }
  /**
   * The machine loses power as it sends its next Raft message of this kind. `leaves` sets whether that message is still
   * transmitted.
   */
  | {
      readonly kind: 'crash-at-message';
      readonly machine: number;
      readonly message: Message['kind'];
      readonly leaves: boolean;
      readonly mode: CrashMode;
      readonly downMs: number;
    }
  | { readonly kind: 'power-cut'; readonly mode: CrashMode; readonly downMs: number }
  | { readonly kind: 'restart'; readonly machine: number; readonly downMs: number }
  | { readonly kind: 'pause'; readonly machine: number; readonly forMs: number }
  /**
   * Drops messages from the machines in `from` to those in `to` and, if `both` is set, in the opposite direction too.
   */
  | {
      readonly kind: 'partition';
      readonly from: readonly number[];
      readonly to: readonly number[];
      readonly both: boolean;
      readonly forMs: number;
    }
  /** The process runs for 10 ms between stops of `stopMs`. */
  | { readonly kind: 'starve'; readonly machine: number; readonly stopMs: number; readonly forMs: number }
  | { readonly kind: 'hang-disk'; readonly machine: number; readonly forMs: number }
  | { readonly kind: 'clog'; readonly from: number; readonly to: number; readonly forMs: number }
  | { readonly kind: 'slow-disk'; readonly machine: number; readonly callMs: number; readonly forMs: number }
  | {
      readonly kind: 'disk-trouble';
      readonly machine: number;
      readonly code: FsErrorCode;
      readonly calls: readonly FsOperationKind[];
      readonly chance: number;
      readonly forMs: number;
    }
  | { readonly kind: 'rot'; readonly machine: number; readonly what: 'flip' | 'misdirect'; readonly seed: number }
  | { readonly kind: 'lose-disk'; readonly machine: number }
  | { readonly kind: 'clock-jump'; readonly machine: number; readonly byMs: number }
  | { readonly kind: 'move-leader'; readonly to: number }
  /** A fault scenario: a sequence of coordinated faults aimed at the leader. See world/fault-scenarios.ts. */
  | { readonly kind: 'duel'; readonly how: 'cut' | 'pause' | 'lose' | 'split' | 'stale' | 'lease'; readonly seed: number }
  /** An operator adds a spare machine to the cluster and starts it. */
  | { readonly kind: 'add-member'; readonly machine: number; readonly asLearner: boolean }
  | { readonly kind: 'promote-member'; readonly machine: number }
  | { readonly kind: 'remove-member'; readonly machine: number }
  /** A machine loses its disk and rejoins with an empty one, replacing the member that it was. */
  | { readonly kind: 'rejoin'; readonly machine: number; readonly downMs: number }
  | ({ readonly kind: 'accident' } & OperatorError)
  /**
   * Used in interactive simulations. `help` resumes or restarts a machine and heals its disk; `mend` heals the links
   * between two machines.
   */
  | { readonly kind: 'help'; readonly machine: number }
  | { readonly kind: 'mend'; readonly from: number; readonly to: number }
  /** Adds latency to every message between two machines, in both directions. */
  | { readonly kind: 'slow-link'; readonly from: number; readonly to: number; readonly byMs: number }
  /** An operator compacts the history up to the current revision. */
  | { readonly kind: 'compact' }
  /** Drops the network delivery that has this sequence number. */
  | { readonly kind: 'lose-message'; readonly number: number }
);

/**
 * An operator error or infrastructure incident. The nemesis injects one only in states in which the cluster is
 * guaranteed to survive it (see world/operator-errors.ts).
 */
export type OperatorError =
  /** The disk is replaced with an empty one, and the member is restarted with its usual flags. */
  | { readonly what: 'wiped-disk'; readonly machine: number; readonly downMs: number }
  /**
   * The data directory is copied while the member is down. `ageMs` after the restart, it is replaced with that stale
   * copy.
   */
  | { readonly what: 'old-copy'; readonly machine: number; readonly ageMs: number; readonly downMs: number }
  /** Other applications fill the disk for `forMs`, leaving `leftBytes` free. */
  | { readonly what: 'full-disk'; readonly machine: number; readonly leftBytes: number; readonly forMs: number }
  /**
   * A second server is started in the data directory of a running one. If both run, messages from the machines in
   * `friends` go to the second.
   */
  | { readonly what: 'second-server'; readonly machine: number; readonly friends: readonly number[] }
  /**
   * The data directory is on a shared volume. Its server pauses or loses access to the volume, and another machine
   * takes the directory over after 10 s. The original server resumes `forMs` later, and still receives the messages of
   * the machines in `friends`.
   */
  | {
      readonly what: 'takeover';
      readonly machine: number;
      readonly isPaused: boolean;
      readonly forMs: number;
      readonly friends: readonly number[];
    }
  /** The member's peer URL is changed with `member update`, and the member is restarted at the new address. */
  | { readonly what: 'new-address'; readonly machine: number; readonly downMs: number };

export type OperatorErrorKind = OperatorError['what'];

export type FaultKind = Fault['kind'];

export function describeFault(fault: Fault): string {
  const name = (machine: number): string => (machine === LEADER ? 'the leader' : `n${machine + 1}`);
  const seconds = (ms: number): string => (ms >= ENDLESS_MS ? 'the rest of the run' : `${(ms / 1000).toFixed(1)} s`);
  switch (fault.kind) {
    case 'crash':
      return `crash ${name(fault.machine)} (unsynced: ${fault.mode}) for ${seconds(fault.downMs)}`;
    case 'kill':
      return `kill ${name(fault.machine)} for ${seconds(fault.downMs)}`;
    case 'crash-at-change':
      return `crash ${name(fault.machine)} during disk mutation ${fault.changes} (unsynced: ${fault.mode}) for ${seconds(fault.downMs)}`;
    case 'crash-at-message':
      return `crash ${name(fault.machine)} at its next ${fault.message}, which ${fault.leaves ? 'is sent' : 'is lost'} (unsynced: ${fault.mode}) for ${seconds(fault.downMs)}`;
    case 'power-cut':
      return `cut power to all machines (unsynced: ${fault.mode}) for ${seconds(fault.downMs)}`;
    case 'restart':
      return `stop ${name(fault.machine)} gracefully for ${seconds(fault.downMs)}`;
    case 'pause':
      return `pause ${name(fault.machine)} for ${seconds(fault.forMs)}`;
    case 'partition':
      return `partition ${fault.from.map(name).join()} ${fault.both ? '⇹' : '⇸'} ${fault.to.map(name).join()} for ${seconds(fault.forMs)}`;
    case 'clog':
      return `hold back messages from ${name(fault.from)} to ${name(fault.to)} for ${seconds(fault.forMs)}`;
    case 'starve':
      return `starve ${name(fault.machine)} of CPU for ${seconds(fault.forMs)}`;
    case 'hang-disk':
      return `hang the disk of ${name(fault.machine)} for ${seconds(fault.forMs)}`;
    case 'slow-disk':
      return `add ${fault.callMs} ms of disk latency on ${name(fault.machine)} for ${seconds(fault.forMs)}`;
    case 'disk-trouble':
      return `fail ${fault.calls.join('/')} on ${name(fault.machine)} with ${fault.code} (probability ${fault.chance.toFixed(2)}) for ${seconds(fault.forMs)}`;
    case 'rot':
      return `${fault.what === 'flip' ? 'flip a bit' : 'misdirect a sector'} on the disk of ${name(fault.machine)}`;
    case 'lose-disk':
      return `destroy ${name(fault.machine)} and its disk`;
    case 'clock-jump':
      return `shift the wall clock of ${name(fault.machine)} by ${seconds(fault.byMs)}`;
    case 'move-leader':
      return `transfer leadership to ${name(fault.to)}`;
    case 'duel':
      return `fault scenario: ${fault.how}`;
    case 'add-member':
      return `add ${name(fault.machine)} as a ${fault.asLearner ? 'learner' : 'voter'}`;
    case 'promote-member':
      return `promote ${name(fault.machine)}`;
    case 'remove-member':
      return `remove ${name(fault.machine)}`;
    case 'rejoin':
      return `wipe the disk of ${name(fault.machine)} and rejoin after ${seconds(fault.downMs)}`;
    case 'accident':
      return describeOperatorError(fault, name(fault.machine), seconds);
    case 'help':
      return `recover ${name(fault.machine)}`;
    case 'mend':
      return `heal the link between ${name(fault.from)} and ${name(fault.to)}`;
    case 'slow-link':
      return `add ${fault.byMs} ms of latency between ${name(fault.from)} and ${name(fault.to)}`;
    case 'compact':
      return 'compact the history';
    case 'lose-message':
      return `drop message ${fault.number}`;
    default:
      return unreachable(fault, 'fault');
  }
}

function describeOperatorError(operatorError: OperatorError, name: string, seconds: (ms: number) => string): string {
  switch (operatorError.what) {
    case 'wiped-disk':
      return `wipe the disk of ${name} and restart it with its usual flags after ${seconds(operatorError.downMs)}`;
    case 'old-copy':
      return `copy the data directory of ${name} and restore the stale copy after ${seconds(operatorError.ageMs)}`;
    case 'full-disk':
      return `fill the disk of ${name}, leaving ${operatorError.leftBytes} bytes free, for ${seconds(operatorError.forMs)}`;
    case 'second-server':
      return `start a second server in the data directory of ${name}`;
    case 'takeover':
      return `${operatorError.isPaused ? 'pause' : 'hang the disk of'} ${name} until ${seconds(operatorError.forMs)} after another machine takes over`;
    case 'new-address':
      return `move ${name} to a new address, with ${seconds(operatorError.downMs)} of downtime`;
    default:
      return unreachable(operatorError, 'accident');
  }
}
