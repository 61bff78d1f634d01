// Creates a member's gRPC services and background tasks, registers the services on the client transport, and starts and
// stops them with the member.
import { deferred } from '@distrokv/base';
import type { Timer } from '@distrokv/env';
import type { peer } from '@distrokv/proto';
import type { Dashboard } from './dashboard/dashboard.ts';
import { StatusReporter } from './dashboard/status-reporter.ts';
import { serverStopped } from './replica/errors.ts';
import { MaintenanceMetrics } from './services/maintenance-metrics.ts';
import type { ClientTransport } from './peers/transport.ts';
import { legacyKvHandlers } from './services/legacy-kv.ts';
import { AdmissionController } from './admission/controller.ts';
import { authHandlers } from './services/auth.ts';
import { browseHandlers } from './services/browse.ts';
import { ClusterService } from './services/cluster.ts';
import { logAdvanceWarnings } from './services/tasks/advance-warnings.ts';
import { AutoCompactor } from './services/tasks/auto-compactor.ts';
import { Compactor } from './services/tasks/compactor.ts';
import type { ServiceContext } from './services/context.ts';
import { ElectionService } from './services/election.ts';
import { healthHandlers } from './services/health.ts';
import type { HttpTransport } from './http/routes.ts';
import { keysHandlers } from './services/keys.ts';
import { ExpiryTask } from './services/tasks/expiry.ts';
import { kvHandlers } from './services/kv.ts';
import { FormatUpgrade } from './services/tasks/format-upgrade.ts';
import { LeaseService } from './services/lease.ts';
import { lockHandlers } from './services/lock.ts';
import { maintenanceHandlers } from './services/maintenance.ts';
import { NospaceAlarm } from './services/tasks/nospace-alarm.ts';
import { quotaHandlers } from './services/prefix-quotas.ts';
import { QuotaCounter } from './services/tasks/quota-counter.ts';
import { memberUsageHandlers } from './services/usage/member-usage.ts';
import { prefixesHandler } from './services/usage/prefixes.ts';
import { TrafficService } from './services/usage/traffic.ts';
import { WatchService } from './services/watch.ts';
import { Chain, type ServiceHandlers } from './services/pipeline/chain.ts';
import { type ClientService, clientServices } from './services/pipeline/methods.ts';
import { Redirector } from './services/pipeline/redirector.ts';
import { RangePipeline } from './services/read/range-pipeline.ts';

/** How long shutdown waits for the last ticks, in case the disk is full or stalled. */
const LAST_TICKS_TIMEOUT_MS = 1000;

export class Services {
  readonly cluster: ClusterService;
  readonly keyExpiry: ExpiryTask;
  readonly #context: ServiceContext;
  readonly #nospace: NospaceAlarm;
  readonly #compactor: Compactor;
  readonly #autoCompactor: AutoCompactor;
  readonly #formatUpgrade: FormatUpgrade;
  readonly #quotaCounter: QuotaCounter;
  readonly #chain: Chain;
  readonly #ranges: RangePipeline;
  readonly #watch: WatchService;
  readonly #lease: LeaseService;
  readonly #maintenanceMetrics: MaintenanceMetrics;
  readonly #statusReporter: StatusReporter;
  readonly #traffic: TrafficService;
  #dashboard: Dashboard | undefined;
  #warningTimer: Timer | undefined;
  readonly #stopping = new AbortController();

  constructor(member: Omit<ServiceContext, 'admission' | 'redirector'>) {
    const context = { ...member, admission: new AdmissionController(member), redirector: new Redirector(member) };
    this.#context = context;
    this.cluster = new ClusterService(context);
    this.#statusReporter = new StatusReporter(context.env.clock, context.replica);
    this.#nospace = new NospaceAlarm(context);
    this.#compactor = new Compactor(context);
    this.#autoCompactor = new AutoCompactor(context);
    this.#formatUpgrade = new FormatUpgrade(context);
    this.#quotaCounter = new QuotaCounter(context);
    this.#ranges = new RangePipeline(context);
    this.keyExpiry = new ExpiryTask(context);
    this.#chain = new Chain(context, this.keyExpiry);
    this.#watch = new WatchService(context);
    this.#lease = new LeaseService(context, this.keyExpiry);
    this.#maintenanceMetrics = new MaintenanceMetrics(context.env.clock);
    this.#traffic = new TrafficService(context);
  }

