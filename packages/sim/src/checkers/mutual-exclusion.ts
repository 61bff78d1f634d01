// Checks mutual exclusion for locks and elections.
//
// A client that was granted a lock or won an election must have been first in the wait queue at some revision. That
// revision is at least the one in the response, and was committed before the response arrived. Two keys cannot be first
// at the same revision, so this is the strongest exclusion that a store can provide. A holder can still learn late that
// its lease has expired; the create revision serves as a fencing token against what it does then.
import { mvccpb } from '@distrokv/proto';
import type { OwnershipClaim } from '../api/api-history.ts';
import { textOf } from '../api/calls.ts';
import { LOCK_NAMES } from '../api/lock-election-calls.ts';
import { Violation } from '../violation.ts';

/** The revisions during which a key was first in its wait queue, from `from` (inclusive) to `to` (exclusive). */
export interface Tenure {
  readonly key: string;
  readonly from: number;
  to: number;
}

/** Returns the successive owners of each lock or election, by name. */
export function tenuresByName(
  events: ReadonlyMap<number, readonly mvccpb.Event[]>,
  lastRevision: number,
): ReadonlyMap<string, readonly Tenure[]> {
  return new Map(LOCK_NAMES.map((name) => [name, tenuresOf(`${name}/`, events, lastRevision)]));
}

function tenuresOf(prefix: string, events: ReadonlyMap<number, readonly mvccpb.Event[]>, lastRevision: number): Tenure[] {
  // The create revision of each waiter's key. The waiter with the lowest one is the head of the queue.
  const waiters = new Map<string, number>();
  const tenures: Tenure[] = [];
  let first: string | undefined;
  for (let revision = 1; revision <= lastRevision; revision++) {
    for (const { type, kv } of events.get(revision) ?? []) {
      const key = kv ? textOf(kv.key) : '';
      if (!kv || !key.startsWith(prefix)) continue;
      // A key that is re-created, even within one revision, moves to the back of the queue.
      if (type === mvccpb.EventType.DELETE) waiters.delete(key);
      else if (waiters.get(key) !== kv.createRevision) {
        waiters.delete(key);
        waiters.set(key, kv.createRevision);
      }
    }
    const [head] = [...waiters].reduce<[string | undefined, number]>(
      (oldest, [key, at]) => (at < oldest[1] ? [key, at] : oldest),
      [undefined, Infinity],
    );
    if (head === first) continue;
    const last = tenures.at(-1);
    if (last && first !== undefined) last.to = revision;
    if (head !== undefined) tenures.push({ key: head, from: revision, to: Infinity });
    first = head;
  }
  return tenures;
}

/**
 * Throws a Violation for a claim that no tenure supports. `seenOrder` returns when a revision was first seen to be
 * committed, in history order.
 */
export function checkMutualExclusion(
  claims: readonly OwnershipClaim[],
  allTenures: ReadonlyMap<string, readonly Tenure[]>,
  seenOrder: (revision: number) => number,
): void {
  for (const { client, name, key, revision, endOrder } of claims) {
    const wasFirst = (allTenures.get(name) ?? []).some(
      (tenure) => tenure.key === key && tenure.to > revision && seenOrder(Math.max(tenure.from, revision)) <= endOrder,
    );
    if (!wasFirst)
      throw new Violation(
        'line',
        `${client} was granted ownership with key ${key}, which was not first in its wait queue between revision ${revision} and the response`,
      );
  }
}
