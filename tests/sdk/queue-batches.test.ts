// Runs the queue guide's recipe for batches, as it is printed there, on the cases that its example does not show.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { test } from 'node:test';
import { type Job, json, open } from 'distrokv';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { HANG_MS } from '../support/wait.ts';

type Batched = (run: (values: number[]) => Promise<void>, size: number, waitMs: number) => (value: number, job: Job) => Promise<void>;

test('a partial batch runs after its wait, and one bad value kills only its own job', { timeout: HANG_MS }, async (t) => {
  const [recipe] =
    /^function batched<.*?^}/ms.exec(fs.readFileSync(`${repository}/docs/guides/job-throughput.md`, 'utf8')) ?? assert.fail();
  const source = `data:text/javascript,${encodeURIComponent(`export ${stripTypeScriptTypes(recipe)}`)}`;
  const { batched } = (await import(source)) as { batched: Batched };
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  await using kv = await open(directory);
  const queue = kv.queue('rows', json<number>());
  const values = Array.from({ length: 25 }, (_, i) => i);
  const ids = await Promise.all(values.map((value) => queue.send(value)));
  const [sizes, inserted] = [[] as number[], [] as number[]];
  const insert = async (batch: number[]): Promise<void> => {
    sizes.push(batch.length);
    if (batch.includes(3)) throw new Error('row 3 is bad');
    inserted.push(...batch);
  };
  queue.work(batched(insert, 10, 50), { concurrency: 20, attempts: 2 });
  const dead = (await Promise.all(ids.map((id) => queue.wait(id)))).flatMap((job) => job?.value ?? []);
  assert.deepEqual([dead, inserted.toSorted((a, b) => a - b), Math.max(...sizes)], [[3], values.toSpliced(3, 1), 10]);
});
