// Stores with `restore: true`, beside leftovers of earlier runs and beside targets that only look empty.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { type KvError, type KvWarning, open } from 'distrokv';
import { createNodeEnv } from 'distrokv/lsm';
import { DirectoryBackupTarget } from 'distrokv/server';
import { Distrokv, freePorts, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { buildRelease, missingReason } from '../support/released.ts';

const timelinesIn = (to: string): string[] => fs.readdirSync(to).filter((name) => name !== 'runs');

function hostOf(t: TestContext) {
  const path = temporaryDirectory();
  t.after(() => fs.rmSync(path, { recursive: true }));
  const to = join(path, 'backups');
  /** Opens a directory, sets a key if there is one, and returns all keys. */
  const run = async (directory: string, key?: string, backup = { to, restore: true }): Promise<string[]> => {
    await using kv = await open(join(path, directory), { backup });
    if (key !== undefined) await kv.set(key, '');
    const keys: string[] = [];
    for await (const [name] of kv.list()) keys.push(name);
    return keys;
  };
  return { path, to, run };
}

test('the directory of an earlier run is set aside, also once its timeline is gone', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('first', 'a');
  await run('second', 'b');
  const earlier = timelinesIn(to);
  const warnings: KvWarning[] = [];
  await (await open(join(path, 'first'), { backup: { to, restore: true }, onWarning: (warning) => warnings.push(warning) })).close();
  assert.match(warnings.find(({ code }) => code === 'directory-set-aside')?.message ?? '', /the old files are in .*damaged.1/);
  assert.ok(fs.existsSync(join(path, 'first/damaged/1/db/manifest')));
  for (const timeline of earlier) fs.rmSync(join(to, timeline), { recursive: true });
  assert.deepEqual(await run('second', 'c'), ['a', 'b', 'c']);
  assert.deepEqual(await run('first', undefined, { to: join(path, 'other'), restore: true }), ['a', 'b']);
});

test('the directory of an earlier run serves nobody, however slow the target is', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('first', 'a');
  await run('second', 'b');
  const listen = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const wasServing: boolean[] = [];
  class SlowTarget extends DirectoryBackupTarget {
    override async directories() {
      if (wasServing.length === 0) await sleep(3500);
      wasServing.push(
        await fetch(`${listen}/version`).then(
          () => true,
          () => false,
        ),
      );
      return super.directories();
    }
  }
  const backup = { to: new SlowTarget(createNodeEnv(), to), restore: true };
  await using kv = await open(join(path, 'first'), { listen, backup });
  assert.deepEqual([wasServing[0], await kv.get('b')], [false, '']);
});

for (const shared of [false, true])
  test(`a replaced store says so, and a reader replaces nobody, with shared: ${shared}`, async (t) => {
    const { path, to } = hostOf(t);
    let isOvertaken = false;
    class OvertakenTarget extends DirectoryBackupTarget {
      override async put(name: string, bytes: Uint8Array) {
        // A successor's claim arrives while a write is on its way, which that successor may therefore have restored.
        if (isOvertaken && name.includes('/segments/')) await super.put(`runs/${'9'.repeat(16)}-${'0'.repeat(16)}`, bytes);
        return super.put(name, bytes);
      }
    }
    const warnings: string[] = [];
    const backup = { to: new OvertakenTarget(createNodeEnv(), to), restore: true };
    const options = { shared, backup, onWarning: ({ code }: KvWarning) => warnings.push(code) };
    const old = await open(join(path, 'old'), options);
    const guest = shared ? await open(join(path, 'old'), options) : old;
    await outputOf(new Distrokv(['restore', to, '--data-dir', join(path, 'copy')]));
    await guest.set('a', '');

    isOvertaken = true;
    await assert.rejects(guest.set('b', ''), { code: 'replaced', retryable: false, maybeApplied: true });
    for (const kv of [old, guest]) await assert.rejects(kv.set('c', ''), { code: 'replaced' });
    await Promise.all([old.close(), guest.close()]);
    assert.ok(warnings.includes('replaced'));
  });

test('the next owner of a shared store continues its run, and an owner that promises less is refused', async (t) => {
  const { path, to, run } = hostOf(t);
  const share = (backup: { restore: boolean; wait?: boolean }) => open(join(path, 'data'), { shared: true, backup: { to, ...backup } });
  for (const backup of [{ restore: false }, { restore: true, wait: false }] as const) {
    await using _owner = await share(backup);
    await assert.rejects(share({ restore: true }), { code: 'refused', message: /another backup\.restore or backup\.wait/ });
  }
  const owner = await share({ restore: true });
  const guest = await share({ restore: true });
  const timelines = timelinesIn(to);
  await owner.close();
  await guest.set('a', '');
  assert.deepEqual(timelinesIn(to), timelines);
  assert.deepEqual(await run('next'), ['a']);
  await guest.close();
});

