// Snapshots and continuous backups of embedded stores, restored with the commands of their guide.
import assert from 'node:assert/strict';
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { type KvWarning, type Store, connect, open } from 'distrokv';
import { s3Target } from 'distrokv/s3';
import { memoryStore } from 'distrokv/testing';
import { Distrokv, freePorts, outputOf, repository, temporaryDirectory } from '../support/cluster.ts';
import { blocksOf, commandsOf } from '../support/manual.ts';
import { startMinio } from '../support/minio.ts';
import { unless } from '../support/programs.ts';
import { checkShop, fillShop } from '../support/shop.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const [FROM_SNAPSHOT = '', FROM_BACKUP = ''] = blocksOf('guides/backups', 'Restore a store').flatMap(commandsOf);

/** A directory with the names that the guide uses. */
class Project {
  readonly path = temporaryDirectory();
  readonly data = join(this.path, 'data');
  readonly snapshot = join(this.path, 'snapshot.db');
  readonly backup = { to: join(this.path, 'backups') };
  readonly warnings: KvWarning[] = [];
  /** A slow machine can keep an `open` waiting. */
  readonly onWarning = (warning: KvWarning): unknown => warning.code === 'open-waiting' || this.warnings.push(warning);

  constructor(t: TestContext) {
    t.after(() => fs.rmSync(this.path, { recursive: true }));
  }

  /** Runs a command of the guide, and returns the directory that it has created. */
  async restore(command: string, ...flags: string[]): Promise<string> {
    const args = command.split(' ').slice(2);
    const restored = join(this.path, args.at(-1) ?? '');
    fs.rmSync(restored, { recursive: true, force: true });
    const output = await outputOf(new Distrokv([...args, ...flags], { cwd: this.path }));
    assert.match(output, /pass the directory to open\(\)/);
    assert.doesNotMatch(output, /\bmember\b/);
    return restored;
  }
}

/** Opens a shared store in another process, which stays idle. */
async function startOwner(t: TestContext, directory: string, options: object): Promise<ChildProcess> {
  const program = `import { open } from 'distrokv'; await open(process.argv[1], ${JSON.stringify(options)}); console.log('owner'); process.stdin.resume();`;
  const owner = execFile(process.execPath, ['--input-type=module', '-e', program, directory], { cwd: repository });
  t.after(() => owner.kill('SIGKILL'));
  await new Promise((resolve) => owner.stdout?.once('data', resolve));
  return owner;
}

/** Keeps two keys equal, until it is stopped. */
function keepWriting(kv: Store): { readonly acknowledged: () => number; readonly stop: () => Promise<void> } {
  let [count, isStopped] = [0, false];
  const writing = (async () => {
    for (; !isStopped; count++) await kv.setMany(['a', 'z'].map((key) => [key, String(count + 1)]));
  })();
  const stop = (): Promise<void> => {
    isStopped = true;
    return writing;
  };
  return { acknowledged: () => count, stop };
}

for (const kind of ['embedded', 'shared', 'connected', 'memory'] as const)
  test(`a snapshot of a busy ${kind} store is consistent, and keeps TTLs, indexes, jobs and groups`, async (t) => {
    const project = new Project(t);
    const [port] = await freePorts(1);
    const options = { shared: kind === 'shared', listen: kind === 'connected' ? `http://127.0.0.1:${port}` : undefined };
    await using first = await (kind === 'memory' ? memoryStore() : open(project.data, options));
    await using kv = await (options.listen ? connect(options.listen) : options.shared ? open(project.data, options) : first);
    await fillShop(kv);
    await kv.set('ballast', 'x'.repeat(1 << 20));
    const writer = keepWriting(kv);
    await waitUntil('a write is acknowledged', () => writer.acknowledged() > 0);
    const before = writer.acknowledged();
    await Promise.all([kv.saveSnapshot(project.snapshot), kv.saveSnapshot(project.snapshot)]);
    await writer.stop();

    await using restored = await open(await project.restore(FROM_SNAPSHOT));
    assert.equal(await restored.get('a'), await restored.get('z'));
    assert.ok(Number(await restored.get('a')) >= before);
    await checkShop(restored);
  });

test('a snapshot starts over if the owner of a shared store is killed', async (t) => {
  const project = new Project(t);
  const owner = await startOwner(t, project.data, { shared: true });
  await using kv = await open(project.data, { shared: true });
  await kv.set('ballast', 'x'.repeat(1 << 20));
  const watcher = fs.watch(project.path, (_, name) => name?.endsWith('.part') && owner.kill('SIGKILL'));
  await kv.saveSnapshot(project.snapshot).finally(() => watcher.close());
  assert.deepEqual(fs.readdirSync(project.path).sort(), ['data', 'snapshot.db']);
  await using restored = await open(await project.restore(FROM_SNAPSHOT));
  assert.equal((await restored.get('ballast'))?.length, 1 << 20);
});

