// The sweep of features in pairs, for the commands of the CLI. The simulator's sweep (packages/sim/src/sweep/pairs) has the
// methods and the typed API, but a command needs real files and sockets. With any features, a command must print what it
// prints without them and leave the same keys, unless it fails for want of a quorum.
//
// `npm test` runs no cell, and CI a sample of those of `COVERING`. The soak runs all of them, and a sample of the features
// alone and in twos. DISTROKV_TEST_SWEEP=all runs all of those, and any other value the cells whose name contains it.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import type { Command } from 'commander';
import { FakeHost } from './test-support/fake-host.ts';
import { type CommandOutcome, needsNoQuorum, runCommandCell } from './test-support/pairs/command-cell.ts';
import { LINES, type Line } from './test-support/pairs/command-lines.ts';
import { FEATURE_NAMES, type FeatureName, buildSite } from './test-support/pairs/command-site.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { isSampled, isSoak } from 'distrokv/internal/test-support/tier';
import { createProgram } from './program.ts';

type Features = readonly FeatureName[];

const FILTER = process.env['DISTROKV_TEST_SWEEP'];
const random = seededRandom(Number(process.env['DISTROKV_TEST_SEED'] ?? 1));
const CI_CHANCE = 0.03;
const SOAK_CHANCE = 0.1;
/** Most of a cell without a quorum is spent waiting. */
const CONCURRENCY = 4;

const allBut = (...names: Features): Features => FEATURE_NAMES.filter((name) => !names.includes(name));
/** A login needs a quorum, so with authentication most commands would not get as far as their own work. */
const COVERING: readonly Features[] = [allBut('no quorum', 'a crash'), allBut('no quorum'), allBut('authentication', 'a crash')];
const PAIRS = FEATURE_NAMES.flatMap((first, i): Features[] => [[first], ...FEATURE_NAMES.slice(i + 1).map((second) => [first, second])]);

const nameOf = ({ words }: Line, features: Features): string => `${words}, with ${features.join(' and ')}`;

function setsOf(line: Line): Features[] {
  if (FILTER !== undefined) return [...COVERING, ...PAIRS].filter((each) => FILTER === 'all' || nameOf(line, each).includes(FILTER));
  if (isSampled) return [];
  if (isSoak) return [...COVERING, ...PAIRS.filter(() => random.chance(SOAK_CHANCE))];
  return COVERING.filter(() => random.chance(CI_CHANCE) || line.purges);
}

const leavesOf = (command: Command, name: string): [string, Command][] =>
  command.commands.length === 0 ? [[name, command]] : command.commands.flatMap((each) => leavesOf(each, `${name} ${each.name()}`.trim()));
const commands = new Map(leavesOf(createProgram(new FakeHost()), ''));

const directory = temporaryDirectory();
const sites = new Map<string, Promise<void>>();

async function run(command: Command, line: Line, wanted: Features): Promise<CommandOutcome> {
  const features = FEATURE_NAMES.filter((name) => wanted.includes(name) || name === line.needs);
  const site = join(directory, features.map((name) => FEATURE_NAMES.indexOf(name)).join('') || 'plain');
  await sites.getOrInsertComputed(site, () => buildSite(site, features));
  const opensStores = command.options.some(({ description }) => description.includes('embedded store in this directory'));
  return runCommandCell({ line, features, opensStores, site });
}

function checkAgainst(plain: CommandOutcome, { code, out, keys, err }: CommandOutcome, line: Line, features: Features): void {
  const mayFail = features.includes('no quorum') && !needsNoQuorum(line, features);
  if (mayFail && code === 1) return assert.match(err, /\S/, 'the command has failed without a word');
  assert.equal(code, 0, err);
  if (!(mayFail && line.runsUntil !== undefined)) assert.equal(out, plain.out);
  if (keys !== undefined) assert.deepEqual(keys, plain.keys);
}

test('every command has a line in the sweep of pairs, or a reason why it has none', (t) => {
  assert.deepEqual(Object.keys(LINES).sort(), [...commands.keys()].sort());
  for (const [name, reason] of Object.entries(LINES)) if (typeof reason === 'string') t.diagnostic(`not drawn: ${name}, because ${reason}`);
  assert.deepEqual(new Set(COVERING.flat()), new Set(FEATURE_NAMES));
});

test('no feature changes what a command does', { concurrency: CONCURRENCY }, async (t) => {
  const tests = [...commands].flatMap(([name, command]) => {
    const entry = LINES[name] ?? [];
    const lines = typeof entry === 'string' ? [] : entry.map((line) => (typeof line === 'string' ? { words: line } : line));
    return lines.flatMap((line) => {
      let plain: Promise<CommandOutcome> | undefined;
      return setsOf(line)
        .filter((features) => !(line.isOffline && features.includes('no quorum')))
        .map((features) =>
          t.test(nameOf(line, features), async () => {
            const wanted = await (plain ??= run(command, line, []));
            assert.equal(wanted.code, 0, `it fails without any feature: ${wanted.err}`);
            checkAgainst(wanted, await run(command, line, features), line, features);
          }),
        );
    });
  });
  await Promise.all(tests);
});
