// Tests that scrubbing continues after a failed pass.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FsError, SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { Scrubber } from './scrub.ts';

test('running out of file descriptors is logged once, and a later pass finds the corruption', async () => {
  const time = new SimulatedTime();
  const fault = { kind: 'corrupt', file: '/d/db/000001.sst', offset: 7, what: 'a block', advice: '' };
  const passes = [
    () => Promise.reject(new FsError('too-many-files', '/d/db/manifest', 'too many files are open')),
    () => Promise.reject(new FsError('too-many-files', '/d/db/manifest', 'too many files are open')),
    () => Promise.resolve({ faults: [fault], tableBytes: 0 }),
  ];
  const warnings: string[] = [];
  const scrub = new Scrubber({
    env: createMemoryEnv({ seed: 1, time }),
    logger: { ...silentLogger, warn: (message) => void warnings.push(message) },
    engine: { verify: () => passes.shift()?.() } as unknown as Engine,
    periodMs: 3_600_000,
    others: () => [],
    borrow: () => Promise.reject(new Error('nobody is there')),
    receive: () => Promise.reject(new Error('nobody is there')),
  });
  scrub.start();
  await time.advance(120_000);
  assert.equal(warnings.length, 1);
  assert.match(scrub.problems.join(), /000001.sst is corrupt at byte 7/);
  await scrub.stop();
});
