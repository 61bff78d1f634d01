// Runs the leak sweep in this process, and compares the heap after its two passes.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { BOUNDS } from '../leaks/bounds.ts';
import { LeakSweep } from '../leaks/leak-sweep.ts';
import { SUBJECTS } from '../leaks/subjects.ts';
import { hashOf } from '../random-choice.ts';
import { growthBetween, takeCensus } from './heap-census.ts';
import { preloadServer } from './preload.ts';

export interface LeakRun {
  readonly seed: number;
  readonly members: number;
  /** How often each call meets each ending in the second pass. */
  readonly repetitions: number;
  /** Selects the subjects whose names start with one of these texts, which are separated by commas. */
  readonly only: string;
  /** Whether to run only some of the subjects, each with one ending besides success. */
  readonly isSample: boolean;
}

export interface LeakReport {
  readonly subjects: number;
  readonly cells: number;
  readonly calls: number;
  readonly findings: readonly string[];
}

const MAX_BATCH_CALLS = 50;
/** A sample has one subject in this many, and those that have shown a leak. */
const SAMPLE_STEP = 16;
const REGRESSIONS = [
  'kv.lock with a new name',
  'kv.watch never read',
  'kv.observe abandoned',
  'client.watch abandoned',
  'live.changes abandoned',
];

/** The first pass fills the caches and pools, so whatever the second pass adds to the heap or to the members is a finding. */
export async function runLeakSweep({ seed, members, repetitions, only, isSample }: LeakRun): Promise<LeakReport> {
  await preloadServer();
  const subjects = new Map(
    [...SUBJECTS].filter(([name]) => only.split(',').some((start) => name.startsWith(start)) && (!isSample || isSampled(name, seed))),
  );
  const count = Math.min(repetitions, MAX_BATCH_CALLS);
  const sweep = new LeakSweep({ seed, members, subjects, count, isSample, collect });
  const boundedFields = [...BOUNDS.keys()];
  await sweep.start();
  const heldBefore = await sweep.pass(1);
  const before = await takeCensus(boundedFields);
  const heldAfter = await sweep.pass(Math.ceil(repetitions / count));
  const after = await takeCensus(boundedFields);
  const findings = [
    ...sweep.failures,
    ...(Object.keys(heldAfter) as (keyof typeof heldAfter)[])
      .filter((what) => heldAfter[what] > heldBefore[what])
      .map((what) => `the members had ${heldBefore[what]} ${what}, and now have ${heldAfter[what]}`),
    ...[...BOUNDS].flatMap(([field, limit], i) => {
      const objects = after.largest[i] as number;
      return objects > limit ? `${field} retains ${objects} objects, and its bound is ${limit}` : [];
    }),
    // One object for each call of one batch is the smallest leak that counts.
    ...growthBetween(before, after).flatMap(([place, objects]) => (objects >= count ? `${objects} more of ${place}` : [])),
  ];
  return { subjects: subjects.size, cells: sweep.cells, calls: sweep.calls, findings };
}

let gc: (() => void) | undefined;

const isSampled = (name: string, seed: number): boolean => REGRESSIONS.includes(name) || (hashOf(name, seed) >>> 16) % SAMPLE_STEP === 0;

/** Collects garbage and lets the finalizers run. It does so twice, because what a finalizer releases may have a finalizer too. */
async function collect(): Promise<void> {
  // This makes `gc` available in new contexts, even if Node was started without the flag.
  setFlagsFromString('--expose-gc');
  gc ??= runInNewContext('gc') as () => void;
  for (let i = 0; i < 2; i++) {
    gc();
    for (let turn = 0; turn < 5; turn++) await nextTurn();
  }
}
