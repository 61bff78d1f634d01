// Collects the results of a run and, with `--save`, keeps them in bench/results/NAME.jsonl.
//
// Each line of a file is one round, as `{ row, figures, run }`. `run` says how the row was measured. The first round of
// a run replaces the row, and other rows stay as they are. The file is written after every round, so an interrupted run
// keeps the rounds that it has completed.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import { basename, dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { UsageError, flag } from './options.mjs';
import { machineTicks } from './procfs.mjs';
import { recordedReleases } from './releases.mjs';

/** The paths whose uncommitted changes can affect a measurement. */
const SOURCES = ['packages', 'bin', 'scripts', 'examples', 'bench', 'package.json', ':!bench/results', ':!*.md'];
const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));

/** @typedef {{ run: any, rounds: any[] }} Row A row as it is saved. Each benchmark decides which figures a round has. */

export const saveOption = flag('record the results in bench/results/, from which "report" updates the docs');

const fileOf = (name) => fileURLToPath(new URL(`../results/${name}.jsonl`, import.meta.url));

/**
 * Maps the name of each saved row of a benchmark to `{ run, rounds }`. A benchmark without a file has no rows.
 *
 * @param {string} name
 * @returns {Record<string, Row>}
 */
export function readResults(name) {
  const rows = {};
  if (!fs.existsSync(fileOf(name))) return rows;
  for (const line of fs.readFileSync(fileOf(name), 'utf8').trimEnd().split('\n')) {
    const { row, figures, run } = JSON.parse(line);
    rows[row] ??= { run, rounds: [] };
    rows[row].rounds.push(figures);
  }
  return rows;
}

export const removeResults = (name) => fs.rmSync(fileOf(name), { force: true });

/** Maps the name of each row to its rounds, which is what a benchmark's `format` takes. */
export const roundsByRow = (rows) => Object.fromEntries(Object.entries(rows).map(([row, { rounds }]) => [row, rounds]));

export class Results {
  /**
   * The rows of this run.
   *
   * @type {Record<string, Row>}
   */
  rows = {};
  #name;
  /** Undefined unless the results are saved. */
  #run;
  #startTicks = machineTicks();

  /** `args` is the command line after the benchmark's name. */
  constructor(name, args, { save }) {
    this.#name = name;
    if (save) this.#run = describeRun(name, args);
  }

  /** Records a program that the benchmark compares with. `getVersion` is called only if the results are saved. */
  compareWith(program, getVersion) {
    if (this.#run !== undefined) this.#run.versions[program] = getVersion();
  }

  /**
   * Takes over the saved rows of this commit whose rounds are all `isComparable`, so that `add` extends them.
   *
   * @param {(round: any) => boolean} isComparable
   */
  resume(isComparable) {
    if (this.#run === undefined || this.#run.isDirty) return;
    for (const [row, { run, rounds }] of Object.entries(readResults(this.#name)))
      if (run.commit === this.#run.commit && !run.isDirty && rounds.every(isComparable)) this.rows[row] = { run, rounds };
  }

  /** Adds a complete round to a row. Figures that are not finite are saved as null. */
  add(row, round) {
    this.rows[row] = { run: this.#run, rounds: [...(this.rows[row]?.rounds ?? []), round] };
    if (this.#run === undefined) return;
    const { busy, stolen } = machineTicks();
    this.#run.stolenShare = (stolen - this.#startTicks.stolen) / (busy - this.#startTicks.busy || 1);
    const file = fileOf(this.#name);
    fs.mkdirSync(dirname(file), { recursive: true });
    fs.writeFileSync(`${file}.tmp`, serialize({ ...readResults(this.#name), ...this.rows }));
    fs.renameSync(`${file}.tmp`, file);
  }
}

/**
 * Returns the first version number that a server prints for `--version`.
 *
 * @param {string[]} command
 */
export function versionOf([program, ...args]) {
  try {
    return /\d+\.\d+\.\d+/.exec(execFileSync(program, [...args, '--version'], { encoding: 'utf8' }))[0];
  } catch (error) {
    throw new UsageError(`cannot get the version of ${program}: ${error.message}`);
  }
}

/** Returns the commit of a checkout, and whether its sources differ from it. */
export function commitOf(checkout) {
  const git = (...args) => execFileSync('git', ['-C', checkout, ...args], { encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    return { commit: git('rev-parse', '--short=8', 'HEAD'), isDirty: git('status', '--porcelain', '--', ...SOURCES) !== '' };
  } catch (error) {
    throw new UsageError(`saved results record their commit, so ${checkout} must be a Git checkout: ${error.message.trim()}`);
  }
}

function describeRun(name, args) {
  const cpus = os.cpus();
  const words = args.filter((word) => word !== '--save').map((word) => quote(withoutLocalPaths(word)));
  return {
    ...commitOf(CHECKOUT),
    // Saved with the run, because a shallow clone cannot look it up in the history.
    lastRelease: recordedReleases().at(-1)?.version,
    command: ['npm run bench --', name, ...words].join(' '),
    date: new Date().toISOString(),
    hardware: {
      cores: os.availableParallelism(),
      cpu: cpus[0]?.model.trim() ?? os.arch(),
      memoryGiB: Math.round(os.totalmem() / 2 ** 30),
      system: os.type(),
    },
    loadAverage: os.loadavg()[0],
    versions: { Node: process.versions.node },
  };
}

const withoutLocalPaths = (word) => word.replace(/(?<=^|[\s=])(?:~|\.\.)?\/\S*/g, (path) => `/path/to/${basename(path)}`);

const quote = (word) => (/\s/.test(word) ? `'${word}'` : word);

/** Rounds fractions to five digits, and writes one line per round. */
function serialize(rows) {
  const round = (_, value) => (typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(5)) : value);
  const lines = Object.entries(rows).flatMap(([row, { run, rounds }]) => rounds.map((figures) => ({ row, figures, run })));
  return lines.map((line) => `${JSON.stringify(line, round)}\n`).join('');
}
