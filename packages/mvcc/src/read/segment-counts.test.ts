// Compares counts through tiny segments with a model, while keys are created and deleted between the steps of the scans.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forceYields, revision, seededRandom, utf8 } from '@distrokv/base';
import type { KeyScan } from './key-scan.ts';
import { SegmentCounts } from './segment-counts.ts';
import { Turnover } from './turnover.ts';

const KEYS = 200;
const keyOf = (n: number): Uint8Array => utf8(String(n).padStart(3, '0'));

/** A scan over sorted keys that is on the first of them. */
function scanOf(keys: readonly Uint8Array[]): KeyScan {
  let position = 0;
  const scan = {
    get key() {
      return keys[position];
    },
    get cost() {
      return Math.max(0, position);
    },
    advance: () => ++position < keys.length,
    seek: (key: Uint8Array) => void (position = keys.filter((each) => Buffer.compare(each, key) < 0).length - 1),
  };
  return scan as unknown as KeyScan;
}

for (const maxSegments of [8, 1000])
  test(`counts at any revision are exact, with at most ${maxSegments} segments`, (t) => {
    t.after(() => forceYields(undefined));
    for (let seed = 1; seed <= 20; seed++) {
      const random = seededRandom(seed);
      forceYields(() => random.chance(0.1));
      const state = { revision: revision(1) };
      const turnover = new Turnover(state);
      const segments = new SegmentCounts(turnover, 4, maxSegments);
      const live = new Set(Array.from({ length: KEYS / 2 }, () => random.below(KEYS)));
      const history = [[], [...live]];
      let scans: { steps: Generator<unknown, number>; expected: number }[] = [];
      const stepScans = (): void => {
        scans = scans.filter(({ steps, expected }) => {
          const step = steps.next();
          if (step.done === true) assert.equal(step.value, expected, `seed ${seed}`);
          return step.done !== true;
        });
      };
      for (let round = 0; round < 200; round++) {
        for (const n of new Set([random.below(KEYS), random.below(KEYS)])) {
          const wasLive = live.delete(n);
          if (!wasLive) live.add(n);
          turnover.add(revision(state.revision + 1), wasLive ? -1 : 1, keyOf(n), 0, 3);
          stepScans(); // The revision is not complete yet.
        }
        state.revision = revision(history.push([...live]) - 1);
        const [at, from, to] = [revision(Math.max(1, state.revision - random.below(5))), random.below(KEYS / 2), random.between(50, KEYS)];
        const keys = (history[at] ?? []).filter((n) => n >= from && n < to).sort((a, b) => a - b);
        const end = to === KEYS ? undefined : keyOf(to);
        if (keys.length > 0) scans.push({ steps: segments.countRest(scanOf(keys.map(keyOf)), end, at), expected: keys.length - 1 });
        for (let i = random.below(4); i > 0; i--) stepScans();
      }
      while (scans.length > 0) stepScans();
    }
  });
