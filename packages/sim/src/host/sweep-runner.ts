// Runs the sweep of calls against failures in this process, and catches what its cells throw outside any call.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type CellResult, type SweepOptions, sweep } from '../sweep/sweep.ts';
import { preloadServer } from './preload.ts';

/** Calls `onFailure` for each cell that fails, and resolves to the number of cells. */
export async function runSweep(options: Omit<SweepOptions, 'takeUncaught'>, onFailure: (result: CellResult) => void): Promise<number> {
  await preloadServer();
  const uncaught: unknown[] = [];
  const record = (error: unknown): void => void uncaught.push(error);
  // Node reports an unhandled rejection only after the current microtasks.
  const takeUncaught = (): Promise<unknown[]> => nextTurn().then(() => uncaught.splice(0));
  process.on('unhandledRejection', record).on('uncaughtException', record);
  let cells = 0;
  try {
    for await (const result of sweep({ ...options, takeUncaught })) {
      cells++;
      if (result.violation !== undefined) onFailure(result);
    }
  } finally {
    process.off('unhandledRejection', record).off('uncaughtException', record);
  }
  return cells;
}
