// Tests that a hung backup directory blocks only a bounded number of threads, and that a slow link is not taken for a
// silent target.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { Archive } from './archive.ts';

test('no call reaches a directory until the aborted and timed-out ones have returned, and none fails for that alone', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const healed = Promise.withResolvers<Uint8Array>();
  const started: string[] = [];
  const get = (name: string): Promise<Uint8Array> => {
    started.push(name);
    return healed.promise;
  };
  const unused = (): never => assert.fail('not called');
  const target: BackupPlace = { title: '/backup', folder: '/backup', get, put: unused, list: unused, remove: unused };
  for (let term = 1; term <= 10; term++) {
    const abort = new AbortController();
    const call = new Archive(target, { env, signal: abort.signal }).get(`term ${term}`);
    abort.abort(new Error('no longer the leader'));
    await assert.rejects(call, /no longer the leader/);
  }
  const archive = new Archive(target, { env, timeoutMs: 1000 });
  await Promise.all([assert.rejects(archive.get('timed out'), /did not respond within 1 s/), env.time.advance(1000)]);
  const last = archive.get('last');
  assert.deepEqual(started, ['term 1']);
  healed.resolve(EMPTY);
  assert.equal(await last, EMPTY);
  assert.deepEqual(started, ['term 1', 'last']);
});

for (const [title, uploadMs, isSilent, outcome, atMs] of [
  ['goes on over a slow link', 100_000, false, /^done$/, 100_000],
  ['fails soon if the target is silent', Infinity, true, /did not respond within 15 s/, 30_000],
  ['fails in the end if only its own connection is dead', Infinity, false, /too slow: it must carry at least 64 kbit\/s/, 150_000],
] as const)
  test(`a large upload ${title}`, async () => {
    const env = createMemoryEnv({ seed: 1 });
    const never = new Promise<never>(() => {});
    const unused = (): never => assert.fail('not called');
    const put = (): Promise<void> => (uploadMs === Infinity ? never : env.timers.sleep(uploadMs));
    const get = (): Promise<never> => (isSilent ? never : Promise.reject(new Error('no such object')));
    const archive = new Archive({ title: 's3://slow', get, put, list: unused, remove: unused }, { env, timeoutMs: 15_000 });
    const ended = archive.put('part', new Uint8Array(1 << 20)).then(
      () => 'done',
      (error: Error) => error.message,
    );
    const endedAtMs = ended.then(() => env.clock.monotonicMs());
    await env.time.advance(200_000);
    assert.match(await ended, outcome);
    assert.equal(await endedAtMs, atMs);
  });
