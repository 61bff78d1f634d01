// Metrics for health checks, hashes and snapshots. They are recorded as the operations happen, and exported on
// /metrics.
import { Histogram, exponentialBounds } from '@distrokv/base';
import type { Clock } from '@distrokv/env';
import { type Metric, type Sample, counter, gauge, histogram } from '../../../common/metrics-format.ts';

interface HealthCheck {
  readonly type: string;
  readonly name: string;
  isHealthy: boolean;
  successes: number;
  errors: number;
}

export class MaintenanceMetrics {
  /** The durations of the Hash, HashKV and Snapshot calls, in seconds. */
  readonly hashDuration: Histogram = new Histogram(exponentialBounds(0.01, 2, 15));
  readonly hashKvDuration: Histogram = new Histogram(exponentialBounds(0.01, 2, 15));
  readonly snapshotDuration: Histogram = new Histogram(exponentialBounds(0.01, 2, 17));
  readonly #clock: Clock;
  readonly #checks = new Map<string, HealthCheck>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `work`, and records its duration if it succeeds. */
  async timed<T>(duration: Histogram, work: () => Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const result = await work();
    duration.observe((this.#clock.monotonicMs() - startMs) / 1000);
    return result;
  }

  /** `type` is "livez" or "readyz". */
  recordHealthCheck(type: string, name: string, isHealthy: boolean): void {
    const key = `${type}/${name}`;
    const check = this.#checks.get(key) ?? { type, name, isHealthy, successes: 0, errors: 0 };
    this.#checks.set(key, check);
    check.isHealthy = isHealthy;
    if (isHealthy) check.successes++;
    else check.errors++;
  }

  *metrics(): Iterable<Metric> {
    const checks = [...this.#checks.values()];
    const results = checks.map(({ type, name, isHealthy }): Sample => [Number(isHealthy), { type, name }]);
    yield gauge('etcd_server_healthcheck', 'The last result of each /livez and /readyz check: 1 for success, 0 for failure.', results);
    const counts = checks.flatMap(({ type, name, successes, errors }): Sample[] => [
      ...(successes > 0 ? [[successes, { type, name, status: 'success' }] as const] : []),
      ...(errors > 0 ? [[errors, { type, name, status: 'error' }] as const] : []),
    ]);
    yield counter('etcd_server_healthchecks_total', 'The total number of /livez and /readyz checks, by result.', counts);
    yield histogram('etcd_mvcc_hash_duration_seconds', 'The latency of hashing the whole store.', this.hashDuration);
    yield histogram('etcd_mvcc_hash_rev_duration_seconds', 'The latency of hashing the store at a revision.', this.hashKvDuration);
    yield histogram('etcd_disk_backend_snapshot_duration_seconds', 'The time taken to create and send a snapshot.', this.snapshotDuration);
  }
}
