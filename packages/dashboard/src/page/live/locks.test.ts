import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LockIndex, type LockKey, findLocks } from './locks.ts';

const at = (key: string, revision: number, lease?: string): LockKey => ({
  key: btoa(key),
  create_revision: String(revision),
  ...(lease !== undefined && { lease }),
});

test('the oldest key of a lock is its holder, and unrelated keys are ignored', () => {
  const locks = findLocks([
    at('locks/quiet/10', 3, '16'),
    at('locks/report/a', 9, '10'),
    at('locks/report/b', 8, '11'),
    at('locks/report/c', 10, '12'),
    at('sessions/ada', 4, '16'),
    at('sessions/10', 5),
  ]);
  assert.deepEqual(locks, [
    { name: btoa('locks/report'), holder: '11', waiting: 2, next: { lease: '10', revision: 9 } },
    { name: btoa('locks/quiet'), holder: '16', waiting: 0 },
  ]);
});

test('the index finds locks on every page, and a page does not undo the changes that arrived while it was read', async () => {
  let stored = [at('a/1', 1, '1'), at('b', 2), at('c', 3), at('z/2', 4, '2')];
  const index = new LockIndex(btoa('\0'));
  const scan = async (): Promise<string[]> => {
    const locks = await index.scan(async (start) => {
      const rest = stored.filter(({ key }) => atob(key) >= atob(start));
      return { kvs: rest.slice(0, 2), more: rest.length > 2 };
    });
    return locks.map(({ name }) => atob(name)).sort();
  };
  assert.deepEqual([await scan(), index.isComplete], [['a'], false]);
  assert.deepEqual([await scan(), index.isComplete], [['a', 'z'], true]);
  const reading = scan();
  index.observe([{ type: 'DELETE', kv: at('a/1', 0) }, { kv: at('aa/3', 5, '3') }]);
  assert.deepEqual(await reading, ['aa', 'z']);
  // The watch has missed this deletion.
  stored = stored.slice(0, 3);
  assert.deepEqual(await scan(), ['aa']);
});
