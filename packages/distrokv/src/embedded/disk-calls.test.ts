// Counts what an embedded store asks of a real disk for a lone write, and for a start.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { open } from '../open.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';

const timeout = 60_000;
/** The types of ext4, XFS, Btrfs, tmpfs and overlayfs. */
const isLocal =
  process.platform === 'linux' && [0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630].includes(fs.statfsSync(tmpdir()).type);
const onLinux = { timeout, skip: !isLocal && 'requires a local file system on Linux' };
/** Enough writes for the log to have preallocated its whole reserve. */
const WARM_UP_WRITES = 40;

async function warmUp(kv: { set(key: string, value: string): Promise<unknown> }): Promise<void> {
  for (let i = 0; i < WARM_UP_WRITES; i++) await kv.set('key', `${i}`);
}

test('a lone write is one call on the disk, and if that call fails, the store stops', onLinux, async (t) => {
  const kv = await open(temporaryDirectory(t));
  await warmUp(kv);
  const durableWrites = t.mock.method(fs, 'writev').mock;
  const syncs = t.mock.method(fs, 'fdatasync').mock;
  for (let i = 0; i < 20; i++) await kv.set('key', 'value');
  // The store also writes in the background.
  assert.ok(durableWrites.callCount() >= 17 && syncs.callCount() <= 3, `${durableWrites.callCount()} and ${syncs.callCount()}`);

  const failure = Object.assign(new Error('EIO: i/o error, write'), { code: 'EIO' });
  const failing = t.mock.method(fs, 'writev', (...args: unknown[]) => process.nextTick(args.at(-1) as () => void, failure)).mock;
  await assert.rejects(warmUp(kv), { code: 'unknown-outcome', maybeApplied: true, message: /i\/o error|input\/output error/ });
  failing.restore();
  await assert.rejects(kv.set('key', 'later'), { reason: 'stopped' });
  await kv.close().catch(() => {});
});

test('a start writes less than 1 MiB, although the log has its whole reserve', { timeout }, async (t) => {
  const directory = temporaryDirectory(t);
  await using first = await open(directory);
  await warmUp(first);
  await first.close();
  const { mock } = t.mock.method(fs, 'write');
  await using _second = await open(directory);
  const bytes = mock.calls.reduce((sum, call) => sum + ((call.arguments as unknown[])[3] as number), 0);
  assert.ok(bytes > 0 && bytes < 1 << 20, `${bytes} bytes`);
});
