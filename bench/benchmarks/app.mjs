// Compares the TypeScript API with what a Node application would use instead. Both sides of a comparison make the same promise.
import fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { distrokvOption, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { boldHighest, boldLowest, formatMeasurements, joinParagraphs, mediansOf } from '../lib/comparison.mjs';
import { UsageError, integer, list, number } from '../lib/options.mjs';
import { outputLines, temporaryDirectory } from '../lib/processes.mjs';
import { redisOption, startRedis } from '../lib/redis.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const APPLICATION = fileURLToPath(new URL('app/application.mjs', import.meta.url));
const RECORDS = fileURLToPath(new URL('app/records.mjs', import.meta.url));
/** Maps the sides of each comparison to the headings of their columns. */
const SIDES = {
  open: { open: 'DistroKV', sqlite: 'SQLite' },
  rest: { open: 'DistroKV', sqlite: 'SQLite' },
  blocking: { blocking: 'DistroKV, `blocking`', sqlite: 'SQLite, `FULL`' },
  periodic: { periodic: 'DistroKV, `periodic`', normal: 'SQLite, `NORMAL`' },
  connect: { connect: 'DistroKV', redis: 'Redis' },
  batching: { connect: 'DistroKV', batched: 'DistroKV, `batchGets`', redis: 'Redis', pipelined: 'Redis, `enableAutoPipelining`' },
  backfill: { large: 'Ten times the records', small: 'The usual number' },
};
/** The sides that are a store with an option. */
const VARIANTS = {
  blocking: { store: 'open', options: { sync: 'blocking' } },
  periodic: { store: 'open', options: { sync: 'periodic' } },
  normal: { store: 'sqlite', options: { synchronous: 'normal' } },
  batched: { store: 'connect', options: { batchGets: true } },
  pipelined: { store: 'redis', options: { enableAutoPipelining: true } },
};
const READS = ['get1', 'get64', 'getEvents'];
const WRITES = ['set1', 'set64', 'setEvents', 'transfer1', 'transfer64'];
/** A comparison of options measures only the calls that they affect. Reads come first in all, so writes find the caches warm. */
const LOADS = { blocking: ['get1', ...WRITES], periodic: ['get1', ...WRITES], batching: READS };
const METRICS = {
  startMs: 'Process start to first read (ms)',
  coldReadsMs: 'The next 1,000 reads, with empty caches (ms)',
  get1: 'Reads per second, 1 caller',
  get64: 'Reads per second, 64 callers',
  getEvents: 'Reads per second, 64 callers in separate events',
  list: 'Lists per second, of 100 records each',
  set1: 'Writes per second, 1 caller',
  set64: 'Writes per second, 64 callers',
  setEvents: 'Writes per second, 64 callers in separate events',
  transfer1: 'Transfers per second, 1 caller',
  transfer64: 'Transfers per second, 64 callers',
  load: 'Bulk load (keys per second)',
  stallMs: 'Longest event-loop pause during that load (ms)',
  startMiB: "The application's memory at its start (MiB)",
  endMiB: "The application's memory at its end (MiB)",
};
const INDEX_METRICS = {
  find: 'Lookups per second, by a unique field',
  page: 'Pages per second, of 100 records each',
  write64: 'Writes per second that change both indexes, 64 callers',
  backfillS: 'Building both indexes (s)',
};
const REST_METRICS = {
  burstMiB: "The application's memory after the burst (MiB)",
  restedMiB: 'Its memory a minute later (MiB)',
};
const BACKFILL_METRICS = { backfillS: 'Time (s)', backfillCpuS: 'CPU time (s)', backfillMiB: 'Peak RSS (MiB)' };
const RATES = [...READS, ...WRITES, 'list', 'load', 'find', 'page', 'write64'];
const BACKFILL_SCALE = 10;

export const description = `An application loads JSON records of about 300 bytes, restarts, and makes one kind of call at a
time. It uses the bundled package. "open" compares with node:sqlite in WAL mode with "synchronous=FULL", and "rest" does so
for the memory a minute after a burst. "blocking" and "periodic" compare those values of the option "sync" with "FULL" and
"NORMAL". "connect" compares with Redis with "appendfsync always" through ioredis; install that first with "npm --prefix
bench ci". "batching" adds "batchGets" and ioredis's automatic pipelining. "indexes" compares records with a unique and a
composite index with node:sqlite. "backfill" builds those indexes for ten times as many records.`;

export const conditions = ({ keys }) =>
  `An application has ${formatNumber(keys)} JSON records of about 300 bytes, and makes one kind of call at a time. Unless a heading ` +
  'says otherwise, every write is synced before it returns: SQLite runs in WAL mode with `synchronous=FULL`, and Redis with ' +
  '`appendfsync always`. A server is a single member. A caller makes its next call as soon as the last has returned, or in a ' +
  'separate event, as the handlers of a web server do. Each rate follows a short warm-up, after which a slow machine has not cached all records.';

export const options = {
  only: list('comparisons', ['open', 'rest', 'blocking', 'periodic', 'connect', 'batching', 'indexes', 'backfill']),
  keys: integer('records, a multiple of 1,000', 200_000, { min: 1000 }),
  seconds: number('duration of each measurement, and of its warm-up', 1.5),
  rounds: integer('rounds', 3),
  distrokv: distrokvOption(),
  redis: redisOption,
};

export async function run(settings, results) {
  if (settings.only.some((comparison) => SIDES[comparison]?.redis)) {
    if (!fs.existsSync(join(ROOT, 'bench/node_modules/ioredis')))
      throw new UsageError('ioredis is not installed; run "npm --prefix bench ci", or pass --only open');
    results.compareWith('Redis', () => versionOf(settings.redis));
  }
  using directory = temporaryDirectory();
  const { writeWholePackage } = await import('../../scripts/package/package.mjs');
  await writeWholePackage(ROOT, directory.path);
  for (const comparison of settings.only) {
    const job = { packageDirectory: directory.path, keys: settings.keys, seconds: settings.seconds };
    const [servers, measureSide] = {
      rest: [['open', 'sqlite'], (store) => measure({ ...job, store }, settings, ['load', 'rest'])],
      indexes: [['open', 'sqlite'], (store) => measureRecords({ ...job, store }, ['load', 'backfill', 'run'])],
      backfill: [
        ['large', 'small'],
        (size) => measureRecords({ ...job, store: 'open', keys: (size === 'large' ? BACKFILL_SCALE : 1) * job.keys }, ['load', 'backfill']),
      ],
    }[comparison] ?? [
      Object.keys(SIDES[comparison]),
      (side) => measure({ ...job, store: side, ...VARIANTS[side], loads: LOADS[comparison] }, settings),
    ];
    const rounds = pairedRounds({ ...settings, servers }, measureSide);
    for await (const round of rounds) results.add(comparison, round);
  }
}

async function measure(job, { distrokv, redis }, steps = ['load', 'start', 'run']) {
  const start = { connect: () => startCluster(distrokv), redis: () => startRedis(redis) }[job.store];
  await using server = await start?.();
  using directory = temporaryDirectory();
  return await runSteps(APPLICATION, { ...job, place: server?.endpoints[0] ?? directory.path }, steps);
}

async function measureRecords(job, steps) {
  using directory = temporaryDirectory();
  return await runSteps(RECORDS, { ...job, place: directory.path }, steps);
}

async function runSteps(program, job, steps) {
  const figures = {};
  for (const step of steps)
    for await (const line of outputLines([process.execPath, '--no-warnings', program, JSON.stringify({ ...job, step })]))
      Object.assign(figures, JSON.parse(line));
  logProgress(`${job.store}: done`);
  return figures;
}

export function format(rows) {
  const table = (heading, rounds, sides, metrics, isContest = true) => {
    const measured = Object.entries(metrics).filter(([metric]) => rounds?.[0][Object.keys(sides)[0]][metric] !== undefined);
    const lines = measured.map(([metric, label]) => {
      const medians = mediansOf(rounds, metric, Object.keys(sides));
      const bold = RATES.includes(metric) ? boldHighest : boldLowest;
      return [label, isContest ? bold(medians) : medians.map(formatNumber)];
    });
    return formatMeasurements(heading, Object.values(sides), lines);
  };
  const optionTable = (heading, name) =>
    table(heading, rows[name], SIDES[name], Object.fromEntries(LOADS[name].map((load) => [load, METRICS[load]])));
  return joinParagraphs([
    table('Embedded', rows.open, SIDES.open, METRICS),
    table('Embedded, after a burst of reads and writes', rows.rest, SIDES.rest, REST_METRICS),
    optionTable('Embedded, syncing on the event loop', 'blocking'),
    optionTable('Embedded, syncing later', 'periodic'),
    table('Embedded, with two indexes', rows.indexes, SIDES.open, INDEX_METRICS),
    table('As the client of a server', rows.connect, SIDES.connect, METRICS),
    optionTable('As a client that batches its reads', 'batching'),
    table('Backfill', rows.backfill, SIDES.backfill, BACKFILL_METRICS, false),
  ]);
}
