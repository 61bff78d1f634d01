// What a failed job records of the value that its handler threw.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { describeError } from './queue-records.ts';

const refused = (): AggregateError => new AggregateError([new Error('refused ::1'), new Error('refused 127.0.0.1')]);
const BOTH = 'refused ::1; refused 127.0.0.1';

test('a failure names the errors inside the one that was thrown', () => {
  const [error, suppressed] = refused().errors as Error[];
  const cases: [thrown: unknown, message: string][] = [
    [refused(), BOTH],
    [new AggregateError([refused()]), BOTH],
    [new Error('', { cause: refused() }), BOTH],
    [new TypeError('fetch failed', { cause: refused() }), 'fetch failed'],
    [Object.assign(new Error('disposal failed'), { error, suppressed }), 'disposal failed'],
    // Under Jest, Node's errors come from another realm.
    [runInNewContext(`(${String(refused)})()`), BOTH],
  ];
  for (const [thrown, message] of cases) {
    assert.equal(describeError(thrown).message, message);
    assert.match(describeError(thrown).stack, /Caused by: Error: refused ::1[^]*Caused by: Error: refused 127/);
  }
});

test('the description of cyclic or countless errors is bounded', () => {
  const cyclic = refused();
  cyclic.errors.push(cyclic);
  assert.equal(describeError(cyclic).message, BOTH);
  assert.match(describeError(new AggregateError(Array.from({ length: 200_000 }, (_, i) => i))).message, /^0; 1; .*; 15$/);
});

test('a failure has a reason without a message, without a stack, and despite a getter that throws', () => {
  assert.equal(describeError(new RangeError()).message, 'RangeError');
  assert.match(describeError(new Error('a', { cause: Object.assign(new Error('b'), { stack: undefined }) })).stack, /Caused by: b$/);
  assert.equal(describeError(Object.defineProperty(new Error('a'), 'errors', { get: () => assert.fail() })).message, 'a');
  const cause = Object.defineProperty(new Error('b'), 'stack', { get: () => assert.fail() });
  assert.equal(describeError(new Error('a', { cause })).message, 'a');
  assert.equal(describeError(new AggregateError([{ field: 'name' }, { message: {} }, null])).message, 'AggregateError');
});
