// The scripts that look for wrong results: with no crash, with crashes in a row, and with a crash at every moment.
import { crc32 } from 'node:zlib';
import { range } from '../checks/property.ts';
import type { Call } from './disk.ts';
import type { Disk } from './interface.ts';
import { Violation } from './rules.ts';
import { Run, type Subject } from './run.ts';
import { type Crash, PLAIN_CRASH, SCAN_ALL, type Step, describeCalls, describeOperation } from './steps.ts';
import { type Script, violationOf } from './trial.ts';
import type { Workload } from './workload.ts';

export const OPEN: Step = { kind: 'open' };

/** A script stops early once it has caused this much work, so that a slow design costs coverage and not a verdict. */
const SCRIPT_WORK = 60e6;
const DAMAGES_PER_MOMENT = 6;
const MAX_SWEEP_STEPS = 250;
/** These 6 MiB reach level 3 even if level 1 holds ten logs of 48 KiB, and level 2 ten times as much. */
const [DEEP_KEYS, DEEP_VALUE_LENGTH, DEEP_CHANGES] = [384, 16_384, 64];
/** Levels of small tables need less for those 6 MiB. A design that rewrites whole levels stops early. */
const DEEP_WORK = 90e6;

/** Writes, and reads after a share of the writes. */
export const readsAndWrites =
  (workload: Workload, writes: number, reads: number): Script =>
  async (run) => {
    await run.play(OPEN);
    for (let i = 0; i < writes && run.work < SCRIPT_WORK; i++) {
      await run.play(workload.write());
      if (workload.random.chance(reads)) await run.play(workload.read());
    }
    await run.playAll([...workload.readAll(), { ...SCAN_ALL, crash: PLAIN_CRASH }, ...workload.readAll()]);
  };

/**
 * Ascending keys leave the oldest ones in the deepest level, with no table of the levels in between above them. Some of
 * them are then deleted or overwritten, while further puts push those writes down.
 */
export const changesOldKeys =
  (workload: Workload): Script =>
  async (run) => {
    const keys: string[] = [];
    const putNew = (): Promise<void> => {
      keys.push(`k${String(keys.length).padStart(4, '0')}`);
      return run.play({ kind: 'put', key: keys.at(-1) as string, value: workload.text(DEEP_VALUE_LENGTH) });
    };
    await run.play(OPEN);
    while (keys.length < DEEP_KEYS && run.work < DEEP_WORK) await putNew();
    for (let i = 0; i < DEEP_CHANGES; i++) {
      const key = workload.pick(keys);
      await run.play(workload.random.chance(0.7) ? { kind: 'delete', key } : { kind: 'put', key, value: `v${i + 1}` });
      await putNew();
    }
    await run.playAll(keys.map((key) => ({ kind: 'get', key })));
    await run.play(SCAN_ALL);
  };

/** Crashes in a share of the writes, so that one recovery builds on what earlier ones have left. */
export const crashesInARow =
  (workload: Workload, writes: number, share: number, crash: () => Crash = () => workload.crash(0.3)): Script =>
  async (run) => {
    await run.play(OPEN);
    for (let i = 0; i < writes && run.work < SCRIPT_WORK; i++)
      await run.play({ ...workload.write(), crash: workload.random.chance(share) ? crash() : undefined });
    await run.playAll(workload.readAll());
  };

/** Tells by its I/O what a write has done. */
const IS_KIND: Readonly<Record<'write' | 'flush' | 'compaction', (calls: readonly Call[]) => boolean>> = {
  write: () => true,
  flush: (calls) => calls.some(({ name }) => name !== calls[0]?.name),
  compaction: (calls) => new Set(calls.filter(({ method }) => method === 'read').map(({ name }) => name)).size > 1,
};

export interface Sweep {
  /** The number of writes in which to crash. */
  readonly writes: number;
  /** The chance of another crash during a recovery. */
  readonly again: number;
  /** The work that all branches together may cause. */
  readonly work: number;
  /** The kind of write that counts. The others are passed over, so a design with a large memtable gets as many crashes. */
  readonly during: keyof typeof IS_KIND;
}

/**
 * Crashes at each moment of each step, with several kinds of damage, as far as the work allows. Each branch then
 * writes and crashes once more, because a recovery may return the right data and still leave a trap for the next one.
 */
export const crashesEverywhere =
  (workload: Workload, { writes, again, work, during }: Sweep): Script =>
  async (run) => {
    const { random } = workload;
    let allowance = 0;
    for (let swept = 0; swept < writes && run.steps.length < MAX_SWEEP_STEPS;) {
      await run.play(run.steps.length === 0 ? OPEN : workload.write(), true);
      if (!IS_KIND[during](run.calls)) continue;
      swept++;
      allowance += work / writes;
      const moments = run.moments.flatMap(({ disk }, i) => range(disk.isSynced ? 1 : DAMAGES_PER_MOMENT).map(() => i));
      while (moments.length > 0 && allowance > 0) {
        const [moment = 0] = moments.splice(random.below(moments.length), 1);
        const { work: spent } = await run.branchOff(async (branch) => {
          await branch.crash({ ...workload.crash(again), moment });
          if (random.chance(0.3)) await branch.playAll(range(2).map(() => workload.put(during === 'write' ? 0 : 1)));
          await branch.play({ ...workload.put(0), crash: PLAIN_CRASH });
        });
        allowance -= spent;
      }
    }
  };

/** Runs the same steps twice, and compares their I/O. The second time, an engine on another disk runs between them. */
export async function checkIsolation(subject: Subject, workload: Workload): Promise<void> {
  const steps = [OPEN, ...range(30).flatMap(() => [workload.write(), workload.read()]), { ...SCAN_ALL, crash: PLAIN_CRASH }];
  const effectsOf = async (other?: Run): Promise<string[][]> => {
    const run = new Run(subject);
    const effects: string[][] = [];
    for (const step of steps) {
      // The later properties report violations, with a better history.
      const violation = await violationOf(run, () => run.play(step));
      const outcome = violation === undefined ? `leaves files with the checksum ${checksumOf(run.disk.copy().api)}` : violation.message;
      effects.push([...describeCalls(run.calls), `    ${outcome}`]);
      if (violation !== undefined) break;
      if (other !== undefined) await violationOf(other, () => other.play(step === OPEN ? OPEN : workload.write()));
    }
    return effects;
  };
  const [alone, beside] = [await effectsOf(), await effectsOf(new Run(subject))];
  const at = alone.findIndex((lines, i) => lines.join() !== beside[i]?.join());
  if (at < 0) return;
  const name = `step ${at + 1}, ${describeOperation(steps[at] as Step)}`;
  const evidence = [`In the first run, ${name}:`, ...(alone[at] ?? []), 'In the second run:', ...(beside[at] ?? [])];
  const problem = 'the same steps had different effects; look for a variable outside the engine, Math.random, or a real clock';
  throw new Violation('Determinism', problem, { evidence });
}

const checksumOf = (disk: Disk): number => disk.list().reduce((sum, name) => crc32(disk.read(name, 0, disk.size(name)), sum), 0);
