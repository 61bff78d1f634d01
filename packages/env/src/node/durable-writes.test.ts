// Tests which system calls a durable write makes on a real file.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { File } from '../env.ts';
import { NodeFileSystem } from './file-system.ts';
import { isLocal } from './local-file-system.ts';

const options = { skip: !(process.platform === 'linux' && (await isLocal(tmpdir()))) && 'requires a local file system on Linux' };
const files = new NodeFileSystem();

type Callback = (error: Error | null, result?: unknown) => void;

function temporaryPath(t: TestContext): string {
  const directory = fs.mkdtempSync(join(tmpdir(), 'distrokv-durable-'));
  t.after(() => fs.rmSync(directory, { recursive: true }));
  return join(directory, 'log');
}

/** Asks the kernel whether the writes to `fd` sync themselves. */
function hasDsync(fd: number): boolean {
  const flags = /flags:\s+(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))?.[1] ?? '';
  return (Number.parseInt(flags, 8) & fs.constants.O_DSYNC) !== 0;
}

/** Records the writes and syncs from now on. */
function watchCalls(t: TestContext): string[] {
  const calls: string[] = [];
  for (const name of ['write', 'writev', 'fdatasync'] as const) {
    const original = fs[name] as (...args: unknown[]) => void;
    t.mock.method(fs, name, (fd: number, ...rest: unknown[]) => {
      calls.push(hasDsync(fd) ? `${name} O_DSYNC` : name);
      original(fd, ...rest);
    });
  }
  return calls;
}

const writeTwice = (file: File): Promise<void> => file.writeDurably(utf8('one '), 0).then(() => file.writeDurably(utf8('two'), 4));

test('a durable write is one call with O_DSYNC, and other writes do not wait for the disk', options, async (t) => {
  const path = temporaryPath(t);
  const file = await files.open(path, 'create');
  const calls = watchCalls(t);
  await writeTwice(file);
  await file.write(utf8('!'), 7);
  assert.deepEqual(calls, ['writev O_DSYNC', 'writev O_DSYNC', 'write']);
  assert.equal(fs.readFileSync(path, 'utf8'), 'one two!');
  await file.close();
});

test('a durable write has two buffers, so that tracers see pwritev, and continues after a short count', options, async (t) => {
  const path = temporaryPath(t);
  const file = await files.open(path, 'create');
  const lengths: number[][] = [];
  const { writev } = fs;
  t.mock.method(fs, 'writev', (fd: number, buffers: Uint8Array[], position: number, done: Callback) => {
    const isFirst = lengths.push(buffers.map(({ length }) => length)) === 1;
    writev(fd, isFirst ? buffers.slice(0, 1) : buffers, position, done);
  });
  await file.writeDurably(utf8('record'), 0);
  assert.deepEqual(lengths.map(String), ['1,5', '1,4']);
  assert.equal(fs.readFileSync(path, 'utf8'), 'record');
  await file.close();
});

test('durable writes go to the open file, even if another has its name, and close frees both descriptors', options, async (t) => {
  const path = temporaryPath(t);
  const descriptors = (): number => fs.readdirSync('/proc/self/fd').length;
  const before = descriptors();
  const file = await files.open(path, 'create');
  fs.renameSync(path, `${path}.old`);
  fs.writeFileSync(path, 'copy');
  await writeTwice(file);
  assert.deepEqual([fs.readFileSync(`${path}.old`, 'utf8'), fs.readFileSync(path, 'utf8')], ['one two', 'copy']);
  await file.close();
  assert.equal(descriptors(), before);
});

const NFS = 0x6969;
const OBSTACLES: Readonly<Record<string, (t: TestContext) => unknown>> = {
  'on a network file system': (t) => t.mock.method(fs, 'statfs', (_: string, done: Callback) => done(null, { type: NFS })),
  'without a second descriptor': (t) => t.mock.method(fs, 'open', (_: string, __: number, done: Callback) => done(new Error('EMFILE'))),
};

for (const [name, arrange] of Object.entries(OBSTACLES))
  test(`${name}, a durable write is a write and a sync`, options, async (t) => {
    const file = await files.open(temporaryPath(t), 'create');
    arrange(t);
    const calls = watchCalls(t);
    await writeTwice(file);
    assert.deepEqual(calls, ['write', 'fdatasync', 'write', 'fdatasync']);
    await file.close();
  });

test('a durable write fails if the lock is taken over while it runs', options, async (t) => {
  const path = temporaryPath(t);
  const lockPath = join(path, '../LOCK');
  const lock = await files.lock(lockPath);
  const file = await files.open(path, 'create');
  const { writev } = fs;
  const { now } = Date;
  t.mock.method(fs, 'writev', (...args: Parameters<typeof writev>) => {
    for (const name of fs.readdirSync(lockPath)) fs.rmSync(join(lockPath, name));
    t.mock.method(Date, 'now', () => now() + 60_000);
    writev(...args);
  });
  await assert.rejects(file.writeDurably(utf8('record'), 0), { code: 'lock-lost' });
  await file.close();
  await lock.release();
});
