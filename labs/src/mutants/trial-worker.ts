// The thread that runs the check of one lab against its mutants, each up to its first failure.
//
// Its static imports must not reach a module that a lab hands out, because they are loaded before the hooks are set.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { type Case, Story, casesOf } from '../checks/property.ts';
import { LABS } from '../labs/catalog.ts';
import { replaceModules } from '../runner/module-hooks.ts';
import type { MutantSwitch } from './mutants.ts';

export interface TrialData {
  readonly lab: string;
  readonly modules: Readonly<Record<string, string>>;
  /** The indexes of the mutants to check, or -1 for the real code. */
  readonly indexes: readonly number[];
}

export type TrialEvent =
  /** A mutant that takes more CPU time than this for the case is in an endless loop. The real code has no limit. */
  | { readonly kind: 'case'; readonly limitMs: number }
  | { readonly kind: 'verdict'; readonly problem: string | undefined }
  /** The real code has failed a case, and the thread ends. */
  | { readonly kind: 'invalid'; readonly problem: string };

const REAL_CODE = -1;
/** How often the event loop may turn for the work that a case has left behind. */
const LEFTOVER_TURNS = 1000;

const { lab, modules, indexes } = workerData as TrialData;
const emit = (event: TrialEvent): void => parentPort?.postMessage(event);
let [steps, stepLimit] = [0, Infinity];
let interrupt: (error: unknown) => void = () => {};

const labMutant: MutantSwitch = {
  active: REAL_CODE,
  step(index) {
    if (index !== REAL_CODE && index !== labMutant.active) throw new Error('the case has ended');
    if (++steps <= stepLimit) return;
    const error = new Error('a loop never ends');
    interrupt(error); // The code under test may catch the error.
    throw error;
  },
};

/** Returns the problem, if the case fails. */
async function problemOf({ given, run }: Case, index: number): Promise<string | undefined> {
  [labMutant.active, steps] = [index, 0];
  const problem = await new Promise((resolve, reject) => {
    interrupt = reject;
    Promise.resolve(run(new Story())).then(resolve, reject);
  }).then(
    () => undefined,
    (error: unknown) => `${given}: ${String(error)}`,
  );
  // A late error must not count against the next mutant.
  labMutant.active = REAL_CODE;
  await nextTurn();
  for (let turn = 0; turn < LEFTOVER_TURNS && process.getActiveResourcesInfo().includes('Immediate'); turn++) await nextTurn();
  return problem;
}

interface Cost {
  readonly steps: number;
  readonly cpuMs: number;
}

async function runRealCode(each: Case): Promise<Cost> {
  emit({ kind: 'case', limitMs: Infinity });
  stepLimit = Infinity;
  const before = process.cpuUsage();
  const problem = await problemOf(each, REAL_CODE);
  if (problem !== undefined) {
    emit({ kind: 'invalid', problem });
    process.exit();
  }
  const { user, system } = process.cpuUsage(before);
  return { steps, cpuMs: (user + system) / 1000 };
}

const costs = new Map<Case, Cost>();

async function firstProblem(cases: readonly Case[], index: number): Promise<string | undefined> {
  for (const each of cases) {
    const cost = costs.get(each) ?? (await runRealCode(each));
    costs.set(each, cost);
    if (cost.steps === 0 || index === REAL_CODE) continue;
    stepLimit = 50_000 + 100 * cost.steps;
    emit({ kind: 'case', limitMs: 3000 + 10 * cost.cpuMs });
    const problem = await problemOf(each, index);
    if (problem === undefined) continue;
    // A mutant can damage the state of a module, such as a pool of buffers. The failure may then be an earlier one's.
    await runRealCode(each);
    return problem;
  }
  return undefined;
}

Object.assign(globalThis, { labMutant });
replaceModules(modules);
const properties = (await LABS.find(({ name }) => name === lab)?.properties()) ?? [];
// Clusters come last, because they take seconds.
const cases = properties
  .toSorted((a, b) => Number(a.isCluster === true) - Number(b.isCluster === true))
  .flatMap((each) => [...casesOf(each)]);
process.on('uncaughtException', (error) => interrupt(error));
process.on('beforeExit', () => {
  interrupt(new Error('the code waits for a promise that nothing will resolve'));
  setImmediate(() => {});
});
for (const index of indexes) emit({ kind: 'verdict', problem: await firstProblem(cases, index) });
process.exit();
