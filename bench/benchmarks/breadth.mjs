// Times every feature, so that none is slow merely because nobody has looked. breadth/rows.mjs lists the operations.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { buildCommit } from '../lib/build-commit.mjs';
import { allocateAddresses, comparisonOptions, startCluster } from '../lib/cluster.mjs';
import { formatMeasurements, joinParagraphs, mediansOf } from '../lib/comparison.mjs';
import { UsageError, flag, integer, list, string } from '../lib/options.mjs';
import { outputLines, startProcess, temporaryDirectory } from '../lib/processes.mjs';
import { redisOption, startRedis } from '../lib/redis.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { ROWS } from './breadth/rows.mjs';

/** @import { Job } from './breadth/types.js' */
/** @import { Rounds } from '../lib/comparison.mjs' */
/** @typedef {Record<keyof typeof options, any>} Settings */
/** @typedef {Omit<Job, 'step' | 'directory'>} SideJob */

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const STEP = [process.execPath, '--no-warnings', fileURLToPath(new URL('breadth/step.mjs', import.meta.url))];
/**
 * Maps each way to use the store to its heading, and to what a user would pick instead.
 *
 * @type {Record<string, { heading: string, peer: string, peerTitle: string }>}
 */
const STORES = {
  open: { heading: 'Embedded', peer: 'sqlite', peerTitle: 'SQLite' },
  guest: { heading: 'Guest of a shared store', peer: 'sqlite', peerTitle: 'SQLite' },
  connect: { heading: 'Client of a server', peer: 'redis', peerTitle: 'Redis' },
  command: { heading: 'Command line', peer: 'etcd', peerTitle: 'etcd' },
};
const SIZE_STEP = 10;

export const description = `Loads JSON records of about 300 bytes, and times each feature of the bundled package in a process of its own, ours and
the peer's in turn. "open" and "guest" compare with node:sqlite and the sqlite3 command, "connect" with Redis and BullMQ (run
"npm --prefix bench ci" first), and "command" with etcd, etcdctl and etcdutl.`;

/** @param {Settings} settings */
export const conditions = ({ cpu }) =>
  `The figures are ${cpu ? 'CPU times' : 'times'} in milliseconds unless a row names another unit, so a ratio above 1 is a loss. ` +
  'Records have about 300 bytes, and every write is synced on all sides.';

export const options = {
  stores: list('ways to use the store', Object.keys(STORES)),
  only: string('REGEX', 'only the rows whose names match'),
  short: flag('only one row for each feature'),
  keys: integer('records, a multiple of 100,000 if both sizes run, and otherwise of 10,000', 1_000_000, { min: 10_000 }),
  sizes: list('"large" has --keys records, and "small" a tenth of them', ['small', 'large']),
  sides: list('what to measure', ['distrokv', 'peer']),
  commit: string('REVISION', 'also measure this commit, such as the previous release'),
  ms: integer('milliseconds for which a call is repeated, after 4 to 20 times as many of warm-up', 400),
  rounds: integer('rounds', 3),
  cpu: flag('count the CPU time of the client and the server, instead of the time that passes'),
  etcd: comparisonOptions.etcd,
  redis: redisOption,
};

/** @type {(settings: Settings, results: import('../lib/results.mjs').Results) => Promise<void>} */
export async function run(settings, results) {
  /** @type {number[]} */
  const sizes = settings.sizes.map((/** @type {string} */ size) => (size === 'small' ? settings.keys / SIZE_STEP : settings.keys));
  if (sizes.some((keys) => keys % 10_000 !== 0)) throw new UsageError('each size must be a multiple of 10,000 records');
  const labels = Object.keys(ROWS).filter(
    (label) => new RegExp(settings.only ?? '').test(label) && (!settings.short || ROWS[label].isShort),
  );
  if (labels.length === 0) throw new UsageError(`no row matches "${settings.only}"; bench/benchmarks/breadth/rows.mjs lists them`);
  const peers = settings.sides.includes('peer') ? settings.stores.map((/** @type {string} */ store) => STORES[store].peer) : [];
  if (peers.includes('redis') && !fs.existsSync(join(ROOT, 'bench/node_modules/bullmq')))
    throw new UsageError('BullMQ is not installed; run "npm --prefix bench ci", or leave "connect" out of --stores');
  if (peers.includes('redis')) results.compareWith('Redis', () => versionOf(settings.redis));
  if (peers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));

  using own = await bundle(ROOT);
  using earlier = settings.commit === undefined ? undefined : await bundle(buildCommit(settings.commit));
  for (const store of settings.stores)
    for (const keys of sizes) {
      const common = { keys, ms: settings.ms, cpu: settings.cpu, packageDirectory: own.path, store };
      const jobs = {
        ...(settings.sides.includes('distrokv') && { distrokv: common }),
        ...(settings.sides.includes('peer') && { peer: { ...common, store: STORES[store].peer } }),
        ...(earlier && { commit: { ...common, packageDirectory: earlier.path } }),
      };
      for await (const round of rounds(jobs, labels, settings)) results.add(`${store}/${keys}`, round);
    }
}

/**
 * The package is written below the checkout, so that it finds the optional libraries, such as Keyv.
 *
 * @param {string} checkout
 */
