// The properties of the four stages, simplest first. Any seed may stand for any other, so none selects a workload.
import type { Property } from '../checks/property.ts';
import { keepsDataOnDisk, opensAfterOverwrites, readsLittle, reclaimsDeletes, reclaimsOverwrites, writesLittle } from './bounds.ts';
import type { Subject } from './run.ts';
import { changesOldKeys, checkIsolation, crashesEverywhere, crashesInARow, readsAndWrites } from './scripts.ts';
import { PLAIN_CRASH } from './steps.ts';
import { type Script, checkTrial } from './trial.ts';
import { type Shape, Workload } from './workload.ts';

export type StageName = 'log' | 'tables' | 'compaction' | 'reads';

/** A property that runs one script for each seed. */
export interface Check {
  readonly claim: string;
  readonly seeds: number;
  readonly shape?: Shape;
  readonly script: (workload: Workload, subject: Subject) => Script;
}

const isolation = (large: number): Check => ({
  claim: 'an engine depends only on its calls and its disk',
  seeds: 2,
  shape: { keys: 6, large },
  script: (workload, subject) => () => checkIsolation(subject, workload),
});

const longKeys = (claim: string): Check => ({
  claim,
  seeds: 2,
  shape: { keys: 'long', large: 0.2 },
  script: (workload) => crashesInARow(workload, 12, 0.3, () => PLAIN_CRASH),
});

/** Without it, an engine that has everything in memory would pass the later stages if they are checked alone. */
const STILL_ON_DISK: Check = {
  claim: 'the data still stays on the disk',
  seeds: 1,
  script: (workload) => keepsDataOnDisk(workload, [24, 1000], true),
};

