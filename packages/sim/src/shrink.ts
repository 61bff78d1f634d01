// Shrinks a failing plan by delta debugging (Zeller and Hildebrandt, 2002). It removes faults and client operations for
// as long as the same checker still reports a violation, which leaves a small case to debug.
import type { Plan } from './plan.ts';
import { type Report, runPlan } from './run.ts';
import type { CheckerName } from './violation.ts';
import type { ApiAction } from './workload/api-scripts.ts';
import type { LockElectionAction } from './workload/lock-election-scripts.ts';
import type { WatchAction } from './workload/watch-scripts.ts';

export interface ShrinkResult {
  readonly plan: Plan;
  readonly runs: number;
}

export interface ShrinkOptions {
  /** The maximum number of candidate plans to run. The default is 400. */
  readonly maxRuns?: number;
  readonly onRun?: (runs: number, plan: Plan) => void;
  readonly run?: (plan: Plan) => Promise<Pick<Report, 'violation'>>;
}

export async function shrinkPlan(failing: Plan, checker: CheckerName, options: ShrinkOptions = {}): Promise<ShrinkResult> {
  const { maxRuns = 400, onRun, run = runPlan } = options;
  let plan = failing;
  let runs = 0;
  const accept = async (candidate: Plan): Promise<boolean> => {
    if (runs >= maxRuns) return false;
    runs++;
    onRun?.(runs, plan);
    const { violation } = await run(candidate);
    if (violation?.judge !== checker) return false;
    plan = candidate;
    return true;
  };
  for (const feature of failing.features) await accept({ ...plan, features: plan.features.filter((each) => each !== feature) });
  if (plan.yields) await accept({ ...plan, yields: undefined });
  await shrinkList(plan.faults, (faults) => accept({ ...plan, faults }));
  for (const [client, script] of plan.scripts.entries()) {
    await shrinkList(script, (remaining) => accept({ ...plan, scripts: plan.scripts.map((each, i) => (i === client ? remaining : each)) }));
  }
  const { api } = plan;
  for (const name of ['scripts', 'watches', 'lines'] as const) {
    for (const [client, script] of (api?.[name] ?? []).entries())
      await shrinkList<ApiAction | WatchAction | LockElectionAction>(script, (remaining) =>
        accept({ ...plan, api: plan.api && { ...plan.api, [name]: plan.api[name].map((each, i) => (i === client ? remaining : each)) } }),
      );
  }
  for (const [application, { moves }] of (api?.programs ?? []).entries())
    await shrinkList(moves, (remaining) =>
      accept({
        ...plan,
        api: plan.api && {
          ...plan.api,
          programs: plan.api.programs.map((each, i) => (i === application ? { ...each, moves: remaining } : each)),
        },
      }),
    );
  await shrinkList(plan.faults, (faults) => accept({ ...plan, faults }));
  return { plan, runs };
}

/**
 * Tries to remove the whole list, then halves, quarters and so on down to single items. A removal is kept if `accept`
 * reports that the run still fails.
 */
export async function shrinkList<T>(items: readonly T[], accept: (remaining: readonly T[]) => Promise<boolean>): Promise<void> {
  let remaining = items;
  if (remaining.length > 0 && (await accept([]))) return;
  for (let size = Math.ceil(remaining.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = 0; from < remaining.length;) {
      const without = [...remaining.slice(0, from), ...remaining.slice(from + size)];
      if (without.length < remaining.length && (await accept(without))) remaining = without;
      else from += size;
    }
  }
}
