// Tests writing and reading a base backup.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { type Env, Pacer, createMemoryEnv } from '@distrokv/env';
import { Archive } from './archive.ts';
import { readBaseBackup, writeBaseBackup } from './base-backup.ts';
import { DirectoryBackupTarget } from './directory-target.ts';

const PART_BYTES = 4 << 20;
const ignoreProgress = (): Promise<void> => Promise.resolve();

test('a base backup respects its rate limit, reads back exactly, and fails on a corrupt part', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const target = new Archive(new DirectoryBackupTarget(env, '/backup'), { env });
  const random = seededRandom(2);
  const contents = new Map<string, Buffer>();
  await env.fs.makeDirectory('/store');
  for (const [name, length] of [['000001.sst', 5 * PART_BYTES + 7] as const, ['000002.val', 0] as const, ['manifest', 100] as const]) {
    const bytes = Buffer.alloc(
      length,
      Uint8Array.from({ length: 1009 }, () => random.below(256)),
    );
    const file = await env.fs.open(`/store/${name}`, 'create');
    await file.write(bytes, 0);
    await file.close();
    contents.set(name, bytes);
  }
  const pacer = new Pacer(env, PART_BYTES);
  let isDone = false;
  const writing = writeBaseBackup(env, target, pacer, { base: 'copy', directory: '/store', metadata: {} }).then(() => (isDone = true));
  await env.time.advance(4900);
  assert.ok(!isDone, 'five parts take five seconds');
  await env.time.advance(200);
  await writing;

  await readBaseBackup(env, target, { base: 'copy', directory: '/restored' }, ignoreProgress);
  for (const [name, bytes] of contents) assert.ok(bytes.equals(await env.fs.readFile(`/restored/${name}`, 1 << 30)), name);
  env.fs.damage('/backup/copy/000001.sst.000003', (part) => void (part[1000] = (part[1000] as number) ^ 1));
  await assert.rejects(readBaseBackup(env, target, { base: 'copy', directory: '/again' }, ignoreProgress), /000001.sst.000003 is corrupt/);
});

async function writeStore(env: Env, parts: number): Promise<void> {
  await env.fs.makeDirectory('/store');
  const file = await env.fs.open('/store/000001.sst', 'create');
  for (let i = 0; i < parts; i++) await file.write(Buffer.alloc(PART_BYTES, i), i * PART_BYTES);
  await file.close();
}

test('one part is sealed ahead of the target, which gets one call at a time, and a failed part leaves no manifest', async (t) => {
  const env = createMemoryEnv({ seed: 1 });
  await writeStore(env, 4);
  const archive = new Archive(new DirectoryBackupTarget(env, '/backup'), { env, keys: [new Uint8Array(32)] });
  const seals = t.mock.method(archive, 'seal');
  const put = archive.put.bind(archive);
  const puts = t.mock.method(archive, 'put', async (name: string, bytes: Uint8Array) => {
    await new Promise<void>((resolve) => env.timers.after(1000, resolve));
    if (name.endsWith('.000002')) throw new Error('full');
    await put(name, bytes);
  });
  const job = { base: 'copy', directory: '/store', metadata: {} };
  const failing = assert.rejects(writeBaseBackup(env, archive, new Pacer(env, Infinity), job), /full/);
  for (const started of [1, 2, 3]) {
    await env.time.advance(started === 1 ? 500 : 1000);
    assert.deepEqual([seals.mock.callCount(), puts.mock.callCount()], [started + 1, started]);
  }
  await env.time.advance(5000);
  await failing;
  const names = (await archive.list('copy/')).map(({ name }) => name);
  assert.deepEqual(names, ['copy/000001.sst.000000', 'copy/000001.sst.000001']);
  for (const [i, name] of names.entries()) {
    const part = new Archive(archive, { env: undefined }).read(name);
    assert.ok(Buffer.alloc(PART_BYTES, i).equals(await part), name);
  }
});
