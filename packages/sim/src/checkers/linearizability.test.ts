// Tests the linearizability checker against a brute-force oracle and against published histories with known verdicts.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Random, seededRandom } from '@distrokv/base';
import { type SequentialModel, type TimedOperation, checkLinearizable } from './linearizability.ts';
import { ABSENT, type RegisterOperation, registerModel } from './registers.ts';
import { bruteForce } from '../test-support/brute-force.ts';
import { type AppendOperation, appendModel, readJepsen, readMap } from '../test-support/published-histories.ts';

const scale = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const HISTORIES = process.env['DISTROKV_TEST_TIER'] === 'default' ? 10_000 : 100_000;
/** Histories that take about a minute to check. */
const SLOW: readonly string[] = ['kv/c50-bad.txt'];

/** The published histories are not part of this repository. See .ci/README.md. */
const vectors = process.env['DISTROKV_TEST_VECTORS'];
const withVectors = { skip: vectors ? vectors === 'none' && 'DISTROKV_TEST_VECTORS is none' : 'DISTROKV_TEST_VECTORS is not set' };

test('agrees with a brute-force checker on many small histories', () => {
  const random = seededRandom(1);
  const verdicts = { linearizable: 0, 'not linearizable': 0, undecided: 0 };
  for (let i = 0; i < HISTORIES; i++) {
    const history = drawHistory(random);
    const verdict = checkLinearizable(registerModel, history);
    verdicts[verdict]++;
    const expected = bruteForce(registerModel, history) ? 'linearizable' : 'not linearizable';
    assert.equal(verdict, expected, JSON.stringify(history));
  }
  assert.ok(verdicts.linearizable > HISTORIES / 5 && verdicts['not linearizable'] > HISTORIES / 5, JSON.stringify(verdicts));
});

/** Draws up to six overlapping operations on a register with two possible values. */
function drawHistory(random: Random): TimedOperation<RegisterOperation>[] {
  const values = [ABSENT, 'a', 'b'];
  const value = (): string => values[random.below(3)] as string;
  const noop: RegisterOperation = { observed: undefined, observedAny: false, guard: undefined, failed: false, writes: undefined };
  return Array.from({ length: random.between(1, 6) }, () => {
    const start = random.below(12);
    const isKnown = random.chance(0.8);
    const end = isKnown ? start + 1 + random.below(8) : Infinity;
    const roll = random.below(4);
    if (roll === 0) return { start, end: start + 1 + random.below(8), op: { ...noop, observed: value() } };
    if (roll === 1) return { start, end, op: { ...noop, writes: value(), observed: random.chance(0.3) ? value() : undefined } };
    if (roll === 2) return { start, end, op: { ...noop, writes: ABSENT, observedAny: isKnown && random.chance(0.5) } };
    const failed = isKnown && random.chance(0.4);
    return { start, end, op: { ...noop, guard: value(), writes: value(), failed, observed: failed ? value() : undefined } };
  });
}

test('agrees with the published verdicts on recorded histories', withVectors, () => {
  const published = `${vectors}/linearizability/`;
  const verdicts = JSON.parse(readFileSync(`${published}verdicts.json`, 'utf8')) as Record<string, boolean>;
  assert.ok(Object.keys(verdicts).length > 50);
  for (const [file, isLinearizable] of Object.entries(verdicts)) {
    if (SLOW.includes(file) && scale < 10) continue;
    const text = readFileSync(published + file, 'utf8');
    const verdict = file.startsWith('kv/') ? checkMap(text) : checkLinearizable(registerModel, readJepsen(text));
    assert.equal(verdict, isLinearizable ? 'linearizable' : 'not linearizable', file);
  }
});

/** A map's history is linearizable if each key's history is (Herlihy and Wing's locality property). */
function checkMap(text: string): string {
  const model: SequentialModel<string, AppendOperation> = appendModel;
  const verdicts = [...readMap(text).values()].map((history) => checkLinearizable(model, history));
  return verdicts.find((verdict) => verdict !== 'linearizable') ?? 'linearizable';
}
