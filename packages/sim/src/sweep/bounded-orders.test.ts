// A burst of orders, each of which takes one item from a stock that has a bound. Every request is delayed by the same time, so
// simulated time counts the round trips that follow each other.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Channel } from '@distrokv/grpc';
import { SchemaError, json } from '@distrokv/kv';
import { preloadServer } from '../host/preload.ts';
import { World } from '../world/world.ts';
import { APP } from './row.ts';
import { Site } from './site.ts';

await preloadServer();

const TRIP_MS = 100;
const ORDERS = 150;
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const validate = (value: unknown) => (isCount(value) ? { value } : { issues: [{ message: 'out of bounds' }] });

/** Returns the errors of the orders, what is left of the stock, and the round trips in a row. */
async function sell(items: number) {
  const world = new World({ seed: 1, usesGrpc: true });
  const site = new Site(world, 1);
  const channelTo = site.link.channelTo.bind(site.link);
  site.link.channelTo = (target) => {
    const channel = channelTo(target);
    const unary: Channel['unary'] = (...args) => world.sleep(TRIP_MS).then(() => channel.unary(...args));
    return Object.create(channel, { unary: { value: unary } }) as Channel;
  };
  const result = { errors: [] as unknown[], left: NaN, trips: NaN };
  await world.run(async () => {
    await site.start();
    const stock = site.kv.space(`${APP}stock/`, json({ '~standard': { version: 1, vendor: 'test', validate } }));
    await stock.set('tea', items);
    const startMs = world.time.monotonicMs();
    const order = (id: number) =>
      site.kv.transaction(async (tx) => {
        tx.set(`${APP}orders/${id}`, 'tea');
        tx.in(stock).increment('tea', -1);
      });
    await Promise.all(Array.from({ length: ORDERS }, (_, id) => order(id).catch((error: unknown) => result.errors.push(error))));
    result.trips = Math.floor((world.time.monotonicMs() - startMs) / TRIP_MS);
    result.left = Number(await stock.get('tea'));
    await site.kv.close();
    await site.close();
  });
  assert.ifError(world.violation);
  return result;
}

for (const items of [1000, 5500, 10_000])
  test(`orders from a stock of ${items} commit together`, async () => {
    const { errors, left, trips } = await sell(items);
    assert.deepEqual([errors, left], [[], items - ORDERS]);
    assert.ok(trips <= 10, `${trips} round trips`);
  });

test('orders beyond the stock reject with a SchemaError that names the bound', async () => {
  const { errors, left } = await sell(20);
  assert.deepEqual([errors.length, left], [ORDERS - 20, 0]);
  for (const error of errors) assert.ok(error instanceof SchemaError && /minimum of 0/.test(error.message), String(error));
});
