// Tests the selection of garbage collector flags by V8 version.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { gcFlags, heapGrowthFlags } from './gc-flags.ts';

test('external memory accounting is enabled only on V8 versions known to support it', () => {
  const counts = (version: string): boolean => gcFlags(version).includes('--external-memory-accounted-in-global-limit');
  assert.ok(counts('14.6.202.34-node.59'));
  assert.deepEqual(['11.3.244.8-node.38', '12.4.254.21', '14.10.1.1', '15.0.1', ''].map(counts), [false, false, false, false, false]);
});

test("this Node's V8 is one of them, so that the move to another Node does not lose the flags unnoticed", () => {
  assert.ok(gcFlags(process.versions.v8).includes('--external-memory-accounted-in-global-limit'));
});

test('this V8 knows every flag that it is given', () => {
  const script = `for (const flag of ${JSON.stringify(gcFlags(process.versions.v8))}) require('node:v8').setFlagsFromString(flag)`;
  assert.equal(spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' }).stderr, '');
});

test('the heap grows less between full collections under a low memory limit', () => {
  const growth = (mib: number): number => Number(/--heap-growing-percent=(\d+)/.exec(gcFlags('13.6.1', mib * 2 ** 20).join(' '))?.[1]);
  assert.ok(growth(128) < growth(608));
});

/** Returns whether V8 starts a full collection while what it keeps grows from about 40 MiB to twice that, by `oneMiB` at a time. */
function collects(oneMiB: string, isBusy: boolean): boolean {
  const script = `
    const { setFlagsFromString } = require('node:v8');
    ${JSON.stringify(gcFlags(process.versions.v8))}.forEach(setFlagsFromString);
    const grow = (kept) => kept.push(${oneMiB});
    const kept = [];
    for (let mib = 0; mib < 40; mib++) grow(kept);
    setImmediate(async () => {
      require('node:vm').runInNewContext('gc')();
      setFlagsFromString('--trace-incremental-marking');
      ${JSON.stringify(heapGrowthFlags(Infinity, { isBusy, isNearLimit: false }))}.forEach(setFlagsFromString);
      for (let mib = 0; mib < 40; mib++) await new Promise((resolve) => setTimeout(resolve, 1, grow(kept)));
    });`;
  // The memory reducer would start a collection on a timer.
  const flags = ['--max-semi-space-size=2', '--no-memory-reducer'];
  const { stdout, status } = spawnSync(process.execPath, [...flags, '-e', script], { encoding: 'utf8' });
  assert.equal(status, 0);
  return stdout.includes('[IncrementalMarking] Start (');
}

for (const [memory, oneMiB] of Object.entries({
  heap: 'Array.from({ length: 128 }, () => new Array(1024).fill(0))',
  buffers: 'Buffer.alloc(1 << 20)',
}))
  test(`a busy server lets its ${memory} double, and one that has become quiet since its last collection collects early`, () => {
    assert.deepEqual([collects(oneMiB, true), collects(oneMiB, false)], [false, true]);
  });
