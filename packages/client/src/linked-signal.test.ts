// LinkedSignal forwards aborts and leaves no listeners on its sources.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { LinkedSignal } from './linked-signal.ts';

test('a linked signal aborts with the reason of the first source that aborts', () => {
  const [a, b] = [new AbortController(), new AbortController()];
  using linked = new LinkedSignal(a.signal, undefined, b.signal);
  assert.equal(linked.signal.aborted, false);
  b.abort('why');
  a.abort('another');
  assert.deepEqual([linked.signal.aborted, linked.signal.reason], [true, 'why']);
  using late = new LinkedSignal(b.signal);
  assert.deepEqual([late.signal.aborted, late.signal.reason], [true, 'why']);
});

test('a long-lived source keeps no listeners of disposed links', () => {
  const { signal } = new AbortController();
  for (let i = 0; i < 100; i++) {
    using linked = new LinkedSignal(signal, new AbortController().signal);
    assert.equal(getEventListeners(linked.signal, 'abort').length, 0);
    assert.equal(getEventListeners(signal, 'abort').length, 1);
  }
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('a long-lived source keeps no listener of an aborted link that is never disposed of', () => {
  const [{ signal }, other] = [new AbortController(), new AbortController()];
  const links = [new LinkedSignal(signal, other.signal), new LinkedSignal(signal), new LinkedSignal(AbortSignal.abort(), signal)];
  other.abort();
  links[1]?.abort();
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('many links to one source share one listener, and all that are not disposed of are aborted', () => {
  const source = new AbortController();
  const links = Array.from({ length: 5 }, () => new LinkedSignal(source.signal));
  assert.equal(getEventListeners(source.signal, 'abort').length, 1);
  links[0]?.[Symbol.dispose]();
  source.abort();
  assert.deepEqual(
    links.map(({ signal }) => signal.aborted),
    [false, true, true, true, true],
  );
});
