// An application on a host without a lasting disk: each deployment is a new process with an empty directory, which restores
// its store from MinIO. Every fifth is killed. The soak runs 200, and the test prints its figures.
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

const DEPLOYMENTS = isSoak ? 200 : 10;
const KEEP_MS = isSoak ? 10_000 : 2000;
const LIFE_MS = 500;
/** The kills are spread over more than one interval between two uploads. */
const KILL_AFTER_MS = [5600, 1500, 4800, 7000];

/** Each transaction counts itself, and replaces one of a few rows. */
const APPLICATION = `
  import fs from 'node:fs';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { open } from 'distrokv';
  import { s3Target } from 'distrokv/s3';
  const say = (line) => fs.writeSync(1, JSON.stringify(line) + '\\n');
  const backup = { to: s3Target('s3://backups/shop', JSON.parse(process.argv[2])), restore: true, keep: '${KEEP_MS}ms' };
  const startMs = performance.now();
  const kv = await open(process.argv[1], { backup, history: '${KEEP_MS / 2}ms', onWarning: ({ message }) => say({ warning: message }) });
  let isStopping = false;
  process.stdin.on('end', () => (isStopping = true)).resume();
  let count = Number((await kv.get('count')) ?? 0);
  say({ restored: count, row: await kv.get('rows/' + (count % 100)), openMs: performance.now() - startMs });
  do {
    const revision = await kv.setMany([['count', String(++count)], ['rows/' + (count % 100), String(count)]]);
    say({ count, revision, atMs: Date.now() });
    await sleep(20);
  } while (!isStopping);
  await kv.close();`;

interface Write {
  readonly count: number;
  readonly revision: number;
  readonly atMs: number;
}

interface Deployment {
  readonly restored: number;
  readonly row: string | undefined;
  readonly openMs: number;
  readonly writes: readonly Write[];
  readonly endMs: number;
}

async function deploy(options: object, killAfterMs: number | undefined): Promise<Deployment> {
  const directory = temporaryDirectory();
  const args = ['--input-type=module', '-e', APPLICATION, directory, JSON.stringify(options)];
  const child = spawn(process.execPath, args, { cwd: repository, stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const lines: object[] = [];
  const output = createInterface(child.stdout).on('line', (line) => lines.push(JSON.parse(line) as object));
  await Promise.race([once(output, 'line'), closed]);
  await sleep(killAfterMs ?? LIFE_MS);
  const endMs = Date.now();
  if (killAfterMs === undefined) child.stdin.end();
  else child.kill('SIGKILL');
  assert.deepEqual(await closed, killAfterMs === undefined ? [0, null] : [null, 'SIGKILL']);
  fs.rmSync(directory, { recursive: true });
  assert.deepEqual(
    lines.filter((line) => 'warning' in line && /backup/.test(String(line.warning))),
    [],
  );
  const start = lines.find((line) => 'restored' in line) as Pick<Deployment, 'restored' | 'row' | 'openMs'>;
  return { ...start, endMs, writes: lines.filter((line): line is Write => 'count' in line) };
}

test('no deployment starts empty, only a kill loses writes, and the target stops growing', { skip: unless('minio') }, async (t) => {
  await using minio = await startMinio();
  const { AWS_ENDPOINT_URL: endpoint, AWS_REGION: region, AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = '' } = minio.variables;
  const options = { endpoint, region, credentials: { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY } };
  const target = s3Target('s3://backups/shop', options);
  const samples: Record<'timelines' | 'kilobytes' | 'openMs' | 'load', number>[] = [];
  let [previous, wasKilled, highestRevision, mostLostMs] = [undefined as Deployment | undefined, false, 0, 0];
  for (let i = 1; i <= DEPLOYMENTS; i++) {
    const isKilled = i % 5 === 3;
    const deployment = await deploy(options, isKilled ? KILL_AFTER_MS[Math.floor(i / 5) % KILL_AFTER_MS.length] : undefined);
    const { restored, row, writes, openMs } = deployment;
    assert.equal(Number(row ?? 0), restored, 'the state is consistent');
    assert.ok(restored >= (previous?.restored ?? 0) && (restored > 0 || i === 1), `deployment ${i} has what the last one began with`);
    const firstLost = previous?.writes.find(({ count }) => count > restored);
    if (previous && firstLost) {
      assert.ok(wasKilled, `deployment ${i - 1} closed its store, and lost write ${firstLost.count}`);
      mostLostMs = Math.max(mostLostMs, previous.endMs - firstLost.atMs);
    }
    assert.ok((writes[0]?.revision ?? Infinity) > highestRevision, 'no revision is used twice');
    [previous, wasKilled, highestRevision] = [deployment, isKilled, writes.at(-1)?.revision ?? highestRevision];

    const objects = await target.list('');
    const timelines = new Set(objects.map(({ name }) => name.slice(0, 32))).size;
    // A slow machine makes each run longer, and so only lowers the number.
    assert.ok(timelines <= (KEEP_MS / LIFE_MS) * (5 / 4) + 3, `${timelines} timelines after deployment ${i}`);
    samples.push({ timelines, kilobytes: objects.reduce((sum, { bytes }) => sum + bytes, 0) / 1000, openMs, load: loadavg()[0] ?? 0 });
  }
  t.diagnostic(`${DEPLOYMENTS} deployments; a kill lost at most the writes of ${(mostLostMs / 1000).toFixed(1)} s`);
  for (let first = 0; first < DEPLOYMENTS; first += DEPLOYMENTS / 5) {
    const part = samples.slice(first, first + DEPLOYMENTS / 5);
    const medians = (['timelines', 'kilobytes', 'openMs', 'load'] as const).map(
      (name) =>
        `${name} ${part
          .map((sample) => sample[name])
          .sort((a, b) => a - b)
          [part.length >> 1]?.toFixed(0)}`,
    );
    t.diagnostic(`medians of deployments ${first + 1} to ${first + part.length}: ${medians.join(', ')}`);
  }
});
