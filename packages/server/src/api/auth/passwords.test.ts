// Tests the real bcrypt threads. `password-queue.test.ts` covers how they are shared.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { Passwords } from './passwords.ts';

const CHEAPEST_COST = 4;

async function setUp(t: TestContext): Promise<{ passwords: Passwords; hash: Uint8Array }> {
  const passwords = new Passwords(createNodeEnv(), CHEAPEST_COST);
  // The thread does not keep the process alive.
  const alive = setInterval(() => {}, 1000);
  t.after(() => {
    clearInterval(alive);
    return passwords.stop();
  });
  return { passwords, hash: await passwords.hash('right') };
}

test('concurrent logins of several users each get the correct result', async (t) => {
  const { passwords, hash } = await setUp(t);
  const otherHash = await passwords.hash('other');
  const { signal } = new AbortController();
  const outcomes = await Promise.all(
    Array.from({ length: 9 }, (_, i) =>
      passwords.matches(i % 3 === 1 ? 'wrong' : 'right', i % 3 === 2 ? otherHash : hash, { user: `${i % 2}`, signal }),
    ),
  );
  assert.ok(outcomes.every((outcome, i) => outcome === (i % 3 === 0)));
});

test('stopping fails the running and the waiting logins', async (t) => {
  const { passwords, hash } = await setUp(t);
  const slowHash = utf8(fromUtf8(hash).replace('$04$', '$20$'));
  const login = { user: 'shop', signal: new AbortController().signal };
  const logins = Promise.allSettled(['a', 'b'].map((password) => passwords.matches(password, slowHash, login)));
  await passwords.hash('started');
  await passwords.stop();
  assert.deepEqual(
    (await logins).map(({ status }) => status),
    ['rejected', 'rejected'],
  );
});

test('a warm-up starts the thread that the first login then uses', async (t) => {
  const { hash } = await setUp(t);
  const passwords = new Passwords(createNodeEnv(), CHEAPEST_COST);
  t.after(() => passwords.stop());
  const started = once(process, 'worker');
  void passwords.warmUp();
  await started;
  const onWorker = t.mock.fn();
  process.on('worker', onWorker);
  t.after(() => process.off('worker', onWorker));
  assert.ok(await passwords.matches('right', hash, { user: 'shop', signal: new AbortController().signal }));
  assert.equal(onWorker.mock.callCount(), 0);
});
