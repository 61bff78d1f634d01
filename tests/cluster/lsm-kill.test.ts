// Tests the storage engine's crash recovery. A child process writes, prints each acknowledgment, and is killed with
// SIGKILL at a random time, many times in a row.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '@distrokv/base';
import { verifyStore } from '@distrokv/lsm';
import { createNodeEnv } from '@distrokv/env';
import { bundleProgram } from '../support/bundle.ts';
import { openWriterStore, verifyUnits } from '../support/lsm-writer.ts';
import { isSoak } from '../support/tier.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const ROUNDS = isSoak ? 100 : 15;
const MAX_KILL_DELAY_MS = 60;

test(`no acknowledged write is lost in ${ROUNDS} rounds of kill -9 of the writing process (seed ${SEED})`, async (t) => {
  const random = seededRandom(SEED);
  const root = mkdtempSync(join(tmpdir(), 'distrokv-lsm-kill-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [program, directory] = [await bundleProgram('lsm-writer', join(root, 'program')), join(root, 'db')];
  let acknowledged = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const writer = spawn(process.execPath, [program, directory], { stdio: ['ignore', 'pipe', 'inherit'] });
    const exited = once(writer, 'exit');
    const lines = createInterface({ input: writer.stdout });
    const closed = once(lines, 'close');
    lines.on('line', (line) => (acknowledged = Math.max(acknowledged, Number(line))));
    // The random delay starts at the first acknowledgment.
    await once(lines, 'line');
    await sleep(random.below(MAX_KILL_DELAY_MS));
    writer.kill('SIGKILL');
    const [, signal] = (await exited) as [number | null, string | null];
    assert.equal(signal, 'SIGKILL', 'the writer was still running when it was killed');
    await closed;
  }
  const { faults } = await verifyStore(createNodeEnv(), directory);
  assert.deepEqual(faults, []);
  const engine = await openWriterStore(directory);
  const written = verifyUnits(engine);
  assert.ok(written >= acknowledged, `the last stored unit is ${written}, but ${acknowledged} was acknowledged`);
  t.diagnostic(`${acknowledged} units acknowledged, ${written} found`);
  await engine.close();
});
