// Tests how the password queue shares its threads, in simulated time. A hash takes 70 ms, and a password matches if it
// equals the "hash".
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { messageOf } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { PasswordQueue } from './password-queue.ts';

const HASH_MS = 70;

function setUp() {
  const env = createMemoryEnv({ seed: 1 });
  const hashed: string[] = [];
  const queue = new PasswordQueue(env, async ({ password }) => {
    hashed.push(password);
    await env.timers.sleep(HASH_MS);
    return password === 'right' ? password : '';
  });
  /** Resolves to the outcome and its latency. */
  const logIn = async (user: string, password: string, signal?: AbortSignal): Promise<string> => {
    const startedMs = env.clock.monotonicMs();
    const outcome = await queue.submit(user, { kind: 'match', password, hash: user }, signal).then((hash) => hash !== '', messageOf);
    return `${outcome} after ${env.clock.monotonicMs() - startedMs}`;
  };
  return { time: env.time, hashed, logIn };
}

test('an outdated password is hashed once while clients keep sending it, and the right one still works', async () => {
  const { time, hashed, logIn } = setUp();
  for (let second = 0; second < 100; second++) {
    const logins = Promise.all(Array.from({ length: 20 }, () => logIn('shop', 'outdated')));
    await time.advance(1000);
    assert.ok((await logins).every((outcome) => outcome.startsWith('false')));
  }
  const right = logIn('shop', 'right');
  await time.advance(601_000);
  assert.equal(await right, `true after ${HASH_MS}`);
  void logIn('shop', 'outdated');
  assert.deepEqual(hashed, ['outdated', 'right', 'outdated']);
});

test('different wrong passwords of several users take a quarter of a thread, and delay nobody else', async () => {
  const { time, hashed, logIn } = setUp();
  for (let i = 0; i < 900; i++) void logIn(`careless ${i % 3}`, `wrong ${i}`);
  await time.advance(1000);
  hashed.length = 0;
  for (let i = 0; i < 100; i++) {
    const quiet = logIn(`quiet ${i}`, 'right');
    await time.advance(4 * HASH_MS + 7);
    assert.equal(await quiet, `true after ${HASH_MS}`);
  }
  const byUser = [0, 1, 2].map((user) => hashed.filter((password) => Number(password.split(' ')[1]) % 3 === user).length);
  assert.ok(
    byUser.every((count) => count >= 33 && count <= 35),
    byUser.join(),
  );
});

test('a remembered result is not revealed before its turn, and a match is forgotten ten minutes after its last use', async () => {
  const { time, hashed, logIn } = setUp();
  const outcomes = Promise.all(['right', 'wrong', 'guess', 'wrong', 'right'].map((password) => logIn('shop', password)));
  await time.advance(1000);
  assert.deepEqual(await outcomes, ['true after 70', 'false after 140', 'false after 420', 'false after 630', 'true after 350']);
  for (let i = 0; i < 10; i++) {
    await time.advance(299_000);
    assert.equal(await logIn('shop', 'right'), 'true after 0');
  }
  await time.advance(601_000);
  void logIn('shop', 'right');
  assert.deepEqual(hashed, ['right', 'wrong', 'guess', 'right']);
});

test('the logins of a user alternate between the oldest and the newest, and canceled ones are skipped', async () => {
  const { time, hashed, logIn } = setUp();
  const controllers = Array.from({ length: 7 }, () => new AbortController());
  const logins = controllers.map(({ signal }, i) => logIn('shop', String(i), signal));
  controllers[3]?.abort();
  await time.advance(3000);
  assert.equal(await logins[3], 'context canceled after 0');
  assert.equal(hashed.join(''), '016254');
});

test('in a full queue, only the user who fills it is refused', async () => {
  const { time, logIn } = setUp();
  const flood = Promise.all(Array.from({ length: 11_000 }, () => logIn('shop', 'right')));
  const others = Promise.all(Array.from({ length: 10 }, () => logIn('billing', 'right')));
  await time.advance(100);
  assert.deepEqual(new Set(await others), new Set([`true after ${HASH_MS}`]));
  assert.deepEqual(new Set((await flood).slice(0, 10_000)), new Set([`true after ${HASH_MS}`]));
  assert.equal((await flood).at(-1), 'etcdserver: too many requests after 0');
});
