// The contract test suite that every implementation of `Env` must pass. Behavior specific to one implementation is
// tested next to it.
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import type { Env, File } from '../env.ts';
import { FsError, type FsErrorCode } from '../errors.ts';
import { beforeNextEvent } from '../node/event-loop.ts';

/** An environment with an empty directory, and the controls that the tests need. */
export interface Fixture {
  readonly env: Env;
  readonly directory: string;
  /** Advances simulated time. It does nothing on a real host, where time passes by itself. */
  readonly advance: (ms: number) => Promise<void>;
  /** Simulates another machine taking over the lock `path` while this process is paused. */
  readonly takeOver: (path: string) => Promise<void>;
}

type CreateFixture = (t: TestContext) => Promise<Fixture>;

export function contract(implementation: string, createFixture: CreateFixture): void {
  describe(`${implementation}: files`, () => fileTests(createFixture));
  describe(`${implementation}: directories`, () => directoryTests(createFixture));
  describe(`${implementation}: locks`, () => lockTests(createFixture));
  describe(`${implementation}: time and randomness`, () => timeTests(createFixture));
}

/** Asserts that `promise` rejects with an FsError that has this code and a one-line message containing the path. */
export async function rejectsWith(promise: Promise<unknown>, code: FsErrorCode, path: string): Promise<void> {
  await assert.rejects(promise, (error) => {
    assert.ok(error instanceof FsError, String(error));
    assert.equal(error.code, code, error.message);
    assert.ok(error.message.includes(path) && !error.message.includes('\n'), error.message);
    return true;
  });
}

async function textOf(env: Env, path: string): Promise<string> {
  return new TextDecoder().decode(await env.fs.readFile(path, 1_000));
}

async function makeFile(env: Env, path: string, text: string): Promise<void> {
  const file = await env.fs.open(path, 'create');
  await file.write(utf8(text), 0);
  await file.close();
}

function readAll(file: File, length: number, position = 0): string {
  const into = new Uint8Array(length);
  return new TextDecoder().decode(into.subarray(0, file.readSync(into, position)));
}

