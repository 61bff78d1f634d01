import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeRecord } from './queue-records.ts';
import { type FolderSource, findQueues } from './queue-search.ts';

const REASON = encodeRecord({ message: '', stack: '', timeMs: 0, attempts: 1, lane: '' });

const SCHEDULE = new TextEncoder().encode('{"cron":"@daily","timeZone":"UTC","priority":0,"nextMs":1}\nvalue');

/** Only keys that end with `reason/x` or `schedule/x` have the values that a queue writes there. */
function sourceOf(keys: readonly string[]): FolderSource {
  const under = (prefix: string): string[] => keys.filter((key) => key.startsWith(prefix));
  const nameIn = (folder: string, key: string): string => key.slice(folder.length, key.indexOf('/', folder.length) + 1 || undefined);
  return {
    list: async (folder) => ({ names: [...new Set(under(folder).map((key) => nameIn(folder, key)))], isComplete: true }),
    firstKey: async (prefix) => under(prefix)[0],
    value: async (key) => (key.endsWith('reason/x') ? REASON : key.endsWith('schedule/x') ? SCHEDULE : encodeRecord({ cron: '@daily' })),
  };
}

test('queues are found beside a large folder, and similar folders are not taken for queues', async () => {
  const users = Array.from({ length: 1000 }, (_, i) => `users/${i}/todo/groceries`);
  const queues = ['mails/todo/000000000000001/a', 'mails/bulk/todo/p-1/000000000000001/a', `a/b/c/dead/${'0'.repeat(24)}`, 'z/paused'];
  const found: string[] = [];
  const source = sourceOf([...users, ...queues, 'links/dead/x', 'links/alive/y']);
  const isComplete = await findQueues(source, '', (name) => found.push(name));
  assert.deepEqual([found.sort(), isComplete], [['a/b/c', 'mails', 'mails/bulk', 'z'], false]);
});

test('a queue with a rate limit is found when it has only dead jobs', async () => {
  const found: string[] = [];
  await findQueues(sourceOf(['q/dead/x', 'q/reason/x', 'q/window', 'other/window']), '', (name) => found.push(name));
  assert.deepEqual(found, ['q']);
});

test('a reason or a schedule identifies a queue among other keys, and the name of a folder does not', async () => {
  const queues = ['mails/dead/x', 'mails/reason/x', 'mails/settings', 'app/schedule/dead/y', 'app/schedule/reason/x', 'cron/schedule/x'];
  const found: string[] = [];
  await findQueues(sourceOf([...queues, 'game/dead/bob', 'game/reason/bob', 'shop/schedule/nightly']), '', (name) => found.push(name));
  assert.deepEqual(found.sort(), ['app/schedule', 'cron', 'mails']);
});