test('with wait: false, close rejects if the target lacks writes', async (t) => {
  const { path, to } = hostOf(t);
  await assert.rejects(open(join(path, 'data'), { backup: { to, wait: true } }), { name: 'TypeError', message: /^backup\.wait/ });
  const kv = await open(join(path, 'data'), { backup: { to, restore: true, wait: false }, onWarning: () => {} });
  fs.renameSync(to, join(path, 'away'));
  fs.writeFileSync(to, '');
  await kv.set('a', '');
  await assert.rejects(kv.close(), { code: 'backup-incomplete' });
});

test('while the target fails, reads work, and writes reject in time', async (t) => {
  const trial = async (shared: boolean): Promise<void> => {
    const { path, to } = hostOf(t);
    let isDown = false;
    class FailingTarget extends DirectoryBackupTarget {
      override put(name: string, bytes: Uint8Array) {
        return isDown ? Promise.reject(new Error('503')) : super.put(name, bytes);
      }
    }
    const backup = { to: new FailingTarget(createNodeEnv(), to), restore: true };
    await using kv = await open(join(path, 'data'), { shared, backup, onWarning: () => {} });
    await kv.set('a', '1');
    isDown = true;
    await assert.rejects(kv.set('a', '2'), (error: KvError) => error.code === 'unknown-outcome' && error.maybeApplied);
    assert.equal(await kv.get('a'), '1');
    isDown = false;
    await kv.set('a', '3');
  };
  await Promise.all([trial(false), trial(true)]);
});

test('after an overlap with a run that did not restore itself, choosing a timeline lets the deployments go on', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('old', 'a', { to, restore: false });
  const [old] = timelinesIn(to);
  await run('new', 'b');
  const chosen = timelinesIn(to).find((id) => id !== old) ?? '';
  await run('old', 'overlap', { to, restore: false });
  await assert.rejects(run('next'), /several clusters/);
  await outputOf(new Distrokv(['restore', to, '--timeline', chosen, '--data-dir', join(path, 'laptop')]));
  await run('laptop');
  assert.deepEqual(await run('next'), ['a', 'b']);
});

test('neither the parent of a backup, the directory of a timeline nor a link that leads nowhere is an empty target', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('first', 'a');
  await assert.rejects(run('second', 'b', { to: join(to, ...timelinesIn(to)), restore: true }), { code: 'refused' });
  await run('nested', 'a', { to: join(path, 'parent/shop'), restore: true });
  await assert.rejects(run('second', 'b', { to: join(path, 'parent'), restore: true }), { code: 'refused', message: /but .*shop does/ });
  fs.symlinkSync(join(path, 'not-mounted'), join(path, 'link'), 'junction');
  for (const target of ['link', 'link/shop'])
    await assert.rejects(run('second', 'b', { to: join(path, target), restore: true }), { code: 'refused', message: /cannot be read/ });
  assert.deepEqual(await run('second', 'b', { to: join(path, 'new/shop'), restore: true }), ['b']);
});

test('a snapshot seeds a store once, also if it is restored anew or the store moves, and another snapshot is refused', async (t) => {
  const { path, to, run } = hostOf(t);
  for (const name of ['seed', 'other']) {
    await using kv = await open(join(path, name));
    await kv.set(name, '');
    await kv.saveSnapshot(join(path, `${name}.db`));
  }
  const build = (name: string, directory: string) =>
    outputOf(new Distrokv(['snapshot', 'restore', join(path, `${name}.db`), '--data-dir', join(path, directory)]));
  await Promise.all([build('seed', 'first'), build('seed', 'rebuilt'), build('other', 'changed')]);
  fs.cpSync(join(path, 'first'), join(path, 'copy'), { recursive: true });
  assert.deepEqual(await run('first', 'a'), ['a', 'seed']);
  assert.deepEqual(await run('rebuilt', 'b'), ['a', 'b', 'seed']);
  await assert.rejects(run('changed'), { code: 'refused', message: /does not descend from/ });

  const moved = { to: join(path, 'moved'), restore: true };
  await outputOf(new Distrokv(['restore', to, '--data-dir', join(path, 'laptop')]));
  await run('laptop', undefined, moved);
  assert.deepEqual(await run('copy', undefined, moved), ['a', 'b', 'seed']);
});

test('after a move, a directory of the former target is set aside, unless it has writes that the store lacks', async (t) => {
  const { path, to, run } = hostOf(t);
  const moved = { to: join(path, 'moved'), restore: true };
  {
    await using kv = await open(join(path, 'image'));
    await kv.set('seed', '');
  }
  fs.cpSync(join(path, 'image'), join(path, 'earlier'), { recursive: true });
  await run('earlier', 'a');
  await run('last', 'b');
  await outputOf(new Distrokv(['restore', to, '--data-dir', join(path, 'laptop')]));
  fs.cpSync(join(path, 'last'), join(path, 'ahead'), { recursive: true });
  await run('ahead', 'late');
  await run('laptop', 'c', moved);
  for (const directory of ['last', 'earlier', 'image']) assert.deepEqual(await run(directory, undefined, moved), ['a', 'b', 'c', 'seed']);
  await assert.rejects(run('ahead', undefined, moved), { code: 'refused', message: /another store/ });
});