function fileTests(createFixture: CreateFixture): void {
  test('written data can be read back with both synchronous and asynchronous calls', async (t) => {
    const { env, directory } = await createFixture(t);
    const file = await env.fs.open(`${directory}/a`, 'create');
    file.writeSync(utf8('hello '), 0);
    await file.write(utf8('world'), 6);
    await file.write(utf8('J'), 0);
    assert.equal(file.size(), 11);
    assert.equal(readAll(file, 11), 'Jello world');
    const into = new Uint8Array(20);
    assert.equal(await file.read(into, 6), 5, 'a read is short only at the end');
    assert.equal(await file.read(into, 11), 0);
    assert.equal(await file.read(into, 500), 0);
    await file.sync();
    await file.sync(true);
    await file.close();
    assert.equal(await textOf(env, `${directory}/a`), 'Jello world');
    assert.equal(await env.fs.sizeOf(`${directory}/a`), 11);
  });

  test('a durable write overwrites and extends like any other', async (t) => {
    const { env, directory } = await createFixture(t);
    const file = await env.fs.open(`${directory}/a`, 'create');
    await file.writeDurably(utf8('hello'), 0);
    await file.writeDurably(utf8('J'), 0);
    await file.writeDurably(utf8('y fish'), 4);
    assert.deepEqual([file.size(), readAll(file, 20)], [10, 'Jelly fish']);
    await file.close();
    await rejectsWith(file.writeDurably(utf8('x'), 0), 'closed', `${directory}/a`);
  });

  test('a read can request more than 2 GiB', async (t) => {
    const { env, directory } = await createFixture(t);
    await makeFile(env, `${directory}/a`, 'hello');
    const file = await env.fs.open(`${directory}/a`, 'read');
    // Only the pages that are touched use memory.
    const into = new Uint8Array(2 ** 31 + 1);
    assert.deepEqual([file.readSync(into, 0), await file.read(into, 0), fromUtf8(into.subarray(0, 6))], [5, 5, 'hello\0']);
    await file.close();
  });

  test('truncate shortens the file, and later appends start at the new end', async (t) => {
    const { env, directory } = await createFixture(t);
    await makeFile(env, `${directory}/a`, 'abcdef');
    const file = await env.fs.open(`${directory}/a`, 'write');
    await file.truncate(2);
    assert.equal(file.size(), 2);
    file.writeSync(utf8('X'), 2);
    assert.equal(readAll(file, 10), 'abX');
    await file.close();
  });

  test('open enforces its mode and rejects invalid paths', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/a`;
    await rejectsWith(env.fs.open(path, 'read'), 'not-found', path);
    await makeFile(env, path, 'kept');
    await rejectsWith(env.fs.open(path, 'create'), 'exists', path);
    const again = await env.fs.open(path, 'write');
    assert.equal(again.size(), 4);
    assert.equal(again.path, path);
    await again.close();
    await rejectsWith(env.fs.open(`${path}/b`, 'write'), 'not-a-directory', path);
    await rejectsWith(env.fs.open(`${directory}/none/b`, 'write'), 'not-found', 'none/b');
    await rejectsWith(env.fs.open(directory, 'read'), 'os', directory);
  });

  test('openSync opens a file for reading', async (t) => {
    const { env, directory } = await createFixture(t);
    await makeFile(env, `${directory}/a`, 'hello');
    const file = env.fs.openSync(`${directory}/a`);
    assert.deepEqual([file.path, file.size(), readAll(file, 9, 1)], [`${directory}/a`, 5, 'ello']);
    file.closeSync();
    assert.throws(() => file.closeSync(), { code: 'closed' });
    await assert.rejects(file.read(new Uint8Array(1), 0), { code: 'closed' });
    assert.throws(() => env.fs.openSync(`${directory}/missing`), { code: 'not-found' });
    assert.throws(() => env.fs.openSync(directory), { code: 'os' });
  });

  test('a closed file rejects every call', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/a`;
    const file = await env.fs.open(path, 'create');
    await file.close();
    for (const call of [
      async () => file.readSync(new Uint8Array(1), 0),
      () => file.read(new Uint8Array(1), 0),
      async () => file.writeSync(utf8('x'), 0),
      () => file.write(utf8('x'), 0),
      () => file.truncate(0),
      () => file.sync(),
      () => file.sync(true),
      () => file.close(),
    ]) {
      await rejectsWith(call(), 'closed', path);
    }
  });

  test('close waits for calls in flight', async (t) => {
    const { env, directory } = await createFixture(t);
    const file = await env.fs.open(`${directory}/a`, 'create');
    const writes = Promise.all([file.write(new Uint8Array(100_000), 0), file.sync()]);
    await Promise.all([file.close(), writes]);
    assert.equal(await env.fs.sizeOf(`${directory}/a`), 100_000);
  });

  test('a write or truncate that would leave a hole fails an assertion', async (t) => {
    const { env, directory } = await createFixture(t);
    const file = await env.fs.open(`${directory}/a`, 'create');
    assert.throws(() => file.writeSync(utf8('x'), 1), /must not leave a hole/);
    await assert.rejects(async () => file.write(utf8('x'), 1), /must not leave a hole/);
    await assert.rejects(async () => file.truncate(1), /must not extend/);
    await file.close();
  });

  test('readFile rejects a file larger than maxBytes', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/a`;
    await makeFile(env, path, 'four');
    assert.equal((await env.fs.readFile(path, 4)).length, 4);
    await rejectsWith(env.fs.readFile(path, 3), 'io', path);
    await rejectsWith(env.fs.readFile(`${path}2`, 3), 'not-found', `${path}2`);
  });

  test('freeBytes reports the free space, and rejects a missing path', async (t) => {
    const { env, directory } = await createFixture(t);
    const free = await env.fs.freeBytes(directory);
    assert.ok(free === undefined || free >= 0, `${free}`);
    await rejectsWith(env.fs.freeBytes(`${directory}/none`), 'not-found', `${directory}/none`);
  });

  test('volumeBytes is at least the free space, and rejects a missing path', async (t) => {
    const { env, directory } = await createFixture(t);
    const [volume, free] = [await env.fs.volumeBytes(directory), await env.fs.freeBytes(directory)];
    assert.ok((volume ?? Infinity) >= (free ?? 0), `${volume} < ${free}`);
    await rejectsWith(env.fs.volumeBytes(`${directory}/none`), 'not-found', `${directory}/none`);
  });

  test('a removed file stays readable through an open handle', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/a`;
    await makeFile(env, path, 'still here');
    const file = await env.fs.open(path, 'read');
    await env.fs.removeFile(path);
    assert.equal(await env.fs.sizeOf(path), undefined);
    assert.equal(readAll(file, 10), 'still here');
    await file.close();
    await rejectsWith(env.fs.removeFile(path), 'not-found', path);
  });
}

