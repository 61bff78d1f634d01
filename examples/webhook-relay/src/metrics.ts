// The metrics for Prometheus. The gauges describe the shared queue, and the counter this process.
import { Counter, Gauge, Registry } from '@prometheus-io/client';
import type { Data } from './data.ts';

export function createMetrics({ deliveries }: Data) {
  const registry = new Registry();
  const registers = [registry];
  new Gauge({
    name: 'relay_jobs',
    help: 'The number of jobs in each state.',
    labelNames: ['state'],
    registers,
    async collect() {
      const counts = await deliveries.counts({ signal: AbortSignal.timeout(5000) });
      for (const state of ['waiting', 'delayed', 'running', 'dead'] as const) this.set({ state }, counts[state]);
    },
  });
  new Gauge({
    name: 'relay_oldest_waiting_seconds',
    help: 'How long the oldest waiting job has been due.',
    registers,
    async collect() {
      this.set((await deliveries.oldestWaitingMs({ signal: AbortSignal.timeout(5000) })) / 1000);
    },
  });
  const attempts = new Counter({ name: 'relay_attempts_total', help: 'Attempts to deliver an event.', labelNames: ['outcome'], registers });
  for (const outcome of ['delivered', 'retried', 'failed']) attempts.inc({ outcome }, 0);
  return { registry, attempts };
}
export type Metrics = ReturnType<typeof createMetrics>;
