// Jobs that are replaced again and again, as in a debounce. queue.test.ts has the single replacement.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError, text } from '@distrokv/kv';
import { setUp } from './test-support/store-fixture.ts';

const FOLLOW_UP = { id: 'page', onDuplicate: 'replace', followUp: true } as const;

test('runs that fail under steady follow-ups are reported, until one succeeds', async (t) => {
  const { kv, until, count, warnings } = await setUp(t);
  const queue = kv.queue('q', text);
  const errors: unknown[] = [];
  await queue.send('', FOLLOW_UP);
  queue.work(async () => {
    if (errors.length < 3) await queue.send('', FOLLOW_UP);
    const run = errors.push((await queue.get('page'))?.error?.message);
    if (run <= 2) throw run === 1 ? new Error('failure 1') : new PermanentError('failure 2');
  });
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(errors, [undefined, 'failure 1', 'failure 2', undefined]);
  assert.deepEqual(
    warnings,
    [1, 2].map((run) => `queue q: job page failed and has a follow-up, attempt 1 of 5: failure ${run}`),
  );
});
