// Every option that takes a duration, with extreme durations, on the host's real timers. An error in the background fails
// the test as an unhandled one.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { createMemoryEnv, reservePort } from '@distrokv/env';
import { storeOn } from '@distrokv/kv';
import { type Client, type Duration, type Store, connect, open, text } from '../index.ts';
import { startRealServer } from '../test-support/real-server.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';

const directory = temporaryDirectory();

/** Beyond Node's timers, the longest TTL, and the longest duration. */
const LONG: readonly Duration[] = ['90d', '104000d', '104000000d'];

async function runJob(kv: Store, name: string, keep: Duration, options: { ttl?: Duration; timeout?: Duration }): Promise<void> {
  const queue = kv.queue(name, text, { results: text, keep });
  await using _worker = queue.work((value) => value, options);
  assert.equal((await queue.wait(await queue.send('value')))?.result, 'value');
}

/** The second word of each name is the option. */
const USES: Readonly<Record<string, (kv: Store, name: string, duration: Duration) => Promise<unknown>>> = {
  'the ttl of set': (kv, name, ttl) => kv.set(name, '', { ttl }),
  'the ttl of a lock': async (kv, name, ttl) => (await kv.lock(name, { ttl })).release(),
  'the wait of a lock': async (kv, name, wait) => (await kv.lock(name, { wait })).release(),
  'the ttl of a slot': async (kv, name, ttl) => (await kv.semaphore(name, 1, { ttl })).release(),
  'the keep of once': (kv, name, keep) => kv.once(name, async () => undefined, { keep }),
  'the window of a rate limit': (kv, name, window) => kv.rateLimit(name, { limit: 1, window }),
  'the keep of a queue': (kv, name, keep) => runJob(kv, name, keep, {}),
  'the ttl of a worker': (kv, name, ttl) => runJob(kv, name, '1h', { ttl }),
  'the timeout of a job': (kv, name, timeout) => runJob(kv, name, '1h', { timeout }),
  async 'the delay of a job'(kv, name, delay) {
    const queue = kv.queue(name, text);
    assert.equal((await queue.get(await queue.send('', { delay })))?.state, 'delayed');
    await runJob(kv, name, '1h', {});
  },
};

/** A duration of months must work. Any other may also be rejected, with a message that names the option. */
async function check(duration: Duration, option: string, use: () => Promise<unknown>): Promise<void> {
  await use().catch((error: unknown) => {
    if (duration === '90d' || !(error instanceof TypeError && error.message.startsWith(`${option}: `))) throw error;
  });
}

test('a long duration works, or is rejected at the call', { timeout: 120_000 }, async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  for (const duration of LONG) {
    const kv = await connect(server.endpoint, { connectTimeout: duration, requestTimeout: duration });
    for (const [name, use] of Object.entries(USES))
      await check(duration, name.split(' ')[1] ?? '', () => use(kv, `${name} ${String(duration)}`, duration));
    await kv.close({ timeout: duration });
  }
  for (const option of ['connectTimeout', 'requestTimeout'])
    await assert.rejects(connect(server.endpoint, { [option]: '0s' }), { name: 'TypeError', message: /must be greater than zero/ });
});

test('the durations of open work, or are rejected', { timeout: 120_000 }, async () => {
  for (const history of ['0s', '1ms', ...LONG] as const)
    await check(history, 'history', async () => {
      await using kv = await open(join(directory, String(history)), { history });
      await kv.set('a', '');
    });
  const members = { a: `http://127.0.0.1:${await reservePort()}` };
  for (const [heartbeat, election] of [
    ['0s', '1s'],
    ['100ms', '0s'],
    ['1s', '1s'],
    ['30d', '300d'],
  ] as const)
    // prettier-ignore
    await assert.rejects(open(join(directory, 'member'), { cluster: { name: 'a', members, heartbeat, election } }), /heartbeat|election/);
});

test('a wait of months does not end early', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const lock: Client['lock'] = (_name, options) => new Promise(() => options?.onWait?.());
  let failure: unknown;
  storeOn({ lock } as Client, { env, close: async () => undefined })
    .lock('a', { wait: '90d' })
    .catch((error: unknown) => (failure = error));
  await env.time.advance(89 * 86_400_000);
  assert.equal(failure, undefined);
  await env.time.advance(2 * 86_400_000);
  assert.match(String(failure), /is held by another client/);
});
