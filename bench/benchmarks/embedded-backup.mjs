// Measures what the backups of an embedded store survive, and what they cost an application that uses them or does not.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { open } from 'distrokv';
import { createNodeEnv } from '@distrokv/env';
import { DirectoryBackupTarget } from '@distrokv/server';
import { sleep } from '../lib/async.mjs';
import { integer, list, number, string } from '../lib/options.mjs';
import { startDialog, temporaryDirectory } from '../lib/processes.mjs';
import { formatNumber, logProgress, printTable } from '../lib/report.mjs';
import { median } from '../lib/statistics.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const APPLICATION = fileURLToPath(new URL('embedded-backup/application.mjs', import.meta.url));

export const description = `The applications use the bundled package. "kills" kills one that writes, saves snapshots and has a continuous backup, in
turn as the only process and as the owner of a shared store. After each kill it restores both kinds of backup, and fails unless they
are consistent. "snapshot" saves a store of 1 KiB values while the application makes 100 writes per second. "start" opens a small
store without a backup and reads a key, in turn with this checkout and with another. "first" lets close wait for the first
backup of a store to a directory, in turn with a plain copy of its files. "idle" counts the requests of a store without writes.`;

export const options = {
  only: list('measurements', ['kills', 'snapshot', 'start', 'first', 'idle']),
  kills: integer('kills, of which half strike an owner', 50),
  seconds: number('the longest time until a kill', 7),
  small: integer('size of the smaller store, in MB', 100),
  large: integer('size of the larger store, in MB', 1000),
  starts: integer('starts of each checkout', 41),
  records: integer('records of 200 bytes in the store of "first"', 1_000_000),
  minutes: number('duration of "idle"', 60),
  checkout: string('DIRECTORY', 'another built checkout, with which "start" compares'),
};

/** @typedef {{ only: string[], kills: number, seconds: number, small: number, large: number, starts: number, records: number, minutes: number, checkout?: string }} Settings */

/** @param {Settings} settings */
export async function run(settings) {
  using bundle = await packageOf(ROOT);
  if (settings.only.includes('kills')) {
    const half = settings.kills >> 1;
    const rows = [
      await killRepeatedly(bundle.path, false, settings.kills - half, settings),
      await killRepeatedly(bundle.path, true, half, settings),
    ];
    printTable(['Killed', 'Kills', 'Consistent restores', 'Most lost with the directory (s)', 'Writes missing after close'], rows);
  }
  if (settings.only.includes('snapshot')) {
    const rows = [await measureSnapshot(bundle.path, settings.small), await measureSnapshot(bundle.path, settings.large)];
    printTable(['Store (MB)', 'Time (s)', 'Longest pause (ms)', 'Longest pause without a snapshot (ms)', 'Added memory (MiB)'], rows);
  }
  if (settings.only.includes('start')) await compareStarts(bundle.path, settings);
  if (settings.only.includes('first')) await measureFirstBackup(bundle.path, settings);
  if (settings.only.includes('idle')) await countIdleRequests(settings);
}

/** @param {string} checkout */
async function packageOf(checkout) {
  const directory = temporaryDirectory();
  const { writeWholePackage } = await import(pathToFileURL(join(checkout, 'scripts/package/package.mjs')).href);
  await writeWholePackage(checkout, directory.path);
  return directory;
}

/** @param {string} bundle @param {string} step @param {object} job */
const startApplication = (bundle, step, job) => startDialog([process.execPath, APPLICATION, JSON.stringify({ bundle, step, ...job })]);

/** @param {string} bundle @param {string} step @param {object} job */
async function resultOf(bundle, step, job) {
  await using application = startApplication(bundle, step, job);
  return JSON.parse(await application.nextLine());
}

/** @param {string} bundle @param {boolean} shared @param {number} kills @param {Settings} settings */
async function killRepeatedly(bundle, shared, kills, { seconds }) {
  using directory = temporaryDirectory();
  const [data, to, snapshot] = ['data', 'backups', 'snapshot.db'].map((name) => join(directory.path, name));
  const openOptions = { shared, backup: { to } };
  const start = async () => {
    const application = startApplication(bundle, 'write', { data, openOptions, snapshot });
    await application.nextLine();
    return application;
  };
  await (await open(data, openOptions)).close();
  let [restores, lostMs] = [0, 0];
  let successor = shared ? await start() : undefined;
  for (let kill = 1; kill <= kills; kill++) {
    const victim = successor ?? (await start());
    successor = shared ? await start() : undefined;
    const startMs = Date.now();
    await sleep(Math.random() * seconds * 1000);
    await victim[Symbol.asyncDispose]();
    const killMs = Date.now();
    // A successor continues the backup, so only a store without one shows what is lost.
    const { writtenMs } = await restore(bundle, ['restore', to]);
    if (!shared) lostMs = Math.max(lostMs, killMs - Math.max(startMs, writtenMs));
    await restore(bundle, ['snapshot', 'restore', snapshot]);
    restores += 2;
    logProgress(`kill ${kill} of ${kills}`);
  }
  await successor?.[Symbol.asyncDispose]();
  const { writes } = await checkedState(await open(data, openOptions));
  const missing = writes - (await restore(bundle, ['restore', to])).writes;
  assert.equal(missing, 0);
  return [shared ? 'The owner' : 'The only process', kills, restores, shared ? '' : formatNumber(lostMs / 1000), missing];
}

