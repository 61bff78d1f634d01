// Tests how the reserve reaches the disk. What it does for a full disk is tested through the engine.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { createMemoryEnv, silentLogger } from '@distrokv/env';
import { RESERVE } from '../file-names.ts';
import { DiskSpace } from './disk-space.ts';

const MIB = 1 << 20;

function setUp() {
  const env = createMemoryEnv({ seed: 1 });
  return { env, space: new DiskSpace({ env, directory: '', memtableBytes: 32 * MIB, logger: silentLogger }) };
}

test('a growing reserve leaves at most 4 MiB for the kernel to write later', async () => {
  const { env, space } = setUp();
  for (const mib of [1, 3, 7, 19]) {
    space.reserveFor(mib * MIB);
    await space.fillReserve();
  }
  await env.fs.syncDirectory('/');
  const durableBytes = (await env.fs.crash('lost', seededRandom(1)).sizeOf(`/${RESERVE}`)) ?? 0;
  assert.ok(space.reserveBytes > 20 * MIB && space.reserveBytes - durableBytes <= 4 * MIB, `${durableBytes} bytes were synced`);
});

test('closing does not wait until the reserve has reached the disk', async () => {
  const { env, space } = setUp();
  let syncs = 0;
  env.fs.onOperation = ({ kind }) => void (syncs += kind === 'sync' ? 1 : 0);
  space.reserveFor(32 * MIB);
  await space.close();
  assert.equal(syncs, 0);
  assert.equal(await env.fs.sizeOf(`/${RESERVE}`), 64 << 10);
});

test('on a full disk, work that borrows the reserve does not wait for it to be synced again', async () => {
  const { env, space } = setUp();
  space.reserveFor(8 * MIB);
  await space.fillReserve();
  space.markFull();
  let syncs = 0;
  env.fs.onOperation = ({ kind }) => void (syncs += kind === 'sync' ? 1 : 0);
  await space.withReserve(() => Promise.resolve());
  assert.equal(syncs, 0);
  assert.equal(await env.fs.sizeOf(`/${RESERVE}`), space.reserveBytes);
});
