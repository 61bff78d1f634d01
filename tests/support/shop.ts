// The data of a small application, with one of everything that a restore or a move must keep.
import assert from 'node:assert/strict';
import { type Store, indexed, json, text } from 'distrokv';

const HOUR_MS = 3_600_000;
const usersOf = (kv: Store) =>
  indexed(kv.space('users/', json<{ email: string }>()), { version: 1, indexes: { email: { key: (user) => user.email, unique: true } } });

export async function fillShop(kv: Store): Promise<void> {
  const users = usersOf(kv);
  await users.migrate();
  await users.set('ada', { email: 'ada@example.com' });
  await kv.set('session', '', { ttl: '1h' });
  await kv.set('coupon', '', { ttl: new Date(Date.now() + HOUR_MS) });
  const mail = kv.queue('mail', text);
  await mail.send('alone');
  for (const job of ['first', 'second', 'third']) await mail.send(job, { group: 'ada' });
}

/** Checks what `fillShop` wrote, and runs its jobs. */
export async function checkShop(kv: Store): Promise<void> {
  const users = usersOf(kv);
  assert.deepEqual(await users.by.email.find('ada@example.com'), ['ada', { email: 'ada@example.com' }]);
  await assert.rejects(users.set('eve', { email: 'ada@example.com' }), { code: 'conflict' });
  for (const key of ['session', 'coupon']) {
    const leftMs = Number((await kv.entry(key)).expires) - Date.now();
    assert.ok(leftMs > HOUR_MS / 2 && leftMs <= HOUR_MS + 1000, `${key} has ${leftMs} ms left`);
  }
  const done: string[] = [];
  const allDone = new Promise<void>((resolve) => {
    kv.queue('mail', text).work(async (job) => void (done.push(job) === 4 && resolve()), { concurrency: 4 });
  });
  await allDone;
  assert.deepEqual(
    done.filter((job) => job !== 'alone'),
    ['first', 'second', 'third'],
  );
}
