// Pages and groups in the listings and counts of a queue, and the age of its oldest job, on a real member with simulated time.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { CursorError, type JobState, type JobStatus, type PagedListing, PermanentError, type Queue, text } from '@distrokv/kv';
import { type Fixture, setUp } from '../test-support/store-fixture.ts';

const STATES: readonly JobState[] = ['waiting', 'delayed', 'running', 'dead'];
/** One name is a prefix of the others, and two differ only in an escape. */
const GROUPS = ['a', 'a/b', 'a%2Fb'];

/** Leaves jobs in every state and lane. The value of a job says what its handler does. */
async function setUpJobs(t: TestContext): Promise<Fixture & { readonly queue: Queue<string> }> {
  const gate = Promise.withResolvers<void>();
  t.after(() => gate.resolve());
  const fixture = await setUp(t);
  const queue = fixture.kv.queue('q', text);
  for (const group of [...GROUPS, undefined])
    for (const value of ['dies', 'dies', group === 'a' ? 'fails' : 'hangs']) await queue.send(value, { group });
  const handler = (value: string): Promise<void> =>
    value === 'hangs' ? gate.promise : Promise.reject(value === 'dies' ? new PermanentError('dead') : new Error('failed'));
  queue.work(handler, { concurrency: 10, backoff: () => '1h' });
  await fixture.until(async () => {
    const { dead, running, delayed } = await queue.counts();
    return dead === 8 && running === 3 && delayed === 1;
  });
  await queue.pause();
  for (const priority of [0, -5, 100, 7, -100, 0])
    for (const delay of [undefined, '1h'] as const) await queue.send('plain', { priority, delay });
  await queue.send('named', { id: 'é/1' });
  for (const group of [...GROUPS, ...GROUPS, 'a']) await queue.send('follows', { group });
  return { ...fixture, queue };
}

/** Follows the cursors to the end, checks that `previous` leads back through the same pages, and returns their jobs. */
async function readPages(listing: PagedListing<JobStatus<string>>): Promise<JobStatus<string>[]> {
  let page = await listing.page();
  const pages = [page.items];
  while (page.cursor !== undefined) {
    page = await listing.page(page.cursor);
    assert.notDeepEqual(page.items, []);
    pages.push(page.items);
  }
  for (const items of pages.slice(0, -1).reverse()) {
    page = await listing.page(page.previous);
    assert.deepEqual(page.items, items);
  }
  assert.equal(page.previous, undefined);
  return pages.flat();
}

test('the pages of each state and group hold the jobs of the whole listing, and the counts agree', async (t) => {
  const { queue } = await setUpJobs(t);
  assert.deepEqual(await queue.counts({ group: 'a' }), { waiting: 3, delayed: 1, running: 0, dead: 2, paused: true });
  assert.deepEqual(await queue.counts({ group: 'a/b' }), { waiting: 2, delayed: 0, running: 1, dead: 2, paused: true });
  for (const state of STATES) {
    const all = await queue.list(state).toArray();
    for (const group of [undefined, ...GROUPS, 'none']) {
      const expected = all.filter((job) => group === undefined || job.group === group);
      assert.deepEqual(await queue.list(state, { group }).toArray(), expected);
      assert.deepEqual(await queue.list(state, { group, limit: 1 }).toArray(), expected.slice(0, 1));
      assert.equal((await queue.counts({ group }))[state], expected.length);
      for (const limit of [1, 3, undefined]) assert.deepEqual(await readPages(queue.list(state, { group, limit })), expected);
    }
  }
});

test('a cursor outlives its job, and each page has the revision at which it was read', async (t) => {
  const { kv } = await setUp(t);
  const queue = kv.queue('q', text);
  for (const id of ['1', '2', '3']) await queue.send(id, { id });
  const listing = queue.list('waiting', { limit: 2 });
  const { cursor, revision } = await listing.page();
  await queue.cancel('2');
  const next = await listing.page(cursor);
  assert.deepEqual([next.items.map(({ id }) => id), next.revision, next.cursor], [['3'], revision + 1, undefined]);
});

