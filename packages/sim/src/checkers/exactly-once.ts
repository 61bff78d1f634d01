// Checks that the typed API applies each write exactly once. Every call increments a key of its own, so the history shows
// how often it was applied: once if it succeeded, at most once if its error allows that, and otherwise never.
import { mvccpb } from '@distrokv/proto';
import { textOf } from '../api/calls.ts';
import type { CoordinationLog } from '../api/coordination-log.ts';
import { Violation } from '../violation.ts';

export function checkExactlyOnce({ increments }: CoordinationLog, events: Iterable<readonly mvccpb.Event[]>): void {
  const puts = new Map<string, number>();
  for (const revision of events)
    for (const { type, kv } of revision)
      if (type === mvccpb.EventType.PUT && kv) puts.set(textOf(kv.key), (puts.get(textOf(kv.key)) ?? 0) + 1);
  for (const [key, result] of increments) {
    const times = puts.get(key) ?? 0;
    const isRight = result === 'unknown' ? times <= 1 : result === 'rejected' ? times === 0 : times === 1 && result === 1;
    if (!isRight) throw new Violation('exactly-once', `the increment of ${key} was applied ${times} times, and its result was ${result}`);
  }
}