async function bundle(checkout) {
  const parent = join(checkout, '.cache/bench');
  fs.mkdirSync(parent, { recursive: true });
  const directory = temporaryDirectory(parent);
  const { writeWholePackage } = await import(pathToFileURL(join(checkout, 'scripts/package/package.mjs')).href);
  await writeWholePackage(checkout, directory.path);
  return directory;
}

/**
 * Loads each side once. Every round works on a copy of that, and takes the sides in turn for each row.
 *
 * @type {(jobs: Record<string, SideJob>, labels: string[], settings: Settings) => AsyncGenerator<Rounds[number]>}
 */
async function* rounds(jobs, labels, settings) {
  using loaded = temporaryDirectory();
  /** @type {{ name: string, job: SideJob, addresses: any[], operations: string[] }[]} */
  const sides = [];
  for (const [name, job] of Object.entries(jobs)) {
    const side = { name, job, addresses: await allocateAddresses(1) };
    await using store = await start(side, join(loaded.path, name), settings);
    sides.push({ ...side, operations: await store.step('load') });
    await store.stop();
  }
  for (let i = 0; i < settings.rounds; i++) {
    await using cleanup = new AsyncDisposableStack();
    const copies = cleanup.use(temporaryDirectory());
    execFileSync('cp', ['-a', `${loaded.path}/.`, copies.path]);
    execFileSync('sync', ['-f', copies.path]);
    /** @type {Record<string, Awaited<ReturnType<typeof start>>>} */
    const stores = {};
    for (const side of sides) {
      stores[side.name] = cleanup.use(await start(side, join(copies.path, side.name), settings));
      await stores[side.name].step('settle');
    }
    /** @type {Rounds[number]} */
    const round = Object.fromEntries(sides.map(({ name }) => [name, {}]));
    for (const label of labels.filter((each) => sides[0].operations.includes(ROWS[each].needs))) {
      for (const { name, operations } of i % 2 === 0 ? sides : sides.toReversed())
        if (operations.includes(ROWS[label].needs)) round[name][label] = await stores[name].step(label);
      const figures = sides.map(({ name, job }) => `${name === 'commit' ? name : job.store} ${formatFigure(round[name][label])}`);
      logProgress(`${formatNumber(sides[0].job.keys)} records, ${label}: ${figures.join(', ')}`);
    }
    yield round;
  }
}

/**
 * Starts the side's server, if it has one, on the data in `directory`.
 *
 * @param {{ job: SideJob, addresses: any[] }} side
 * @param {string} directory
 * @param {Settings} settings
 */
async function start({ job, addresses }, directory, settings) {
  fs.mkdirSync(directory, { recursive: true });
  /** @type {(step: string, server?: Job['server']) => string[]} */
  const command = (step, server) => [...STEP, JSON.stringify({ ...job, directory, step, server })];
  const member = () => startCluster([process.execPath, join(job.packageDirectory, 'bin/distrokv.mjs'), 'server'], { directory, addresses });
  /** @type {Record<string, () => Promise<any>>} */
  const starters = {
    async guest() {
      const owner = startProcess(command('own'), join(directory, 'owner.log'));
      await owner.waitForOutput('ready');
      return { members: [owner], endpoints: [], [Symbol.asyncDispose]: owner[Symbol.asyncDispose] };
    },
    connect: member,
    command: member,
    etcd: () => startCluster(settings.etcd, { directory, addresses, flags: { 'max-txn-ops': 1000 } }),
    redis: () => startRedis(settings.redis, directory),
  };
  const server = await starters[job.store]?.();
  return {
    /** @param {string} step */
    async step(step) {
      const lines = await Array.fromAsync(
        outputLines(command(step, server && { pid: server.members[0].pid, endpoint: server.endpoints[0] })),
      );
      return JSON.parse(lines[0]);
    },
    stop: async () => void (await server?.members[0].stop()),
    [Symbol.asyncDispose]: async () => void (await server?.[Symbol.asyncDispose]()),
  };
}

/** @param {number} figure */
const formatFigure = (figure) => (figure < 1 ? String(Number(figure.toPrecision(2))) : formatNumber(figure ?? NaN));

/** @param {Record<string, Rounds>} rows */
export function format(rows) {
  const tables = Object.entries(rows).map(([row, rounds]) => {
    const [store, keys] = row.split('/');
    const sides = Object.keys(rounds[0]);
    /** @type {Record<string, string>} */
    const titles = { distrokv: 'DistroKV', peer: STORES[store].peerTitle, commit: 'Earlier commit' };
    /** @type {[string, string[]][]} */
    const lines = Object.keys(rounds[0][sides[0]]).map((label) => {
      const [first, ...others] = mediansOf(rounds, label, sides);
      return [label, [first, ...others.flatMap((other) => [other, first / other])].map(formatFigure)];
    });
    const columns = sides.flatMap((side, i) => (i === 0 ? [titles[side]] : [titles[side], 'Ratio']));
    return formatMeasurements(`${STORES[store].heading}, ${formatNumber(Number(keys))} records`, columns, lines);
  });
  return joinParagraphs(tables);
}
