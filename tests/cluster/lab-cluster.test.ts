// Uses `npm run lab -- cluster` as a reader of the course does, with real processes and real clients.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { reservePorts } from '@distrokv/env';
import { createChannel } from '@distrokv/grpc';
import { kvservice } from '@distrokv/proto';
import { unless } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const ROOT = join(import.meta.dirname, '../../..');
const { methods } = kvservice.KVService;
const THROW = "if (call.key === 'throw') throw new RangeError('my mistake');";
const LOOP = "if (call.key === 'loop') for (console.log('looping'); ; );";

/** Gives a reader an empty directory. `start` runs the command there, until the test ends at the latest. */
function reader(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-lab-'));
  const stops: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    for (const stop of stops) await stop();
    rmSync(directory, { recursive: true });
  });
  const start = (...args: string[]) => {
    const env = { ...process.env, DISTROKV_LAB_DIR: directory };
    const child = spawn(process.execPath, [join(ROOT, 'labs/dist/runner/main.js'), 'cluster', ...args], { env });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text: string) => (output += text));
    const ended = once(child, 'close').then(() => `${output}exit ${child.exitCode}`);
    const stop = (signal?: NodeJS.Signals): Promise<string> => {
      child.kill(signal);
      return ended;
    };
    const prints = (pattern: RegExp): Promise<RegExpExecArray> =>
      waitUntil(`the command prints ${pattern}`, () => {
        assert.equal(child.exitCode ?? child.signalCode, null, output);
        return pattern.exec(output);
      });
    stops.push(stop);
    return { ended, stop, prints };
  };
  return { directory, start };
}

/** Writes the model's service with two hidden mistakes, and records it as passed. Returns the line that throws. */
function writeService(directory: string): number {
  const text = readFileSync(join(ROOT, 'labs/src/model/service.ts'), 'utf8').replace(/^ {2}request\(.*/m, `$&\n${THROW}\n${LOOP}`);
  mkdirSync(join(directory, 'service/service'), { recursive: true });
  writeFileSync(join(directory, 'service/service/service.ts'), text);
  const checked = createHash('sha256').update(text).digest('hex');
  writeFileSync(join(directory, 'service/progress.json'), JSON.stringify({ hasPassed: true, checked }));
  return text.split('\n').indexOf(THROW) + 1;
}

test("a reader's cluster serves real clients, and keeps its data when its processes are killed", { skip: unless('etcdctl') }, async (t) => {
  const { directory, start } = reader(t);
  const line = writeService(directory);
  const [port = 0] = await reservePorts(3);
  const cluster = (...args: string[]): ReturnType<typeof start> => start('--base-port', `${port}`, ...args);
  const addressOf = (id: number): string => `127.0.0.1:${port + id - 1}`;
  const etcdctl = async (id: number, ...args: string[]): Promise<string> => {
    const flags = [`--endpoints=${addressOf(id)}`, `--command-timeout=${HANG_MS}ms`, `--dial-timeout=${HANG_MS}ms`];
    return (await promisify(execFile)('etcdctl', [...flags, ...args])).stdout;
  };
  const channel = createChannel(addressOf(1));
  t.after(() => channel.close());
  const options = { timeoutMs: HANG_MS, waitForReady: true };

  const first = cluster();
  await first.prints(/^raft: +the model's, because yours is not started.*\nengine: +the model's.*\nservice: yours, [^]*Ctrl-C/);
  assert.equal(await etcdctl(1, 'put', 'grüße', 'one'), 'OK\n');
  assert.equal(await etcdctl(2, 'put', 'gone', ''), 'OK\n');
  assert.equal(await etcdctl(3, 'del', 'gone'), '1\n');
  assert.match(await etcdctl(2, 'endpoint', 'health', '--write-out=json'), /"health":true/);
  await assert.rejects(etcdctl(1, 'del', 'gr', '--prefix'), /serves only put, get and delete of one key; .* for ranges and prefixes/);
  await assert.rejects(etcdctl(1, 'lease', 'grant', '5'), /serves only .* for Lease\/LeaseGrant/);
  assert.match(await cluster('--reset').ended, /error: n1 cannot start: .*\nexit 2$/);

  const [, id = '', pid] = await first.prints(/^[^]*n(\d) \| LEADER of term \d+, process (\d+)\n/);
  process.kill(Number(pid), 'SIGKILL');
  await first.prints(new RegExp(`n${id} was killed by SIGKILL. To start it again: .* --base-port ${port} --member ${id}\n`));
  assert.equal(await etcdctl((Number(id) % 3) + 1, 'put', 'grüße', 'two', '--prev-kv'), 'OK\ngrüße\none\n');
  const restarted = cluster('--member', id);
  await restarted.prints(/Ctrl-C/);
  assert.equal(await etcdctl(Number(id), 'get', 'grüße'), 'grüße\ntwo\n');

  // These are enough for a snapshot and for tables.
  const value = Uint8Array.from({ length: 256 }, (_, i) => i);
  await Promise.all(Array.from({ length: 110 }, (_, i) => channel.unary(methods.put, { key: `key-${i}`, value }, options)));

  // No member outlives its command, even in a loop. One that did would keep its port and its lock from the next start.
  const looping = assert.rejects(channel.unary(methods.get, { key: 'loop' }, options));
  await Promise.any([first.prints(/looping/), restarted.prints(/looping/)]);
  await Promise.all([first.stop('SIGKILL'), restarted.stop('SIGKILL'), looping]);
  for (const each of [0, 1, 2]) await waitUntil('the member has ended', () => isClosed(port + each));

  const second = cluster();
  await second.prints(/Ctrl-C/);
  assert.deepEqual([...(await channel.unary(methods.get, { key: 'key-0' }, options)).value], [...value]);
  assert.equal(Buffer.from((await channel.unary(methods.get, { key: 'grüße' }, options)).value).toString(), 'two');
  assert.equal(await etcdctl(2, 'get', 'gone'), '');
  // The service must not take this for a copy of the first write that came through n1.
  assert.equal(await etcdctl(1, 'del', 'grüße'), '1\n');
  assert.equal(await etcdctl(3, 'get', 'grüße'), '');

  const thrown = assert.rejects(channel.unary(methods.get, { key: 'throw' }, options));
  const [, place] = await second.prints(/RangeError: my mistake\n[^]*? at (.*)\n[^]*n\d exited with status 1/);
  assert.equal(place, `${join(directory, 'service/service/service.ts')}:${line}: ${THROW}`);
  assert.match(await second.stop(), /exit 0$/);
  await thrown;

  rmSync(join(directory, 'service'), { recursive: true });
  assert.match(await cluster().ended, /has the formats of other files \(.*your service\)\.\n.* --reset\nexit 2$/);
});

function isClosed(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => false,
      () => true,
    )
    .finally(() => socket.destroy());
}

if (isSoak) {
  test("--bench prints the throughput of the reader's cluster and of DistroKV", async (t) => {
    assert.match(await reader(t).start('--bench').ended, /\ncalls per second\tthis cluster\tDistroKV\n(.*\t\d+\t\d+\n){3}exit 0$/);
  });
}
