// Tests the API order checker on small constructed histories: a valid one passes, and each kind of anomaly is detected.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ApiHistory } from '../api/api-history.ts';
import { type Call, type Reply, bytesOf } from '../api/calls.ts';
import type { CommittedCommand } from '../api/committed-log.ts';
import { ApiModel } from '../api/model.ts';
import { Replay } from '../api/replay.ts';
import { History } from '../history.ts';
import { ApiOrderChecker } from './api-order.ts';
import { fromApiHistory } from './api-operation.ts';

const put = (value: string): Call => ({ kind: 'put', request: pb.PutRequest.create({ key: bytesOf('k'), value: bytesOf(value) }) });
const get = (revision = 0): Call => ({ kind: 'range', request: pb.RangeRequest.create({ key: bytesOf('k'), revision }) });
const all = pb.RangeRequest.create({ key: bytesOf('k'), rangeEnd: bytesOf('l') });
const compact = (revision: number): Call => ({ kind: 'compact', request: { revision, physical: false } });
const renew: Call = { kind: 'lease-keep-alive', request: { id: 1n } };

/** A sequential store that records its committed log and its clients' history. */
class Fixture {
  readonly history: ApiHistory;
  readonly #order: History = new History();
  readonly committed: CommittedCommand[] = [];
  readonly model: ApiModel = new ApiModel();

  constructor() {
    this.history = new ApiHistory(this.#order);
  }

  /** Executes a call and records the given outcome. Passing a `Reply` substitutes it for the model's reply. */
  invoke(call: Call, outcome: 'answered' | 'unknown' | 'refused' | Reply = 'answered', commits = call.kind !== 'range'): void {
    const entry = this.history.begin(call, 0);
    const reply = this.model.apply(call);
    if (commits) this.committed.push({ command: call, seenOrder: this.#order.next(), seenMs: 0 });
    if (outcome === 'answered') this.history.end(entry, { kind: 'answered', reply }, 0);
    else if (typeof outcome === 'string') this.history.end(entry, { kind: outcome, why: 'lost' }, 0);
    else this.history.end(entry, { kind: 'answered', reply: outcome }, 0);
  }

  check(): number {
    const checker = new ApiOrderChecker(this.history.calls.map(fromApiHistory));
    const replay = new Replay(checker.checkExpiry.bind(checker));
    checker.checkStep(replay, undefined);
    for (const command of this.committed) checker.checkStep(replay, replay.step(command));
    return checker.finish(replay);
  }

  get last(): Reply {
    const outcome = this.history.calls.at(-1)?.outcome;
    assert.ok(outcome?.kind === 'answered');
    return outcome.reply;
  }
}

describe('API order checker', () => {
  test('accepts a valid history that includes errors and indeterminate outcomes', () => {
    const fixture = new Fixture();
    fixture.invoke(get());
    fixture.invoke(put('a'));
    fixture.invoke(put('b'), 'unknown');
    fixture.invoke(renew);
    fixture.invoke(renew);
    fixture.invoke(get(2));
    fixture.invoke(compact(3));
    fixture.invoke(get(2));
    fixture.invoke(get(9));
    fixture.invoke(compact(3));
    assert.equal(fixture.check(), 9);
  });

  const readsBetweenExpiries: Call[] = [
    { kind: 'txn', request: pb.TxnRequest.create({ success: [{ request: { case: 'requestRange', value: all } }] }) },
    { kind: 'lease-time-to-live', request: { id: 2n, keys: true } },
    { kind: 'lease-leases' },
  ];
  for (const read of readsBetweenExpiries)
    test(`checks a ${read.kind} between two leases that expire in one command`, () => {
      const check = (expiredFirst: bigint): number => {
        const fixture = new Fixture();
        for (const id of [1n, 2n]) {
          fixture.invoke({ kind: 'lease-grant', request: { id, ttl: 2 } });
          fixture.invoke({ kind: 'put', request: pb.PutRequest.create({ key: bytesOf(`k${id}`), lease: id }) });
        }
        for (const fromMs of [0, 1000, 2000])
          fixture.committed.push({ command: { kind: 'tick', fromMs, toMs: fromMs + 1000 }, seenOrder: Infinity, seenMs: 0 });
        fixture.model.expire(expiredFirst);
        fixture.invoke(read, 'answered', false);
        return fixture.check();
      };
      assert.equal(check(1n), 5);
      assert.throws(() => check(2n), /matches no position/);
    });

  test('accepts a transaction that bypassed the log, although an equal one was committed later', () => {
    const compare = pb.Compare.create({
      key: bytesOf('k'),
      target: pb.CompareTarget.CREATE,
      targetUnion: { case: 'createRevision', value: 0 },
    });
    const create = { request: { case: 'requestPut', value: pb.PutRequest.create({ key: bytesOf('k') }) } } as const;
    const txn: Call = { kind: 'txn', request: { compare: [compare], success: [create], failure: [] } };
    const fixture = new Fixture();
    fixture.invoke(put('a'));
    fixture.invoke(txn, 'answered', false);
    fixture.invoke(renew);
    fixture.invoke(txn, 'unknown');
    assert.equal(fixture.check(), 3);
  });

  const detects = (name: string, message: RegExp, arrange: (fixture: Fixture) => void): void => {
    test(name, () => {
      const fixture = new Fixture();
      arrange(fixture);
      assert.throws(() => fixture.check(), { message });
    });
  };

  detects('detects a lost write', /matches no position in the committed log/, (fixture) => {
    fixture.invoke(put('a'));
    fixture.committed.pop();
  });
  detects('detects a write that was applied twice', /committed call has no matching client request/, (fixture) => {
    fixture.invoke(put('a'));
    fixture.committed.push(...fixture.committed);
  });
  detects('detects a failed write that took effect', /committed call has no matching client request/, (fixture) =>
    fixture.invoke(put('a'), 'refused'),
  );
  detects('detects a stale read', /^order: stale: range/, (fixture) => {
    fixture.invoke(get());
    const old = fixture.last;
    fixture.invoke(put('a'));
    fixture.invoke(get(), old);
  });
  detects('detects an incorrect read response', /returned .*, expected /, (fixture) => {
    fixture.invoke(put('a'));
    fixture.invoke(get(), { kind: 'response', response: pb.RangeResponse.create({ header: pb.ResponseHeader.create({ revision: 2 }) }) });
  });
  detects('detects an incorrect write response', /returned .*, expected /, (fixture) =>
    fixture.invoke(put('a'), { kind: 'response', response: pb.PutResponse.create({ header: pb.ResponseHeader.create({ revision: 7 }) }) }),
  );
  detects('detects a "compacted" error when there was no compaction', /not valid at any log position/, (fixture) => {
    fixture.invoke(put('a'));
    fixture.invoke(get(2), { kind: 'error', why: 'etcdserver: mvcc: required revision has been compacted' });
  });
  detects('detects a "future revision" error for a revision that already exists', /^order: stale: range/, (fixture) => {
    fixture.invoke(put('a'));
    fixture.invoke(get(2), { kind: 'error', why: 'etcdserver: mvcc: required revision is a future revision' });
  });
  detects('detects an invalid request that succeeded', /key is not provided/, (fixture) => {
    const withoutKey: Call = { kind: 'range', request: pb.RangeRequest.create() };
    fixture.invoke(withoutKey, { kind: 'response', response: pb.RangeResponse.create() });
  });
});
