// Tests the directory lock with real processes. A rejected attempt takes a second, so the tests make few of them.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import nodeFs, { existsSync } from 'node:fs';
import { cp, mkdir, mkdtemp, readFile, readdir, rename, rm, utimes, writeFile } from 'node:fs/promises';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { rejectsWith } from '../../test-support/contract.ts';
import { pretendPlatform, replaceBuiltin } from '../../test-support/other-platform.ts';
import type { File } from '../../env.ts';
import { fsError } from '../../errors.ts';
import { createNodeEnv } from '../env.ts';
import { isMissing } from '../errors.ts';
import { Heartbeat, probe } from './heartbeat.ts';
import { readClaims } from './claim.ts';
import { Contenders } from './contenders.ts';
import { announcePresence } from './presence.ts';
import { ownIdentity } from './process-identity.ts';

const holderProgram = fileURLToPath(new URL('../../test-support/lock-holder.js', import.meta.url));
const { fs } = createNodeEnv();
const onLinux = { skip: process.platform === 'linux' ? false : 'requires process start times, which only Linux reports' };
const withPs = { skip: !existsSync('/bin/ps') && 'requires ps (Debian: procps)' };
/** Arguments for `unshare` that imitate a systemd-nspawn container, with its own pid namespace and boot ID. */
const CONTAINER = [
  '--pid',
  '--mount',
  '--fork',
  '--mount-proc',
  'sh',
  '-c',
  'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"',
];
const withContainers = {
  skip: spawnSync('unshare', [...CONTAINER, '/proc/version', 'true']).status !== 0 && 'requires permission to create containers',
};

async function lockPath(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'distrokv-lock-'));
  t.after(() => rm(directory, { recursive: true }));
  return `${directory}/LOCK`;
}

/**
 * Starts a process that holds the lock and leads its own process group. `command` is an optional wrapper to run it
 * under.
 */
