// Tests the storage engine and the Raft log against power loss on a real file system. A child process writes to a store on
// ext4, which is shut down at a random time and remounted. Every acknowledged write must survive, and the store must be
// intact. The tests are skipped if the host cannot mount ext4 (see support/ext4.ts).
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Random, seededRandom } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { verifyStore } from '@distrokv/lsm';
import { open } from 'distrokv';
import { Ext4 } from '../support/ext4.ts';
import { openWriterStore, verifyUnits } from '../support/lsm-writer.ts';
import { isSoak } from '../support/tier.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const ROUNDS = (isSoak ? 12 : 4) * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const MAX_POWER_LOSS_DELAY_MS = 150;
const DISK_BYTES = 96 << 20;

/**
 * Runs a writer process until the simulated power loss, and returns the last unit that it acknowledged before that.
 *
 * Acknowledgments that arrive during the ioctl are ignored. In that window, even a process that only appends and calls
 * fdatasync sees a success for lost data in about one run in fifteen, which a real power failure cannot cause.
 */
async function writeUntilPowerIsLost(program: string, disk: Ext4, directory: string, random: Random): Promise<number> {
  const writer = spawn(process.execPath, [fileURLToPath(new URL(`../support/${program}.js`, import.meta.url)), directory], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const exited = once(writer, 'exit');
  const lines = createInterface({ input: writer.stdout });
  const closed = once(lines, 'close');
  let acknowledged = 0;
  lines.on('line', (line) => (acknowledged = Math.max(acknowledged, Number(line))));
  await Promise.race([once(lines, 'line'), exited]);
  assert.equal(writer.exitCode, null, 'the writer is still running before the power loss');
  await sleep(random.below(MAX_POWER_LOSS_DELAY_MS));
  const before = acknowledged;
  disk.losePower();
  // The writer may already have exited on an I/O error.
  writer.kill('SIGKILL');
  await exited;
  await closed;
  return before;
}

test(`no acknowledged write is lost in repeated power losses (seed ${SEED})`, async (t: TestContext) => {
  const disk = Ext4.create(DISK_BYTES);
  if (typeof disk === 'string') {
    t.skip(disk);
    return;
  }
  t.after(() => disk.remove());
  const random = seededRandom(SEED);
  const directory = join(disk.directory, 'db');
  let acknowledged = 0;
  for (let round = 0; round < ROUNDS; round++) {
    acknowledged = Math.max(acknowledged, await writeUntilPowerIsLost('lsm-writer', disk, directory, random));
    disk.unmount();
    disk.mount();
    const { faults } = await verifyStore(createNodeEnv(), directory);
    assert.deepEqual(faults, [], `round ${round}`);
    const engine = await openWriterStore(directory);
    const written = verifyUnits(engine);
    await engine.close();
    assert.ok(written >= acknowledged, `round ${round}: the last stored unit is ${written}, but ${acknowledged} was acknowledged`);
    acknowledged = written;
  }
  t.diagnostic(`${ROUNDS} rounds, ${acknowledged} units`);
});

test(`an embedded store keeps the writes that synced themselves in repeated power losses (seed ${SEED})`, async (t: TestContext) => {
  const disk = Ext4.create(DISK_BYTES);
  if (typeof disk === 'string') return t.skip(disk);
  t.after(() => disk.remove());
  const random = seededRandom(SEED);
  const directory = join(disk.directory, 'store');
  for (let round = 0; round < ROUNDS / 2; round++) {
    const acknowledged = await writeUntilPowerIsLost('embedded-writer', disk, directory, random);
    disk.unmount();
    disk.mount();
    await using kv = await open(directory);
    const stored = Number(await kv.get('count'));
    assert.ok(stored >= acknowledged, `round ${round}: the count is ${stored}, but ${acknowledged} was acknowledged`);
  }
});

test('the disk works again after a power loss, although another mount namespace had it mounted', async (t: TestContext) => {
  const disk = Ext4.create(DISK_BYTES);
  if (typeof disk === 'string') return t.skip(disk);
  t.after(() => disk.remove());
  const other = spawn('unshare', ['--mount', 'sh', '-c', 'echo ready; exec cat']);
  t.after(() => void other.kill());
  await Promise.race([once(other.stdout, 'data'), once(other, 'exit')]);
  assert.equal(other.exitCode, null, 'the other namespace exists');
  disk.losePower();
  disk.unmount();
  disk.mount();
  assert.doesNotThrow(() => writeFileSync(join(disk.directory, 'file'), 'text'));
});