test('a store that has moved cannot replace what its former target has taken since', async (t) => {
  const { path, to, run } = hostOf(t);
  const moved = { to: join(path, 'moved'), restore: true };
  await run('first', 'a');
  await outputOf(new Distrokv(['restore', to, '--data-dir', join(path, 'there')]));
  await run('first', 'late');
  await run('there', undefined, moved);
  await run('second', 'b', moved);
  await outputOf(new Distrokv(['restore', moved.to, '--data-dir', join(path, 'back')]));
  await assert.rejects(run('back'), { code: 'refused', message: /does not descend from/ });
  assert.deepEqual(await run('third'), ['a', 'late']);
});

test('an image that was restored from a backup without runs is set aside too', { skip: missingReason('413736d0') }, async (t) => {
  const { path, to, run } = hostOf(t);
  const entry = pathToFileURL(join(buildRelease('413736d0'), 'packages/distrokv/dist/index.js'));
  const released = (await import(entry.href)) as { open: typeof open };
  const write = async (key: string): Promise<void> => {
    await using kv = await released.open(join(path, 'released'), { backup: { to, restore: true } });
    await kv.set(key, '');
  };
  await write('a');
  await outputOf(new Distrokv(['restore', to, '--data-dir', join(path, 'image')]));
  await write('b');
  assert.deepEqual(await run('image'), ['a', 'b']);
});

test('a dry run does not promise a revision that the backup lacks', async (t) => {
  const { path, to } = hostOf(t);
  await using kv = await open(join(path, 'data'), { backup: { to, restore: true } });
  // With its first head, the copy is what a kill leaves behind.
  const [head, copy] = [join(...timelinesIn(to), 'head'), join(path, 'copy')];
  const first = fs.readFileSync(join(to, head));
  const revision = await kv.set('a', '');
  fs.cpSync(to, copy, { recursive: true, filter: (name) => !name.endsWith('.tmp') });
  fs.writeFileSync(join(copy, head), first);
  const dryRun = (wanted: number) =>
    outputOf(new Distrokv(['restore', copy, '--revision', String(wanted), '--dry-run', '--data-dir', join(path, 'unused')]));
  await Promise.all([dryRun(revision), assert.rejects(dryRun(revision + 1), /before revision/)]);
});

test('a replaced shared store warns once, and a process that opens it waits for the next application', async (t) => {
  const { path, to, run } = hostOf(t);
  const directory = join(path, 'old');
  const warnings: string[] = [];
  const options = { shared: true, backup: { to, restore: true }, onWarning: ({ code }: KvWarning) => warnings.push(code) };
  const old = await open(directory, options);
  await run('new', 'a');
  for (const key of ['b', 'c', 'd']) await assert.rejects(old.set(key, ''), { code: 'replaced' });
  assert.equal(warnings.filter((code) => code === 'replaced').length, 1);

  // Like an application that is starting, the old one has the store open, and does not run it.
  const opening = open(directory, { shared: true });
  await Promise.race([opening, sleep(200)]);
  await using _application = await open(directory, options);
  await using helper = await opening;
  assert.equal(await helper.get('a'), '');
  await old.close();
});

for (const shared of [false, true])
  test(`a replaced store gives up its locks, and its directory takes no write, with shared: ${shared}`, async (t) => {
    const { path, to, run } = hostOf(t);
    const directory = join(path, 'old');
    const old = await open(directory, { shared, backup: { to, restore: true }, onWarning: () => {} });
    const stores = shared ? [old, await open(directory, { shared })] : [old];
    const locks = await Promise.all(stores.map((kv, i) => kv.lock(`locks/${i}`, { ttl: '1h' })));
    await old.set('a', '');
    await run('new');
    for (const kv of stores) await assert.rejects(kv.set('b', ''), { code: 'replaced' });
    while (!locks.every(({ signal }) => signal.aborted)) await sleep(10);
    await Promise.all(stores.map((kv) => kv.close()));

    await assert.rejects(open(directory, { shared }), { code: 'replaced', message: /SUPERSEDED/ });
    {
      const command = (...args: string[]) => outputOf(new Distrokv([...args, '--data-dir', directory]));
      if (!shared)
        for (const args of [
          ['get', 'a'],
          ['snapshot', 'save', join(path, 'old.db')],
        ])
          await command(...args);
      await using reader = await open(directory, { readOnly: true });
      assert.equal(await reader.get('a'), '');
      if (!shared) await assert.rejects(command('put', 'b', 'c'), /SUPERSEDED/);
    }
    await run('old');
    await (await open(directory)).close();
  });
