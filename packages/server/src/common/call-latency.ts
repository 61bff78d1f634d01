// Measures the latency of unary calls: keeps a histogram for each request type, and logs slow requests.
import { Histogram, Throttle, exponentialBounds } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import type { EndedCall } from '@distrokv/grpc';
import { type Metric, type Sample, histogram } from './metrics-format.ts';

/** The minimum interval between two slow-request warnings for the same method. */
const LOG_INTERVAL_MS = 1000;

export interface CallLatencyOptions {
  readonly env: Env;
  readonly logger: Logger;
  /** Calls that take longer than this are logged. */
  readonly slowMs: number;
}

interface MethodHistograms {
  readonly succeeded: Histogram;
  readonly failed: Histogram;
}

export class CallLatency {
  readonly #options: CallLatencyOptions;
  /** Keyed by method path. */
  readonly #histograms = new Map<string, MethodHistograms>();
  readonly #warnings = new Throttle(LOG_INTERVAL_MS);

  constructor(options: CallLatencyOptions) {
    this.#options = options;
  }

  readonly note = ({ path, peer, ms, status }: EndedCall): void => {
    const histograms = this.#histograms.get(path) ?? this.#addMethod(path);
    (status === 0 ? histograms.succeeded : histograms.failed).observe(ms / 1000);
    if (ms > this.#options.slowMs) this.#logSlowCall(path, peer, ms);
  };

  metrics(): Metric {
    const samples = [...this.#histograms].flatMap(([path, { succeeded, failed }]): Sample[] => {
      const method = path.slice(path.lastIndexOf('/') + 1);
      const type = method === 'Compact' ? 'Compaction' : method;
      return [
        [succeeded, { type, success: 'true' }],
        [failed, { type, success: 'false' }],
      ];
    });
    const measured = samples.filter(([histogramOf]) => (histogramOf as Histogram).counts.some((count) => count > 0));
    return histogram(
      'etcd_server_request_duration_seconds',
      'Latency of unary calls in seconds, from the start of the call to its response.',
      measured,
    );
  }

  #addMethod(path: string): MethodHistograms {
    const histogramOf = (): Histogram => new Histogram(exponentialBounds(0.001, 2, 14));
    const histograms = { succeeded: histogramOf(), failed: histogramOf() };
    this.#histograms.set(path, histograms);
    return histograms;
  }

  #logSlowCall(path: string, peer: string, ms: number): void {
    const { env, logger } = this.#options;
    const admitted = this.#warnings.admit(env.clock.monotonicMs(), path);
    if (admitted === undefined) return;
    const extraFields = admitted.suppressed > 0 ? { more_since: admitted.suppressed } : {};
    logger.warn('request took too long', { method: path, from: peer, tookMs: Math.round(ms), ...extraFields });
  }
}
