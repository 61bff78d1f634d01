import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { WatchEvent } from '../live/change-feed.ts';
import { QueueRates } from './queue-rates.ts';

test('a failed attempt or a sleep counts as neither sent nor done', () => {
  const put = (key: string): WatchEvent => ({ kv: { key: btoa(`q/${key}`) } });
  const remove = (key: string): WatchEvent => ({ ...put(key), type: 'DELETE' });
  const meter = new QueueRates('q', 1000);
  meter.add(
    [put('todo/000000000000001/a'), put('todo/000000000000001/b'), put('busy/a'), remove('todo/000000000000001/a'), remove('error/a')],
    1500,
  );
  assert.equal(meter.rates(1900), undefined);
  meter.add(
    [
      remove('todo/000000000000001/b'),
      put('todo/000000000000002/b'),
      put('error/b'),
      remove('todo/000000000000002/b'),
      put('dead/b'),
      put('reason/b'),
    ],
    2500,
  );
  meter.add([remove('todo/k0/000000000000001/c/0123456789abcdef'), put('todo/k0/000000000000002/c/0123456789abcdef')], 2600);
  assert.deepEqual(meter.rates(3000), { sent: 1, done: 0.5, failed: 1 });
  assert.deepEqual(meter.rates(9000), { sent: 0, done: 0, failed: 0 });
});

test('the page stops watching a busy queue for a time in proportion to its changes, once it has seen a whole second', () => {
  const restsAfter = (events: number, atMs: number): number[] => {
    const meter = new QueueRates('q', 500);
    meter.add(
      Array.from({ length: events }, () => ({ kv: { key: btoa('q/busy/a') } })),
      atMs,
    );
    return [meter.restMs(atMs), meter.restMs(atMs + 1000)];
  };
  assert.deepEqual(
    [restsAfter(999, 1500), restsAfter(3000, 700), restsAfter(3000, 1500), restsAfter(50_000, 1500)],
    [
      [0, 0],
      [0, 0],
      [0, 3000],
      [0, 20_000],
    ],
  );
});
