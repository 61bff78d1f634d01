// The history of etcd API calls: each call with its start, its end and its outcome. It shares an event counter with
// `History`, so events in the two histories are totally ordered.
import type { v3electionpb } from '@distrokv/proto';
import type { History } from '../history.ts';
import type { Call, Reply } from './calls.ts';

/**
 * Like `Outcome`. `answered` carries a reply, which may be an error from the store. `refused` means that the call
 * definitely had no effect. `unknown` is indeterminate: the call may have taken effect, or may still do so.
 */
export type CallOutcome =
  | { readonly kind: 'answered'; readonly reply: Reply }
  | { readonly kind: 'refused'; readonly why: string }
  | { readonly kind: 'unknown'; readonly why: string };

export interface ApiHistoryEntry {
  readonly call: Call;
  readonly startMs: number;
  readonly startOrder: number;
  endMs: number;
  endOrder: number;
  outcome: CallOutcome | undefined;
  /**
   * Set by a client that saw only part of the response. Returns whether the model's reply is consistent with that part.
   */
  matches?: (reply: Reply) => boolean;
}

/** Records that a client was notified that it holds a lock or has won an election. */
export interface OwnershipClaim {
  readonly client: string;
  /** The name of the lock or election. */
  readonly name: string;
  /** The client's key in the wait queue. */
  readonly key: string;
  /** The revision of the response. The key must have been first in the queue at this revision or a later one. */
  readonly revision: number;
  /** When the client received the response, in history order. */
  readonly endOrder: number;
}

/** The responses that an election observer received on one Observe stream. */
export interface ObserveRecord {
  readonly client: string;
  /** The index of the machine that serves the stream. */
  readonly machine: number;
  readonly name: string;
  readonly responses: v3electionpb.LeaderResponse[];
  isClosed: boolean;
}

export class ApiHistory {
  readonly calls: ApiHistoryEntry[] = [];
  readonly claims: OwnershipClaim[] = [];
  readonly observers: ObserveRecord[] = [];
  readonly #history: History;

  constructor(history: History) {
    this.#history = history;
  }

  begin(call: Call, nowMs: number): ApiHistoryEntry {
    const entry: ApiHistoryEntry = {
      call,
      startMs: nowMs,
      startOrder: this.#history.next(),
      endMs: Infinity,
      endOrder: Infinity,
      outcome: undefined,
    };
    this.calls.push(entry);
    return entry;
  }

  /** Records an attempt of `entry`'s call that may take effect, whatever becomes of the next attempt. */
  addUnknownAttempt({ call, startMs, startOrder }: ApiHistoryEntry, why: string, nowMs: number): void {
    this.calls.push({ call, startMs, startOrder, endMs: nowMs, endOrder: this.#history.next(), outcome: { kind: 'unknown', why } });
  }

  end(entry: ApiHistoryEntry, outcome: CallOutcome, nowMs: number): void {
    entry.outcome = outcome;
    entry.endMs = nowMs;
    entry.endOrder = this.#history.next();
  }
}
