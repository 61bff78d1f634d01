// The sweep of features in pairs, and its report of the pairs that no cell draws.
//
// `npm test` runs one cell. CI runs every subject without a feature, and a sample of the cells of `COVERING`. The soak runs
// all of those, and a sample of the others. DISTROKV_TEST_SWEEP=all runs every cell, and any other value those whose name
// contains it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { commands } from '@distrokv/mvcc';
import { clientServices } from '@distrokv/server';
import { preloadServer } from '../../host/preload.ts';
import { hashOf } from '../../random-choice.ts';
import { ROWS } from '../rows.ts';
import { FEATURE_NAMES } from './features.ts';
import { ALL_COMBINATIONS, COVERING, type Combination, type PairResult, cellName, feasible, sweepPairs } from './pairs.ts';
import { SUBJECTS, type Subject } from './subjects.ts';
import { UNDRAWN } from './undrawn.ts';

const seed = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const filter = process.env['DISTROKV_TEST_SWEEP'];
const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
/** CI runs one in so many cells of `COVERING`, and the soak one in so many of the others. */
const CI_SHARE = 32;
const SOAK_SHARE = 20;
/** These have shown a bug, so CI runs all their cells of `COVERING`. */
const ALWAYS = ['kv.purge', 'kv.list', '/etcdserverpb.KV/Range', '/etcdserverpb.KV/Range serializable'];

/** Returns undefined if not even the subject's plain cell runs. */
function combinationsOf(subject: Subject): readonly Combination[] | undefined {
  const nameOf = (combination: Combination): string => cellName(subject, combination);
  const oneIn = (share: number) => (combination: Combination) => hashOf(nameOf(combination), seed) % share === 0;
  if (filter !== undefined) {
    const selected = ALL_COMBINATIONS.filter((each) => filter === 'all' || nameOf(each).includes(filter));
    return selected.length > 0 || nameOf({ way: 'connected', features: [] }).includes(filter) ? selected : undefined;
  }
  if (isSampled) return subject.name === 'kv.set' ? COVERING.slice(0, 1) : undefined;
  if (isSoak) return [...COVERING, ...ALL_COMBINATIONS.filter(oneIn(SOAK_SHARE))];
  return ALWAYS.includes(subject.name) ? COVERING : COVERING.filter(oneIn(CI_SHARE));
}

const METHODS = clientServices.flatMap(({ methods }) => Object.values<{ readonly path: string }>(methods).map(({ path }) => path));
const COMMANDS = new Map(Object.entries(commands).map(([kind, { tag }]) => [tag, `the log command ${kind}`]));
const NAMES = [...ROWS.keys(), ...METHODS, ...COMMANDS.values()];

/** A subject's plain cell shows which methods and log commands it uses. They meet the features of its cells in `COVERING`. */
function pairsOf(plain: PairResult): string[] {
  const { subject, paths, tags } = plain;
  const names = [subject.name, ...paths, ...[...COMMANDS].flatMap(([tag, name]) => (tags.has(tag) ? name : []))];
  const features = COVERING.flatMap((combination) => feasible(combination, plain)?.features ?? []);
  return names.flatMap((name) => features.map((feature) => `${name} with ${feature}`));
}

test('no feature changes what a call or a method does', async (t) => {
  await preloadServer();
  const failures: string[] = [];
  const drawn = new Set<string>();
  for (const subject of SUBJECTS) {
    const combinations = combinationsOf(subject);
    if (combinations === undefined) continue;
    const results = await Array.fromAsync(sweepPairs(subject, combinations, seed));
    for (const { name, violation } of results) if (violation !== undefined) failures.push(`${name}: ${violation}`);
    for (const pair of results.slice(0, 1).flatMap(pairsOf)) drawn.add(pair);
  }
  await t.test('every cell passes', () => {
    assert.ok(drawn.size > 0, 'no cell ran');
    if (failures.length > 0)
      assert.fail(`repeat one with DISTROKV_TEST_SEED=${seed} and its name in DISTROKV_TEST_SWEEP:\n${failures.join('\n')}`);
  });
  if (isSampled || filter !== undefined) return;

  await t.test('every pair is drawn, or has a reason why it is not', (report) => {
    const unexplained: string[] = [];
    for (const name of NAMES) {
      const features = FEATURE_NAMES.filter((feature) => !drawn.has(`${name} with ${feature}`));
      if (features.length === 0) continue;
      const pairs = `${name} with ${features.length === FEATURE_NAMES.length ? 'any feature' : features.join(', ')}`;
      if (UNDRAWN[name] === undefined) unexplained.push(pairs);
      else report.diagnostic(`not drawn: ${pairs}. ${UNDRAWN[name]}`);
    }
    if (unexplained.length > 0) assert.fail(`add a subject for these pairs, or a reason to undrawn.ts:\n${unexplained.join('\n')}`);
  });
});

test('every reason, and every subject that always runs, names something that exists', () => {
  const known = new Set([...NAMES, ...SUBJECTS.map(({ name }) => name)]);
  const unknown = [...Object.keys(UNDRAWN), ...ALWAYS].filter((name) => !known.has(name));
  assert.deepEqual(unknown, []);
});
