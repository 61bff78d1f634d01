// An application written against release f964c899, for the data in data.tar.gz. It must compile and pass unchanged.
import assert from 'node:assert/strict';
import { type Store, json } from 'distrokv';
import { cbor } from 'distrokv/cbor';

export async function checkContents(kv: Store): Promise<void> {
  assert.equal(await kv.get('app/early'), 'first');
  assert.deepEqual(await kv.space('app/carts/', cbor<unknown>()).get('ada'), {
    changed: new Date('2026-01-02T03:04:05.678Z'),
    items: new Map([['tea', 2n ** 70n]]),
    tags: new Set(['gift']),
    bytes: new Uint8Array([0, 1, 255]),
  });
  assert.equal(await kv.space('app/counters/', json<number>()).increment('visits'), 42);
  await checkFollowUp(kv);
}

/** The job was replaced while it ran, and its worker never finished that run. */
async function checkFollowUp(kv: Store): Promise<void> {
  const reindex = kv.queue('app/reindex', json<string>());
  await assert.rejects(reindex.send('again', { id: 'page', onDuplicate: 'throw' }), { code: 'conflict' });
  assert.equal((await reindex.get('page'))?.value, 'second');
  let deliver = (_job: string): void => {};
  const delivered = new Promise<string>((resolve) => (deliver = resolve));
  await using _worker = reindex.work(async (job) => deliver(job));
  assert.equal(await delivered, 'second');
}

/** Only the member has this job, whose replaced run still holds its claim. */
export async function checkRunningJob(kv: Store): Promise<void> {
  const render = kv.queue('app/render', json<string>());
  const { waiting, running } = await render.counts();
  assert.deepEqual({ waiting, running }, { waiting: 0, running: 1 });
  const job = await render.get('page');
  assert.deepEqual([job?.state, job?.value], ['running', 'second']);
}