test('a snapshot that fails leaves the earlier file, and no other', async (t) => {
  const project = new Project(t);
  await using kv = await open(project.data);
  await kv.set('ballast', 'x'.repeat(1 << 20));
  fs.writeFileSync(project.snapshot, 'earlier');
  const cancel = new AbortController();
  const watcher = fs.watch(project.path, () => cancel.abort());
  const cancelled = kv.saveSnapshot(project.snapshot, { signal: cancel.signal }).finally(() => watcher.close());
  await assert.rejects(cancelled, { code: 'cancelled' });
  for (const path of [project.data, join(project.path, 'missing/snapshot.db')])
    await assert.rejects(kv.saveSnapshot(path), { code: 'refused', message: /^cannot save the snapshot to / });
  for (const path of [undefined, '', new URL('file:///snapshot.db')]) await assert.rejects(kv.saveSnapshot(path as string), TypeError);
  assert.deepEqual(fs.readdirSync(project.path).sort(), ['data', 'snapshot.db']);
  assert.equal(fs.readFileSync(project.snapshot, 'utf8'), 'earlier');
  // `close` waits for the call.
  await Promise.all([kv.saveSnapshot(project.snapshot), kv.close()]);
  await assert.rejects(kv.saveSnapshot(project.snapshot), { code: 'closed' });
});

test('after a clean close, a restore has every acknowledged write, however briefly the store was open', async (t) => {
  const project = new Project(t);
  const { backup, onWarning } = project;
  const session = async (directory: string, name: string, isBackedUp = true): Promise<void> => {
    const kv = await open(directory, { onWarning, backup: isBackedUp ? backup : undefined });
    if (name === 'first') await fillShop(kv);
    await Promise.all([kv.set(`sessions/${name}`, ''), kv.close()]);
  };
  await session(project.data, 'first');
  await session(project.data, 'second');
  await session(project.data, 'third, without the option', false);
  await session(project.data, 'fourth');
  fs.rmSync(project.data, { recursive: true });
  fs.renameSync(await project.restore(FROM_BACKUP), project.data);
  await session(project.data, 'fifth, after a restore');

  await using restored = await open(await project.restore(FROM_BACKUP));
  assert.equal(await restored.count({ prefix: 'sessions/' }), 5);
  await checkShop(restored);
  assert.deepEqual(project.warnings, []);
});

test('an encrypted backup of a shared store goes on under each owner', async (t) => {
  const project = new Project(t);
  const keyFile = join(project.path, 'backup.key');
  fs.writeFileSync(keyFile, 'ab'.repeat(32));
  const options = { shared: true, backup: { ...project.backup, keyFile }, onWarning: project.onWarning };
  const [first, second, last] = [await open(project.data, options), await open(project.data, options), await open(project.data, options)];
  const writer = keepWriting(last);
  for (const kv of [first, second]) {
    await kv.close();
    const before = writer.acknowledged();
    await waitUntil('the writes go on', () => writer.acknowledged() > before);
  }
  await writer.stop();
  await last.close();

  await assert.rejects(project.restore(FROM_BACKUP), /is encrypted/);
  await using restored = await open(await project.restore(FROM_BACKUP, '--backup-key-file', keyFile), { shared: true });
  assert.equal(Number(await restored.get('a')), writer.acknowledged());
  assert.deepEqual(project.warnings, []);
});

test('close finishes the backup of an owner that has just died', async (t) => {
  const project = new Project(t);
  const options = { shared: true, backup: project.backup };
  const owner = await startOwner(t, project.data, options);
  const kv = await open(project.data, { ...options, onWarning: project.onWarning });
  await kv.set('key', 'value');
  owner.kill('SIGKILL');
  await kv.close();
  await using restored = await open(await project.restore(FROM_BACKUP));
  assert.equal(await restored.get('key'), 'value');
  assert.deepEqual(project.warnings, []);
});

test('a process with a backup takes the store from one without, and gets it back after a restart', async (t) => {
  const project = new Project(t);
  const options = { shared: true, backup: project.backup, onWarning: project.onWarning };
  await using script = await open(project.data, { shared: true });
  for (const key of ['first', 'second']) {
    await script.set(`script/${key}`, '');
    const application = await open(project.data, options);
    await application.set(key, '');
    await application.close();
    await using restored = await open(await project.restore(FROM_BACKUP));
    assert.deepEqual([await restored.get(key), await restored.get(`script/${key}`)], ['', '']);
  }
  assert.deepEqual(project.warnings, []);
});

