// Keeps the last 15 minutes of metrics, with one sample every five seconds, and the recent leader changes. Sampling
// starts with the member, so the charts have data when the dashboard is first opened.
import type { Histogram } from '@distrokv/base';
import type { Env, Timer } from '@distrokv/env';
import type { LeaderChange, Sample } from '@distrokv/pictures';

export const SAMPLE_MS = 5_000;
export const MAX_SAMPLES = 180;
const MAX_LEADER_CHANGES = 256;
const P50 = 0.5;
const P99 = 0.99;

/** The member's counters. `reads` and `writes` are cumulative since it started. */
export interface Totals {
  readonly reads: number;
  /** The current size of the store. */
  readonly bytes: number;
  readonly revision: number;
  /** See `StoreCounts.revisions`. */
  readonly revisions: number;
  /** Write latency in seconds. */
  readonly writes: Histogram;
}

export interface MetricsHistoryOptions {
  readonly env: Env;
  readonly totals: () => Totals;
  readonly onEvent: (event: Sample | LeaderChange) => void;
}

export class MetricsHistory {
  readonly #options: MetricsHistoryOptions;
  readonly samples: Sample[] = [];
  readonly leaders: LeaderChange[] = [];
  #timer: Timer | undefined;
  #last: (Pick<Totals, 'reads' | 'revisions'> & { readonly atMs: number; readonly counts: readonly number[] }) | undefined;

  constructor(options: MetricsHistoryOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = this.#options.env.timers.every(SAMPLE_MS, () => this.#sample());
    this.#sample();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  recordLeader(leader: Omit<LeaderChange, 'atMs' | 'kind'>): void {
    const event: LeaderChange = { kind: 'leader', atMs: this.#options.env.clock.wallMs(), ...leader };
    pushBounded(this.leaders, event, MAX_LEADER_CHANGES);
    this.#options.onEvent(event);
  }

  #sample(): void {
    const { env, totals, onEvent } = this.#options;
    const { reads, bytes, revision, revisions, writes } = totals();
    const atMs = env.clock.monotonicMs();
    const counts = [...writes.counts];
    const last = this.#last;
    this.#last = { atMs, reads, revisions, counts };
    if (last === undefined) return;
    const seconds = (atMs - last.atMs) / 1_000;
    const deltas = counts.map((count, i) => count - (last.counts[i] ?? 0));
    const answered = deltas.reduce((sum, count) => sum + count, 0) / seconds;
    const [p50, p99] = [P50, P99].map((fraction) => quantile(writes.bounds, deltas, fraction));
    const sample: Sample = {
      kind: 'sample',
      atMs: env.clock.wallMs(),
      // Writes are counted by revision, because one log entry can contain many of them.
      writes: (revisions - last.revisions) / seconds,
      reads: (reads - last.reads) / seconds,
      bytes,
      revision,
      answered,
      ...(p50 !== undefined && p99 !== undefined && { writeMs: p50 * 1_000, slowWriteMs: p99 * 1_000 }),
    };
    pushBounded(this.samples, sample, MAX_SAMPLES);
    onEvent(sample);
  }
}

function pushBounded<T>(list: T[], item: T, maxLength: number): void {
  list.push(item);
  if (list.length > maxLength) list.shift();
}

/**
 * Estimates a quantile of a histogram by linear interpolation within its bucket. Returns undefined if the histogram is
 * empty.
 */
export function quantile(bounds: readonly number[], counts: readonly number[], fraction: number): number | undefined {
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0) return undefined;
  let rank = fraction * total;
  for (const [i, bound] of bounds.entries()) {
    const count = counts[i] ?? 0;
    const lowerBound = bounds[i - 1] ?? 0;
    if (rank <= count) return lowerBound + (bound - lowerBound) * (rank / count);
    rank -= count;
  }
  return bounds.at(-1);
}
