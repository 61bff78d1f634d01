// A queue whose name lies in a folder of another, on a real member in memory with simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Queue, text } from '@distrokv/kv';
import { QUEUE_FOLDERS, QueueKeys, type QueueReader, requeueDeadJobs } from '@distrokv/queue-store';
import { type Fixture, setUp } from '../test-support/store-fixture.ts';

async function sendDead({ until }: Fixture, queue: Queue<string>, ids: readonly string[]): Promise<void> {
  for (const id of ids) await queue.send('dead', { id });
  await using _worker = queue.work(() => assert.fail('as planned'), { attempts: 1 });
  for (const id of ids) await until(async () => (await queue.get(id))?.state === 'dead');
}

const NAMES = QUEUE_FOLDERS.flatMap((folder) => [`q/${folder}`, `q/${folder}/eu`]);
const isReserved = (name: string): boolean => /_trail|dead-steps/.test(name);

test('no queue can lie in the folders of steps', async (t) => {
  const { kv } = await setUp(t);
  for (const name of NAMES.filter(isReserved)) assert.throws(() => kv.queue(name, text), /choose another name/);
});

for (const name of NAMES.filter((each) => !isReserved(each)))
  test(`the queue q neither reports nor changes the keys of the queue ${name}`, async (t) => {
    const fixture = await setUp(t);
    const { kv, admin, advance } = fixture;
    const [outer, inner] = [kv.queue('q', text), kv.queue(name, text)];
    await sendDead(fixture, inner, ['inner']);
    for (const options of [{}, { priority: 5 }, { group: 'ada' }, { id: 'later', delay: '1h' }] as const) await inner.send('job', options);
    await inner.schedule('often', 'job', { cron: '* * * * * *' });
    await inner.pause();
    const storedOfInner = async (): Promise<unknown> =>
      (await kv.list({ prefix: `${name}/` }).toArray()).filter(([key]) => !ids.some((id) => key.endsWith(id)));
    // The second ID is named like a key of a queue.
    const ids = ['own', 'tenant/job/42'];
    const before = await storedOfInner();
    await sendDead(fixture, outer, ids);
    {
      await using _worker = outer.work(() => undefined);
      await advance(3000);
    }

    assert.deepEqual(await outer.counts(), { waiting: 0, delayed: 0, running: 0, dead: 2, paused: false });
    const listed = await Promise.all((['waiting', 'delayed', 'running', 'dead'] as const).map((state) => outer.list(state).toArray()));
    assert.deepEqual([listed.flat().map(({ id }) => id), await outer.schedules()], [ids, []]);
    const read: QueueReader = ({ key, rangeEnd }, options) => admin.get(key, { rangeEnd, ...options });
    assert.equal(await requeueDeadJobs(new QueueKeys('q'), read, ({ id }) => outer.retry(id)), 2);
    await sendDead(fixture, outer, ids);
    if (/dead|reason/.test(name)) await assert.rejects(outer.dead.clear({}), { code: 'conflict', message: /nested in q/ });
    else assert.equal(await outer.dead.clear({}), 2);
    assert.deepEqual(await storedOfInner(), before);
  });

test('dead.clear keeps a job that the nested queue gets while it runs', async (t) => {
  const { kv, connect } = await setUp(t, async (path, send) => {
    if (path.endsWith('/Txn')) await inner.send('job', { id: 'once' });
    return send();
  });
  const inner = connect().queue('q/dead', text);
  await assert.rejects(kv.queue('q', text).dead.clear({}), { code: 'conflict' });
  assert.equal((await inner.get('once'))?.state, 'waiting');
});

test('dead.clear removes a reason whose job was deleted by hand, whatever its ID', async (t) => {
  const fixture = await setUp(t);
  const queue = fixture.kv.queue('q', text);
  await sendDead(fixture, queue, ['job/42']);
  await fixture.kv.delete('q/dead/job/42');
  assert.deepEqual([await queue.dead.clear({}), await fixture.count('q/')], [0, 0]);
});
