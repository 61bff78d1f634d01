// The application that every bundler and runtime runs twice on one directory. The first run writes until the store
// flushes, and prints "wrote". The second finds that data, checks it, and prints "read".
import assert from 'node:assert/strict';
import type * as Distrokv from 'distrokv';
import { largeValue, writeUntilFlush } from './flush.ts';

/** The caller loads the package, because that is where hosts differ. */
export async function run({ KvError, json, open }: typeof Distrokv, directory: string): Promise<void> {
  const kv = await open(directory, { shared: true, memoryLimit: '128MiB' });
  const counts = kv.space('counts/', json<number>());
  const jobs = kv.queue('jobs', json<string>());
  const count = await counts.get('values');
  if (count === undefined) {
    await counts.set('values', await writeUntilFlush(directory, (i) => kv.set(`values/${i}`, largeValue(i))));
    await jobs.send('queued before the restart');
  } else {
    for (let i = 0; i < count; i++) assert.ok((await kv.get(`values/${i}`)) === largeValue(i), `value ${i}`);
    assert.equal(await new Promise((resolve) => jobs.work(async (job) => resolve(job))), 'queued before the restart');
  }
  await kv.close();
  await assert.rejects(kv.get('values/0'), (error) => error instanceof KvError && error.name === 'KvError');
  process.stdout.write(count === undefined ? 'wrote\n' : 'read\n');
}
