// An engine that passes on the simulated disk must find the same behavior on the real one.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { SimulatedDisk } from '../engine/disk.ts';
import type { Disk } from '../engine/interface.ts';
import { openDisk } from './file-disk.ts';

test('real files give the same results as the simulated disk, and reject the same calls', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-lab-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const disks = [openDisk(join(directory, 'disk')), new SimulatedDisk().api];
  const random = seededRandom(1);
  const anyName = (): string => ['a', 'b.log', '10', '../outside'][random.below(4)] as string;
  for (let i = 0; i < 2000; i++) {
    const [name, other, offset, bytes] = [anyName(), anyName(), random.below(6) - 1, Buffer.alloc(random.below(9), i)];
    const calls: ((disk: Disk) => unknown)[] = [
      (disk) => disk.create(name),
      (disk) => disk.append(name, bytes),
      (disk) => disk.write(name, offset, bytes),
      (disk) => disk.read(name, offset, bytes.length),
      (disk) => disk.truncate(name, offset),
      (disk) => disk.rename(name, other),
      (disk) => disk.remove(name),
      (disk) => disk.list().map((each) => [each, disk.read(each, 0, disk.size(each))]),
    ];
    const call = calls[random.below(calls.length)];
    const [real, simulated] = disks.map((disk) => {
      try {
        return call?.(disk);
      } catch {
        return 'rejected';
      }
    });
    assert.deepEqual(real, simulated, `step ${i}: ${String(call)}`);
  }
});
