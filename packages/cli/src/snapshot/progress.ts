// Shows a progress bar on the terminal during a long snapshot or backup operation, and cancels the operation on the
// first stop signal.
import { codeOf } from '@distrokv/base';
import type { Timers } from '@distrokv/env';
import { stopSignal } from '../client/stop-signal.ts';
import { withActivityReports } from '../command-env.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { ProgressBar } from '../lsm/progress-bar.ts';

/**
 * Runs `work` with a callback for reporting progress from 0 to 1. After a stop signal, the callback throws CommandError
 * `failed` with `interruptedMessage`. Work that waits for the network also needs the signal.
 */
export async function withProgress<T>(
  host: Host,
  timers: Timers,
  interruptedMessage: string,
  work: (onProgress: (fraction: number) => Promise<void>, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const bar = new ProgressBar(host);
  const signal = stopSignal(host);
  const interrupted = (): Error => new CommandError('failed', `interrupted: ${interruptedMessage}`);
  try {
    const working = work(async (fraction) => {
      bar.show(Math.min(1, fraction));
      await timers.yield();
      if (signal.aborted) throw interrupted();
    }, signal);
    // Reports of file activity complement the bar, which appears only on a terminal, and stands still while the result is checked.
    return await withActivityReports(host, working, { beforeLine: () => bar.end() });
  } catch (error) {
    throw signal.aborted && codeOf(error) === 'cancelled' ? interrupted() : error;
  } finally {
    bar.end();
  }
}
