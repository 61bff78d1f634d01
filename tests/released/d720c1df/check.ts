// An application written against release d720c1df, for the data in data.tar.gz. It must compile and pass unchanged.
import assert from 'node:assert/strict';
import { type Store, json } from 'distrokv';

export async function checkContents(kv: Store): Promise<void> {
  for (let i = 0; i < 100; i++) assert.ok((await kv.get(`shop/large/${i}`)) === `new ${i} `.repeat(6000), `value ${i}`);
  assert.equal(await kv.space('shop/counters/', json<number>()).increment('visits'), 42);
  assert.ok(Math.abs(Number((await kv.entry('shop/absolute'))?.expires) - Date.parse('2060-01-01T00:00:00Z')) < 5000);
  const { remaining, resetAfterMs } = await kv.rateLimit('shop/limits/ada', { limit: 10, window: '3650d', cost: 0 });
  assert.ok(remaining === 6 && resetAfterMs > 0, 'rate limit');
  await checkQueue(kv);
}

async function checkQueue(kv: Store): Promise<void> {
  const mail = kv.queue('shop/mail', json<string>());
  await assert.rejects(mail.send('again', { id: 'later', onDuplicate: 'throw' }), { code: 'conflict' });
  let deliver = (_job: string): void => {};
  const delivered = new Promise<string>((resolve) => (deliver = resolve));
  await using _worker = mail.work(async (job) => deliver(job), { globalConcurrency: 2 });
  assert.equal(await delivered, 'second');
  assert.equal((await mail.counts()).delayed, 1);
}
