// Runs `distrokv repair` on the data directory of a real member whose Raft log has one corrupt byte.
import assert from 'node:assert/strict';
import { chown, cp, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { runCommandLine } from '../program.ts';
import { FakeHost, type FakeHostOptions } from '../test-support/fake-host.ts';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { slowTest } from 'distrokv/internal/test-support/tier';

interface Result {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

function run(args: readonly string[], options?: FakeHostOptions): Promise<Result> {
  return runCommand(['repair', ...args], options);
}

async function runCommand(args: readonly string[], options?: FakeHostOptions): Promise<Result> {
  const host = new FakeHost(options);
  const code = await runCommandLine(args, host);
  return { code, out: host.out, err: host.err };
}

/** Returns the data directory that a crash leaves after 20 puts. */
async function crashedMember(t: TestContext): Promise<{ directory: string; data: string }> {
  const directory = temporaryDirectory(t);
  const data = join(directory, 'data');
  const server = await startRealServer();
  const client = createClient({ endpoints: [server.endpoint] });
  for (let i = 0; i < 20; i++) await client.put(`key ${i}`, `value ${i}.`);
  // Copying the directory of a running member produces the state that a crash would leave.
  await cp(server.dataDirectory, data, { recursive: true, filter: (path) => basename(path) !== 'LOCK' });
  await client.close();
  await server.close();
  return { directory, data };
}

test('repair reports what is recoverable and what is lost, asks for confirmation, and keeps the old files', async (t) => {
  const { directory, data } = await crashedMember(t);
  const log = join(data, 'raft', '0000000000000001.raftlog');
  const bytes = await readFile(log);
  const at = bytes.lastIndexOf('value 12.');
  bytes[at] = (bytes[at] as number) ^ 1;
  await writeFile(log, bytes);

  const declined = await run([data], { terminal: true });
  assert.equal(declined.code, 1);
  assert.match(declined.out, /^corrupt: .*0000000000000001\.raftlog: corrupt record at offset \d+\n/);
  assert.match(declined.out, /\nrecoverable: everything up to revision 13 \(log entry \d+\)\n/);
  assert.match(declined.out, /\nlost: all writes after revision 13 \(at least \d+ log entries\)\n/);
  assert.match(declined.err, /^Error: nothing was changed\n$/);
  const piped = await run([data], { stdin: '' });
  assert.deepEqual([piped.code, `${piped.out}Proceed? [y/N] `], [2, declined.out]);
  assert.match(piped.err, /^Error: nothing was changed; to proceed, run "distrokv repair .* --yes"\n$/);
  assert.deepEqual(await readFile(log), bytes);

  const done = await run([data, '--yes']);
  assert.deepEqual([done.code, done.err], [0, '']);
  assert.match(done.out, /\nrepair complete: start the member as usual\nthe old files are in .*\/damaged\/1; .*: rm -r .*\/damaged\/1\n$/);
  assert.match(done.out, /\nthe revision is now \d{10,}\n/);
  assert.deepEqual(await readFile(join(data, 'damaged', '1', 'raft', basename(log))), bytes);
  assert.match((await run([data])).out, /the Raft log is intact; nothing was changed\n$/);
  const wrongDirectory = await run([directory]);
  assert.equal(wrongDirectory.code, 2);
  assert.match(wrongDirectory.err, /not a member's data directory/);
});

slowTest('lsm repair recognizes a data directory that has lost its store or its VERSION file', async (t) => {
  const { data } = await crashedMember(t);
  await rm(join(data, 'db'), { recursive: true });
  assert.match((await runCommand(['lsm', 'repair', data])).out, /up to revision 21 .*\nrepair complete/s);
  await rm(join(data, 'VERSION'));
  assert.match((await runCommand(['lsm', 'repair', data])).err, /VERSION is missing, but this member has data/);
});

// Windows has no user IDs.
if (process.geteuid !== undefined)
  test('root does not replace the files of a member that runs as another user', async (t) => {
    const { data } = await crashedMember(t);
    if (process.geteuid?.() === 0) await chown(join(data, 'STARTS'), 1, 1);
    else t.mock.method(process as Required<typeof process>, 'geteuid', () => 0);
    await rm(join(data, 'db', 'manifest'));
    const before = await readdir(data, { recursive: true });
    for (const command of ['repair --yes', 'lsm repair', 'backup promote --data-dir']) {
      const { code, err } = await runCommand([...command.split(' '), data]);
      assert.equal(code, 1, command);
      assert.match(err, /belongs to user \d+.*nothing was changed; run this command as that user/, command);
    }
    assert.deepEqual(await readdir(data, { recursive: true }), before);
  });

test("lsm verify also checks a member's Raft log", async (t) => {
  const { data } = await crashedMember(t);
  assert.equal((await runCommand(['lsm', 'verify', data])).code, 0);
  const log = join(data, 'raft', '0000000000000001.raftlog');
  const bytes = await readFile(log);
  await writeFile(log, bytes.fill(0, bytes.lastIndexOf('value 12.'), bytes.lastIndexOf('value 12.') + 1));
  const { code, out } = await runCommand(['lsm', 'verify', data]);
  assert.equal(code, 1);
  assert.match(out, /^\S+1\.raftlog at byte [1-9]\d*: corrupt record\n {2}if this is the only member, run "distrokv repair /);
});
