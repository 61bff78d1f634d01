// Tests the revision order checker and the register checker on small constructed histories.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { History, type HistoryEntry } from '../history.ts';
import type { Operation } from '../workload/operations.ts';
import { KvModel } from './kv-model.ts';
import { checkRegisters } from './registers.ts';
import { checkRevisionOrder } from './revision-order.ts';

const put = (key: string, value: string): Operation => ({
  kind: 'step',
  step: { kind: 'put', key, value, wantsPrevious: false },
  serializable: false,
});
const get = (key: string): Operation => ({ kind: 'step', step: { kind: 'range', key, end: undefined, limit: 0 }, serializable: false });

const clear = (key: string, end?: string): Operation => ({
  kind: 'step',
  step: { kind: 'delete', key, end, wantsPrevious: false },
  serializable: false,
});

/** A correct sequential store, backed by the model, that keeps the state of every revision. */
class Store {
  readonly history: History = new History();
  readonly model: KvModel = new KvModel();
  readonly #states: Map<number, ReturnType<KvModel['keys']>> = new Map([[1, []]]);
  #now = 0;

  begin(operation: Operation): HistoryEntry {
    return this.history.begin(0, operation, this.#now++);
  }

  perform(operation: Operation, outcome: 'answered' | 'unknown' = 'answered', entry: HistoryEntry = this.begin(operation)): HistoryEntry {
    const result = this.model.apply(operation);
    this.#states.set(this.model.revision, this.model.keys());
    this.history.end(entry, outcome === 'answered' ? { kind: 'answered', answer: result } : { kind: 'unknown', why: 'lost' }, this.#now++);
    return entry;
  }

  check(lastRevision: number = this.model.revision): Promise<number> {
    return checkRevisionOrder(this.history.operations, lastRevision, (revision) => Promise.resolve(this.#states.get(revision) ?? []));
  }
}

describe('revision order checker', () => {
  test('accepts a valid history in which only some indeterminate operations took effect', async () => {
    const store = new Store();
    store.perform(put('r0', 'a'));
    store.perform(put('r0', 'b'), 'unknown');
    store.perform(get('r0'));
    const lost = store.history.begin(1, put('r0', 'never'), 0);
    store.history.end(lost, { kind: 'unknown', why: 'lost' }, 1);
    assert.equal(await store.check(), 2);
  });

  test('matches each unacknowledged revision to a distinct indeterminate operation', async () => {
    const [one, both] = [clear('r0'), clear('r0', 'r2')];
    const store = new Store();
    store.perform(put('r0', 'a'));
    const wide = store.begin(both);
    store.perform(one, 'unknown'); // `both` would have had the same effect.
    store.perform(put('r0', 'b'));
    store.perform(put('r1', 'b'));
    store.perform(both, 'unknown', wide);
    assert.equal(await store.check(), 3);
    store.history.operations.splice(store.history.operations.indexOf(wide), 1);
    await assert.rejects(store.check(), /no operation explains revision 6/);
  });

  test('never matches an indeterminate operation to two revisions, or to one that preceded its start', async () => {
    const twice = new Store();
    twice.perform(put('r0', 'a'));
    twice.perform(clear('r0'), 'unknown');
    twice.perform(put('r0', 'b'));
    const again = twice.perform(clear('r0'), 'unknown');
    twice.history.operations.splice(twice.history.operations.indexOf(again), 1);
    await assert.rejects(twice.check(), /no operation explains revision 5; every candidate is already matched or started too late: /);
    const late = new Store();
    late.perform(put('r0', 'a'));
    const early = late.perform(clear('r0'), 'unknown');
    late.history.operations.splice(late.history.operations.indexOf(early), 1);
    late.perform(put('r0', 'b'));
    late.history.end(late.begin(clear('r0')), { kind: 'unknown', why: 'lost' }, 100);
    await assert.rejects(late.check(), /no operation explains revision 3; every candidate is already matched or started too late: /);
  });

  test('detects a lost acknowledged write', async () => {
    const store = new Store();
    store.perform(put('r0', 'a'));
    store.perform(put('r0', 'b'));
    await assert.rejects(store.check(2), /durability: revision 3 was acknowledged, but the final revision is 2/);
  });

  test('detects a change that no client requested', async () => {
    const store = new Store();
    store.perform(put('r0', 'a'));
    const twice = store.perform(put('r0', 'a'));
    store.history.operations.splice(store.history.operations.indexOf(twice), 1);
    await assert.rejects(store.check(), /no operation explains revision 3/);
  });

  test('detects a failed operation that took effect', async () => {
    const store = new Store();
    const failed = store.perform(put('r0', 'a'));
    failed.outcome = { kind: 'refused', why: 'no leader' };
    await assert.rejects(store.check(), /no operation explains revision 2/);
  });

  test('detects a stale read', async () => {
    const store = new Store();
    const read = store.perform(get('r0'));
    store.perform(put('r0', 'a'));
    // Give the same result to a read that starts after the write.
    const late = store.history.begin(1, get('r0'), 10);
    store.history.end(late, read.outcome as NonNullable<typeof read.outcome>, 11);
    await assert.rejects(store.check(), /stale: get r0 took effect at revision 1/);
  });

  test('detects an incorrect result', async () => {
    const store = new Store();
    store.perform(put('r0', 'a'));
    const read = store.perform(get('r0'));
    read.outcome = {
      kind: 'answered',
      answer: { revision: 2, succeeded: true, steps: [{ kind: 'range', keys: [], count: 0, more: false }] },
    };
    await assert.rejects(store.check(), /get r0 returned rev 2, not found, expected rev 2, r0 = a \(written at rev 2\)/);
  });
});

describe('register checker', () => {
  test('detects a read of a value that was overwritten before the read started', () => {
    const store = new Store();
    store.perform(put('r0', 'a'));
    const early = store.perform(get('r0'));
    store.perform(put('r0', 'b'));
    assert.equal(checkRegisters(store.history.operations).keys, 1);
    const late = store.history.begin(1, get('r0'), 10);
    store.history.end(late, early.outcome as NonNullable<typeof early.outcome>, 11);
    assert.throws(() => checkRegisters(store.history.operations), /history of r0 is not linearizable/);
  });
});
