// The interface between a transaction and the job queues. Besides reading and writing keys, a transaction's function can call
// `send`, `cancel` and `notify` on jobs. Each attempt delegates those calls to its *participant* (queue/transaction-jobs.ts),
// which adds conditions and operations to the commit. The transaction itself thus knows nothing about queues.
import type { etcdserverpb } from '@distrokv/proto';
import type { Guard } from '../api/call.ts';
import type { Session } from '../session/session.ts';
import type { Transaction } from '../api/space.ts';
import type { Condition, Put } from '../spaces/commit.ts';

/** The operations of a transaction attempt that its participant may use. */
export interface JoinedAttempt {
  readonly session: Session;
  readonly options: Guard;
  /** Reads at the revision of the attempt, which is undefined until its first read. */
  readonly read: <A extends { readonly revision: number }>(read: (at: number | undefined) => Promise<A>) => Promise<A>;
  /** Buffers a write, which the attempt's own reads then see. */
  readonly write: (put: Put) => void;
  /** The participant must call this before each of its calls takes effect. It throws if the transaction's function has ended. */
  readonly countCall: () => void;
}

/** An operation that the commit includes, and the conditions that it adds. */
export interface CommitPart {
  readonly conditions: readonly Condition[];
  readonly operation: etcdserverpb.RequestOp;
}

export interface Participant extends Pick<Transaction<unknown, unknown>, 'send' | 'cancel' | 'notify'> {
  /** Whether the attempt must commit even if it has buffered no write. The other members are used only then. */
  readonly isActive: boolean;
  /** The commit waits for this store's earlier writes to these keys, so that writes take effect in the order of their calls. */
  readonly keys: readonly Uint8Array[];
  /** Waits for the calls that the function has not awaited, and rejects if any call has. */
  finish(): Promise<void>;
  /**
   * Returns what the commit must include. `otherKeys` counts the keys and ranges that the rest of the transaction reads and
   * writes, and `isRetry` says whether the transaction has been retried.
   */
  plan(otherKeys: number, isRetry: boolean): Promise<CommitPart[]>;
}

/** Creates the participant of an attempt. */
export type Join = (attempt: JoinedAttempt) => Participant;
