// A job with steps: a subscription waits for a payment each month, books it exactly once and sends a receipt, until the customer
// cancels. While it waits, it occupies no worker, and it survives any restart.
//
// Run it with `node examples/subscription.mjs`. It exits on its own.
import { randomUUID } from 'node:crypto';
import { StepError, json, open, text } from 'distrokv';

const kv = await open('./subscription.distrokv', { onWarning() {} }); // A real application logs its warnings.
const subscriptions = kv.queue('queues/subscriptions', text, { steps: true, messages: { paid: json(), cancelled: text } });

async function emailReceipt(month) {
  if (month === 2) throw Object.assign(new Error('the mailbox is full'), { code: 'EFULL' });
  console.log(`month ${month}: emailed the receipt`);
}

subscriptions.work(async (_user, job) => {
  for (let month = 1; month <= 12; month++) {
    const message = await job.waitFor(`month ${month}`, ['paid', 'cancelled'], { timeout: '31d' });
    if (message?.name !== 'paid') return job.step('end', () => console.log(`month ${month}: cancelled (${message?.value ?? 'unpaid'})`));
    await job.transaction(`book ${month}`, (tx) => tx.increment(`cents/${job.id}`, message.value));
    try {
      await job.step(`email ${month}`, () => emailReceipt(month), { attempts: 2, timeout: '10s' });
    } catch (error) {
      if (!(error instanceof StepError && error.code === 'EFULL')) throw error;
      await job.step(`post ${month}`, () => console.log(`month ${month}: the mailbox is full, so the receipt goes by post`));
    }
  }
});

const id = await subscriptions.send('ada', { id: `ada/${randomUUID()}` });
// A payment provider may deliver a webhook twice. The ID of the message makes that harmless.
for (const invoice of ['january', 'january', 'february']) await subscriptions.notify(id, 'paid', 900, { messageId: invoice });
await subscriptions.notify(id, 'cancelled', 'moving abroad');

await subscriptions.wait(id);
console.log(`ada has paid ${await kv.get(`cents/${id}`)} cents`);
await kv.close();
