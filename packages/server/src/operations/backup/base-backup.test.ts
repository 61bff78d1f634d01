// Tests writing and reading a base backup.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { Pacer, createMemoryEnv } from '@distrokv/env';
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
