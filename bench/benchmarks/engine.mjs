// Compares DistroKV's storage engine with native engines that are available to Node. ../README.md describes the method.
import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { secondsSince } from '../lib/async.mjs';
import { UsageError, integer, list, number, string } from '../lib/options.mjs';
import { runJob, temporaryDirectory } from '../lib/processes.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { adapters } from './engine/adapters/index.mjs';
import { groups } from './engine/groups.mjs';
import { printResults } from './engine/results.mjs';
import { cpuRows, rows } from './engine/rows.mjs';

const workloadsOf = ({ fill, workloads }) => [...Object.keys(fill), ...Object.keys(workloads)];
const WORKLOADS = Object.values(groups).flatMap(workloadsOf);
/** Cold reads need a store larger than memory and permission to drop the page cache, so they run only on request. */
const DEFAULT_WORKLOADS = WORKLOADS.filter((name) => !workloadsOf(groups.cold).includes(name));

export const description = `Measures fills, puts, point reads and scans of the storage engine, in process. LevelDB and LMDB are native
modules; install them first with "npm --prefix bench ci", or pass --engines distrokv.`;

export const options = {
  only: list('workloads', WORKLOADS, DEFAULT_WORKLOADS),
  engines: list('engines', Object.keys(adapters)),
  keys: integer('keys in the store', 1_000_000, { min: 1000 }),
  hot: integer('limit point reads and seeks to the first N keys', undefined, { min: 1000 }),
  valueSize: integer('bytes per value', 100),
  memoryMib: integer("each engine's budget for block cache and write buffers", 256, { min: 16 }),
  rounds: integer('rounds per engine', 3),
  seconds: number('seconds to measure each workload other than a fill', 3),
  dir: string('DIR', 'where to create stores, instead of the temporary directory'),
  keep: string('DIR', 'keep the stores for coldget here, and reuse them in later runs'),
  json: string('FILE', 'write every measurement of every round'),
  profile: string('DIR', 'write a CPU profile for each engine and workload of the last round'),
};

export async function run(settings) {
  const { keys, hot = keys, valueSize, memoryMib, engines, only, json, profile } = settings;
  if (hot > keys) throw new UsageError(`--hot must not exceed --keys (${keys}), got ${hot}`);
  if (engines.some((engine) => engine !== 'distrokv') && !fs.existsSync(new URL('../node_modules', import.meta.url)))
    throw new UsageError('LevelDB and LMDB are not installed; run "npm --prefix bench ci", or pass --engines distrokv');
  if (profile !== undefined) fs.mkdirSync(profile, { recursive: true });
  const [[load], cpus] = [os.loadavg(), os.cpus()];
  if (load > 1) logProgress(`the load average is ${load.toFixed(1)} on ${cpus.length} cores; compare CPU times rather than throughput`);

  const rounds = [];
  for (let round = 0; round < settings.rounds; round++) rounds.push(await runRound(round, settings));

  const data = `${formatNumber(keys)} keys${hot < keys ? ` (${formatNumber(hot)} hot)` : ''} of 16 B, values of ${valueSize} B`;
  const note = `${data}, ${memoryMib} MiB per engine, ${cpus.length} × ${cpus[0]?.model.trim() ?? os.arch()}; medians of ${rounds.length}`;
  const isSelected = ({ workload }) => only.includes(workload);
  console.log(note);
  for (const table of [rows, cpuRows]) printResults(rounds, engines, table.filter(isSelected));
  if (json !== undefined) fs.writeFileSync(json, `${JSON.stringify({ note, options: settings, rounds }, null, 2)}\n`);
}

/** Runs each group on all engines back to back, so that the results being compared are at most minutes apart. */
async function runRound(round, settings) {
  const { engines, only } = settings;
  const results = Object.fromEntries(engines.map((engine) => [engine, {}]));
  for (const [name, group] of Object.entries(groups)) {
    if (!workloadsOf(group).some((workload) => only.includes(workload))) continue;
    for (let i = 0; i < engines.length; i++) {
      // A different engine goes first in each round.
      const engine = engines[(i + round) % engines.length];
      const startMs = performance.now();
      Object.assign(results[engine], await runGroup(engine, name, round + 1, settings));
      logProgress(`round ${round + 1} of ${settings.rounds}: ${name}, ${engine}, ${secondsSince(startMs).toFixed(1)} s`);
    }
  }
  return results;
}

async function runGroup(engine, group, seed, { only, keys, hot = keys, valueSize, memoryMib, seconds, dir, keep, profile }) {
  const temporary = groups[group].isReusable && keep !== undefined ? undefined : temporaryDirectory(dir);
  const parent = temporary?.path ?? join(keep, `${engine}-${keys}x${valueSize}`);
  const directory = join(parent, 'store');
  fs.mkdirSync(directory, { recursive: true });
  const sizes = { keys, hotKeys: hot, valueBytes: valueSize, memoryBytes: memoryMib * 2 ** 20, seconds };
  const paths = { directory, filledMarker: temporary ? undefined : join(parent, 'filled'), profileDirectory: profile };
  try {
    return await runJob(new URL('engine/run-group.mjs', import.meta.url), { engine, group, only, seed, ...sizes, ...paths });
  } catch (cause) {
    throw new Error(`${engine} failed in the ${group} workloads`, { cause });
  } finally {
    temporary?.[Symbol.dispose]();
  }
}
