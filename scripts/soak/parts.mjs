// The parts of the soak. Each is one npm command, so that a failed part can also be run by hand.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { testSources } from '../test-files.mjs';

/** The sizes that a release needs. Together, the parts must take at most three hours on two cores. */
export const defaultSizes = { seeds: 400, mutations: 500, scale: 1, calls: 1, leaks: 100, clients: 5 };

const SEEDS_PER_PART = 200;
/** The whole sweep of calls takes hours, so it is divided into this many slices, of which the seed picks some. */
const CALL_SLICES = 24;
/** The whole sweeps of damage and I/O faults take hours, so the soak draws this many samples of them. */
const SWEEP_SAMPLES = 10;
/** A test has more cases for the soak if it says so, or if it reads DISTROKV_TEST_SEED, directly or through a helper. */
const hasMoreCases = /isSoak|env\['DISTROKV_TEST_SEED'\]|test-support\/(scale|seeds)\.ts/;
const sampledSweeps = ['damage-sweep', 'io-fault-sweep'];
const wholeSweeps = ['process-fault-sweep', 'revision-pairs', 'lab-mutants'];

/**
 * Returns the parts for a first seed `from` and the given sizes.
 *
 * @returns {{ name: string, script: string, args: string[], env: Record<string, string> }[]}
 */
export function soakParts(root, { from, seeds, calls, leaks, scale, mutations, clients }) {
  const parts = [];
  const add = (name, script, args, env = {}) => parts.push({ name, script, args: args.map(String), env });

  for (let done = 0; done < seeds; done += SEEDS_PER_PART)
    add(`seeds-${done / SEEDS_PER_PART + 1}`, 'sim', ['--from', from + done, '--seeds', Math.min(SEEDS_PER_PART, seeds - done)]);
  // The seed decides which cells are in which slice, so only slices of the same seed do not overlap.
  for (let i = 0; i < calls; i++)
    add(`calls-${i + 1}`, 'sim', [
      '--from',
      from + Math.floor(i / CALL_SLICES),
      '--sweep',
      'all',
      '--part',
      `${((from + i) % CALL_SLICES) + 1}/${CALL_SLICES}`,
    ]);
  if (leaks > 0) {
    add('leaks', 'sim', ['--from', from, '--leaks', 'all', '--repeat', leaks]);
    add('leaks-in-a-cluster', 'sim', ['--from', from, '--leaks', 'all', '--members', 3]);
  }
  if (scale > 0) {
    const scaled = (factor) => ({ DISTROKV_TEST_SEED: `${from}`, DISTROKV_TEST_SCALE: `${factor}` });
    const files = testSources(root)
      .filter((file) => hasMoreCases.test(readFileSync(join(root, file), 'utf8')))
      .filter((file) => ![...sampledSweeps, ...wholeSweeps].some((sweep) => file.includes(sweep)));
    const [units, others] = [true, false].map((isUnit) => files.filter((file) => file.startsWith('packages/') === isUnit));
    add('unit-tests', 'test', ['--soak', '--no-skips', ...units], scaled(scale));
    add('process-tests', 'test', ['--soak', '--no-skips', ...others], scaled(scale));
    add('sampled-sweeps', 'test', ['--soak', '--no-skips', ...sampledSweeps], scaled(SWEEP_SAMPLES * scale));
    add('whole-sweeps', 'test', ['--soak', '--no-skips', ...wholeSweeps], { DISTROKV_TEST_SEED: `${from}`, DISTROKV_TEST_SWEEP: 'all' });
  }
  // Mutations keep their fixed seeds. With fresh ones, a rarely triggered mutation could survive by chance.
  if (mutations > 0) {
    add('mutations-in-ci', 'sim', ['--mutations', 'ci']);
    add('mutations', 'sim', ['--mutations', mutations]);
  }
  if (clients > 0) add('clients', 'bench', ['clients', '--rounds', clients]);
  return parts;
}

/** Returns the shell command that runs a part. It has the part's seed and size, so it also identifies what has passed. */
export function commandOf({ script, args, env }) {
  return [...Object.entries(env).map(([name, value]) => `${name}=${value}`), 'npm run', script, '--', ...args].join(' ');
}