function directoryTests(createFixture: CreateFixture): void {
  test('directories are created with their parents, listed in order and removed only when empty', async (t) => {
    const { env, directory } = await createFixture(t);
    await env.fs.makeDirectory(`${directory}/x/y`);
    await env.fs.makeDirectory(`${directory}/x/y`);
    for (const name of ['b', 'a', 'B', '10', '9']) await makeFile(env, `${directory}/x/${name}`, name);
    assert.deepEqual(await env.fs.readDirectory(`${directory}/x`), ['10', '9', 'B', 'a', 'b', 'y']);
    await env.fs.syncDirectory(`${directory}/x`);
    await rejectsWith(env.fs.removeDirectory(`${directory}/x`), 'not-empty', `${directory}/x`);
    await env.fs.removeDirectory(`${directory}/x/y`);
    await rejectsWith(env.fs.readDirectory(`${directory}/x/y`), 'not-found', 'x/y');
    await rejectsWith(env.fs.syncDirectory(`${directory}/x/y`), 'not-found', 'x/y');
    await rejectsWith(env.fs.removeDirectory(`${directory}/x/y`), 'not-found', 'x/y');
  });

  test('directory operations fail on a regular file', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/a`;
    await makeFile(env, path, '');
    await rejectsWith(env.fs.makeDirectory(path), 'exists', path);
    await rejectsWith(env.fs.makeDirectory(`${path}/b`), 'not-a-directory', path);
    await rejectsWith(env.fs.readDirectory(path), 'not-a-directory', path);
    await rejectsWith(env.fs.removeDirectory(path), 'not-a-directory', path);
    await rejectsWith(env.fs.sizeOf(`${path}/b`), 'not-a-directory', path);
    assert.equal(await env.fs.sizeOf(directory), undefined, 'a directory has no size');
    assert.equal(await env.fs.sizeOf(`${directory}/none/b`), undefined);
  });

  test('rename replaces its target, and an open handle still reads the old file', async (t) => {
    const { env, directory } = await createFixture(t);
    await makeFile(env, `${directory}/old`, 'old');
    await makeFile(env, `${directory}/new`, 'new');
    const open = await env.fs.open(`${directory}/old`, 'read');
    await env.fs.rename(`${directory}/new`, `${directory}/old`);
    assert.deepEqual(await env.fs.readDirectory(directory), ['old']);
    assert.equal(await textOf(env, `${directory}/old`), 'new');
    assert.equal(readAll(open, 3), 'old');
    await open.close();
    await rejectsWith(env.fs.rename(`${directory}/new`, `${directory}/old`), 'not-found', `${directory}/new`);
  });

  test('link creates a hard link and fails if the name is taken', async (t) => {
    const { env, directory } = await createFixture(t);
    await makeFile(env, `${directory}/a`, 'one');
    await env.fs.link(`${directory}/a`, `${directory}/b`);
    await rejectsWith(env.fs.link(`${directory}/a`, `${directory}/b`), 'exists', `${directory}/b`);
    const file = await env.fs.open(`${directory}/a`, 'write');
    file.writeSync(utf8('two'), 0);
    await file.close();
    await env.fs.rename(`${directory}/a`, `${directory}/b`);
    assert.deepEqual(await env.fs.readDirectory(directory), ['a', 'b'], 'renaming one name of a file to the other changes nothing');
    await env.fs.removeFile(`${directory}/a`);
    assert.equal(await textOf(env, `${directory}/b`), 'two');
  });
}

function lockTests(createFixture: CreateFixture): void {
  test('a lock is exclusive until it is released', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/LOCK`;
    const lock = await env.fs.lock(path);
    await assert.rejects(env.fs.lock(path), { code: 'locked', path, message: /LOCK is locked by process \d+[^\n]*$/ });
    assert.deepEqual(await env.fs.readDirectory(directory), ['LOCK']);
    await lock.release();
    await lock.release();
    await (await env.fs.lock(path)).release();
    await rejectsWith(env.fs.lock(`${directory}/none/LOCK`), 'not-found', 'none/LOCK');
  });

  test('at most one of several concurrent callers acquires a lock', async (t) => {
    const { env, directory } = await createFixture(t);
    const path = `${directory}/LOCK`;
    const results = await Promise.allSettled(Array.from({ length: 5 }, () => env.fs.lock(path)));
    const taken = results.filter((result) => result.status === 'fulfilled');
    assert.ok(taken.length <= 1, `${taken.length} callers hold the lock`);
    for (const result of taken) await result.value.release();
    await (await env.fs.lock(path)).release();
  });

  test('a paused holder that lost its lock cannot change anything in the directory', async (t) => {
    const { env, directory, takeOver } = await createFixture(t);
    const { fs } = env;
    const [path, a, b] = [`${directory}/LOCK`, `${directory}/a`, `${directory}/b`];
    const lossCodes: unknown[] = [];
    const lock = await fs.lock(path, { onLost: (error) => lossCodes.push(error.code) });
    await makeFile(env, a, 'kept');
    const file = await fs.open(a, 'write');
    await takeOver(path);
    const changes = [
      () => file.write(utf8('lost'), 0),
      () => file.truncate(0),
      () => file.sync(),
      () => file.sync(true),
      () => fs.open(b, 'create'),
      () => fs.open(a, 'write'),
      () => fs.makeDirectory(b),
      () => fs.rename(a, b),
      () => fs.link(a, b),
      () => fs.removeFile(a),
    ];
    for (const change of changes) await assert.rejects(change, { code: 'lock-lost' }, String(change));
    assert.throws(() => file.writeSync(utf8('lost'), 0), { code: 'lock-lost', path: a });
    assert.deepEqual(lossCodes, ['lock-lost']);
    assert.equal(await textOf(env, a), 'kept');
    await file.close();
    await lock.release();
  });
}

