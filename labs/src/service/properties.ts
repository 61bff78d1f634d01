// The properties of the four stages, simplest first.
import type { Property } from '../checks/property.ts';
import type { CreateMember } from '../design/interface.ts';
import type { CreateService } from './interface.ts';
import { type Episode, Planner } from './planner.ts';
import { churns, fillsStore, growsLog } from './sizes.ts';
import type { Step } from './steps.ts';
import { type Trial, checkIsolation, checkTrial } from './trial.ts';

export type StageName = 'calls' | 'retries' | 'crashes' | 'snapshots';

/** A property that checks one plan for each seed. */
export interface Check {
  /** What happens to the cluster. Any rule may break in any scenario, so it names none. */
  readonly scenario: string;
  readonly seeds: number;
  readonly plan: (seed: number) => Step[];
  /**
   * The seed chooses among these values of `host.snapshotInterval`. Without them, no run is long enough for a snapshot.
   */
  readonly intervals?: readonly number[];
}

export interface Subject {
  readonly createMember: CreateMember;
  readonly createService: CreateService;
}

const RETRIES: readonly Episode[] = ['lostResponse', 'duplicate', 'lateCopy'];
const LEADERS: readonly Episode[] = ['handover', 'deposedLeader', 'deposedLeader'];
const FAULTS: readonly Episode[] = [...RETRIES, ...LEADERS, 'crash', 'crashAtWrite', 'replay', 'laggard'];
const SHORT = [2, 3, 5, 8];

const of =
  (...episodes: Episode[]) =>
  (seed: number): Step[] =>
    new Planner(seed, episodes, false).plan();
const oddOf =
  (...episodes: Episode[]) =>
  (seed: number): Step[] =>
    new Planner(seed, episodes, true).plan();

export const CHECKS: Readonly<Record<StageName, readonly Check[]>> = {
  calls: [
    { scenario: 'four clients call at the same time', seeds: 40, plan: of('traffic') },
    { scenario: 'keys and values are unusual strings', seeds: 24, plan: oddOf('traffic') },
    { scenario: 'every member is given some values', seeds: 1, plan: fillsStore },
  ],
  retries: [
    { scenario: 'responses are lost, and calls arrive twice or late', seeds: 40, plan: of(...RETRIES) },
    { scenario: 'leaders are replaced, and do not know it', seeds: 80, plan: of(...LEADERS) },
    { scenario: 'random retries and changes of leader', seeds: 80, plan: of(...RETRIES, ...LEADERS, 'laggard') },
  ],
  crashes: [
    { scenario: 'members crash', seeds: 30, plan: of('crash', 'crash', 'replay', 'handover') },
    { scenario: 'members crash between two writes to the store', seeds: 50, plan: of('crashAtWrite', 'crashAtWrite', 'handover') },
    { scenario: 'members crash while keys and values are unusual strings', seeds: 12, plan: oddOf('crash', 'handover') },
    { scenario: 'random retries, changes of leader and crashes', seeds: 100, plan: of(...FAULTS) },
  ],
  snapshots: [
    { scenario: 'the log gets longer than the interval of snapshots', seeds: 1, intervals: [10], plan: growsLog },
    { scenario: 'members fall behind a snapshot', seeds: 30, intervals: SHORT, plan: of('laggard', 'laggard', 'lostResponse', 'handover') },
    { scenario: 'members restart from a snapshot', seeds: 30, intervals: SHORT, plan: of('crash', 'replay', 'lostResponse', 'handover') },
    { scenario: 'members crash while they restore a snapshot', seeds: 30, intervals: [2, 3, 5], plan: of('crashInRestore') },
    {
      scenario: 'snapshots have keys and values that are unusual strings',
      seeds: 16,
      intervals: [2, 3, 5],
      plan: oddOf('laggard', 'crash', 'handover'),
    },
    { scenario: 'many calls leave little data', seeds: 1, intervals: [10], plan: churns },
    { scenario: 'random retries, changes of leader, crashes and snapshots', seeds: 100, intervals: SHORT, plan: of(...FAULTS) },
  ],
};

export function trialOf(stage: StageName, { plan, intervals = [10_000] }: Check, subject: Subject, seed: number): Trial {
  const snapshotInterval = intervals[seed % intervals.length] as number;
  return { ...subject, seed, snapshotInterval, hasTimeouts: stage !== 'calls', steps: plan(seed) };
}

export function propertiesOf(stage: StageName, subject: Subject): Property[] {
  const checks = CHECKS[stage];
  const trial = (check: Check, seed: number): Trial => trialOf(stage, check, subject, seed);
  const widest = checks.reduce((best, check) => (check.seeds >= best.seeds ? check : best));
  return [
    {
      claim: 'the same steps run twice',
      seeds: 3,
      run: (seed, story) => checkIsolation(trial(widest, seed), trial(widest, seed + 1), story),
    },
    ...checks.map((check): Property => ({
      claim: check.scenario,
      seeds: check.seeds,
      run: (seed, story) => checkTrial(trial(check, seed), story),
    })),
  ];
}
