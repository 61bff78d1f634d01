// `GET /metrics`: the member's metrics in the Prometheus text format. Metrics that etcd also has use etcd's names, so
// that existing dashboards and alerts work. Values are collected at scrape time, and the hot path only increments
// counters.
//
// Anyone who reaches a port can scrape it. Metrics whose labels name prefixes or users are therefore left out, unless
// the scraper could also get those names from the API or the operator has made them public.
import { ApiError } from '@distrokv/mvcc';
import { credentialsOf } from '../api/auth/http-credentials.ts';
import { UsageMetrics } from './observability/metrics/usage-metrics.ts';
import { NotReady } from '../consensus/replica/errors.ts';
import { KeyCount } from './observability/metrics/key-count.ts';
import { engineMetrics } from './observability/metrics/engine-metrics.ts';
import { etcdPlaceholderMetrics } from './observability/metrics/etcd-placeholders.ts';
import { type Metric, counter, gauge, formatMetrics } from '../common/metrics-format.ts';
import { budgetMetrics, processMetrics } from './observability/metrics/process-metrics.ts';
import { quotaMetrics, quotaUsageMetrics } from './observability/metrics/quota-metrics.ts';
import { type ServerEvents, serverMetrics } from './observability/metrics/server-metrics.ts';
import { storeMetrics } from './observability/metrics/store-metrics.ts';
import { clientMetrics, peerMetrics } from './observability/metrics/traffic-metrics.ts';
import type { MaintenanceMetrics } from '../api/handlers/maintenance/maintenance-metrics.ts';
import type { Compactor } from '../api/tasks/compactor.ts';
import { type ServiceContext, principalOf } from '../api/handlers/context.ts';
import { budgetParts } from '../api/handlers/usage/member-usage.ts';
import type { TrafficService } from '../api/handlers/usage/traffic.ts';
import type { RangePipeline } from '../api/handlers/read/range-pipeline.ts';
import type { WatchService } from '../api/handlers/watch/watch.ts';
import type { ClientTransport } from '../consensus/peers/transport.ts';
import { hostnameOf, isFromBrowser, ownHostTest } from '../common/network/http-host.ts';
import { isReadMethod, methodNotAllowed } from '../common/network/http-responses.ts';
import type { HttpHandler, HttpRequest } from '../common/network/http-types.ts';

export interface MetricsSources {
  readonly context: ServiceContext;
  readonly ranges: Pick<RangePipeline, 'latency'>;
  readonly watch: WatchService;
  readonly compactor: Pick<Compactor, 'lastReclaimMs' | 'reclaimDuration'>;
  readonly clients: Pick<ClientTransport, 'callTimes' | 'counts'>;
  readonly events: ServerEvents;
  readonly maintenanceMetrics: MaintenanceMetrics;
  readonly traffic: Pick<TrafficService, 'local'>;
}

/**
 * Creates the handlers for the client ports and for the metrics ports, and starts counting leader changes. Call it once
 * per member.
 */
export function metricsHandlers(sources: MetricsSources): { readonly forClients: HttpHandler; readonly forMonitors: HttpHandler } {
  const { context, events } = sources;
  context.replica.onLeaderChange(() => events.leaderChanges++);
  const keys = new KeyCount(context.env, context.store);
  const scrapes = { inFlight: 0, total: 0 };
  const usage = new UsageMetrics(context, sources.traffic);
  const handler =
    (mayReadNames: (request: HttpRequest) => boolean): HttpHandler =>
    async (request) => {
      if (request.path !== '/metrics') return undefined;
      if (!isReadMethod(request)) return methodNotAllowed();
      scrapes.inFlight++;
      try {
        const showsNames = context.config.publicUsageMetrics === true || mayReadNames(request);
        const [general, named] = await Promise.all([gather(sources, keys, scrapes), showsNames ? usage.get() : []]);
        const body = formatMetrics([...general, ...named, ...(showsNames ? quotaUsageMetrics(context.store) : [])]);
        scrapes.total++;
        return { status: 200, headers: { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }, body };
      } finally {
        scrapes.inFlight--;
      }
    };
  // A page on another site can point its own host name at this member. A scraper may use any name.
  const isOwnHost = ownHostTest(context.config);
  const mayBeRebound = (request: HttpRequest): boolean =>
    isFromBrowser(request) && !isOwnHost(hostnameOf(String(request.headers['host']).toLowerCase()));
  return { forClients: handler((request) => !mayBeRebound(request) && hasFullAccess(context, request)), forMonitors: handler(() => false) };
}

function hasFullAccess(context: ServiceContext, request: HttpRequest): boolean {
  try {
    return principalOf(context, credentialsOf(request))?.rights.isRoot ?? true;
  } catch (error) {
    if (error instanceof ApiError || error instanceof NotReady) return false;
    throw error;
  }
}

async function gather(
  { context, ranges, watch, compactor, clients, events, maintenanceMetrics }: MetricsSources,
  keys: KeyCount,
  scrapes: { readonly inFlight: number; readonly total: number },
): Promise<Metric[]> {
  const { engine, env, store, peers, memberId } = context;
  const [keyCount, usage] = await Promise.all([keys.get(), env.usage?.()]);
  const engineStats = engine.stats();
  return [
    ...serverMetrics(context, events),
    ...maintenanceMetrics.metrics(),
    ...storeMetrics({ store, ranges, watch, compactor }, keyCount),
    ...(context.audit?.log.metrics() ?? []),
    ...quotaMetrics(store, context.admission.rateLimited),
    ...etcdPlaceholderMetrics(),
    ...engineMetrics(engineStats),
    ...budgetMetrics(budgetParts(context)),
    ...(clients.counts ? clientMetrics(clients.counts) : []),
    ...(clients.callTimes ? [clients.callTimes.metrics()] : []),
    ...peerMetrics(memberId, peers.traffic?.() ?? []),
    ...(usage ? processMetrics(usage, engineStats.residentMemtableBytes) : []),
    gauge('promhttp_metric_handler_requests_in_flight', 'Number of scrapes currently being served.', scrapes.inFlight),
    counter('promhttp_metric_handler_requests_total', 'Total number of scrapes, by HTTP status code.', [[scrapes.total, { code: '200' }]]),
  ];
}
