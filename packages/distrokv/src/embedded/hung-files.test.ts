// Tests `close` on a member whose simulated disk hangs, or is only slow.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FileWatch, createMemoryEnv } from '@distrokv/env';
import { type KvError, storeOn } from '@distrokv/kv';
import { hostConfig } from '@distrokv/sim/world';
import { reportHangs } from './hung-files.ts';
import { createInProcessClient } from './in-process-client.ts';
import { startMember } from './start-member.ts';

/** Closes a store whose syncs take `syncMs`. Returns the warnings, the error, and how long `close` took. */
async function closeWith(
  syncMs: number,
  timeout: '10s' | undefined,
): Promise<{ warnings: string; failure: KvError | undefined; seconds: number }> {
  const memory = createMemoryEnv({ seed: 1, host: 'n1' });
  const warnings: string[] = [];
  const watch = FileWatch.of({ ...memory, warn: (message) => void warnings.push(message) });
  const { env } = watch;
  let seconds = Infinity;
  let failure: KvError | undefined;
  const use = async (): Promise<void> => {
    const server = await startMember({ env, config: hostConfig('n1', undefined, 'n1=http://n1:2380'), sizes: { segmentBytes: 1 << 20 } });
    const client = createInProcessClient(server, { name: 'n1', env });
    const kv = storeOn(client, { env, close: reportHangs(watch).guard(() => server.stop({ graceMs: 0 })) });
    await kv.set('key', 'value');
    memory.fs.delayBy((kind) => (kind === 'sync' ? env.timers.sleep(syncMs) : undefined));
    const startMs = env.clock.monotonicMs();
    await kv.close({ timeout }).catch((error: KvError) => (failure = error));
    seconds = (env.clock.monotonicMs() - startMs) / 1000;
  };
  const used = use();
  for (let i = 0; i < 60 && seconds === Infinity; i++) await Promise.race([used, memory.time.advance(1000)]);
  return { warnings: warnings.join('\n'), failure, seconds };
}

test('close rejects at its timeout on a hung disk, and names the file', async () => {
  const { warnings, failure, seconds } = await closeWith(1e9, '10s');
  assert.equal(seconds, 10);
  assert.match(warnings, /^sync of \/data\/\S+ has not returned for 5 s/);
  assert.equal(failure?.code, 'locked');
  assert.match(failure.message, /^close gave up: .* may be lost, because sync of \/data\//);
});

test('without a timeout, close gives up on a call after 30 s', async () => {
  const { seconds } = await closeWith(1e9, undefined);
  assert.ok(seconds >= 30 && seconds <= 33, `${seconds} s`);
});

test('close waits for a slow disk beyond its timeout', async () => {
  const { warnings, failure, seconds } = await closeWith(4500, '10s');
  assert.ok(seconds > 10 && seconds < Infinity, `${seconds} s`);
  assert.deepEqual([warnings, failure], ['', undefined]);
});