/** @param {string} bundle @param {string[]} command */
async function restore(bundle, command) {
  using directory = temporaryDirectory();
  execFileSync(process.execPath, [join(bundle, 'bin/distrokv.mjs'), ...command, '--data-dir', directory.path], { stdio: 'pipe' });
  return await checkedState(await open(directory.path));
}

/** Each transaction of the application counts itself and adds a row. This closes the store. @param {import('distrokv').Store} store */
async function checkedState(store) {
  await using kv = store;
  const writes = Number((await kv.get('count')) ?? 0);
  assert.equal(await kv.count({ prefix: 'rows/' }), writes);
  return { writes, writtenMs: Number((await kv.get(`rows/${writes}`)) ?? 0) };
}

/** @param {string} bundle @param {number} megabytes */
async function measureSnapshot(bundle, megabytes) {
  using directory = temporaryDirectory();
  const job = { data: join(directory.path, 'data'), snapshot: join(directory.path, 'snapshot.db'), megabytes };
  await resultOf(bundle, 'load', job);
  const { seconds, pauseMs, idlePauseMs, addedMiB } = await resultOf(bundle, 'snapshot', job);
  assert.ok(fs.statSync(job.snapshot).size > megabytes * 1e6);
  return [megabytes, ...[seconds, pauseMs, idlePauseMs, addedMiB].map(formatNumber)];
}

/** @param {string} bundle @param {Settings} settings */
async function compareStarts(bundle, { checkout, starts }) {
  using other = checkout === undefined ? undefined : await packageOf(resolve(checkout));
  using directory = temporaryDirectory();
  const sides = [['This checkout', bundle], ...(other ? [[String(checkout), other.path]] : [])].map(([name, path], i) => ({
    ...{ name, path, data: join(directory.path, String(i)) },
    /** @type {{ ms: number, mib: number }[]} */
    samples: [],
  }));
  for (const { path, data } of sides) await resultOf(path, 'load', { data, megabytes: 1 });
  for (let i = 0; i < starts; i++)
    for (const { path, data, samples } of i % 2 === 0 ? sides : sides.toReversed()) samples.push(await resultOf(path, 'start', { data }));
  /** @param {number[]} values */
  const spread = (values) =>
    `${formatNumber(median(values))} (${formatNumber(Math.min(...values))} to ${formatNumber(Math.max(...values))})`;
  printTable(
    ['Median and range', 'Process start to first read (ms)', 'Resident memory (MiB)'],
    sides.map(({ name, samples }) => [name, spread(samples.map(({ ms }) => ms)), spread(samples.map(({ mib }) => mib))]),
  );
}

/** @param {string} bundle @param {Settings} settings */
async function measureFirstBackup(bundle, { records }) {
  using directory = temporaryDirectory();
  const data = join(directory.path, 'data');
  await resultOf(bundle, 'loadRecords', { data, records });
  const rows = [];
  for (let round = 1; round <= 3; round++) {
    const [to, copy] = ['backups', 'copy'].map((name) => join(directory.path, name));
    const startMs = performance.now();
    fs.cpSync(join(data, 'db'), copy, { recursive: true });
    let bytes = 0;
    for (const name of fs.readdirSync(copy).filter((each) => fs.statSync(join(copy, each)).isFile())) {
      await using file = await fs.promises.open(join(copy, name), 'r+');
      await file.sync();
      bytes += (await file.stat()).size;
    }
    const copySeconds = (performance.now() - startMs) / 1000;
    const { seconds } = await resultOf(bundle, 'close', { data, openOptions: { backup: { to } } });
    rows.push([round, ...[bytes / 1e6, seconds, copySeconds, loadavg()[0]].map(formatNumber)]);
    for (const path of [to, copy]) fs.rmSync(path, { recursive: true });
  }
  printTable(['Round', 'Store (MB)', 'close with the first backup (s)', 'Copy and sync (s)', 'Load of the machine'], rows);
}

/** Each call of a target is one request to S3. @param {Settings} settings */
async function countIdleRequests({ minutes }) {
  /** @type {Record<string, (kv: import('distrokv').Store) => Promise<unknown>>} */
  const states = {
    'One key': (kv) => kv.set('key', 'value'),
    'A TTL': (kv) => kv.set('key', 'value', { ttl: '30d' }),
    'A TTL on the running clock': (kv) => kv.set('key', 'value', { ttl: '30d' }),
    'A lock': (kv) => kv.lock('lock'),
  };
  const rows = Object.entries(states).map(async ([name, prepare]) => {
    using directory = temporaryDirectory();
    const target = new DirectoryBackupTarget(createNodeEnv({ isQuiet: true }), join(directory.path, 'backups'));
    let counts = { put: 0, list: 0, get: 0 };
    /** @type {import('@distrokv/server').BackupPlace} */
    const to = {
      title: name,
      put: (object, bytes) => target.put(object, bytes).finally(() => counts.put++),
      list: (prefix) => target.list(prefix).finally(() => counts.list++),
      get: (object) => target.get(object).finally(() => counts.get++),
      remove: (object) => target.remove(object),
    };
    await using kv = await open(join(directory.path, 'data'), { backup: { to }, ttlClock: name.includes('running') ? 'running' : 'wall' });
    await prepare(kv);
    await sleep(20_000);
    counts = { put: 0, list: 0, get: 0 };
    await sleep(minutes * 60_000);
    return [name, ...[counts.put + counts.list, counts.get].map((count) => (count / minutes).toFixed(2))];
  });
  printTable(['Idle store', 'PUT and LIST per minute', 'GET per minute'], await Promise.all(rows));
}
