import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FolderSource, findQueues } from './queue-search.ts';

function sourceOf(keys: readonly string[]): FolderSource {
  const under = (prefix: string): string[] => keys.filter((key) => key.startsWith(prefix));
  const nameIn = (folder: string, key: string): string => key.slice(folder.length, key.indexOf('/', folder.length) + 1 || undefined);
  return {
    list: async (folder) => ({ names: [...new Set(under(folder).map((key) => nameIn(folder, key)))], isComplete: true }),
    firstKey: async (prefix) => under(prefix)[0],
  };
}

test('queues are found beside a large folder, and similar folders are not taken for queues', async () => {
  const users = Array.from({ length: 1000 }, (_, i) => `users/${i}/todo/groceries`);
  const queues = ['mails/todo/000000000000001/a', 'mails/bulk/todo/p-1/000000000000001/a', 'a/b/c/dead/x', 'z/paused'];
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
