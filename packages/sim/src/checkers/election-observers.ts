// Checks the Observe streams of elections. An observer must receive the leaders' values in order and exactly once, and
// may skip only values that were compacted. At the end of the run, an open stream must have delivered the last leader's
// value.
import { mvccpb } from '@distrokv/proto';
import type { ObserveRecord } from '../api/api-history.ts';
import { canonicalJson, textOf } from '../api/calls.ts';
import { Violation } from '../violation.ts';

export interface StoreHistory {
  readonly events: ReadonlyMap<number, readonly mvccpb.Event[]>;
  /** The store's final revision. */
  readonly revision: number;
  /** Every revision at which the history was compacted. */
  readonly compactions: ReadonlySet<number>;
}

/** The leader's key from `revision` onward. `kv` is undefined while there is no leader. */
interface LeaderState {
  readonly revision: number;
  readonly kv: mvccpb.KeyValue | undefined;
}

/**
 * Throws a Violation for an incorrect stream. `isHealed` returns whether a machine is serving at the end of the run.
 */
export function checkObservers(observers: readonly ObserveRecord[], history: StoreHistory, isHealed: (machine: number) => boolean): void {
  const statesByName = new Map([...new Set(observers.map(({ name }) => name))].map((name) => [name, leaderStatesOf(`${name}/`, history)]));
  const lastCompaction = Math.max(0, ...history.compactions);
  for (const observer of observers) {
    const states = statesByName.get(observer.name) ?? [];
    const fail = (detail: string): never => {
      throw new Violation('line', `${observer.client} observing ${observer.name} on n${observer.machine + 1}: ${detail}`);
    };
    // The index in `states` of the previous response.
    let last: number | undefined;
    for (const { kv, header } of observer.responses) {
      if (!kv) return fail('received a response without a leader');
      const description = `${textOf(kv.key)} at revision ${kv.modRevision}`;
      const at = states.findIndex((each, i) => i > (last ?? -1) && each.kv && canonicalJson(each.kv) === canonicalJson(kv));
      if (at < 0)
        fail(
          `received ${description}, ${last === undefined ? 'which was never the leader' : 'which does not follow the previous response'}`,
        );
      const revision = header?.revision ?? 0;
      const from = (states[at] as LeaderState).revision;
      if (revision < from || revision >= (states[at + 1]?.revision ?? Infinity))
        fail(`received ${description} with header revision ${revision}, outside the period that began at revision ${from}`);
      const missed = last === undefined ? undefined : states.slice(last + 1, at).find((each) => each.kv !== undefined);
      if (missed && missed.revision >= lastCompaction)
        fail(`missed ${textOf(missed.kv?.key ?? new Uint8Array(0))} at revision ${missed.revision} before ${description}`);
      last = at;
    }
    if (observer.isClosed || !isHealed(observer.machine)) continue;
    const lastLeader = states.findLastIndex(({ kv }) => kv !== undefined);
    // A leader that has resigned can be found only in the history.
    const isInHistory = (states[lastLeader]?.revision ?? 0) >= lastCompaction;
    // The last leader is due if it still leads, or if the observer had already received a response and can follow the history.
    if (lastLeader > (last ?? -1) && ((last !== undefined && isInHistory) || lastLeader === states.length - 1))
      fail(`never received the last leader, from revision ${states[lastLeader]?.revision}`);
  }
}

/**
 * Returns one state for each change of leader, each new value from the leader, and each time that the election becomes
 * empty.
 */
function leaderStatesOf(prefix: string, { events, revision: last }: StoreHistory): LeaderState[] {
  const candidates = new Map<string, mvccpb.KeyValue>();
  const states: LeaderState[] = [];
  for (let revision = 1; revision <= last; revision++) {
    for (const { type, kv } of events.get(revision) ?? []) {
      const key = kv ? textOf(kv.key) : '';
      if (!kv || !key.startsWith(prefix)) continue;
      if (type === mvccpb.EventType.DELETE) candidates.delete(key);
      else candidates.set(key, kv);
    }
    const [first] = [...candidates.values()].sort((a, b) => a.createRevision - b.createRevision);
    if (first?.modRevision !== states.at(-1)?.kv?.modRevision || first?.createRevision !== states.at(-1)?.kv?.createRevision)
      states.push({ revision, kv: first });
  }
  return states;
}
