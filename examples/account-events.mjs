// Jobs in order per key: the events of one account are applied one at a time and in order, while other accounts are served
// beside it. Ada's deposit fails once, and her withdrawal waits for it instead of overdrawing the account.
//
// Run it with `node examples/account-events.mjs`. It exits on its own.
import { json, open } from 'distrokv';

const kv = await open('./account-events.distrokv');
const accounts = kv.space('accounts/', json());
const events = kv.queue('queues/account-events', json());

const ids = [];
for (const [name, amount] of [
  ['ada', 100],
  ['ada', -70],
  ['bob', 20],
  ['bob', -5],
])
  ids.push(await events.send({ name, amount }, { group: `account/${name}` }));

async function apply({ name, amount }, job) {
  if (name === 'ada' && amount > 0 && job.attempt === 1) {
    console.log(`${name}: this attempt fails on purpose, so Node prints a warning, and the queue tries again`);
    throw new Error('the bank is busy');
  }
  // A job can run twice. Because its group runs in order, the ID of the last job is enough to notice that.
  const book = (account = { balance: 0 }) =>
    account.lastJob === job.id ? account : { balance: account.balance + amount, lastJob: job.id };
  // `holding` keeps a worker that has lost this job from writing after the next job has started.
  await accounts.update(name, book, { holding: job });
  console.log(`${name}: ${amount > 0 ? 'deposited' : 'withdrew'} ${Math.abs(amount)}, and has ${(await accounts.get(name)).balance}`);
}

// Workers can run in many processes on many machines, and the order still holds.
events.work(apply, { concurrency: 8 });

await Promise.all(ids.map((id) => events.wait(id)));
await kv.close();
