// A work queue: each order enqueues an email, which a worker sends later. The mail server sometimes fails, but no email
// is lost.
//
// Run it with `node examples/mail-queue.mjs`. It exits on its own.
import { json, open } from 'distrokv';

const kv = await open('./mail-queue.distrokv');
const orders = kv.space('orders/', json());
const mails = kv.queue('queues/mails', json());

/** Stores the order and enqueues its email in one transaction, so neither can exist without the other. */
async function order(number, customer) {
  await orders.transaction(async (tx) => {
    tx.set(number, { customer, mailed: false });
    tx.send(mails, { number, customer });
  });
  console.log(`${number}: ordered by ${customer}`);
}

/**
 * Returning acknowledges the job, and throwing retries it. After five failed attempts, the job moves to `mails.dead`.
 */
async function sendMail({ number, customer }, job) {
  if (customer === 'bob' && job.attempt === 1) {
    console.log(`${number}: this attempt fails on purpose, so Node prints a warning, and the queue tries again`);
    throw new Error('the mail server is busy');
  }
  console.log(`${number}: mail sent to ${customer}`);
  // `holding` applies the write only while this worker owns the job, so a worker whose lease has expired changes
  // nothing.
  await orders.update(number, (old) => ({ ...old, mailed: true }), { holding: job });
}

const changes = orders.watch();
await changes.ready;

await order('order-1', 'ada');
await order('order-2', 'bob');
await order('order-3', 'eve');

// Workers can run in many processes on many machines. If one crashes, the others take over its jobs.
mails.work(sendMail, { concurrency: 2 });

const waiting = new Set(['order-1', 'order-2', 'order-3']);
for await (const { key, value } of changes) {
  if (value?.mailed) waiting.delete(key);
  if (waiting.size === 0) break;
}
console.log('All mails are sent.');
await kv.close(); // Waits for running jobs.