function timeTests(createFixture: CreateFixture): void {
  test('timers fire in order, never early, and not after being canceled', async (t) => {
    const { env, advance } = await createFixture(t);
    const events: string[] = [];
    const start = env.clock.monotonicMs();
    const cancelled = env.timers.after(1, () => events.push('cancelled'));
    const done = new Promise<void>((resolve) => env.timers.after(30, resolve));
    env.timers.after(15, () => events.push(env.clock.monotonicMs() - start >= 15 ? 'second' : 'too early'));
    env.timers.after(0, () => events.push('first'));
    cancelled.cancel();
    await advance(30);
    await done;
    assert.deepEqual(events, ['first', 'second']);
    cancelled.cancel();
  });

  test('a periodic timer repeats until it is canceled from its own callback', async (t) => {
    const { env, advance } = await createFixture(t);
    let count = 0;
    const done = new Promise<void>((resolve) => {
      const timer = env.timers.every(2, () => {
        if (++count === 3) timer.cancel();
        if (count === 3) resolve();
      });
    });
    await advance(20);
    await done;
    const later = env.timers.sleep(10);
    await advance(10);
    await later;
    assert.equal(count, 3);
  });

  test('sleep waits for its full duration, and invalid delays are rejected', async (t) => {
    const { env, advance } = await createFixture(t);
    const start = env.clock.monotonicMs();
    const slept = env.timers.sleep(3);
    await advance(3);
    await slept;
    assert.ok(env.clock.monotonicMs() - start >= 3);
    assert.ok(env.clock.wallMs() > Date.UTC(2025, 0, 1));
    assert.throws(() => env.timers.after(-1, () => {}), /delay must be/);
    assert.throws(() => env.timers.after(Number.NaN, () => {}), /delay must be/);
    const distant = env.timers.after(2 ** 31, () => assert.fail('a long delay ended early'));
    await advance(5);
    distant.cancel();
    assert.throws(() => env.timers.every(2 ** 31, () => {}), /period must be/);
    assert.throws(() => env.timers.every(-1, () => {}), /period must be|delay must be/);
  });

  test('defer and yield run in order, after pending promise continuations', async (t) => {
    const { env } = await createFixture(t);
    const events: string[] = [];
    const hops = async (): Promise<void> => {
      for (let i = 0; i < 20; i++) await Promise.resolve();
      events.push('promises');
    };
    env.timers.defer(() => events.push('deferred'));
    const yielded = env.timers.yield().then(() => events.push('yielded'));
    await hops();
    await yielded;
    assert.deepEqual(events, ['promises', 'deferred', 'yielded']);
  });

  test('beforeNextEvent runs after the promise continuations of the current event and before the next event', async (t) => {
    const { env } = await createFixture(t);
    const events: string[] = [];
    env.timers.defer(() => {
      beforeNextEvent(() => events.push('before the next'));
      void (async () => {
        for (let i = 0; i < 20; i++) await Promise.resolve();
        events.push('promises');
      })();
    });
    env.timers.defer(() => events.push('next'));
    await env.timers.yield();
    assert.deepEqual(events, ['promises', 'before the next', 'next']);
  });

  test('random values are 32-bit integers that rarely repeat', async (t) => {
    const { env } = await createFixture(t);
    const drawn = new Set(Array.from({ length: 1_000 }, () => env.random.uint32()));
    assert.ok(drawn.size > 990 && [...drawn].every((n) => Number.isInteger(n) && n >= 0 && n < 2 ** 32));
    assert.equal(env.random.bytes(16).length, 16);
  });
}
