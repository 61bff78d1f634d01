// Shows that a crash of the simulated disk does all that the task says, and nothing else.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { range } from '../checks/property.ts';
import { SimulatedDisk } from './disk.ts';
import type { Disk } from './interface.ts';
import { Workload } from './workload.ts';

const contentsOf = (disk: Disk): string =>
  disk
    .list()
    .map((name) => `${name}=${disk.read(name, 0, 100).toString('latin1')}`)
    .join(' ');

/** Returns what many crashes leave of a synced file "a" with the text "old", after `change`. */
function outcomesOf(change: (disk: Disk) => void): string[] {
  const disk = new SimulatedDisk();
  disk.api.create('a');
  disk.api.append('a', Buffer.from('old'));
  disk.api.sync('a');
  disk.api.syncDirectory();
  change(disk.api);
  const before = contentsOf(disk.api);
  const workload = new Workload(1);
  const outcomes = new Set(range(1000).map(() => contentsOf(disk.copy().afterCrash(workload.damage()).disk.api)));
  assert.equal(contentsOf(disk.api), before);
  return [...outcomes].sort();
}

test('an unsynced append may be lost, cut short, zeroed or garbled, and spares the bytes before it', () => {
  const outcomes = outcomesOf((disk) => disk.append('a', Buffer.from('xy')));
  for (const outcome of ['a=old', 'a=oldx', 'a=oldxy', 'a=old\0\0', 'a=old\0y', 'a=oldyy']) assert.ok(outcomes.includes(outcome), outcome);
  for (const outcome of outcomes) assert.match(outcome, /^a=old.{0,2}$/s);
});

test('an overwritten byte is the old one or the new one', () => {
  assert.deepEqual(
    outcomesOf((disk) => disk.write('a', 1, Buffer.from('XY'))),
    ['a=oXY', 'a=oXd', 'a=olY', 'a=old'],
  );
});

test('a truncation may be undone, also that of create', () => {
  assert.deepEqual(
    outcomesOf((disk) => disk.create('a')),
    ['a=', 'a=old'],
  );
});

test('a sync saves the bytes of a file but not its name, and syncDirectory does the opposite', () => {
  const written = (sync: (disk: Disk) => void): string[] =>
    outcomesOf((disk) => {
      disk.create('b');
      disk.append('b', Buffer.from('x'));
      sync(disk);
    });
  assert.deepEqual(
    written((disk) => disk.sync('b')),
    ['a=old', 'a=old b=x'],
  );
  assert.deepEqual(
    written((disk) => disk.syncDirectory()),
    ['a=old b=', 'a=old b=\0', 'a=old b=x', 'a=old b=y'],
  );
});

test('changes to different names survive in any combination, and those to one name in their order', () => {
  assert.deepEqual(
    outcomesOf((disk) => {
      disk.create('b');
      disk.remove('a');
    }),
    ['', 'a=old', 'a=old b=', 'b='],
  );
  assert.deepEqual(
    outcomesOf((disk) => {
      disk.rename('a', 'b');
      disk.create('a');
    }),
    ['a= b=old', 'a=old', 'b=old'],
  );
});

test('a copy of a disk, and the buffers of its caller, are independent of it', () => {
  const disk = new SimulatedDisk();
  const bytes = Buffer.from('abc');
  disk.api.create('a');
  disk.api.append('a', bytes);
  bytes.fill(0);
  disk.api.read('a', 0, 3).fill(0);
  const [first, second] = [disk.copy(), disk.copy()];
  disk.api.append('a', Buffer.from('d'));
  first.api.append('a', Buffer.from('e'));
  disk.api.truncate('a', 1);
  disk.api.append('a', Buffer.from('f'));
  first.api.write('a', 0, Buffer.from('g'));
  assert.deepEqual(
    [disk, first, second].map(({ api }) => contentsOf(api)),
    ['a=af', 'a=gbce', 'a=abc'],
  );
});

test('a wrong argument is an error that says what is wrong', () => {
  const { api } = new SimulatedDisk();
  api.create('a');
  assert.throws(() => api.read('b', 0, 1), /there is no file 'b'/);
  assert.throws(() => api.read('a', -4, 4), /the offset must be a whole number, not -4/);
  assert.throws(() => api.write('a', 1, Buffer.from('x')), /the file has only 0 bytes/);
  assert.throws(() => api.append('a', 'text' as never), /Buffer\.from/);
  for (const name of ['', '..', 'a/b']) assert.throws(() => api.create(name), /a name consists of/);
});