test('a process is refused if another backs the store up elsewhere, or differs in encrypting it', async (t) => {
  const { path, data, backup } = new Project(t);
  const keyFile = join(path, 'backup.key');
  fs.writeFileSync(keyFile, 'ab'.repeat(32));
  const first = await open(data, { shared: true, backup: { ...backup, keyFile } });
  for (const other of [{ to: join(path, 'elsewhere'), keyFile }, backup])
    await assert.rejects(open(data, { shared: true, backup: other }), { code: 'refused', message: /another process backs this store up/ });
  await first.close();
  for (const shared of [false, true])
    await assert.rejects(open(data, { shared, backup }), { code: 'refused', message: /holds an encrypted backup.*set backup\.keyFile/ });
});

test('once a process that is not the owner has closed, the backup has its writes, or it has been told', async (t) => {
  const project = new Project(t);
  const options = { shared: true, backup: project.backup };
  const owner = await startOwner(t, project.data, options);
  const session = async (key: string): Promise<void> => {
    const kv = await open(project.data, { ...options, onWarning: project.onWarning });
    await kv.set(key, 'value');
    await kv.close();
  };
  await session('first');
  assert.equal(project.warnings.length, 0);
  // A timer of the owner could ship one write by chance, but hardly several.
  for (const key of ['second', 'third']) {
    await session(key);
    fs.cpSync(project.backup.to, join(project.path, key), { recursive: true, filter: (name) => !name.endsWith('.tmp') });
  }
  fs.renameSync(project.backup.to, join(project.path, 'moved'));
  fs.writeFileSync(project.backup.to, 'a file is in the way');
  await session('fourth');
  owner.kill('SIGKILL');
  assert.deepEqual(
    project.warnings.map(({ code }) => code),
    ['backup-incomplete'],
  );
  for (const key of ['second', 'third']) {
    await using restored = await open(await project.restore(FROM_BACKUP.replace('./backups', key)));
    assert.equal(await restored.get(key), 'value');
  }
});

test('a lost directory is refused, and with restore: true, the processes of a shared store restore it once', async (t) => {
  const project = new Project(t);
  const { data, onWarning, warnings } = project;
  const backup = { ...project.backup, restore: true };
  const first = await open(data, { backup, onWarning });
  await fillShop(first);
  await first.close();
  fs.rmSync(data, { recursive: true });
  for (const shared of [false, true])
    await assert.rejects(open(data, { shared, backup: project.backup }), {
      code: 'refused',
      message: /restore it with backup\.restore or/,
    });

  const options = { shared: true, backup };
  const [kv, other] = await Promise.all([open(data, { ...options, onWarning }), open(data, options), startOwner(t, data, options)]);
  await checkShop(kv);
  await Promise.all([kv.close(), other.close()]);
  assert.deepEqual([fs.readdirSync(backup.to).filter((name) => name !== 'runs').length, warnings], [2, []]);
});

test('many stores with backups share their listeners on the process', async (t) => {
  const { path } = new Project(t);
  const count = (): number => process.listenerCount('beforeExit');
  const before = count();
  const opening = [false, true, false, true].map((shared, i) =>
    open(join(path, `data-${i}`), { shared, backup: { to: join(path, `${i}`) } }),
  );
  const stores = await Promise.all(opening);
  assert.equal(count(), before + 1);
  await Promise.all(stores.map((kv) => kv.close()));
  assert.equal(count(), before);
});

test('close warns about the backup only if the owner does not respond', { skip: process.platform === 'win32' }, async (t) => {
  const { data, backup, onWarning, warnings } = new Project(t);
  const owner = await startOwner(t, data, { shared: true, backup });
  for (const options of [undefined, { timeout: '0ms' } as const])
    await (await open(data, { shared: true, backup, onWarning })).close(options);
  assert.equal(warnings.length, 0);
  const kv = await open(data, { shared: true, backup, onWarning });
  owner.kill('SIGSTOP');
  await kv.close({ timeout: '100ms' });
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['backup-incomplete'],
  );
});

