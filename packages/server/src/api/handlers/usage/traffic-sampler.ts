// Keeps a random sample of the recent messages between a member and its clients, in bounded memory.
//
// A pipelined put costs a few microseconds, so even a map lookup for each would show. Instead, every message subtracts
// its cost from a countdown, and only the message that exhausts it is looked at. The countdown is drawn from an
// exponential distribution, as in tcmalloc's heap profiler. A message of cost c is then sampled with probability
// 1 − exp(−c / mean) whatever the order of messages, and the inverse of that is its weight. The cost grows with the
// message's size, so a few huge responses are not lost among many small puts.
//
// The mean adapts once a second to yield about `TARGET_SAMPLES`. On a quiet member it is zero, and every message is
// recorded. Samples are kept as they are and grouped only when a report is requested (traffic-report.ts), so any prefix
// or user can be selected afterward.
import { type Random, seededRandom } from '@distrokv/base';
import type { Env, Timer } from '@distrokv/env';

/** The period that reports cover. */
export const TRAFFIC_WINDOW_MS = 5000;
/** This many bytes count as much as one request. */
export const BYTES_PER_REQUEST = 4096;
const TICK_MS = 1000;
const TARGET_SAMPLES = 250;
/** Once a tick has this many samples, the mean doubles after each `SAMPLES_PER_DOUBLING`. This bounds a burst. */
const BURST_SAMPLES = 500;
const SAMPLES_PER_DOUBLING = 50;
/** With a lower mean, nearly every message would be sampled anyway. */
const MIN_MEAN_COST = 0.5;

/** The contribution of one sampled message to the traffic. */
export interface TrafficEvent {
  /** Empty if the client is not an authenticated user. */
  readonly user: string;
  /** The client's address, with its port. */
  readonly peer: string;
  /** The start of the request's first key, if it has one. */
  readonly key: Uint8Array | undefined;
  readonly isWrite: boolean;
  readonly requests: 0 | 1;
  readonly bytes: number;
}

export interface TrafficSample {
  readonly event: TrafficEvent;
  /** The number of such events that this one stands for. */
  readonly weight: number;
  readonly atMs: number;
}

export class TrafficSampler {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  /** It is not the environment's, whose sequence would then depend on the traffic. */
  readonly #random: Random = seededRandom(1);
  /** Oldest first. */
  #samples: TrafficSample[] = [];
  /** Both are in bytes, where a message costs `BYTES_PER_REQUEST` plus its size. */
  #countdown = 0;
  #meanCost = 0;
  #samplesInTick = 0;
  /** Runs only while there are samples. */
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env;
  }

  /** Returns whether a message of this size is sampled. If so, the caller must call `record`. */
  isDue(messageBytes: number): boolean {
    return (this.#countdown -= BYTES_PER_REQUEST + messageBytes) < 0;
  }

  /** `event` is undefined if the message turned out not to count. */
  record(messageBytes: number, event: TrafficEvent | undefined): void {
    const { clock, timers } = this.#env;
    if (event !== undefined && !this.#isStopped) {
      const weight = -1 / Math.expm1(-(BYTES_PER_REQUEST + messageBytes) / this.#meanCost);
      this.#samples.push({ event, weight, atMs: clock.monotonicMs() });
    }
    if (!this.#isStopped) this.#timer ??= timers.after(TICK_MS, () => this.#tick());
    const excess = ++this.#samplesInTick - BURST_SAMPLES;
    const isBurst = excess >= 0 && excess % SAMPLES_PER_DOUBLING === 0;
    this.#restart(isBurst ? Math.max(BYTES_PER_REQUEST, 2 * this.#meanCost) : this.#meanCost);
  }

  /** Returns the samples of the last `TRAFFIC_WINDOW_MS`. */
  recent(): readonly TrafficSample[] {
    const sinceMs = this.#env.clock.monotonicMs() - TRAFFIC_WINDOW_MS;
    return (this.#samples = this.#samples.filter(({ atMs }) => atMs > sinceMs));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #tick(): void {
    // After a burst, the doublings have already corrected the mean. A mean of zero stays until there is a burst.
    const mean = this.#samplesInTick >= BURST_SAMPLES ? this.#meanCost : (this.#meanCost * this.#samplesInTick) / TARGET_SAMPLES;
    this.#restart(mean < MIN_MEAN_COST * BYTES_PER_REQUEST ? 0 : mean);
    this.#samplesInTick = 0;
    const isActive = this.recent().length > 0 || this.#meanCost > 0;
    this.#timer = isActive ? this.#env.timers.after(TICK_MS, () => this.#tick()) : undefined;
  }

  #restart(meanCost: number): void {
    this.#meanCost = meanCost;
    this.#countdown = Math.floor(-meanCost * Math.log(1 - this.#random.float()));
  }
}