  serve(clients: ClientTransport): void {
    const context = this.#context;
    const { audit, redirector, replica } = context;
    const stopping = this.#stopping.signal;
    const kv = kvHandlers(context, this.#ranges, this.#compactor);
    const internal = this.#chain.internalCalls(kv, this.#lease.handlers);
    const handlers: { readonly [S in ClientService as S['typeName']]: ServiceHandlers<S> } = {
      'etcdserverpb.KV': kv,
      'etcdserverpb.Watch': this.#watch.handlers,
      'etcdserverpb.Lease': this.#lease.handlers,
      'etcdserverpb.Cluster': this.cluster.handlers,
      'etcdserverpb.Maintenance': maintenanceHandlers(context, this.#maintenanceMetrics, this.#compactor),
      'etcdserverpb.Auth': authHandlers(context),
      'v3lockpb.Lock': lockHandlers(context, internal, stopping),
      'v3electionpb.Election': new ElectionService(context, internal, stopping).handlers,
      'proto.KVService': legacyKvHandlers(internal),
      'distrokv.Browse': browseHandlers(context),
      'distrokv.Keys': keysHandlers(context, this.keyExpiry),
      'distrokv.Quotas': quotaHandlers(context),
      'distrokv.Usage': {
        ...memberUsageHandlers(context),
        prefixes: prefixesHandler(context),
        traffic: (request, _call, principal) => this.#traffic.ofCluster(request, principal),
      },
      'grpc.health.v1.Health': healthHandlers(replica, stopping),
    };
    for (const service of clientServices) clients.addService(service, this.#chain.serve(service, handlers[service.typeName]));
    redirector.start();
    clients.holdConnections?.((peer) => redirector.hold(peer));
    clients.budgetArrivingRequests?.((call) => context.admission.arrivingBudgetOf(call));
    if (audit !== undefined) clients.observeHttp?.((request, response) => audit.onHttpResponse(request, response));
    if (clients.counts !== undefined) this.#traffic.observe(clients.counts);
  }

  /** Responds to a peer that asks for this member's status or traffic. */
  observe(request: peer.ObserveRequest): peer.ObserveResponse {
    return request.traffic.length > 0 ? this.#traffic.respondToPeer(request.traffic) : this.#statusReporter.observe(request);
  }

  /** Registers the HTTP routes. Call it before the transport starts listening. */
  async serveHttp(clients: ClientTransport): Promise<void> {
    if (!hasHttp(clients)) return;
    const { serveHttp } = await import('./http/routes.ts');
    this.#dashboard = serveHttp({
      context: this.#context,
      clients,
      ranges: this.#ranges,
      watch: this.#watch,
      compactor: this.#compactor,
      maintenanceMetrics: this.#maintenanceMetrics,
      cluster: this.cluster,
      statusReporter: this.#statusReporter,
      traffic: this.#traffic,
    });
  }

  /** Reads what the background tasks saved in an earlier run. Call it before `start`. */
  load(): Promise<void> {
    return this.#autoCompactor.load();
  }

  start(): void {
    this.keyExpiry.start();
    void this.#nospace.start();
    this.#compactor.start();
    this.#autoCompactor.start();
    this.#formatUpgrade.start();
    this.#quotaCounter.start();
    this.#warningTimer = logAdvanceWarnings(this.#context);
    this.#dashboard?.start();
  }

  /** The only member of a cluster records the time that TTLs have run since the last tick, as no other member can. */
  async lastTicks(): Promise<void> {
    const { env, replica } = this.#context;
    if (!replica.isCurrent) return;
    const timeout = deferred<void>();
    const timer = env.timers.after(LAST_TICKS_TIMEOUT_MS, () => timeout.resolve());
    await Promise.race([this.keyExpiry.lastTick(), timeout.promise]);
    timer.cancel();
  }

  /**
   * Stops the background tasks, and ends the long-lived calls that would never finish by themselves. Both happen at
   * once. The promise resolves when the tasks have finished their file writes.
   */
  stop(): Promise<void> {
    this.#stopping.abort(serverStopped());
    this.#context.redirector.stop();
    this.#context.admission.stop();
    this.#warningTimer?.cancel();
    this.#dashboard?.stop();
    this.keyExpiry.stop();
    this.#nospace.stop();
    this.#compactor.stop();
    this.#formatUpgrade.stop();
    this.#quotaCounter.stop();
    this.#watch.stop();
    this.#lease.stop();
    this.#traffic.stop();
    return this.#autoCompactor.stop();
  }
}

function hasHttp(clients: ClientTransport): clients is HttpTransport {
  return clients.addHttp !== undefined;
}
