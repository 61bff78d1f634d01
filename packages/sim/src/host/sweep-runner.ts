// Runs the sweep of calls against failures in this process, and catches what its cells throw outside any call.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { knownFailureOf } from '../sweep/known-failures.ts';
import { type CellResult, type SweepOptions, sweep } from '../sweep/sweep.ts';
import { preloadServer } from './preload.ts';

export interface SweepSummary {
  cells: number;
  /** The number of cells with a violation, apart from those in known-failures.ts. */
  failed: number;
  /** The number of cells that `includes` left out. */
  omitted: number;
  /** The number of cells whose failure never struck. */
  missed: number;
}

/** Calls `onResult` for each cell. */
export async function runSweep(options: Omit<SweepOptions, 'takeUncaught'>, onResult: (result: CellResult) => void): Promise<SweepSummary> {
  await preloadServer();
  const uncaught: unknown[] = [];
  const record = (error: unknown): void => void uncaught.push(error);
  // Node reports an unhandled rejection only after the current microtasks.
  const takeUncaught = (): Promise<unknown[]> => nextTurn().then(() => uncaught.splice(0));
  process.on('unhandledRejection', record).on('uncaughtException', record);
  const summary: SweepSummary = { cells: 0, failed: 0, omitted: 0, missed: 0 };
  const includes = (name: string): boolean => {
    const isIncluded = options.includes?.(name) !== false;
    if (!isIncluded) summary.omitted++;
    return isIncluded;
  };
  try {
    for await (const result of sweep({ ...options, includes, takeUncaught })) {
      summary.cells++;
      if (result.violation !== undefined && knownFailureOf(result) === undefined) summary.failed++;
      if (result.hasMissed) summary.missed++;
      onResult(result);
    }
  } finally {
    process.off('unhandledRejection', record).off('uncaughtException', record);
  }
  return summary;
}
