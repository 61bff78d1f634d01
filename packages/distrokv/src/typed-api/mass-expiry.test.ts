// Tests in simulated time that a call waits only for the expired keys that it could see, and for as long as their deletion advances.
import assert from 'node:assert/strict';
import { utf8 } from '@distrokv/base';
import { type Store, text } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { OwnServer } from '@distrokv/server';
import { World, setExpiring } from '../test-support/expiry-world.ts';
import { slowTest } from '../test-support/tier.ts';

const DAY_MS = 86_400_000;
/** No flush interrupts the batches. */
const FILE_BYTES = 16 << 20;
const SYNC_MS = 100;
/** A batch of 1,000 keys takes one sync, so this is enough for 8,000. */
const TIMEOUT_MS = 8 * SYNC_MS;

/** Fills the folders, slows the disk, and sets the clock past the deadline of all their keys. */
async function expireAtOnce(world: World, kv: Store, folders: Readonly<Record<string, number>>): Promise<void> {
  const ttl = new Date(world.nowMs + DAY_MS);
  world.slowDisk(0);
  for (const [folder, count] of Object.entries(folders)) await setExpiring(world, kv, folder, count, ttl);
  world.slowDisk(SYNC_MS);
  skipTwoDays(world);
}

/** A real clock never jumps at the very instant of a sweep. */
function skipTwoDays(world: World): void {
  world.stallMs++;
  world.wallOffsetMs += 2 * DAY_MS;
}

/** Counts the keys of a folder that are still stored. A read that names its revision waits for no deletion. */
async function storedIn(world: World, server: OwnServer, folder: string): Promise<number> {
  const range = (request: Partial<pb.RangeRequest>): Promise<pb.RangeResponse> =>
    world.until(server.connect('member').unary(pb.KV.methods.range, pb.RangeRequest.create(request)));
  const { header } = await range({ key: utf8('none') });
  return (await range({ key: utf8(`${folder}/`), rangeEnd: utf8(`${folder}0`), countOnly: true, revision: header?.revision ?? 0 })).count;
}

slowTest('calls outlast their timeout while the expired keys of their range are being deleted, and no longer', async () => {
  const world = new World(FILE_BYTES);
  await world.run(async (kv, server) => {
    const remote = world.storeOf('embedded', new Map([['embedded', server]]), TIMEOUT_MS);
    const cache = remote.space('cache/', text);
    await expireAtOnce(world, kv, { cache: 12_000 });
    const startMs = world.nowMs;
    const seen = Promise.all([
      cache.count({ lt: 'a' }),
      cache.list({ lt: 'a' }).toArray(),
      cache.transaction((tx) => tx.list({ lt: 'a', limit: 1 })),
      cache.clear({ gte: '0' }),
    ]);
    const behindClear = Promise.all([cache.set('new', 'a'), cache.update('new', (value) => `${value}b`), cache.delete('new')]);
    await world.until(behindClear);
    assert.deepEqual(await world.until(seen), [0, [], [], 0]);
    assert.ok(world.nowMs - startMs > TIMEOUT_MS, 'the backlog has outlasted the timeout');

    await expireAtOnce(world, kv, { cache: 6000 });
    const counting = assert.rejects(cache.count(), { retryable: true });
    await world.time.advance(3 * SYNC_MS);
    const resume = world.stallDisk();
    const stalledMs = world.nowMs;
    await world.until(counting);
    assert.ok(world.nowMs - stalledMs <= 2 * TIMEOUT_MS);
    resume();
    await world.until(remote.close());
  });
});

slowTest('no call waits for the expired keys of another range, however many it has of its own', async () => {
  const world = new World(FILE_BYTES);
  await world.run(async (kv, server) => {
    await expireAtOnce(world, kv, { a: 16_000, keys: 500, listed: 300, read: 1, space: 5500 });
    const keys = Array.from({ length: 500 }, (_, i) => `keys/${i}`);
    const calls: Readonly<Record<string, () => Promise<number>>> = {
      transaction: () =>
        kv.transaction(async (tx) => {
          await tx.get('other');
          return (await tx.list({ prefix: 'listed/', limit: 1 })).length + Number((await tx.get('read/0')) !== undefined);
        }),
      getMany: async () => (await kv.getMany(keys)).filter((value) => value !== undefined).length,
      count: () => kv.space('space/', text).count(),
    };
    const seen = await world.until(Promise.all(Object.values(calls).map((call) => call())));
    assert.deepEqual(seen, [0, 0, 0]);
    assert.ok((await storedIn(world, server, 'a')) > 0);
  });
});

slowTest('a range that has been cleared once shows no key that has expired since, or was written with a past deadline', async () => {
  const world = new World(FILE_BYTES);
  await world.run(async (kv, server) => {
    const tokens = kv.space('tokens/', text);
    await world.until(tokens.set('lasting', '1', { ttl: '100d' }));
    // More of these become due at once than a batch takes out of turn.
    await setExpiring(world, kv, 'tokens/later', 2500, new Date(world.nowMs + 3 * DAY_MS));
    await expireAtOnce(world, kv, { a: 14_000, tokens: 10 });
    assert.equal(await world.until(tokens.count()), 2501);

    await world.until(tokens.set('past', '1', { ttl: new Date(world.nowMs - DAY_MS / 2) }));
    assert.equal(await world.until(tokens.count()), 2501);
    skipTwoDays(world);
    assert.equal(await world.until(tokens.count()), 1);
    assert.ok((await storedIn(world, server, 'a')) > 0, 'the backlog has lasted throughout');
  });
});

slowTest('a transaction that reads another expired key at each attempt ends, and sees none', async () => {
  const world = new World(FILE_BYTES);
  await world.run(async (kv) => {
    await expireAtOnce(world, kv, { a: 12_000, tokens: 20 });
    let attempts = 0;
    const firstToken = kv.transaction(async (tx) => {
      attempts++;
      await tx.get('other');
      for (let i = 0; i < 20; i++) if ((await tx.get(`tokens/${i}`)) !== undefined) return i;
      return undefined;
    });
    assert.deepEqual([await world.until(firstToken), attempts], [undefined, 5]);
  });
});

slowTest('a transaction that lists expired keys and writes does not meet them one conflict at a time', async () => {
  const world = new World(FILE_BYTES);
  await world.run(async (kv) => {
    await expireAtOnce(world, kv, { a: 6000, tokens: 20 });
    let attempts = 0;
    const listed = kv.transaction(async (tx) => {
      attempts++;
      await tx.get('other');
      const tokens = await tx.list({ prefix: 'tokens/', limit: 1 });
      tx.set('other', '1');
      return tokens;
    });
    assert.deepEqual([await world.until(listed), attempts], [[], 2]);
  });
});
