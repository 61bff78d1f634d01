// A transaction whose function returns before one of its reads writes all or nothing, whether the store is embedded or remote.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Store, type Transaction, indexed, text } from '@distrokv/kv';
import { memoryStore } from '../testing/index.ts';
import { setUp } from '../test-support/store-fixture.ts';

async function checkEachRead(kv: Store): Promise<void> {
  const stock = indexed(kv.space('stock/', text), { version: 1, indexes: { value: { key: (value) => value } } });
  await stock.migrate();
  await stock.set('tea', 'five');
  type Read = Parameters<typeof stock.transaction>[0];
  const reads: readonly Read[] = [(tx) => tx.get('tea'), (tx) => tx.list(), (tx) => tx.by.value.find('five'), (tx) => tx.by.value.list()];
  for (const read of reads)
    for (const sendsJob of [false, true]) {
      let rest: Promise<unknown> | undefined;
      const ordering = stock.transaction(async (tx) => {
        tx.in(kv).set('order', 'tea');
        if (sendsJob) tx.send(kv.queue('mails', text), 'thanks');
        rest = read(tx)
          .then(() => tx.set('tea', 'four'))
          .catch(() => undefined);
      });
      await assert.rejects(ordering, { name: 'TypeError', message: /await every read/ }, String(read));
      await rest;
      assert.deepEqual([await kv.get('order'), await stock.get('tea'), await kv.count({ prefix: 'mails/' })], [undefined, 'five', 0]);
    }
  await checkHelpers(kv);
  await checkReadOnly(kv);
}

async function checkHelpers(kv: Store): Promise<void> {
  const read = async (tx: Transaction<string>, depth: number): Promise<unknown> => (depth > 0 ? await read(tx, depth - 1) : tx.get('a'));
  for (const depth of [0, 1, 2, 3, 50]) {
    await kv.setMany([['a', 'old'], ['b', 'old']]); // prettier-ignore
    let rest: Promise<unknown> | undefined;
    const [outcome] = await Promise.allSettled([
      kv.transaction(async (tx) => {
        rest = Promise.allSettled([read(tx, depth).then(() => tx.set('a', 'new'))]);
        await tx.get('b');
        tx.set('b', 'new');
      }),
    ]);
    await rest;
    const expected = outcome.status === 'fulfilled' ? 'new' : 'old';
    assert.deepEqual(await kv.getMany(['a', 'b']), [expected, expected], `depth ${depth}`);
  }
}

async function checkReadOnly(kv: Store): Promise<void> {
  const prefetching = kv.transaction(async (tx) => {
    const [first, all] = [tx.get('a'), tx.list()];
    return (await first) === undefined ? all : 'found';
  });
  assert.equal(await prefetching, 'found');
  const writingLate = kv.transaction(async (tx) => void tx.list().then(() => tx.set('late', 'a')));
  await assert.rejects(writingLate, /await every read/);
  assert.equal(await kv.get('late'), undefined);
}

test('a remote transaction with an unawaited read rejects', async (t) => checkEachRead((await setUp(t)).kv));

test('a function that gives up on a read returns at once, and a write that follows the read throws', async (t) => {
  let gate = Promise.resolve();
  const { kv } = await setUp(t, async (_path, send) => {
    await gate;
    return send();
  });
  const { promise, resolve } = Promise.withResolvers<void>();
  gate = promise;
  let rest: Promise<unknown> = promise;
  const result = await kv.transaction((tx) => {
    rest = tx.get('a').then(() => tx.set('late', 'a'));
    return Promise.race([rest, Promise.resolve('fallback')]);
  });
  assert.equal(result, 'fallback');
  resolve();
  await assert.rejects(rest, { name: 'TypeError', message: /has ended/ });
});

test('an embedded transaction with an unawaited read rejects', async () => {
  await using kv = await memoryStore({ runsTwice: false });
  await checkEachRead(kv);
});
