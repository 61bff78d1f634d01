// The sample data of a release, and an application that reads and modifies it. Recording a release copies tests/released/sample.ts
// to that release's check.ts, and the copy must then compile and pass unchanged.
//
// If a release adds a stored format, write and check it in sample.ts. Keep every key under `app/`, which the user `app` may access,
// and import nothing but the entry points of `distrokv` and Node's modules.
/// <reference lib="esnext.temporal" />
/// <reference lib="esnext.date" />
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError, type Store, type Worker, indexed, json, text } from 'distrokv';
import { cbor } from 'distrokv/cbor';

const FAR = new Date('2100-01-01T00:00:00Z');
const DAY = '2027-01-31';
const RECORDS = 200;
/** The name of the group needs escaping in a key, and the order of the IDs is not the order of the jobs. */
const GROUP = 'customers/100%';
const EVENTS = ['opened', 'paid', 'closed'];
const large = (word: string): string => `${word} `.repeat(20_000);

const usersOf = (kv: Store) =>
  indexed(kv.space('app/users/', json<{ email: string }>()), {
    version: 1,
    indexes: { email: { key: (user: { email: string }) => user.email, unique: true } },
  });

const meetingsOf = (kv: Store) =>
  indexed(kv.space('app/meetings/', cbor<{ at: Temporal.Instant; length: Temporal.Duration }>()), {
    version: 1,
    indexes: { at: { key: (meeting: { at: Temporal.Instant }) => meeting.at } },
  });

const plansOf = (kv: Store) => kv.queue('app/plans', text, { steps: true, messages: { paid: text, ended: text } });

/** The old release takes one payment, and sleeps with the next one stored. The new one takes the rest. */
function workOnPlans(kv: Store, release: 'old' | 'new', signal: AbortSignal): Worker {
  return plansOf(kv).work(
    async (_, job) => {
      const day = await job.step('start', () => Temporal.PlainDate.from(release === 'old' ? DAY : '2000-01-01'));
      const decline = () => Promise.reject(Object.assign(new PermanentError('declined'), { code: release }));
      const code = await job.step('card', decline).catch((error: unknown) => (error as { code: string }).code);
      const seen = [day.add({ days: 1 }).toString(), code];
      for (let i = 0; i < 3; i++) {
        seen.push((await job.waitFor(`month ${i}`, ['paid', 'ended'], { timeout: '36500d' }))?.value ?? 'none');
        if (i === 0) await job.sleep('rest', FAR);
      }
      await job.transaction('close', async (tx) => tx.set('app/plan', seen.join(' ')));
    },
    { signal, onFailure() {} },
  );
}

async function writePlan(kv: Store): Promise<void> {
  const [plans, stop] = [plansOf(kv), new AbortController()];
  await plans.send('', { id: 'ada' });
  for (const messageId of ['first', 'second']) await plans.notify('ada', 'paid', messageId, { messageId });
  const worker = workOnPlans(kv, 'old', stop.signal);
  while ((await plans.get('ada'))?.waitingFor === undefined) await sleep(10);
  stop.abort();
  await worker.ended;
}

const ordersOf = (kv: Store) => kv.queue('app/orders', text, { steps: true, messages: { approval: text } });

/** Each order stops at another point. Its result shows which release has run each of its steps. */
function workOnOrders(kv: Store, release: 'old' | 'new', signal: AbortSignal): Worker {
  return ordersOf(kv).work(
    async (order, job) => {
      const charged = await job.step('charge', () => release);
      if (order === 'sleeps') await job.sleep('rest', FAR);
      const approval = order === 'waits' ? await job.receive('approval', { timeout: '36500d' }) : 'none';
      await job.transaction('issue', async (tx) => {
        if (release === 'old') throw new PermanentError('sold out');
        tx.set(`app/issued/${order}`, `${charged} ${approval}`);
      });
    },
    { signal, onFailure() {} },
  );
}

async function writeOrders(kv: Store): Promise<void> {
  const [orders, stop] = [ordersOf(kv), new AbortController()];
  for (const id of ['sleeps', 'waits', 'dies']) await orders.send(id, { id });
  const worker = workOnOrders(kv, 'old', stop.signal);
  await orders.wait('dies');
  for (const id of ['sleeps', 'waits']) while ((await orders.get(id))?.waitingFor === undefined) await sleep(10);
  stop.abort();
  await worker.ended;
}

