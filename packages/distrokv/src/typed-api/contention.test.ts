// A call that gives up after conflicts with other writers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Store, indexed, text } from '@distrokv/kv';
import { setUp, track } from '../test-support/store-fixture.ts';

const recordsOf = (kv: Store) => indexed(kv.space('records/', text), { version: 1, indexes: { length: { key: (value) => value.length } } });

const CALLS: Readonly<Record<string, (kv: Store) => Promise<unknown>>> = {
  transaction: (kv) => kv.transaction(async (tx) => tx.set('hot', `${await tx.get('hot')}!`)),
  update: (kv) => kv.update('hot', () => '!'),
  'an indexed set': (kv) => recordsOf(kv).set('hot', '!'),
  'an indexed update': (kv) => recordsOf(kv).update('hot', () => '!'),
};

for (const [name, call] of Object.entries(CALLS))
  test(`${name} that gives up on a hot key has had no effect, and is retryable`, async (t) => {
    let rival: Store | undefined;
    const { kv, connect, until } = await setUp(t, async (_path, send) => {
      if (rival !== undefined) await (name.includes('indexed') ? recordsOf(rival) : rival).set('hot', 'rival');
      return send();
    });
    await recordsOf(kv).migrate();
    rival = connect();
    const contended = call(kv);
    const tracked = track(contended);
    await until(() => tracked.state !== 'pending');
    await assert.rejects(contended, { code: 'conflict', reason: 'contended', retryable: true, maybeApplied: false });
    rival = undefined;
    assert.ok((await kv.getMany(['hot', 'records/hot'])).every((value) => value?.includes('!') !== true));
    await call(kv);
  });

test('a failed condition is not retryable', async (t) => {
  const { kv } = await setUp(t);
  const revision = await kv.set('key', 'a');
  await kv.set('key', 'b');
  await assert.rejects(kv.set('key', 'c', { ifRevision: revision }), { code: 'conflict', reason: undefined, retryable: false });
});
