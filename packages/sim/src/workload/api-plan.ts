// The part of a plan that exercises the full etcd API: the scripts of its clients, and the server's limits for watches
// and ranges.
import type { Random } from '@distrokv/base';
import type { FeatureName } from '../features/names.ts';
import { type ApiAction, type ApiScript, drawApiScripts, drawQuotaScript, drawWriteScript } from './api-scripts.ts';
import { type LockElectionScript, type ObserveScript, drawLockElectionScripts, drawObserveScripts } from './lock-election-scripts.ts';
import { type ApplicationScript, drawApplicationScripts } from './application-scripts.ts';
import { type WatchAction, type WatchScript, drawWatchScripts } from './watch-scripts.ts';

export interface ApiPlan {
  readonly scripts: readonly ApiScript[];
  readonly watches: readonly WatchScript[];
  /** The scripts of clients of the Lock and Election services. */
  readonly lines: readonly LockElectionScript[];
  /** The scripts of clients that observe an election. */
  readonly observers: readonly ObserveScript[];
  /** The scripts of applications that use locks, semaphores and a job queue. */
  readonly programs: readonly ApplicationScript[];
  /** Overrides of the server configuration. */
  readonly limits: {
    readonly watchProgressNotifyMs: number;
    /** A small value makes watchers fall behind and catch up from history. */
    readonly watchQueueBytes: number;
    /** A small value splits watch responses into fragments. */
    readonly watchFragmentBytes: number;
    readonly rangeChunkBytes: number;
  };
}

/** Returns undefined if the plan has no such clients. It has them in one seed out of five, and whenever a feature needs them. */
export function drawApi(random: Random, durationMs: number, features: readonly FeatureName[]): ApiPlan | undefined {
  const has = (feature: FeatureName): boolean => features.includes(feature);
  if (random.chance(0.8) && !has('ttl') && !has('quotas') && !has('sdk')) return undefined;
  const pickOne = <T>(...from: T[]): T => from[random.below(from.length)] as T;
  const watchProgressNotifyMs = pickOne(300, 2000, 600_000);
  const watchQueueBytes = pickOne(500, 4000, 1 << 20);
  const scripts = drawApiScripts(random, durationMs);
  const watches = drawWatchScripts(random, durationMs);
  const limits = {
    watchProgressNotifyMs,
    watchQueueBytes,
    watchFragmentBytes: pickOne(150, 400, 1 << 20),
    rangeChunkBytes: pickOne(1, 40, 1 << 20),
  };
  const lines = drawLockElectionScripts(random, durationMs);
  const observers = drawObserveScripts(random, durationMs);
  const featureScripts = [
    ...(has('ttl') ? [drawWriteScript(random, durationMs)] : []),
    ...(has('quotas') ? [drawQuotaScript(random, durationMs)] : []),
  ];
  if (!has('sdk')) return { scripts: [...scripts, ...featureScripts], watches, lines, observers, programs: [], limits };
  // Applications replace most other clients, so that the seed takes no longer to run.
  const programs = drawApplicationScripts(random, durationMs, has('ttl'));
  return { scripts: [...scripts.slice(0, 1), ...featureScripts], watches: [], lines: [], observers: [], programs, limits };
}

/**
 * Adds a client that keeps compacting up to the latest revision and one that keeps watching from the recent past, so
 * that compactions happen in the middle of history reads.
 */
export function withCompactionRaces(random: Random, api: ApiPlan, durationMs: number): ApiPlan {
  if (api.programs.length > 0 || random.chance(0.2)) return api;
  const meanGapMs = 200 + 400 * random.float();
  const gaps = (): number[] => Array.from({ length: Math.floor(durationMs / meanGapMs) }, () => 2 * meanGapMs * random.float());
  const compactor = gaps().map((thinkMs): ApiAction => ({ thinkMs, what: 'compact-all', seed: 0, moves: false, timeoutMs: 2000 }));
  const watcher = gaps().map((thinkMs): WatchAction => ({ thinkMs, what: 'replay', seed: random.uint32() }));
  return { ...api, scripts: [...api.scripts, compactor], watches: [...api.watches, watcher] };
}
