// Tests the exact output of the `lsm` commands on a small store on a real disk.
import assert from 'node:assert/strict';
import { chmodSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { slowTest } from 'distrokv/internal/test-support/tier';

async function run(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const host = new FakeHost();
  const code = await runCommandLine(['lsm', ...argv], host);
  return { code, out: host.out, err: host.err };
}

/** Compares output with a golden file. Set UPDATE_GOLDEN=1 to regenerate the file. */
function assertGolden(name: string, actual: string): void {
  const file = new URL(`../../src/lsm/testdata/${name}`, import.meta.url);
  if (process.env['UPDATE_GOLDEN']) writeFileSync(file, actual);
  else assert.equal(actual, readFileSync(file, 'utf8'));
}

/**
 * Creates a closed store with one SSTable and a WAL. It gets a private parent directory, because the commands also
 * check for a lock there.
 */
async function makeStore(t: TestContext): Promise<string> {
  const parent = temporaryDirectory(t);
  const directory = join(parent, 'db');
  const keyspaces = [
    { name: 'data', versions: 'caller' },
    { name: 'meta', versions: 'latest' },
  ] as const;
  const engine = await openEngine({ env: createNodeEnv(), directory, keyspaces, wal: 'nosync' });
  const [data, meta] = [engine.keyspace('data'), engine.keyspace('meta')];
  const first = engine.batch();
  first.put(data, utf8('apple'), utf8('red'), 7);
  first.delete(data, utf8('banana'), 7);
  await engine.write(first);
  await engine.flush();
  const second = engine.batch();
  second.put(meta, utf8('n'), utf8('8\n'));
  await engine.write(second);
  await engine.close();
  return directory;
}

function flipBit(file: string, at: number): void {
  const bytes = readFileSync(file);
  bytes[at] = (bytes[at] as number) ^ 1;
  writeFileSync(file, bytes);
}

test('inspect prints levels and tables', async (t) => {
  const directory = await makeStore(t);
  const { code, out, err } = await run('inspect', directory);
  assert.deepEqual([code, err], [0, '']);
  assertGolden('inspect.txt', out);
  const json = JSON.parse((await run('inspect', directory, '-w', 'json')).out) as { levels: unknown[]; tables: { entries: number }[] };
  assert.equal(json.levels.length, 1);
  assert.deepEqual(
    json.tables.map(({ entries }) => entries),
    [2],
  );
  assert.deepEqual(await run('inspect', join(directory, 'nowhere')), {
    code: 1,
    out: '',
    err: `Error: ${directory}/nowhere does not contain a store: it has no manifest\n`,
  });
  assert.equal((await run('inspect', directory, '-w', 'fields')).code, 2);
});

test('dump prints an SSTable, a WAL segment and the manifest', async (t) => {
  const directory = await makeStore(t);
  const withoutSalts = async (name: string): Promise<string> =>
    (await run('dump', join(directory, name))).out.replaceAll(/salt \d+/g, 'salt S');
  for (const name of ['000001.sst', '000002.wal', 'manifest']) assertGolden(`dump-${name}.txt`, await withoutSalts(name));
  const lines = (await run('dump', join(directory, '000001.sst'), '-w', 'json')).out.trim().split('\n');
  assert.deepEqual(JSON.parse(lines.at(-1) as string), {
    offset: 0,
    what: 'delete',
    fields: { keyspace: 1, key: Buffer.from('banana').toString('base64'), version: 7 },
  });
  assert.match((await run('dump', join(directory, 'other'))).err, /is not a store file: expected manifest/);
  assert.match((await run('dump', join(directory, '000009.sst'))).err, /000009\.sst does not exist\n$/);
});

test('verify reports corruption and exits with code 1, and repair fixes the store', async (t) => {
  const directory = await makeStore(t);
  assert.match((await run('verify', directory)).out, /^tables: 1 \(\d+ B\), WAL segments: 1, no corruption found\n$/);
  assert.equal((await run('repair', directory)).out, `${directory} is intact; nothing was changed\n`);
  const table = join(directory, '000001.sst');
  flipBit(table, 3);
  const { code, out, err } = await run('verify', directory);
  assert.deepEqual([code, err], [1, `Error: ${directory} is corrupt (faults: 1)\n`]);
  assert.ok(out.startsWith(`${table} at byte 0: block checksum mismatch\n  in a cluster, remove this member`));
  assert.match((await run('verify', directory, '-w', 'json')).out, /"kind":"corrupt"/);
  assert.equal(
    (await run('repair', directory)).out,
    `repaired: entries 1, tables 1\nlost: tables 0, blocks in other tables 1, WAL bytes 0\nthe original files are in ${directory}/lost/1; keep them until you have checked the data and taken a backup\nkeys that are not listed may be lost too, because their names were in the lost data\n`,
  );
  assert.equal((await run('verify', directory)).code, 0);
  rmSync(join(directory, 'manifest'));
  rmSync(join(directory, 'lost'), { recursive: true });
  assert.equal((await run('repair', directory)).code, 1);
  assert.equal((await run('repair', directory, '--keyspace', 'data')).code, 2);
  assert.match((await run('repair', directory, '--keyspace', 'data=caller', '--keyspace', 'meta=latest')).out, /^repaired: entries 1,/);
});

slowTest('repair refuses a store while its own lock or that of the parent data directory is held', async (t) => {
  const directory = await makeStore(t);
  flipBit(join(directory, '000001.sst'), 3);
  const files = readdirSync(directory).sort();
  assert.match((await run('verify', directory)).err, /is corrupt \(faults: 1\)\n$/);
  assert.deepEqual(readdirSync(directory).sort(), files, 'verify creates no files');
  const lock = await createNodeEnv().fs.lock(join(directory, 'LOCK'));
  const { code, err } = await run('repair', directory);
  assert.equal(code, 1);
  assert.match(err, /locked/);
  assert.match(
    (await run('verify', directory)).err,
    /is corrupt \(faults: 1\), or was modified during verification: another process is using it/,
  );
  await lock.release();
  // The parent directory may be a member's data directory, so both locks are checked.
  const parent = await createNodeEnv().fs.lock(join(directory, '..', 'LOCK'));
  assert.match((await run('repair', directory)).err, /locked/);
  await parent.release();
  const storeLock = await createNodeEnv().fs.lock(join(directory, 'LOCK'));
  assert.match((await run('repair', directory)).err, /locked/);
  await storeLock.release();
  assert.equal((await run('repair', directory)).code, 0);
});

const isRoot = process.getuid?.() === 0;

test(
  'verify and repair work when the parent directory can be traversed but not listed',
  { skip: isRoot && 'root can list any directory' },
  async (t) => {
    const directory = await makeStore(t);
    flipBit(join(directory, '000001.sst'), 3);
    const parent = join(directory, '..');
    chmodSync(parent, 0o300);
    const outcomes = [await run('verify', directory), await run('repair', directory)] as const;
    chmodSync(parent, 0o700);
    assert.match(outcomes[0].err, /is corrupt \(faults: 1\)\n$/);
    assert.match(outcomes[1].out, /^repaired: /);
  },
);

test('verify shows a progress bar on a terminal', async (t) => {
  const host = new FakeHost({ terminal: true });
  assert.equal(await runCommandLine(['lsm', 'verify', await makeStore(t)], host), 0);
  assert.match(host.err, /^(\r\[#* *\] \d+ %)*\r\[#+\] 100 %\n$/);
});

test('verify ignores a fault that does not recur while the store is in use', async (t) => {
  const directory = await makeStore(t);
  const table = join(directory, '000001.sst');
  flipBit(table, 3);
  const lock = await createNodeEnv().fs.lock(join(directory, 'LOCK'));
  const host = new FakeHost({ terminal: true });
  let isRestored = false;
  onStderr(host, '100 %', () => {
    if (!isRestored) flipBit(table, 3);
    isRestored = true;
  });
  assert.equal(await runCommandLine(['lsm', 'verify', directory], host), 0, host.err);
  await lock.release();
});

test('inspect lists the readable tables, and gives the reason for each unreadable one', async (t) => {
  const directory = await makeStore(t);
  rmSync(join(directory, '000001.sst'));
  const { code, out, err } = await run('inspect', directory);
  assert.equal(code, 1);
  assert.match(out, /^tables +0;.*\| meta +\| +2 \| latest.*\ntable 1 at level 0, 199 B: .*000001\.sst.*\n$/s);
  assert.match(err, /^Error: unreadable tables: 1; run "distrokv lsm verify/);
});

/** Requests a stop as soon as `text` is written to standard error. */
function stopAt(host: FakeHost, text: string): void {
  onStderr(host, text, () => host.requestStop('SIGINT'));
}

/** Runs `action` each time `text` is written to standard error. */
function onStderr(host: FakeHost, text: string, action: () => void): void {
  const write = host.stderr.write.bind(host.stderr);
  host.stderr.write = (data) => {
    write(data);
    if (String(data).includes(text)) action();
  };
}

test('an interrupted verify reports its progress on a separate line', async (t) => {
  const host = new FakeHost({ terminal: true });
  stopAt(host, '%');
  assert.equal(await runCommandLine(['lsm', 'verify', await makeStore(t)], host), 1);
  assert.match(host.err, /\d+ %\nError: interrupted at \d+ %; .* was not fully verified\n$/);
});

test('an interrupted bench removes its files', async (t) => {
  const directory = temporaryDirectory(t);
  const host = new FakeHost({ terminal: true });
  stopAt(host, 'fill random');
  assert.equal(await runCommandLine(['lsm', 'bench', '--keys', '20000', '--dir', directory], host), 1);
  assert.match(host.err, /fill random, batches of 1000 *\nError: interrupted; the benchmark's files were removed\n$/);
  assert.deepEqual(readdirSync(directory), []);
});

test('bench keeps batches of the largest values within the limit of the storage engine', async () => {
  const host = new FakeHost({ terminal: true });
  stopAt(host, 'fill sequential, batches of 16');
  assert.equal(await runCommandLine(['lsm', 'bench', '--keys', '1000', '--value-bytes', '1048576'], host), 1);
  assert.match(host.err, /\nError: interrupted; the benchmark's files were removed\n$/);
});

test('bench removes only the files that it created', async (t) => {
  const directory = temporaryDirectory(t);
  const host = new FakeHost({ terminal: true });
  onStderr(host, 'fill random', () => writeFileSync(join(directory, 'mine'), ''));
  assert.equal(await runCommandLine(['lsm', 'bench', '--keys', '1000', '--dir', directory], host), 0, host.err);
  assert.deepEqual(readdirSync(directory), ['mine']);
});

test('a path that does not exist produces a one-line error', async (t) => {
  const nowhere = join(await makeStore(t), 'nowhere');
  for (const argv of [
    ['inspect', nowhere],
    ['dump', nowhere],
    ['dump', join(nowhere, 'manifest')],
    ['verify', nowhere],
    ['repair', nowhere],
    ['repair', join(nowhere, 'deeper')],
    ['bench', '--dir', nowhere],
  ]) {
    const { code, out, err } = await run(...argv);
    assert.deepEqual([code, out], [1, ''], argv.join(' '));
    assert.match(err, /^Error: .*nowhere.*\n$/, argv.join(' '));
    assert.ok(!err.includes('lock'), err);
  }
});

test('the data directory of a member resolves to the store inside it', async (t) => {
  const member = temporaryDirectory(t);
  cpSync(await makeStore(t), join(member, 'db'), { recursive: true });
  writeFileSync(join(member, 'VERSION'), 'distrokv 1\n');
  const inspected = await run('inspect', join(member, 'db'));
  assert.equal(inspected.code, 0);
  assert.deepEqual(await run('inspect', `${member}/`), inspected);
  assert.equal((await run('verify', join(member, 'db'))).code, 0);
  // This member has no Raft log.
  assert.match((await run('verify', `${member}/`)).out, /raft at byte 0: no segments found\n.*\ntables: [1-9].*faults: 1\n$/);
  assert.match((await run('repair', member)).out, /\/db is intact; nothing was changed\n$/);
});

test('a directory without a store is left unchanged', async (t) => {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'mine'), '');
  for (const command of ['inspect', 'verify', 'repair']) {
    assert.match((await run(command, directory)).err, /^Error: .* does not contain a store/, command);
    assert.deepEqual(readdirSync(directory), ['mine'], command);
  }
});

test('bench runs every workload and removes its files', async (t) => {
  const directory = temporaryDirectory(t);
  const { code, out } = await run('bench', '--keys', '2000', '--value-bytes', '10', '--dir', directory, '-w', 'json');
  assert.equal(code, 0);
  assert.equal((JSON.parse(out) as unknown[]).length, 6);
  assert.deepEqual(readdirSync(directory), []);
  writeFileSync(join(directory, 'mine'), '');
  assert.equal((await run('bench', '--dir', directory)).code, 1);
  assert.deepEqual(readdirSync(directory), ['mine']);
  assert.equal((await run('bench', '--keys', 'many')).code, 2);
});
