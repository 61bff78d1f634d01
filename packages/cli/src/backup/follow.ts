// Implements `restore --follow`, which runs a warm standby and periodically reports its lag.
import { Throttle } from '@distrokv/base';
import { type StandbyStatus, followBackup } from '@distrokv/server';
import { stopSignal } from '../client/stop-signal.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { ProgressBar } from '../lsm/progress-bar.ts';
import type { NewMember } from '../snapshot/restore.ts';
import { type Source, withTargetErrors, warningLogger } from './source.ts';
import { serveStandbyMetrics } from './standby-metrics.ts';

const REPORT_INTERVAL_MS = 5000;

interface Reporting {
  readonly isJson: boolean;
  readonly metricsUrls: string | undefined;
}

/** Keeps applying the backup until the first SIGINT or SIGTERM. Resolves when the data directory is ready to start. */
export async function follow(
  host: Host,
  source: Source,
  target: NewMember,
  { isJson, metricsUrls }: Reporting,
): ReturnType<typeof followBackup> {
  const { env, archive: place, timeline } = source;
  const bar = new ProgressBar(host);
  const reports = new Throttle(REPORT_INTERVAL_MS);
  let latest: StandbyStatus | undefined;
  const signal = stopSignal(host);
  const closeMetrics = metricsUrls ? await serveStandbyMetrics(metricsUrls, env.clock, () => latest) : undefined;
  const onStatus = (status: StandbyStatus): void => {
    latest = status;
    if (!reports.admit(host.nowMs())) return;
    bar.end();
    const { position, revision, timeMs, error } = status;
    const lagSeconds = timeMs === 0 ? null : Math.round(Math.max(0, env.clock.wallMs() - timeMs) / 100) / 10;
    const text = `following: position ${position}, revision ${revision}, lag ${lagSeconds === null ? 'unknown' : `${lagSeconds} s`}${error ? `: ${error}` : ''}`;
    host.stdout.write(`${isJson ? JSON.stringify({ timeline: status.timeline, position, revision, lagSeconds, error }) : text}\n`);
  };
  const onProgress = (fraction: number): void => bar.show(fraction, 'base backup');
  const following = followBackup({
    env,
    place,
    timeline,
    ...target,
    signal,
    reloadKeys: source.readKeys,
    onProgress,
    onStatus,
    logger: warningLogger(host),
  });
  try {
    return await withTargetErrors(source, following);
  } catch (error) {
    if (error !== signal.reason) throw error;
    throw new CommandError('failed', 'interrupted before the backup was read: run this command again', { cause: error });
  } finally {
    bar.end();
    closeMetrics?.();
  }
}
