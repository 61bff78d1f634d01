// Runs the queue guide's recipes for limits per customer, as they are printed there, beside a customer with a backlog.
import assert from 'node:assert/strict';
import { stripTypeScriptTypes } from 'node:module';
import { test } from 'node:test';
import { type Duration, type RateLimitOptions, type Store, text } from 'distrokv';
import { repository } from '../support/cluster.ts';
import { blocksOf } from '../support/manual.ts';
import { HANG_MS } from '../support/wait.ts';

/** Only the published package has subpath exports. */
const { memoryStore } = (await import(`${repository}/packages/distrokv/dist/testing/index.js`)) as {
  memoryStore: () => Promise<Store & { readonly clock: { advance(by: Duration): Promise<void> } }>;
};

/** Returns the function that is declared under a heading. */
async function recipe<F>(heading: string): Promise<F> {
  const [code] = /^(async )?function .*?^}/ms.exec(blocksOf('guides/job-throughput', heading, 'ts').join('')) ?? assert.fail();
  const source = `import { PostponeError } from '${import.meta.resolve('distrokv')}'; export default ${stripTypeScriptTypes(code)}`;
  return ((await import(`data:text/javascript,${encodeURIComponent(source)}`)) as { default: F }).default;
}

test('a customer at its rate costs one run in each window, and delays nobody else', { timeout: HANG_MS }, async () => {
  const throttle = await recipe<(store: Store, name: string, rate: RateLimitOptions) => Promise<void>>('Limit the rate of each customer');
  await using kv = await memoryStore();
  const queue = kv.queue('jobs', text);
  const [runs, done] = [[] as string[], [] as string[]];
  const ids = await Promise.all(Array.from({ length: 30 }, () => queue.send('busy', { group: 'busy' })));
  queue.work(async (customer) => {
    runs.push(customer);
    await throttle(kv, `limits/${customer}`, { limit: 3, window: '1h' });
    done.push(customer);
  });
  for (const window of [1, 2, 3]) {
    await queue.wait(ids[3 * window - 1] as string);
    while ((await queue.get(ids[3 * window] as string))?.state !== 'delayed') await kv.clock.advance('10ms');
    await queue.wait(await queue.send('quiet', { group: 'quiet' }));
    await kv.clock.advance('30m');
    assert.deepEqual([done.filter((customer) => customer === 'busy').length, runs.length - done.length], [3 * window, window]);
    await kv.clock.advance('31m');
  }
});

test('a customer runs at most N jobs on all workers, each job once, and delays nobody else', { timeout: HANG_MS }, async () => {
  const groupOf = await recipe<(customer: string, limit: number) => string>('Limit the concurrency of each customer');
  await using kv = await memoryStore();
  const queue = kv.queue('jobs', text);
  const ids = await Promise.all(Array.from({ length: 90 }, () => queue.send('busy', { group: groupOf('busy', 3) })));
  let [running, most, runs] = [0, 0, 0];
  let release = (): void => undefined;
  const gate = new Promise<void>((resolve) => (release = resolve));
  const handler = async (customer: string): Promise<void> => {
    if (customer !== 'busy') return;
    runs++;
    most = Math.max(most, ++running);
    await gate;
    await kv.get('anything');
    running--;
  };
  for (let i = 0; i < 2; i++) queue.work(handler, { concurrency: 4 });
  while ((await queue.counts()).running < 3) await kv.clock.advance('10ms');
  await queue.wait(await queue.send('quiet', { group: groupOf('quiet', 3) }));
  await kv.clock.advance('10s');
  const whileBlocked = runs;
  release();
  await Promise.all(ids.map((id) => queue.wait(id)));
  assert.deepEqual([whileBlocked, most, runs], [3, 3, 90]);
});
