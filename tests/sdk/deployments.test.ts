// An application on a host without a lasting disk: each deployment is a new process with an empty directory, which restores
// its store from MinIO. Under load, a third are closed, a third are killed, and a third are still running when the next starts.
// The soak runs 200, or as many as the variable DISTROKV_DEPLOYMENTS says, and the test prints its figures.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { loadavg } from 'node:os';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { s3Target } from 'distrokv/s3';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { startMinio } from '../support/minio.ts';
import { unless } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';

const DEPLOYMENTS = Number(process.env['DISTROKV_DEPLOYMENTS'] ?? (isSoak ? 200 : 7));
const KEEP_MS = 3000;
const LIFE_MS = 500;
const CALLERS = 4;
const ENDINGS = ['close', 'kill', 'overlap'] as const;
const REPLACED_EXIT_CODE = 3;

/** Each caller counts its writes in a key of its own, and reports every one that is acknowledged. */
const APPLICATION = `
  import fs from 'node:fs';
  import { open } from 'distrokv';
  import { s3Target } from 'distrokv/s3';
  const say = (line) => fs.writeSync(1, JSON.stringify(line) + '\\n');
  const [directory, options, deployment] = process.argv.slice(1);
  const backup = { to: s3Target('s3://backups/shop', JSON.parse(options)), restore: true, keep: '${KEEP_MS}ms' };
  const onWarning = ({ code, message }) => (code === 'replaced' ? process.exit(${REPLACED_EXIT_CODE}) : say({ code, message }));
  const startMs = performance.now();
  const kv = await open(directory, { backup, history: '${KEEP_MS / 2}ms', onWarning });
  let isStopping = false;
  process.stdin.on('end', () => (isStopping = true)).resume();
  say({ openMs: performance.now() - startMs, restored: Object.fromEntries(await Array.fromAsync(kv.list())) });
  async function write(key) {
    for (let count = 1; !isStopping; count++) say({ key, count, revision: await kv.set(key, String(count)), atMs: Date.now() });
  }
  await Promise.all(Array.from({ length: ${CALLERS} }, (_, caller) => write(deployment + '/' + caller)));
  await kv.close();`;

interface Start {
  readonly openMs: number;
  readonly restored: Readonly<Record<string, string>>;
}

interface Write {
  readonly key: string;
  readonly count: number;
  readonly revision: number;
  readonly atMs: number;
}

interface Deployment extends Start {
  readonly writes: readonly Write[];
  /** Resolves when the process has exited. One that is left to `overlap` must do so by itself. */
  end(ending: (typeof ENDINGS)[number]): Promise<void>;
}

/** Resolves once the deployment has acknowledged a write. */
async function deploy(options: object, number: number, signal: AbortSignal): Promise<Deployment> {
  const directory = temporaryDirectory();
  const args = ['--input-type=module', '-e', APPLICATION, directory, JSON.stringify(options), String(number)];
  const child = spawn(process.execPath, args, { cwd: repository, stdio: ['pipe', 'pipe', 'inherit'], signal });
  const closed = once(child, 'close');
  const started = Promise.withResolvers<Start>();
  const hasWritten = Promise.withResolvers<void>();
  const writes: Write[] = [];
  const failures: string[] = [];
  createInterface(child.stdout).on('line', (text) => {
    const line = JSON.parse(text) as Start | Write | { readonly code: string; readonly message: string };
    if ('restored' in line) started.resolve(line);
    else if ('count' in line) hasWritten.resolve(void writes.push(line));
    else if (line.code.startsWith('backup-')) failures.push(line.message);
  });
  await Promise.race([hasWritten.promise, closed]);
  assert.ok(writes.length > 0, `deployment ${number} has exited without a write`);
  const end: Deployment['end'] = async (ending) => {
    if (ending === 'close') child.stdin.end();
    if (ending === 'kill') child.kill('SIGKILL');
    assert.deepEqual(await closed, { close: [0, null], kill: [null, 'SIGKILL'], overlap: [REPLACED_EXIT_CODE, null] }[ending]);
    assert.deepEqual(failures, []);
    fs.rmSync(directory, { recursive: true });
  };
  return { ...(await started.promise), writes, end };
}

const median = (values: readonly number[]): string | undefined => values.toSorted((a, b) => a - b)[values.length >> 1]?.toFixed(0);

test('no deployment loses an acknowledged write, and the target stops growing', { skip: unless('minio') }, async (t) => {
  await using minio = await startMinio();
  const { AWS_ENDPOINT_URL: endpoint, AWS_REGION: region, AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = '' } = minio.variables;
  const options = { endpoint, region, credentials: { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY } };
  const target = s3Target('s3://backups/shop', options);
  const acknowledged = new Map<string, number>();
  const samples = { openMs: [] as number[], overlapPauseMs: [] as number[], timelines: [] as number[], load: [] as number[] };
  let previous = await deploy(options, 1, t.signal);
  for (let number = 2; number <= DEPLOYMENTS; number++) {
    const ending = ENDINGS[number % ENDINGS.length] ?? 'close';
    await sleep(LIFE_MS + ((number * 137) % LIFE_MS));
    if (ending !== 'overlap') await previous.end(ending);
    const next = await deploy(options, number, t.signal);
    if (ending === 'overlap') await previous.end(ending);

    for (const { key, count } of previous.writes) acknowledged.set(key, count);
    for (const [key, count] of acknowledged)
      assert.ok(Number(next.restored[key]) >= count, `deployment ${number} lacks write ${count} of ${key}`);
    const [last = assert.fail(), first = assert.fail()] = [previous.writes.at(-1), next.writes[0]];
    assert.ok(first.revision > last.revision, 'no revision is used twice');

    const timelines = (await target.directories?.())?.filter((name) => name !== 'runs').length ?? assert.fail();
    // A slow machine makes each run longer, and so only lowers the number. Only a run that is closed is sure to prune.
    assert.ok(timelines <= KEEP_MS / LIFE_MS + 2 * ENDINGS.length + 3, `${timelines} timelines after deployment ${number}`);
    if (ending === 'overlap') samples.overlapPauseMs.push(first.atMs - last.atMs);
    samples.openMs.push(next.openMs);
    samples.timelines.push(timelines);
    samples.load.push(loadavg()[0] ?? 0);
    previous = next;
  }
  await previous.end('close');
  t.diagnostic(`${DEPLOYMENTS} deployments kept all of ${[...acknowledged.values()].reduce((sum, count) => sum + count, 0)} writes`);
  for (const [name, values] of Object.entries(samples))
    t.diagnostic(`${name}: median ${median(values)}, most ${Math.max(...values).toFixed(0)}`);
});