test('after a snapshot is restored, the commands of the guide choose the new timeline and delete the old one', async (t) => {
  const project = new Project(t);
  const { data, snapshot, backup } = project;
  // Only a timeline that has been idle for a minute can be deleted.
  const program = `const { now } = Date;
    Date.now = () => now() - 120_000;
    const { open } = await import('distrokv');
    const kv = await open(process.argv[1], ${JSON.stringify({ backup })});
    await kv.saveSnapshot(process.argv[2]);
    await kv.close();`;
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program, data, snapshot], { cwd: repository });
  const [oldId = ''] = fs.readdirSync(backup.to);
  const successor = await open(await project.restore(FROM_SNAPSHOT), { backup });
  await successor.set('key', 'value');
  await successor.close();
  const newId = fs.readdirSync(backup.to).find((id) => id !== oldId) ?? '';
  await assert.rejects(project.restore(FROM_BACKUP), /several clusters: choose one(?![^]*members ,)/);

  for (const command of blocksOf('reference/backups', 'Timelines').flatMap(commandsOf)) {
    const args = command.replace('OLD_ID', oldId).replace('NEW_ID', newId).split(' ').slice(2);
    await outputOf(new Distrokv(args, { cwd: project.path }));
  }
  await using restored = await open(await project.restore(FROM_BACKUP));
  assert.equal(await restored.get('key'), 'value');
});

for (const shared of [false, true])
  test(`an idle process completes its backup and exits without close, with shared: ${shared}`, async (t) => {
    const project = new Project(t);
    const options = JSON.stringify({ shared, backup: project.backup });
    const program = `import { open } from 'distrokv'; await (await open(process.argv[1], ${options})).set('key', 'value');`;
    await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program, project.data], {
      cwd: repository,
      timeout: HANG_MS,
    });
    await using restored = await open(await project.restore(FROM_BACKUP));
    assert.equal(await restored.get('key'), 'value');
  });

/** Runs a script that writes a key and ends without `close`, and returns its warnings. `to` is an expression. */
async function runToItsEnd(directory: string, to: string): Promise<string> {
  const program = `import fs from 'node:fs';
    import { open } from 'distrokv';
    import { createNodeEnv } from 'distrokv/lsm';
    import { s3Target } from 'distrokv/s3';
    import { DirectoryBackupTarget } from 'distrokv/server';
    const kv = await open(process.argv[1], { backup: { to: ${to} }, onWarning: ({ code }) => fs.writeSync(1, code + ' ') });
    await kv.set('key', 'value');`;
  const options = { cwd: repository, timeout: HANG_MS };
  return (await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program, directory], options)).stdout;
}

test('a process without close stays for as long as its backup makes progress', async (t) => {
  const project = new Project(t);
  // The timer does not keep the process alive, like that of the rate limit.
  const slow = `new (class extends DirectoryBackupTarget {
    async put(name, bytes) {
      if (name.endsWith('/files')) await new Promise((resolve) => setTimeout(resolve, 6000).unref());
      return super.put(name, bytes);
    }
  })(createNodeEnv(), ${JSON.stringify(project.backup.to)})`;
  const remote = `((target) => ({ title: 'slow', ...Object.fromEntries(['put', 'get', 'list', 'remove'].map((name) => [name, target[name].bind(target)])) }))(${slow})`;
  assert.equal(await runToItsEnd(project.data, remote), '');
  await using restored = await open(await project.restore(FROM_BACKUP));
  assert.equal(await restored.get('key'), 'value');
});

test('a process without close gives a silent endpoint one try, and reports its backup as incomplete', async (t) => {
  const { data } = new Project(t);
  await (await open(data)).close();
  let requests = 0;
  const silent = createServer(() => requests++).listen(0, '127.0.0.1');
  t.after(() => silent.close());
  await once(silent, 'listening');
  const endpoint = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const options = JSON.stringify({ endpoint, credentials: { accessKeyId: 'id', secretAccessKey: 'secret' } });
  assert.equal(await runToItsEnd(data, `s3Target('s3://backups/shop', ${options})`), 'backup-failed backup-incomplete ');
  assert.ok(requests <= 2, 'one is the check at the start');
});

test('a failing backup is reported while the store runs and when it closes, and catches up later', async (t) => {
  const project = new Project(t);
  const { backup, onWarning, warnings } = project;
  fs.writeFileSync(backup.to, 'a file is in the way');
  await assert.rejects(open(project.data, { backup }), { code: 'refused', message: /cannot be read .* without the option backup$/ });
  await (await open(project.data)).close();
  const kv = await open(project.data, { backup, onWarning });
  await kv.set('key', 'value');
  await waitUntil('the failure is reported', () => warnings.length > 0);
  await kv.close();
  assert.deepEqual(
    warnings.map(({ code, fields, error }) => [code, fields, error instanceof Error]),
    ['backup-failed', 'backup-incomplete'].map((code) => [code, backup, true]),
  );
  fs.rmSync(backup.to);
  await (await open(project.data, { backup, onWarning })).close();
  await using restored = await open(await project.restore(FROM_BACKUP));
  assert.equal(await restored.get('key'), 'value');
});

