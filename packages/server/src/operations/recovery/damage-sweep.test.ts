// The damage sweep. It builds small clusters that have every state part and every kind of file, damages one unit at a
// time, and follows every recovery path. A run must end in one of three ways (`test-support/damage/verdict.ts`):
//
// - served: all acknowledged data is served.
// - named: the losses are named, the rest is served, access is no wider than before, every lease and TTL still ends,
//   and a later backup restores what the member serves.
// - refused: the command names the cause and the next step, and has changed no file. Only a member that starts may have
//   appended to its log and its manifest, and replaced SSTables in an LSM compaction.
//
// By default it runs a seeded sample. DISTROKV_TEST_SWEEP=all runs everything, and any other value the runs whose name
// contains it.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defined, messageOf, seededRandom } from '@distrokv/base';
import { type Variant, nameOf } from '../../test-support/damage/fixture.ts';
import * as operator from '../../test-support/damage/procedures.ts';
import { type Installer, type Run, clusterRuns, powerLossRuns, singleRuns, standbyRuns } from '../../test-support/damage/runs.ts';
import { isSoak } from '../../test-support/tier.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const SCALE = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const FILTER = process.env['DISTROKV_TEST_SWEEP'];
const MAX_SHOWN_FAILURES = 10;

const SINGLE: Variant = { size: 1, truncatesLog: true, crashes: true, hasAuth: true, compacts: false, hasWitness: true };
const THREE: Variant = { ...SINGLE, size: 3 };

interface Sample {
  /** The number of runs that the seed picks in the soak. CI takes the first third of them. */
  readonly random: number;
  /** For each pattern, the last run that matches. These have failed before. */
  readonly always?: readonly RegExp[];
}

function sampleOf(all: readonly Run[], { random: count, always = [] }: Sample): Run[] {
  if (FILTER !== undefined) return all.filter(({ name }) => FILTER === 'all' || name.includes(FILTER));
  const random = seededRandom(SEED);
  const picked = Array.from({ length: (isSoak ? count : Math.ceil(count / 3)) * SCALE }, () => all[random.below(all.length)]);
  return [...always.map((pattern) => all.findLast(({ name }) => pattern.test(name))), ...picked].map((run) => defined(run, 'a run'));
}

function sweep(title: string, sample: Sample, enumerate: () => Promise<Run[]>): void {
  test(title, async (t: TestContext) => {
    const all = await enumerate();
    const runs = sampleOf(all, sample);
    const counts = { served: 0, named: 0, refused: 0 };
    const failures: string[] = [];
    for (const { name, run } of runs) {
      try {
        counts[await run()]++;
      } catch (error) {
        failures.push(`${name}\n${messageOf(error)}`);
      }
    }
    t.diagnostic(`${runs.length} of ${all.length} runs: ${counts.served} served, ${counts.named} named, ${counts.refused} refused`);
    assert.ok(
      failures.length === 0,
      `${failures.length} runs failed with seed ${SEED}:\n${failures.slice(0, MAX_SHOWN_FAILURES).join('\n\n')}`,
    );
  });
}

const singles: readonly (readonly [Variant, Sample])[] = [
  [SINGLE, { random: 4, always: [/^repair.*sst block at 0 flipped/, /^start.*raftlog missing/, /^start: VERSION missing/] }],
  [
    { ...SINGLE, hasAuth: false },
    {
      random: 3,
      always: [/^repair.*sst missing/, /^start.*manifest record.*cut off/, /^repair.*empty store/, /^start.*val value at 0 flipped/],
    },
  ],
  [
    { ...SINGLE, truncatesLog: false },
    { random: 3, always: [/^repair.*sst missing/, /^start.*sst block at [1-9]\d* zeroed/] },
  ],
  [
    { ...SINGLE, crashes: false, hasWitness: false },
    { random: 3, always: [/^repair.*sst block at 0 truncated/] },
  ],
  [
    { ...SINGLE, crashes: false, compacts: true },
    { random: 3, always: [/^repair.*raftlog record at 28 cut off/] },
  ],
  [
    { ...SINGLE, truncatesLog: false, crashes: false, hasAuth: false, startsQuickly: true },
    { random: 3, always: [/^start.*sst block at 0 flipped/, /^start.*manifest sector/, /^repair: VERSION sector/] },
  ],
];
for (const [variant, sample] of singles) sweep(`damage is never silent: ${nameOf(variant)}`, sample, () => singleRuns(variant));

sweep(`damage is never silent: ${nameOf(THREE)}`, { random: 6, always: [/^force.*raftlog record at 28 flipped/] }, () =>
  clusterRuns(THREE, SEED),
);
sweep('damage is never silent: standby', { random: 2, always: [/db\.next\/manifest missing/, /INSTALL empty/] }, () => standbyRuns(SINGLE));

const TABLE_BLOCK = /sst block at 0 flipped/;
const FIRST_LOG_RECORD = /raftlog record at 28 flipped/;

const startAll: Installer['command'] = ({ site }) => site.start(site.machines);
const installers: readonly Installer[] = [
  {
    name: 'a repair',
    variant: SINGLE,
    damage: TABLE_BLOCK,
    command: (scene) => operator.runRepair(scene, false),
    afterward: operator.startSingle,
  },
  {
    name: 'a repair of one of three',
    variant: THREE,
    damage: TABLE_BLOCK,
    command: (scene) => operator.runRepair(scene, true),
    afterward: operator.force,
  },
  {
    name: '--force-new-cluster',
    variant: THREE,
    command: (scene) => operator.runServer(scene, { forceNewCluster: true }),
    afterward: operator.force,
  },
  { name: 'the replacement of a store', variant: THREE, damage: /manifest missing/, command: startAll, afterward: operator.startCluster },
  { name: 'a rejoin', variant: THREE, damage: FIRST_LOG_RECORD, command: startAll, afterward: operator.startCluster },
  { name: 'a restore', variant: SINGLE, disk: 'empty', command: operator.runRestore, afterward: operator.restore },
  { name: 'a promotion', variant: SINGLE, disk: 'standby', command: operator.runPromote, afterward: operator.promote },
];
for (const installer of installers)
  sweep(`a power loss loses nothing more during ${installer.name}`, { random: 2 }, () => powerLossRuns(installer));
