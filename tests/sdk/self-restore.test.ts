// Stores with `restore: true`, beside leftovers of earlier runs and beside targets that only look empty.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'distrokv';
import { createNodeEnv } from 'distrokv/lsm';
import { DirectoryBackupTarget } from 'distrokv/server';
import { Distrokv, freePorts, outputOf, temporaryDirectory } from '../support/cluster.ts';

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

test('the directory of an earlier run is refused, also once its timeline is gone', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('first', 'a');
  await run('second', 'b');
  const earlier = fs.readdirSync(to);
  await run('third', 'c');
  for (const stale of ['first', 'second']) await assert.rejects(run(stale, 'x'), { code: 'refused', message: /is out of date/ });
  for (const timeline of earlier) fs.rmSync(join(to, timeline), { recursive: true });
  await assert.rejects(run('second', 'x'), { code: 'refused', message: /is out of date.*another backup\.to/ });
  assert.deepEqual(await run('third'), ['a', 'b', 'c']);
  assert.deepEqual(await run('fourth'), ['a', 'b', 'c']);
  assert.deepEqual(await run('second', undefined, { to: join(path, 'other'), restore: true }), ['a', 'b']);
});

test('the directory of an earlier run serves nobody, however slow the target is', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('first', 'a');
  await run('second', 'b');
  const listen = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const wasServing: boolean[] = [];
  class SlowTarget extends DirectoryBackupTarget {
    override async directories() {
      await sleep(3500);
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
  await assert.rejects(open(join(path, 'first'), { listen, backup }), { code: 'refused', message: /is out of date/ });
  assert.deepEqual([...new Set(wasServing)], [false]);
});

test('a directory that a script has restored opens, although the old deployment has outlasted the script', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('old', 'a');
  const old = await open(join(path, 'old'), { backup: { to, restore: true } });
  await run('new', 'migrated');
  await old.set('overlap', '');
  await old.close();
  assert.deepEqual(await run('new', 'b'), ['a', 'b', 'migrated']);
  assert.deepEqual(await run('next'), ['a', 'b', 'migrated']);
});

test('after an overlap with a run that did not restore itself, choosing a timeline lets the deployments go on', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('old', 'a', { to, restore: false });
  const [old] = fs.readdirSync(to);
  await run('new', 'b');
  const chosen = fs.readdirSync(to).find((id) => id !== old) ?? '';
  await run('old', 'overlap', { to, restore: false });
  await assert.rejects(run('next'), /several clusters/);
  await outputOf(new Distrokv(['restore', to, '--timeline', chosen, '--data-dir', join(path, 'laptop')]));
  await run('laptop');
  assert.deepEqual(await run('next'), ['a', 'b']);
});

test('neither the directory of a timeline nor a link that leads nowhere is an empty target', async (t) => {
  const { path, to, run } = hostOf(t);
  await run('first', 'a');
  await assert.rejects(run('second', 'b', { to: join(to, ...fs.readdirSync(to)), restore: true }), { code: 'refused' });
  fs.symlinkSync(join(path, 'not-mounted'), join(path, 'link'), 'junction');
  for (const target of ['link', 'link/shop'])
    await assert.rejects(run('second', 'b', { to: join(path, target), restore: true }), { code: 'refused', message: /cannot be read/ });
  assert.deepEqual(await run('second', 'b', { to: join(path, 'new/shop'), restore: true }), ['b']);
});
