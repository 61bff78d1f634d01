// What a write does with the input of a schema: it fills in the defaults, or rejects with the issues.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KvError, SchemaError, indexed, json, text } from '@distrokv/kv';
import { z } from 'zod';
import { setUp } from '../test-support/store-fixture.ts';

const Task = z.object({ title: z.string(), status: z.enum(['open', 'done']).default('open') });

test('every write takes a value without the fields that have defaults, and indexes the defaults', async (t) => {
  const { kv } = await setUp(t);
  const tasks = indexed(kv.space('tasks/', json(Task)), { version: 1, indexes: { status: { key: (task) => task.status } } });
  await tasks.migrate();
  await tasks.set('a', { title: 'a' });
  await tasks.setMany([['b', { title: 'b' }]]);
  await kv.transaction(async (tx) => tx.in(tasks).set('c', { title: 'c' }));
  assert.equal((await tasks.update('d', (old) => old ?? { title: 'd' })).status.length, 4);
  assert.deepEqual([await tasks.by.status.count({ key: 'open' }), await kv.get('tasks/a')], [4, '{"title":"a","status":"open"}']);
});

test('a value that fails its schema is a TypeError with the issues, unless it is already stored', async (t) => {
  const { kv } = await setUp(t);
  const invalid = { title: 7 } as never;
  const codec = json(Task);
  const tasks = kv.space('tasks/', codec);
  for (const write of [
    () => tasks.set('a', invalid),
    () => tasks.setMany([['a', invalid]]),
    () => tasks.update('a', () => invalid),
    () => tasks.transaction(async (tx) => tx.set('a', invalid)),
    () => indexed(tasks, { version: 1, indexes: {} }).set('a', invalid),
    () => kv.queue('queue', codec).send(invalid),
    () => kv.space('keys/', text, codec).get(invalid),
  ]) {
    const error: unknown = await write().catch((thrown: unknown) => thrown);
    assert.ok(error instanceof SchemaError && error instanceof TypeError && !('code' in error), String(write));
    assert.deepEqual([error.name, error.issues.map(({ path }) => path)], ['TypeError', [['title']]]);
    assert.equal(JSON.stringify(error), '{}', 'a logger does not see the value');
  }
  await kv.set('tasks/a', '{}');
  await assert.rejects(tasks.get('a'), (error) => error instanceof KvError && error.cause instanceof SchemaError);
});
