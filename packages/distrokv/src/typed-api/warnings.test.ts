// Tests the option `onWarning` on a real member.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import { type ConnectOptions, type KvWarning, connect, text, warn, withOnWarning } from '@distrokv/kv';
import { startRealServer } from '../test-support/real-server.ts';

async function failOneJob(t: TestContext, onWarning: ConnectOptions['onWarning'], failure: Error): Promise<string> {
  const server = await startRealServer();
  t.after(() => server.close());
  await using kv = await connect(server.endpoint, { onWarning });
  const queue = kv.queue('mail', text);
  queue.work(() => Promise.reject(failure), { attempts: 1 });
  const id = await queue.send('ada');
  assert.equal((await queue.wait(id))?.state, 'dead');
  return id;
}

test('a failed job reaches onWarning with its code, its fields and the original error', async (t) => {
  const warnings: KvWarning[] = [];
  const failure = new Error('the mailbox is full');
  const job = await failOneJob(t, (warning) => warnings.push(warning), failure);
  assert.deepEqual(
    warnings.map(({ code, fields }) => ({ code, fields })),
    [{ code: 'job-failed', fields: { queue: 'mail', job, attempt: 1, attempts: 1 } }],
  );
  assert.equal(warnings[0]?.error, failure);
});

test('a warning is a process warning only without onWarning, or if that throws or rejects', async () => {
  const printed: string[] = [];
  const env = { ...createMemoryEnv({ seed: 1 }), warn: (message: string) => void printed.push(message) };
  const throws = (): never => assert.fail('no log');
  const functions = { absent: undefined, works: () => {}, throws, rejects: async () => throws() };
  for (const [message, onWarning] of Object.entries(functions))
    warn(withOnWarning(env, onWarning), { code: 'job-failed', message, fields: {} });
  await new Promise(setImmediate);
  assert.deepEqual(printed, ['absent', 'throws (onWarning failed: no log)', 'rejects (onWarning failed: no log)']);
});

test('an onWarning that is not a function is rejected', async () => {
  await assert.rejects(connect('127.0.0.1:1', { onWarning: console as never }), /onWarning: expected a function, got object/);
});

test('the guide lists every code', () => {
  const read = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8');
  const codesIn = (source: string, pattern: RegExp): unknown[] => [...source.matchAll(pattern)].map(([, code]) => code ?? '').sort();
  const declared = codesIn(read('packages/kv/src/errors/warnings.ts'), /^ {2}\| '([a-z-]+)'/gm);
  assert.ok(declared.length > 0);
  assert.deepEqual(codesIn(read('docs/guides/warnings.md'), /^\| `([a-z-]+)`/gm), declared);
});