test('close keeps its timeout if the target never responds', async (t) => {
  const { data, onWarning, warnings } = new Project(t);
  const never = (): Promise<never> => new Promise(() => {});
  await (await open(data)).close();
  const kv = await open(data, { onWarning, backup: { to: { title: 'silent', put: never, get: never, list: never, remove: never } } });
  await kv.close({ timeout: '100ms' });
  // Without the timeout, a call to the target would fail first.
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['backup-incomplete'],
  );
});

test('a wrong option of the backup is rejected by its name, before the store is created', async (t) => {
  const { data, backup } = new Project(t);
  const wrong = ['./backups', null, {}, { to: '' }, { to: 's3://bucket' }, { to: data }, { to: join(data, 'backups') }];
  for (const to of ['"s3://bucket"', ' s3://bucket', "'/backups'", '~/backups', '$HOME/backups', '/backups/${NAME}']) wrong.push({ to });
  const details = [{ evry: '1h' }, { every: 5 }, { keep: '0s' }, { restore: 'true' }, { keyFile: 'ab'.repeat(32) }].map((more) => ({
    ...backup,
    ...more,
  }));
  for (const option of [...wrong, ...details])
    await assert.rejects(open(data, { backup: option as never }), { name: 'TypeError', message: /^backup[.:](?!.*abab)/ });
  await assert.rejects(open(data, { backup: { ...backup, keyFile: data } }), { code: 'refused', message: /backup\.keyFile/ });
  for (const url of ['bucket', 's3://key:secret@bucket'])
    assert.throws(() => s3Target(url), { name: 'TypeError', message: /^(?!.*secret)/ });
  for (const options of [{ endpoint: '' }, { endpoint: 'minio:9000' }, { credentials: { accessKeyId: 'id' } }, { regoin: 'x' }])
    assert.throws(() => s3Target('s3://bucket', options as never), TypeError);
  const cluster = { name: 'a', members: { a: 'http://127.0.0.1:1' } };
  await assert.rejects(open(data, { cluster, backup: { ...backup, restore: true } }), { name: 'TypeError', message: /^backup\.restore/ });
  assert.equal(fs.existsSync(data), false);
});

test('a backup in S3 is restored', { skip: unless('minio') }, async (t) => {
  const project = new Project(t);
  await using minio = await startMinio();
  const { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretAccessKey = '' } = minio.variables;
  // The options take the place of the application's own variables.
  Object.assign(process.env, minio.variables, { AWS_ENDPOINT_URL_S3: `${endpoint}/wrong`, AWS_ACCESS_KEY_ID: 'wrong' });
  const to = s3Target('s3://backups/shop', { endpoint, credentials: { accessKeyId, secretAccessKey } });
  const kv = await open(project.data, { backup: { to }, onWarning: project.onWarning });
  await fillShop(kv);
  await kv.close();
  const denied = s3Target('s3://backups/shop', { endpoint, credentials: { accessKeyId, secretAccessKey: 'wrong' } });
  await assert.rejects(open(join(project.path, 'empty'), { backup: { to: denied, restore: true } }), /check the option credentials/);
  Object.assign(process.env, minio.variables);
  await using restored = await open(await project.restore(FROM_BACKUP.replace('./backups', 's3://backups/shop')));
  await checkShop(restored);
  assert.deepEqual(project.warnings, []);
});

test('a watch fails with compacted after each restore of one snapshot, although the store has passed its revision', async (t) => {
  const project = new Project(t);
  const listen = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  let server = await open(project.data, { listen });
  t.after(() => server.close());
  await server.saveSnapshot(project.snapshot);
  await using kv = await connect(listen);
  for (const writes of [2, 4]) {
    await using watch = kv.watch({ signal: AbortSignal.timeout(HANG_MS) });
    await watch.ready;
    await server.close();
    const restored = await project.restore(FROM_SNAPSHOT);
    await using unseen = await open(restored);
    for (let i = 0; i < writes; i++) await unseen.set('key', 'value');
    await unseen.close();
    server = await open(restored, { listen });
    await assert.rejects(watch[Symbol.asyncIterator]().next(), { code: 'compacted' });
  }
});