async function startHolder(t: TestContext, path: string, ...command: string[]): Promise<ChildProcess> {
  const [program, ...args] = [...command, process.execPath, holderProgram, path];
  const holder = spawn(program, args, { detached: true, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  t.after(() => holder.exitCode === null && holder.signalCode === null && signal(holder, 'SIGKILL'));
  await once(holder, 'message');
  return holder;
}

function signal({ pid }: ChildProcess, name: NodeJS.Signals): void {
  assert.ok(pid !== undefined);
  process.kill(-pid, name);
}

async function kill(holder: ChildProcess): Promise<void> {
  const exited = once(holder, 'exit');
  signal(holder, 'SIGKILL');
  await exited;
}

async function heartbeatIn(path: string): Promise<string | undefined> {
  return (await readdir(path)).find((name) => /^\w+\.\d+$/.test(name));
}

/**
 * Writes another process's claim and returns its path. The claim has a regular file as its heartbeat if one is named,
 * and otherwise the format of the first release.
 */
async function writeClaim(path: string, claim: Partial<ReturnType<typeof ownIdentity>>, heartbeat?: string): Promise<string> {
  const { pid, start, boot, namespace } = { ...ownIdentity(), ...claim };
  await mkdir(path, { recursive: true });
  if (heartbeat !== undefined) await writeFile(`${path}/${heartbeat}`, '');
  const file = `${path}/${pid}.${start}.${boot}.${namespace}.00ff`;
  await writeFile(file, heartbeat === undefined ? '' : '{"host":"db-2","since":"2026-12-20T18:00:03.000Z"}');
  return file;
}

test('the error names a live holder, and the lock of a killed holder is taken over', async (t) => {
  const path = await lockPath(t);
  const holder = await startHolder(t, path);
  await assert.rejects(fs.lock(path), ({ message }: Error) => {
    const expected = `${path} is locked by process ${holder.pid}(?: \\(.*\\))? since \\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d UTC: stop it first`;
    assert.match(message, new RegExp(`^${expected}$`));
    return true;
  });
  await kill(holder);
  const lock = await fs.lock(path, { onTakeover: () => assert.fail('a dead holder needs no fence') });
  assert.equal((await readdir(path)).filter((name) => name !== '.gitignore').length, 2, 'the claim of the dead holder is removed');
  await lock.release();
  assert.deepEqual(await readdir(path), []);
});

test('a holder in another container keeps its lock while paused and loses it as soon as it is killed', withContainers, async (t) => {
  const path = await lockPath(t);
  const bootId = `${path}.boot`;
  await writeFile(bootId, 'a-boot-id-of-its-own\n');
  const holder = await startHolder(t, path, 'unshare', ...CONTAINER, bootId);
  signal(holder, 'SIGSTOP');
  // Backdate the claim, as if the holder had been paused for a minute.
  const claim = (await readdir(path)).find((name) => name.includes('a-boot-id-of-its-own')) ?? '';
  const before = new Date(Date.now() - 60_000);
  await utimes(`${path}/${claim}`, before, before);
  await assert.rejects(fs.lock(path), {
    code: 'locked',
    message: /by process 1 \(in another container or on another machine, host .+\) since /,
  });
  await kill(holder);
  await (await fs.lock(path, { onWait: assert.fail })).release();
});

test(
  'terminating a worker thread releases its lock',
  { skip: !['linux', 'win32'].includes(process.platform) && 'the lock is kept until the process ends' },
  async (t) => {
    const path = await lockPath(t);
    const worker = new Worker(holderProgram, { workerData: path });
    await once(worker, 'message');
    await assert.rejects(fs.lock(path), { code: 'locked', message: /by process \d+ \(this one\)/ });
    await worker.terminate();
    await (await fs.lock(path)).release();
  },
);

/** The identity of this process on macOS, which has no /proc. */
const withoutProc = { pid: process.pid, start: '', boot: '', namespace: '' };

/** Renames the only claim in `path` to the name that it would have on macOS, and returns its path. */
async function stripIdentity(path: string): Promise<string> {
  const name = (await readdir(path)).find((each) => each.split('.').length === 5) ?? '';
  const file = `${path}/${name.replace(/\..*\./, '....')}`;
  await rename(`${path}/${name}`, file);
  return file;
}

test('a paused holder keeps its lock when a full backlog refuses connections, as on macOS', onLinux, async (t) => {
  const path = await lockPath(t);
  const holder = await startHolder(t, path);
  signal(holder, 'SIGSTOP');
  const { connect } = net;
  const refuseWhenFull = (error: NodeJS.ErrnoException): void => {
    if (error.code === 'EAGAIN') error.code = 'ECONNREFUSED';
  };
  replaceBuiltin(t, net, 'connect', ((options: net.NetConnectOpts) => connect(options).on('error', refuseWhenFull)) as typeof connect);
  for (let probes = 0; (await probe(`${path}/${await heartbeatIn(path)}`)) !== 'refused'; probes++)
    assert.ok(probes < 100_000, 'the backlog never fills');
  assert.equal((await new Contenders(path, ownIdentity(), true).find())?.liveness, 'alive', 'according to the socket table');

  await stripIdentity(path);
  pretendPlatform(t, 'darwin');
  const contenders = new Contenders(path, withoutProc, false);
  assert.equal((await contenders.find())?.liveness, 'alive', 'according to the process table');
  await kill(holder);
  assert.equal(await contenders.find(), undefined);
});

test('without /proc, a process that started after a claim was made is not its holder', withPs, async (t) => {
  const path = await lockPath(t);
  await kill(await startHolder(t, path));
  const file = await stripIdentity(path);
  const reused = file.replace(/\d+(?=\.{4})/, String(process.ppid));
  await rename(file, reused);
  pretendPlatform(t, 'darwin');
  const livenessIfClaimedAt = async (since: Date): Promise<string | undefined> => {
    await writeFile(reused, JSON.stringify({ host: 'mac', since }));
    return (await new Contenders(path, withoutProc, false).find())?.liveness;
  };
  assert.equal(await livenessIfClaimedAt(new Date()), 'alive');
  assert.equal(await livenessIfClaimedAt(new Date(0)), undefined);
});

test('without /proc or a socket, a lock held by another thread of this process is respected', onLinux, async (t) => {
  const path = await lockPath(t);
  const worker = new Worker(holderProgram, { workerData: path });
  await once(worker, 'message');
  // Terminate the worker so that its files stay fixed. A live worker would keep renaming the heartbeat.
  await worker.terminate();
  const token = (await stripIdentity(path)).replace(/.*\./, '');
  for (const name of await readdir(path)) if (name.startsWith(token)) await rm(`${path}/${name}`);
  await writeFile(`${path}/${token}.1`, '');
  pretendPlatform(t, 'darwin');
  assert.equal((await new Contenders(path, withoutProc, false).find())?.liveness, 'alive');
});

test('a heartbeat works at a path that exceeds the Unix socket length limit', onLinux, async (t) => {
  const path = await lockPath(t);
  const deep = `${path}/${'d'.repeat(120)}`;
  await fs.makeDirectory(deep);
  const heartbeat = await Heartbeat.start(`${deep}/00ff`);
  assert.equal(await probe(`${deep}/00ff.1`), 'alive');
  await heartbeat.stop();
  assert.deepEqual(await readdir(deep), []);
});

test('a claim is stale if its pid is unused, was reused or belongs to an earlier boot', onLinux, async (t) => {
  const path = await lockPath(t);
  for (const claim of [{ start: '1' }, { pid: process.ppid, start: '1' }, { pid: 2 ** 22 + 1 }, { boot: 'another-boot' }]) {
    const file = await writeClaim(path, claim);
    const before = new Date(Date.now() - 60_000);
    await utimes(file, before, before);
    await (await fs.lock(path, { onTakeover: async () => {} })).release();
    assert.deepEqual(await readdir(path), [], JSON.stringify(claim));
  }
});

test('without start times, a claim with this pid is live only if this process created it', async (t) => {
  const path = await lockPath(t);
  await writeClaim(path, { start: '' });
  await (await fs.lock(path)).release();
  await writeClaim(path, { start: '', pid: process.ppid });
  await rejectsWith(fs.lock(path), 'locked', path);
});

test('a holder on another machine keeps its lock as long as it renews its heartbeat', onLinux, async (t) => {
  const path = await lockPath(t);
  const self = ownIdentity();
  const file = await writeClaim(path, { boot: 'another-boot', pid: 7 }, '00ff.1');
  let nowMs = 0;
  const contenders = new Contenders(path, self, false, new Set(), () => nowMs);
  const livenessAt = async (ms: number): Promise<string | undefined> => {
    nowMs = ms;
    return (await contenders.find())?.liveness;
  };
  assert.equal(await livenessAt(0), 'silent');
  assert.equal(await livenessAt(9_000), 'silent');
  await rename(`${path}/00ff.1`, `${path}/00ff.2`);
  assert.equal(await livenessAt(11_000), 'alive');
  assert.equal(await livenessAt(20_000), 'alive');
  assert.equal(await livenessAt(21_000), undefined);
  assert.deepEqual(await readdir(path), ['evicted'], `${file} is removed`);
  // The store inside the data directory has its own lock, and taking that over must not need a second timeout.
  await writeClaim(path, { boot: 'another-boot', pid: 7 }, '00ff.1');
  assert.equal((await new Contenders(path, self, false).find())?.liveness, 'silent');
  assert.equal(await new Contenders(path, self, false, contenders.evicted).find(), undefined);
});

test('after a timeout, each holder is asked to fence the files until one has done so', onLinux, async (t) => {
  const path = await lockPath(t);
  const before = new Date(Date.now() - 60_000);
  await utimes(await writeClaim(path, { boot: 'another-boot', pid: 7 }, '00ff.1'), before, before);
  await (await fs.lock(path)).release();
  const failing = fs.lock(path, { onTakeover: () => Promise.reject(fsError('no-space', 'write', 'log')) });
  await assert.rejects(failing, { code: 'no-space', message: /if that process has ended, remove \S+evicted/ });
  let fences = 0;
  for (let i = 0; i < 2; i++) await (await fs.lock(path, { onTakeover: async () => void fences++ })).release();
  assert.equal(fences, 1);
});

test('exactly one of a concurrent heartbeat renewal and a takeover succeeds', async (t) => {
  const path = await lockPath(t);
  await mkdir(path);
  const stem = `${path}/00ff`;
  const heartbeat = await Heartbeat.start(stem);
  await heartbeat.renew(nodeFs);
  const [name = ''] = await readdir(path);
  const renewed = heartbeat.renew(nodeFs).then(
    () => true,
    (thrown: unknown) => !isMissing(thrown),
  );
  const taken = fs.removeFile(`${path}/${name}`).then(
    () => true,
    () => false,
  );
  assert.notEqual(await renewed, await taken);
  await heartbeat.stop();
  await assert.rejects(heartbeat.renew(nodeFs), isMissing);
});

test('after a pause, a change fails if the lock has been taken meanwhile, and succeeds otherwise', async (t) => {
  const { now } = Date;
  let [pausedMs, links] = [0, 0];
  t.mock.method(Date, 'now', () => now() + pausedMs);
  const changes: Record<string, (file: File) => unknown> = {
    write: (file) => file.write(Uint8Array.of(1), 0),
    truncate: (file) => file.truncate(0),
    sync: (file) => file.sync(),
    link: (file) => fs.link(file.path, `${file.path}.${links++}`),
  };
  for (const [name, change] of Object.entries(changes)) {
    const path = await lockPath(t);
    const lock = await fs.lock(path);
    const file = await fs.open(`${path}.data`, 'create');
    pausedMs += 9000;
    await Promise.all([change(file), change(file)]);
    await rename(path, `${path}.taken`);
    pausedMs += 9000;
    await assert.rejects(async () => change(file), { code: 'lock-lost' }, name);
    await file.close();
    await lock.release();
  }
});

test('a change proceeds even if every renewal takes longer than it is valid', async (t) => {
  const path = await lockPath(t);
  const lock = await fs.lock(path);
  const file = await fs.open(`${path}.data`, 'create');
  let nowMs = Date.now();
  t.mock.method(Date, 'now', () => (nowMs += 9000));
  await file.write(Uint8Array.of(1), 0);
  assert.equal(file.size(), 1);
  await file.close();
  await lock.release();
});

test('a renewal waits for the thread pool only once', async (t) => {
  const path = await lockPath(t);
  const lock = await fs.lock(path);
  const file = await fs.open(`${path}.data`, 'create');
  const events: string[] = [];
  const traced =
    <Args extends unknown[]>(call: (...args: Args) => Promise<void>) =>
    (...args: [...Args, () => void]): void => {
      events.push('start');
      void call(...(args.slice(0, -1) as Args))
        .then(() => events.push('end'))
        .then(args.at(-1) as () => void);
    };
  t.mock.method(nodeFs, 'rename', traced(rename));
  t.mock.method(nodeFs, 'utimes', traced(utimes));
  const laterMs = Date.now() + 9000;
  t.mock.method(Date, 'now', () => laterMs);
  await file.write(Uint8Array.of(1), 0);
  assert.deepEqual(events.slice(0, 4), ['start', 'start', 'end', 'end']);
  await file.close();
  await lock.release();
});

test('what desktops, editors and cloud drives leave in a lock directory is neither read nor deleted', async (t) => {
  const path = await lockPath(t);
  await kill(await startHolder(t, path));
  const strays = ['README', '.DS_Store', 'Thumbs.db', 'desktop.ini'];
  for (const name of [...(await readdir(path)), 'evicted']) {
    strays.push(`._${name}`, `${name}~`, `.${name}.swp`);
    for (const mark of [' 2', ' (conflicted copy)']) strays.push(name + mark, name.replace(/(\.\w+)?$/, `${mark}$1`));
  }
  // These would pass for the files of a live holder.
  const live = `${process.ppid}....00ff`;
  strays.push(`._${live}`, `${live} 2`, `${live}~`, `.${live}.swp`, `${live} (conflicted copy)`);
  for (const name of strays) await writeFile(`${path}/${name}`, '');
  await (await fs.lock(path, { onWait: assert.fail, onTakeover: () => assert.fail('nobody was evicted') })).release();
  const presence = await announcePresence(path);
  await presence.sweep(() => assert.fail('nobody has died'));
  await presence.withdraw();
  assert.deepEqual(new Set(await readdir(path)), new Set(strays));
});

test('a lock directory has a .gitignore until its last claim is withdrawn', async (t) => {
  const path = await lockPath(t);
  const lock = await fs.lock(path);
  assert.equal(await readFile(`${path}/.gitignore`, 'utf8'), '*\n');
  await lock.release();
  assert.deepEqual(await readdir(path), []);
  const [first, second] = [await announcePresence(path), await announcePresence(path)];
  await first.withdraw();
  assert.equal(await readFile(`${path}/.gitignore`, 'utf8'), '*\n');
  await second.withdraw();
  assert.deepEqual(await readdir(path), []);
});

const ABSTRACT = ['env', 'DISTROKV_LOCK_SOCKET=abstract'];

test('a lock with an abstract socket can be copied, and the copy says nothing about its holder', onLinux, async (t) => {
  const path = await lockPath(t);
  signal(await startHolder(t, path, ...ABSTRACT), 'SIGSTOP');
  const heartbeat = await heartbeatIn(path);
  await cp(path, `${path}.copy`, { recursive: true });
  assert.equal(await probe(`${path}/${heartbeat}`), 'alive');
  assert.equal(await probe(`${path}.copy/${heartbeat}`), 'unknown');
});

test(
  'with an abstract socket, a holder in another container keeps its lock while paused, until it is killed',
  withContainers,
  async (t) => {
    const path = await lockPath(t);
    const holder = await startHolder(t, path, ...ABSTRACT, 'unshare', '--pid', '--fork', '--mount-proc');
    signal(holder, 'SIGSTOP');
    let nowMs = 0;
    const contenders = new Contenders(path, ownIdentity(), true, new Set(), () => (nowMs += 60_000));
    for (let scans = 0; scans < 3; scans++) assert.equal((await contenders.find())?.liveness, 'alive');
    await kill(holder);
    await (await fs.lock(path, { graceMs: 60_000, onTakeover: () => assert.fail('a dead holder needs no fence') })).release();
  },
);

test('a holder with an abstract socket and another boot ID is dead at once, as after a power failure', withContainers, async (t) => {
  const path = await lockPath(t);
  const bootId = `${path}.boot`;
  await writeFile(bootId, 'a-boot-id-of-its-own\n');
  const holder = await startHolder(t, path, ...ABSTRACT, 'unshare', ...CONTAINER, bootId);
  await assert.rejects(fs.lock(path), { code: 'locked' });
  await kill(holder);
  await (await fs.lock(path, { onWait: assert.fail, onTakeover: () => assert.fail('a dead holder needs no fence') })).release();
});

test('a paused holder in another network namespace keeps its lock, except from the next member of its node', withContainers, async (t) => {
  const path = await lockPath(t);
  const holder = await startHolder(t, path, ...ABSTRACT, 'unshare', '--net', '--pid', '--fork', '--mount-proc');
  signal(holder, 'SIGSTOP');
  const { file } = (await readClaims(path)).claims[0] ?? assert.fail('no claim');
  await utimes(file, 1, 1);
  await assert.rejects(fs.lock(path, { graceMs: 0 }), { code: 'locked', message: /in another network namespace: stop it first/ });
  await kill(holder);
  await startHolder(t, path, ...ABSTRACT);
});
