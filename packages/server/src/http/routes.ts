// Registers a member's HTTP routes: health probes, metrics, debug endpoints and the dashboard. This module is loaded
// only if the transport serves HTTP.
import { Dashboard } from './dashboard/dashboard.ts';
import { type MetricsSources, metricsHandlers } from './metrics.ts';
import { pprofHandler } from './pprof.ts';
import { healthProbesHandler } from './health-probes.ts';
import { debugVarsHandler } from './debug-vars.ts';
import type { StatusReporter } from './dashboard/status-reporter.ts';
import type { ClientTransport } from '../consensus/peers/transport.ts';
import type { ClusterService } from '../api/handlers/cluster/cluster.ts';

/** A client transport that serves HTTP. */
export type HttpTransport = ClientTransport & Required<Pick<ClientTransport, 'addHttp'>>;

export interface HttpSources extends Omit<MetricsSources, 'events'> {
  readonly clients: HttpTransport;
  readonly cluster: ClusterService;
  readonly statusReporter: StatusReporter;
}

/** Registers the handlers. Returns the dashboard if it is enabled, and the caller must then start and stop it. */
export function serveHttp({ cluster, statusReporter, ...sources }: HttpSources): Dashboard | undefined {
  const { context, clients, maintenanceMetrics } = sources;
  const events = {
    leaderChanges: 0,
    healthSuccesses: 0,
    healthFailures: 0,
    get promotions() {
      return cluster.promotions;
    },
    refusedPromotions: cluster.failedPromotions,
  };
  clients.addHttp(healthProbesHandler(context, events, maintenanceMetrics), { forMonitors: true });
  clients.addHttp(debugVarsHandler(context));
  if (context.config.enablePprof === true) clients.addHttp(pprofHandler(context));
  const access = context.config.dashboard;
  const dashboard = access && new Dashboard({ context, access, statusReporter, clients });
  if (dashboard !== undefined) clients.addHttp(dashboard.handler);
  const metrics = metricsHandlers({ ...sources, events });
  // The first handler that responds wins, so the second serves only the metrics ports.
  clients.addHttp(metrics.forClients);
  clients.addHttp(metrics.forMonitors, { forMonitors: true });
  return dashboard;
}