test('a search finds a group beyond the first thousands of keys, and ignores the reason of a job that was deleted by hand', async (t) => {
  const { kv } = await setUp(t);
  const queue = kv.queue('q', text);
  const reason = (group: string): string => JSON.stringify({ message: '', stack: '', timeMs: 0, attempts: 1, lane: 'p0/', group });
  for (let batch = 0; batch < 21; batch++)
    await kv.setMany(Array.from({ length: 100 }, (_, i) => [`q/todo/g/${'1'.padStart(15, '0')}/0/other/${batch}-${i}`, ''] as const));
  for (let batch = 0; batch < 6; batch++)
    await kv.setMany(Array.from({ length: 100 }, (_, i) => [`q/reason/${batch}-${i}`, reason(i === 7 ? 'mine' : 'other')] as const));
  for (const id of ['0-7', '0-8', '5-7']) await kv.set(`q/dead/${id}`, 'dead');
  const id = await queue.send('last', { group: 'mine' });
  assert.deepEqual(await queue.counts({ group: 'mine' }), { waiting: 1, delayed: 0, running: 0, dead: 2, paused: false });
  const idsOf = async (state: JobState): Promise<string[]> =>
    (await queue.list(state, { group: 'mine' }).page()).items.map((job) => job.id);
  assert.deepEqual([await idsOf('waiting'), await idsOf('dead')], [[id], ['0-7', '5-7']]);
});

test('the age is that of the oldest waiting job in any lane, from the time at which it became due', async (t) => {
  const { kv, advance, until } = await setUp(t);
  const queue = kv.queue('q', text);
  const ageInMinutes = async (): Promise<number> => Math.round((await queue.oldestWaitingMs()) / 60_000);
  assert.equal(await queue.oldestWaitingMs(), 0);
  const [gate, first] = [Promise.withResolvers<void>(), await queue.send('runs')];
  queue.work(() => gate.promise);
  await until(async () => (await queue.get(first))?.state === 'running');
  const delayed = await queue.send('delayed', { delay: '3m', priority: 5 });
  await advance(60_000);
  assert.equal(await queue.oldestWaitingMs(), 0);
  const ids: string[] = [];
  for (const options of [{ priority: -5 }, { group: 'a' }]) {
    ids.push(await queue.send('waits', options));
    await advance(60_000);
  }
  await advance(60_000);
  const ages: number[] = [];
  for (const id of [...ids, delayed]) {
    ages.push(await ageInMinutes());
    await queue.cancel(id);
  }
  assert.deepEqual([...ages, await queue.oldestWaitingMs()], [3, 2, 1, 0]);
  gate.resolve();
});

test('a wrong group, limit or cursor is refused', async (t) => {
  const queue = (await setUp(t)).kv.queue('q', text);
  for (const group of ['', 7, null] as string[]) {
    await assert.rejects(queue.counts({ group }), /^TypeError: group: expected/);
    await assert.rejects(queue.list('dead', { group }).toArray(), /^TypeError: group: expected/);
    await assert.rejects(queue.list('dead', { group }).page(), /^TypeError: group: expected/);
  }
  await assert.rejects(queue.list('done' as JobState).page(), /the state must be one of/);
  await assert.rejects(queue.list('dead', { limit: 0 }).page(), /at least 1/);
  await assert.rejects(queue.list('dead').page('not a cursor'), CursorError);
  await assert.rejects(queue.oldestWaitingMs({ group: 'a' } as object), /group/);
});

test('a listing with a limit, and the counts and jobs of a group, do not fetch the keys of the other jobs', async (t) => {
  let fetched = 0;
  const { kv } = await setUp(t, async (_path, send) => {
    const response = (await send()) as { readonly kvs?: readonly unknown[] };
    fetched += response.kvs?.length ?? 0;
    return response;
  });
  const queue = kv.queue('q', text);
  await Promise.all(Array.from({ length: 200 }, (_, i) => queue.send(`${i}`, { group: i % 100 === 99 ? 'é/%' : 'other' })));
  fetched = 0;
  assert.equal((await queue.list('waiting', { limit: 1 }).toArray()).length, 1);
  assert.equal((await queue.counts({ group: 'é/%' })).waiting, 2);
  assert.equal((await readPages(queue.list('waiting', { group: 'é/%', limit: 1 }))).length, 2);
  assert.ok(fetched < 50, `${fetched} keys`);
});
