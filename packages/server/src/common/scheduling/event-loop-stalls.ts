// Detects and measures event loop stalls.
//
// All of a member's work shares one event loop, so a stall longer than the heartbeat interval is a bug: peers hear
// nothing during it, and after an election timeout they start an election. The detector measures how late a periodic
// timer fires. This catches stalls of any cause, including a suspended process and an overloaded host.
//
// Waking up for each sample would be a third of an idle member's CPU time. So a member that is idle, and whose timers fire on
// time, takes only one sample per heartbeat. It can underestimate its first stall by that much.
//
// It also estimates how starved the process is, for the judgment of the member's fitness. The time that the process
// spends working does not count there, up to a limit: a member that is busy with its clients is not a faulty one.
import { Throttle } from '@distrokv/base';
import type { Env, Logger, Timer } from '@distrokv/env';

/** The minimum interval between warnings, so that logging adds no load to an overloaded host. */
const LOG_INTERVAL_MS = 1000;
/** A stall is underestimated by at most the interval between two samples. */
const SAMPLES_PER_HEARTBEAT = 4;
/** The number of samples that `starvedMs` covers. They span more time the longer the stalls are. */
const RECENT_SAMPLES = 20;
/** CPU time excuses a stall for up to this many heartbeat intervals. */
const BUSY_HEARTBEATS = 3;
/**
 * A member is not idle if it uses this share of a heartbeat interval between two samples. It may then be throttled by a CPU
 * quota, whose period of 100 ms could hide every stall from samples that have the same period.
 */
const IDLE_CPU_SHARE = 0.1;

export interface StallDetectorOptions {
  readonly env: Pick<Env, 'clock' | 'timers'>;
  readonly logger: Logger;
  readonly heartbeatMs: number;
}

export class StallDetector {
  readonly #options: StallDetectorOptions;
  readonly #periodMs: number;
  #heartbeatTimer: Timer | undefined;
  /** Takes the samples while the member is busy or late. */
  #fastTimer: Timer | undefined;
  /** The number of consecutive samples in which the member was idle and on time. */
  #calmSamples = 0;
  #lastMs = 0;
  #lastCpuMs = 0;
  /** A ring buffer of the recent stalls, each without the part that CPU time excuses. */
  readonly #recentMs = new Float64Array(RECENT_SAMPLES);
  #samples = 0;
  #maxMs = 0;
  #count = 0;
  readonly #warnings = new Throttle(LOG_INTERVAL_MS);

  constructor(options: StallDetectorOptions) {
    this.#options = options;
    this.#periodMs = Math.max(1, options.heartbeatMs / SAMPLES_PER_HEARTBEAT);
  }

  /** The longest stall so far, even if it was shorter than the heartbeat interval. */
  get maxMs(): number {
    return this.#maxMs;
  }

  /** The number of stalls so far that were longer than the heartbeat interval. */
  get count(): number {
    return this.#count;
  }

  /**
   * The mean time for which an event has recently had to wait for the process to run. The longest stall is left out,
   * because a single pause is over by the time that it is noticed.
   */
  get starvedMs(): number {
    // An event arrives during a stall with a probability of the stall's length over the total time, and then waits for half of it on
    // average. The mean wait is therefore the sum of the squares over twice the total time.
    let [sum, sumOfSquares, longest] = [0, 0, 0];
    for (const ms of this.#recentMs) [sum, sumOfSquares, longest] = [sum + ms, sumOfSquares + ms * ms, Math.max(longest, ms)];
    return Math.floor((sumOfSquares - longest * longest) / (2 * (sum + RECENT_SAMPLES * this.#periodMs)));
  }

  start(): void {
    const { env, heartbeatMs } = this.#options;
    const { clock, timers } = env;
    this.#lastMs = clock.monotonicMs();
    this.#lastCpuMs = clock.cpuMs?.() ?? 0;
    this.#sampleOften();
    this.#heartbeatTimer = timers.every(heartbeatMs, () => this.#onHeartbeat());
  }

  stop(): void {
    this.#heartbeatTimer?.cancel();
    this.#fastTimer?.cancel();
  }

  #sampleOften(): void {
    this.#calmSamples = 0;
    this.#fastTimer ??= this.#options.env.timers.every(this.#periodMs, () => this.#sample(this.#periodMs));
  }

  #onHeartbeat(): void {
    if (this.#fastTimer === undefined) return this.#sample(this.#options.heartbeatMs);
    if (this.#calmSamples < RECENT_SAMPLES) return;
    this.#fastTimer.cancel();
    this.#fastTimer = undefined;
    this.#sample(this.#periodMs);
  }

  #sample(periodMs: number): void {
    const { env, heartbeatMs } = this.#options;
    const nowMs = env.clock.monotonicMs();
    const cpuMs = env.clock.cpuMs?.() ?? 0;
    const stallMs = nowMs - this.#lastMs - periodMs;
    const busyMs = cpuMs - this.#lastCpuMs;
    this.#lastMs = nowMs;
    this.#lastCpuMs = cpuMs;

    if (stallMs >= this.#periodMs || busyMs >= IDLE_CPU_SHARE * heartbeatMs) this.#sampleOften();
    else this.#calmSamples++;

    this.#recentMs[this.#samples++ % RECENT_SAMPLES] = Math.max(0, stallMs - Math.min(busyMs, BUSY_HEARTBEATS * heartbeatMs));
    this.#maxMs = Math.max(this.#maxMs, stallMs);
    if (stallMs > heartbeatMs) this.#report(nowMs, stallMs);
  }

  #report(nowMs: number, stallMs: number): void {
    this.#count++;
    const admitted = this.#warnings.admit(nowMs);
    if (admitted === undefined) return;
    const extraFields = admitted.suppressed > 0 ? { stalls: admitted.suppressed + 1 } : {};
    this.#options.logger.warn('event loop stalled', { ms: Math.round(stallMs), ...extraFields });
  }
}
