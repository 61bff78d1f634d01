// Cancel scopes share one listener on each parent, because Node searches a signal's listeners whenever one is added.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { createNodeEnv } from '@distrokv/env';
import { CancelScope } from './cancel-scope.ts';

const { timers } = createNodeEnv();

test('many scopes add one listener to a parent, also to one that is added later, and leave none', () => {
  const [first, later] = [new AbortController(), new AbortController()];
  const listeners = (): number[] => [first, later].map(({ signal }) => getEventListeners(signal, 'abort').length);
  const scopes = Array.from({ length: 100 }, () => new CancelScope(timers, first.signal));
  for (const scope of scopes) scope.addParent(later.signal);
  assert.deepEqual(listeners(), [1, 1]);
  scopes[0]?.[Symbol.dispose]();
  scopes[1]?.abortAfter(0, 'timeout');
  later.abort('later');
  assert.deepEqual(
    scopes.map(({ signal }): unknown => signal.reason),
    [undefined, 'timeout', ...Array.from({ length: 98 }, () => 'later')],
  );
  for (const scope of scopes) scope[Symbol.dispose]();
  assert.deepEqual(listeners(), [0, 0]);
});

test('a parent that has already aborted aborts the scope when it is added', () => {
  using scope = new CancelScope(timers);
  scope.addParent(AbortSignal.abort('why'));
  assert.equal(scope.signal.reason, 'why');
});