export async function writeContents(kv: Store): Promise<void> {
  // A purge leaves marks in the manifest and in the Raft log.
  await kv.set('app/erased', 'value');
  await kv.delete('app/erased');
  await kv.purge();

  for (const word of ['old', 'new']) await kv.set('app/large', large(word));
  await kv.set('app/deleted', 'value');
  await kv.delete('app/deleted');
  await kv.set('app/expiring', 'value', { ttl: '36500d' });
  await kv.space('app/counters/', json<number>()).increment('visits', 41);

  const users = usersOf(kv);
  await users.migrate();
  await Promise.all(Array.from({ length: RECORDS }, (_, i) => users.set(`u${i}`, { email: `${i}@example.com` })));

  const mail = kv.queue('app/mail', text);
  for (const id of ['first', 'second']) await mail.send(id, { id });
  await mail.send('delayed', { id: 'delayed', delay: FAR });

  const events = kv.queue('app/events', text);
  for (const id of EVENTS) await events.send(id, { id, group: GROUP });

  // The generated IDs of grouped jobs sort by time.
  const steps = kv.queue('app/steps', text);
  for (const step of EVENTS) await steps.send(step, { group: GROUP });

  const meetings = meetingsOf(kv);
  await meetings.migrate();
  await meetings.set('far', { at: FAR.toTemporalInstant(), length: Temporal.Duration.from({ milliseconds: 1500 }) });

  await writeOrders(kv);
  await writePlan(kv);
}

export async function checkContents(kv: Store): Promise<void> {
  await checkValues(kv);
  await checkIndex(kv);
  await checkQueue(kv);
  await checkGroup(kv);
  await checkGeneratedIds(kv);
  await checkOrders(kv);
  await checkPlan(kv);
  await checkMeetings(kv);
}

async function checkPlan(kv: Store): Promise<void> {
  const [plans, stop] = [plansOf(kv), new AbortController()];
  // Both IDs are remembered, so neither payment counts again.
  for (const messageId of ['first', 'second']) await plans.notify('ada', 'paid', messageId, { messageId });
  await plans.notify('ada', 'ended', 'last');
  const worker = workOnPlans(kv, 'new', stop.signal);
  await plans.runNow('ada');
  await plans.wait('ada');
  stop.abort();
  await worker.ended;
  assert.equal(await kv.get('app/plan'), '2027-02-01 old first second last');
}

async function checkMeetings(kv: Store): Promise<void> {
  const meetings = meetingsOf(kv);
  await meetings.migrate();
  const found = await meetings.by.at.list({ gte: FAR.toTemporalInstant() }).toArray();
  assert.deepEqual(
    found.map(([id, { at, length }]) => [id, at.epochMilliseconds, length.milliseconds]),
    [['far', FAR.getTime(), 1500]],
  );
}

async function checkOrders(kv: Store): Promise<void> {
  const [orders, stop] = [ordersOf(kv), new AbortController()];
  const worker = workOnOrders(kv, 'new', stop.signal);
  assert.equal((await orders.wait('dies'))?.error?.message, 'step "issue" failed: sold out');
  await orders.retry('dies');
  await orders.runNow('sleeps');
  await orders.notify('waits', 'approval', 'granted');
  const issued = [];
  for (const id of ['sleeps', 'waits', 'dies']) issued.push(await orders.wait(id).then(() => kv.get(`app/issued/${id}`)));
  stop.abort();
  await worker.ended;
  assert.deepEqual(issued, ['old none', 'old granted', 'old none']);
}

async function checkValues(kv: Store): Promise<void> {
  const entry = await kv.entry('app/large');
  assert.ok(entry.value === large('new'), 'the latest value');
  assert.ok((await kv.get('app/large', { at: entry.created })) === large('old'), 'the history');
  assert.equal(await kv.get('app/deleted'), undefined);
  assert.ok(Number((await kv.entry('app/expiring')).expires) > Number(FAR), 'the TTL');
  assert.equal(await kv.space('app/counters/', json<number>()).increment('visits'), 42);
}

async function checkIndex(kv: Store): Promise<void> {
  const users = usersOf(kv);
  await users.migrate();
  assert.equal((await users.by.email.find('7@example.com'))?.[0], 'u7');
  await assert.rejects(users.set('other', { email: '7@example.com' }));
  const { records, missing, stale } = await users.verify();
  assert.deepEqual([records, missing, stale], [RECORDS, 0, 0]);
}

async function checkQueue(kv: Store): Promise<void> {
  const mail = kv.queue('app/mail', text);
  assert.deepEqual((await mail.get('delayed'))?.due, FAR);
  const runs: string[] = [];
  const stop = new AbortController();
  const worker = mail.work(
    async (job) => {
      if (runs.push(job) === 2) stop.abort();
    },
    { signal: stop.signal },
  );
  await worker.ended;
  assert.deepEqual(runs, ['first', 'second']);
}

async function checkGroup(kv: Store): Promise<void> {
  const events = kv.queue('app/events', text);
  assert.equal((await events.get('paid'))?.group, GROUP);
  const runs: string[] = [];
  const stop = new AbortController();
  const worker = events.work(
    async (job) => {
      if (runs.push(job) === EVENTS.length) stop.abort();
    },
    { concurrency: EVENTS.length, signal: stop.signal },
  );
  await worker.ended;
  assert.deepEqual(runs, EVENTS);
}

async function checkGeneratedIds(kv: Store): Promise<void> {
  const jobs = await kv.queue('app/steps', text).list('waiting', { group: GROUP }).toArray();
  assert.deepEqual(
    jobs.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(({ value }) => value),
    EVENTS,
  );
}