export const CHECKS: Readonly<Record<StageName, readonly Check[]>> = {
  log: [
    isolation(0),
    {
      claim: 'get and scan see the latest put or delete, also after a restart',
      seeds: 10,
      shape: { keys: 8 },
      script: (workload) => readsAndWrites(workload, 40, 1),
    },
    {
      claim: 'a write that has returned survives a crash',
      seeds: 10,
      shape: { keys: 4 },
      script: (workload) => crashesInARow(workload, 20, 0.4, () => PLAIN_CRASH),
    },
    // An engine that already has tables first flushes here, so that unusual keys are not suspected of a wrong flush.
    {
      claim: 'values may be large',
      seeds: 4,
      shape: { keys: 6, large: 0.25 },
      script: (workload) => readsAndWrites(workload, 30, 1),
    },
    {
      claim: 'keys and values may be any strings',
      seeds: 8,
      shape: { keys: 'odd', large: 0.04 },
      script: (workload) => readsAndWrites(workload, 100, 0.5),
    },
    longKeys('keys may be as long as values'),
    {
      claim: 'a write that a crash interrupts happens entirely or not at all',
      seeds: 10,
      shape: { keys: 4, padding: 20 },
      script: (workload) => crashesEverywhere(workload, { writes: 12, again: 0, work: 5e6, during: 'write' }),
    },
    {
      claim: 'a crash during a recovery loses nothing',
      seeds: 10,
      shape: { keys: 4, padding: 20 },
      script: (workload) => crashesEverywhere(workload, { writes: 8, again: 1, work: 5e6, during: 'write' }),
    },
    {
      claim: 'the engine survives many crashes in a row',
      seeds: 10,
      shape: { keys: 8, padding: 300 },
      script: (workload) => crashesInARow(workload, 60, 0.4),
    },
  ],
  tables: [
    isolation(0.3),
    {
      claim: 'the newest write of a key wins, wherever the older ones are',
      seeds: 8,
      shape: { keys: 6, large: 0.25 },
      script: (workload) => readsAndWrites(workload, 30, 1),
    },
    {
      claim: 'every key is found among many, also after a restart',
      seeds: 4,
      shape: { keys: 100, padding: 800 },
      script: (workload) => readsAndWrites(workload, 400, 0.2),
    },
    {
      claim: 'tables may hold any strings',
      seeds: 5,
      shape: { keys: 'odd', large: 0.06 },
      script: (workload) => readsAndWrites(workload, 100, 0.3),
    },
    longKeys('tables may hold the longest keys'),
    { claim: 'large values stay on the disk', seeds: 1, script: (workload) => keepsDataOnDisk(workload, [24, 1000], true) },
    { claim: 'many small keys stay on the disk', seeds: 1, script: (workload) => keepsDataOnDisk(workload, [48, 16], false) },
    { claim: 'an open reads little, however often the same keys were written', seeds: 1, script: opensAfterOverwrites },
    {
      claim: 'a crash at any moment of a flush loses nothing',
      seeds: 6,
      shape: { keys: 6, large: 0.3 },
      script: (workload) => crashesEverywhere(workload, { writes: 5, again: 0.3, work: 16e6, during: 'flush' }),
    },
    {
      claim: 'the tables survive many crashes in a row',
      seeds: 6,
      shape: { keys: 8, large: 0.4 },
      // Even a large log must be flushed over ten times, or names that are sorted as strings stay in order.
      script: (workload) => crashesInARow(workload, 120, 0.4),
    },
  ],
  compaction: [
    isolation(0.6),
    {
      claim: 'a compaction keeps the newest write of each key, and brings no deleted key back',
      seeds: 6,
      shape: { keys: 12, large: 0.5 },
      script: (workload) => readsAndWrites(workload, 80, 0.5),
    },
    {
      claim: 'that also holds if the ranges of tables barely overlap',
      seeds: 3,
      shape: { keys: 20, large: 0.7, window: 2 },
      script: (workload) => readsAndWrites(workload, 150, 0.5),
    },
    {
      claim: 'that also holds for many keys',
      seeds: 1,
      shape: { keys: 400, padding: 8000 },
      script: (workload) => readsAndWrites(workload, 1000, 0.03),
    },
    { claim: 'the space of overwritten values is reclaimed', seeds: 1, script: (workload) => reclaimsOverwrites(workload, false) },
    { claim: 'the space of deleted keys is reclaimed', seeds: 1, script: reclaimsDeletes },
    { claim: 'a growing store is not rewritten again and again', seeds: 1, script: (workload) => writesLittle(workload, 'ascending') },
    { claim: 'that also holds for keys in random order', seeds: 1, script: (workload) => writesLittle(workload, 'random') },
    // It comes after the bounds on writes, because an engine that breaks them would only run out of time here.
    { claim: 'a write hides the old value of its key even at the bottom of a deep tree', seeds: 1, script: changesOldKeys },
    STILL_ON_DISK,
    {
      claim: 'a crash at any moment of a compaction loses nothing, and brings nothing back',
      seeds: 5,
      shape: { keys: 8, large: 0.6 },
      script: (workload) => crashesEverywhere(workload, { writes: 5, again: 0.2, work: 24e6, during: 'compaction' }),
    },
    {
      claim: 'compactions survive many crashes in a row',
      seeds: 3,
      shape: { keys: 10, large: 0.6 },
      script: (workload) => crashesInARow(workload, 80, 0.4),
    },
    { claim: 'what crashes leave behind is removed', seeds: 1, script: (workload) => reclaimsOverwrites(workload, true) },
  ],
  reads: [
    isolation(0.3),
    {
      claim: 'no filter hides a value or a tombstone',
      seeds: 4,
      shape: { keys: 6, large: 0.25 },
      script: (workload) => readsAndWrites(workload, 30, 1),
    },
    {
      claim: 'no index hides a key or the start of a range',
      seeds: 4,
      shape: { keys: 200, padding: 600 },
      script: (workload) => readsAndWrites(workload, 800, 0.2),
    },
    {
      claim: 'filters and indexes work for any strings',
      seeds: 5,
      shape: { keys: 'odd', large: 0.1 },
      script: (workload) => readsAndWrites(workload, 120, 0.5),
    },
    longKeys('filters and indexes work for the longest keys'),
    { claim: 'a get or a short scan touches few blocks', seeds: 2, script: readsLittle },
    STILL_ON_DISK,
    {
      claim: 'filters and indexes survive crashes',
      seeds: 4,
      shape: { keys: 10, large: 0.4 },
      script: (workload) => crashesInARow(workload, 50, 0.4),
    },
  ],
};

export const scriptOf = ({ shape, script }: Check, subject: Subject, seed: number): Script => script(new Workload(seed, shape), subject);

export function propertiesOf(stage: StageName, subject: Subject): Property[] {
  return CHECKS[stage].map((check) => ({
    claim: check.claim,
    seeds: check.seeds,
    run: (seed, story) => checkTrial(subject, scriptOf(check, subject, seed), story),
  }));
}
