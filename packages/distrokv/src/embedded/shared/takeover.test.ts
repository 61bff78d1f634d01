// A shared store with real processes, whose owner is killed, paused, or runs to its end.
import assert from 'node:assert/strict';
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { open } from '../../index.ts';
import { temporaryDirectory } from '../../test-support/temporary-directory.ts';
import { waitUntil } from '../../test-support/wait-until.ts';

const root = temporaryDirectory();
const KILLS = 3 * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);

function ownerOf(directory: string): number {
  return Number.parseInt(readdirSync(join(directory, 'LOCK')).find((name) => name.split('.').length === 5) ?? '');
}

function readJournal(journal: string): { readonly event: string; readonly pid: number; readonly detail: string }[] {
  const lines = readFileSync(journal, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => line.split(' ')).map(([event = '', pid, detail = '']) => ({ event, pid: Number(pid), detail }));
}

test(
  'when owners are killed, no acknowledged write is lost and no lock has two holders',
  { timeout: Math.max(3, KILLS) * 60_000 },
  async (t) => {
    const [directory, journal] = [join(root, 'killed'), join(root, 'journal')];
    writeFileSync(journal, '');
    const users = new Map<number, ChildProcess>();
    const start = (): void => {
      const child = fork(new URL('../../test-support/shared-user.js', import.meta.url), [directory, journal]);
      users.set(child.pid ?? 0, child);
      t.after(() => child.kill('SIGKILL'));
    };
    const kill = async (pid: number): Promise<void> => {
      const child = users.get(pid) ?? assert.fail(`${pid} is not one of the processes`);
      users.delete(pid);
      writeFileSync(journal, `killing ${pid} \n`, { flag: 'a' });
      child.kill('SIGKILL');
      await once(child, 'exit');
    };
    const until = (isMet: (entries: ReturnType<typeof readJournal>) => boolean): Promise<void> =>
      waitUntil(() => {
        for (const [pid, { exitCode }] of users) assert.equal(exitCode, null, `process ${pid} failed`);
        return isMet(readJournal(journal));
      });
    const detailsOf = (event: string): string[] => readJournal(journal).flatMap((entry) => (entry.event === event ? [entry.detail] : []));
    const allCarryOn = (): Promise<void> => {
      const from = readJournal(journal).length;
      const expected = [...users.keys()].flatMap((pid) => ['acknowledged', 'leave', 'watched'].map((event) => ({ event, pid })));
      return until((all) =>
        expected.every(({ event, pid }) => all.slice(from).some((entry) => entry.event === event && entry.pid === pid)),
      );
    };

    for (let i = 0; i < 3; i++) start();
    for (let round = 0; round < KILLS; round++) {
      await allCarryOn();
      await kill(ownerOf(directory));
      if (round < KILLS - 1) start();
    }
    await allCarryOn();
    const sent = detailsOf('acknowledged');
    await until(() => {
      const worked = new Set(detailsOf('worked'));
      return sent.every((key) => worked.has(key));
    });
    for (const pid of [...users.keys()]) await kill(pid);

    // A killed holder never leaves. It can still enter or leave between the journal's line and the signal.
    const killed = new Set<number>();
    let holder: number | undefined;
    let lastFence = 0;
    for (const { event, pid, detail } of readJournal(journal)) {
      if (event === 'killing') killed.add(pid);
      if (event === 'enter') {
        assert.ok(holder === undefined || killed.has(holder), `${pid} entered while ${holder} held the lock`);
        assert.ok(Number(detail) > lastFence);
        [holder, lastFence] = [pid, Number(detail)];
      }
      if (event === 'leave') {
        assert.equal(holder, pid);
        holder = undefined;
      }
    }
    const watched = detailsOf('watched');
    assert.equal(new Set(watched).size, watched.length, 'a watch repeated a change');

    // The locks of the dead processes have a TTL of a minute, and are free at once.
    await using kv = await open(directory, { shared: true });
    await (await kv.lock('locks/shared', { wait: '0s' })).release();
    const stored = new Set((await kv.list({ gte: 'written/' }).toArray()).map(([key]) => key));
    assert.deepEqual(
      detailsOf('acknowledged').filter((key) => !stored.has(`written/${key}`)),
      [],
    );
  },
);

/** Starts a process that opens the store and runs `code`. It has nothing left to do once its input has ended. */
async function startScript(t: TestContext, directory: string, code = ''): Promise<ChildProcess> {
  const script = `
    const { open } = await import(${JSON.stringify(new URL('../../index.js', import.meta.url).href)});
    const kv = await open(${JSON.stringify(directory)}, { shared: true });
    ${code}
    process.stdin.resume();
    console.log('ready');`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  return child;
}

test('an owner that ends without close exits, and no write of another process fails', { timeout: 60_000 }, async (t) => {
  const directory = join(root, 'script');
  const script = await startScript(t, directory);
  await using kv = await open(directory, { shared: true });
  const exited = once(script, 'exit');
  const write = async (writer: number): Promise<void> => {
    for (let n = 0; script.exitCode === null; n++) {
      await kv.set(`key-${writer}`, String(n));
      if (n === 5) script.stdin?.end();
    }
  };
  await Promise.all([0, 1, 2, 3].map(write));
  assert.deepEqual(await exited, [0, null]);
  await kv.set('after', '');
  assert.equal(ownerOf(directory), process.pid);
});

test('a paused process keeps its lock, and a killed one loses it before its TTL', { timeout: 50_000 }, async (t) => {
  const directory = join(root, 'paused');
  await using kv = await open(directory, { shared: true });
  const holder = await startScript(t, directory, `globalThis.held = await kv.lock('locks/a', { ttl: '1h' });`);
  holder.kill('SIGSTOP');
  await assert.rejects(kv.lock('locks/a', { wait: '1500ms' }), { code: 'busy' });
  holder.kill('SIGKILL');
  await (await kv.lock('locks/a')).release();
});
