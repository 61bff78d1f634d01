// A transaction whose function returns before one of its reads writes nothing, whether the store is embedded or remote.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Store, indexed, text } from '@distrokv/kv';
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
}

test('a remote transaction with an unawaited read rejects', async (t) => checkEachRead((await setUp(t)).kv));

test('an embedded transaction with an unawaited read rejects', async () => {
  await using kv = await memoryStore({ runsTwice: false });
  await checkEachRead(kv);
});
