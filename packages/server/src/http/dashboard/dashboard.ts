// The server side of the dashboard. It serves the web UI at `GET /` and the status stream that the UI and
// `distrokv top` read. Without subscribers, its only periodic work is one sample every five seconds.
import { hexId, messageOf } from '@distrokv/base';
import { GrpcError, StatusCode } from '@distrokv/grpc';
import { ApiError } from '@distrokv/mvcc';
import type { StatusHistory, WriteResponse } from '@distrokv/pictures';
import type { Principal } from '../../api/auth/principal.ts';
import { isReadMethod, json, text } from '../../common/network/http-responses.ts';
import { credentialsOf } from '../../api/auth/http-credentials.ts';
import type { HttpHandler, HttpRequest, HttpResponse } from '../../common/network/http-types.ts';
import { type ServiceContext, principalOf } from '../../api/handlers/context.ts';
import type { ClientTransport } from '../../consensus/peers/transport.ts';
import { Broadcaster, MAX_SUBSCRIBERS } from './broadcaster.ts';
import { serveStaticFile } from './static-files.ts';
import type { DashboardAccess } from '../../common/config/config.ts';
import { AccessGuard } from './access-guard.ts';
import { accountReport } from './account-report.ts';
import { MetricsHistory, type Totals } from './metrics-history.ts';
import { ClusterPoller } from './cluster-poller.ts';
import { storageReport } from './storage-report.ts';
import { watchersReport } from './watchers-report.ts';
import { API_PREFIX, isDashboardWrite } from './read-only.ts';
import type { StatusReporter } from './status-reporter.ts';

const RANGE_METHOD = '/etcdserverpb.KV/Range';

type ReportBuilder = (context: ServiceContext) => object | Promise<object>;

/** These reports reveal key names, so they require the root role when authentication is enabled. */
const reports: ReadonlyMap<string, ReportBuilder> = new Map<string, ReportBuilder>([
  ['/dashboard/storage', storageReport],
  ['/dashboard/watchers', watchersReport],
]);

export interface DashboardOptions {
  readonly context: ServiceContext;
  readonly access: DashboardAccess;
  readonly statusReporter: StatusReporter;
  readonly clients: Pick<ClientTransport, 'counts' | 'gateway'>;
}

export class Dashboard {
  readonly #context: ServiceContext;
  readonly #clients: DashboardOptions['clients'];
  readonly #guard: AccessGuard;
  readonly #history: MetricsHistory;
  readonly #poller: ClusterPoller;
  readonly #broadcaster: Broadcaster;

  constructor({ context, access, statusReporter, clients }: DashboardOptions) {
    const { env, config, replica } = context;
    this.#context = context;
    this.#clients = clients;
    this.#guard = new AccessGuard(access, config);
    this.#poller = new ClusterPoller(context, () => statusReporter.observe({ withAllActivity: false }));
    this.#broadcaster = new Broadcaster(env, { prepare: () => this.#poller.poll(), status: () => this.#poller.status() });
    this.#history = new MetricsHistory({
      env,
      totals: () => this.#totals(),
      onEvent: (event) => this.#broadcaster.publish(event.kind === 'sample' ? this.#poller.withPeerActivity(event) : event),
    });
    statusReporter.samples = this.#history.samples;
    replica.onLeaderChange((leader) => {
      if (leader !== undefined)
        this.#history.recordLeader({ id: hexId(leader), term: replica.term, pauseMs: Math.round(replica.leaderless.lastMs) });
    });
  }

  start(): void {
    this.#history.start();
  }

  stop(): void {
    this.#history.stop();
    this.#broadcaster.endAll();
  }

  readonly handler: HttpHandler = (request) => {
    const { path, method } = request;
    if (path !== '/' && !path.startsWith('/dashboard/')) return undefined;
    const rejection = this.#guard.check(request);
    if (rejection !== undefined) return rejection;
    if (path.startsWith(API_PREFIX)) return this.#call(request);
    if (path === '/dashboard/write' && method === 'POST') return this.#write(request);
    if (!isReadMethod(request)) return text(405, 'Method not allowed: use GET.');
    if (path === '/dashboard/stream' && method === 'GET') return this.#stream(request);
    const buildReport = reports.get(path);
    return buildReport === undefined ? serveStaticFile(path) : this.#report(request, buildReport);
  };

  /** Opens the status stream. It begins with the history of the charts, and ends if the client leaves or its user loses access. */
  async #stream(request: HttpRequest): Promise<HttpResponse> {
    const check = (principal: Principal): void => principal.checkKnown();
    const rejection = await this.#authorize(request, check);
    if (rejection !== undefined) return rejection;
    const { auth, config, store } = this.#context;
    if (this.#broadcaster.isFull) {
      const others = store.members.filter(({ name }) => name !== config.name).map(({ name }) => name);
      const advice = others.length === 0 ? 'Close one of the open dashboards.' : `Open the dashboard on ${others[0]}.`;
      return json(503, { error: `${config.name} has reached its limit of ${MAX_SUBSCRIBERS} dashboard connections. ${advice}` });
    }
    await this.#poller.fetchHistory();
    // The user may have lost access during the wait.
    const lateRejection = this.#rejectionOf(request, check);
    if (lateRejection !== undefined) return lateRejection;
    const readOnly = this.#guard.readOnlyReason(request);
    const principal = principalOf(this.#context, credentialsOf(request));
    const samples = this.#history.samples.map((sample) => this.#poller.withPeerActivity(sample));
    const history: StatusHistory = {
      kind: 'past',
      from: config.name,
      ...(readOnly !== undefined && { readOnly }),
      ...(principal !== undefined && { account: accountReport(this.#context, principal) }),
      samples,
      leaders: this.#history.leaders,
    };
    const tracked = auth.revocations.track(credentialsOf(request), { check, onRevoked: () => body.end() });
    const body = this.#broadcaster.subscribe([history], () => tracked[Symbol.dispose]());
    request.signal.addEventListener('abort', () => body.end());
    request.abortOnHalfClose?.();
    return { status: 200, headers: { 'content-type': 'application/x-ndjson', 'cache-control': 'no-store' }, body };
  }

  /**
   * Forwards an API call from the UI to the gateway with the user's own credentials. Rejects writes if the dashboard is
   * read-only for this client.
   */
  #call(request: HttpRequest): HttpResponse | undefined | Promise<HttpResponse | undefined> {
    const method = request.path.slice(API_PREFIX.length);
    const readOnly = isDashboardWrite(request.path) ? this.#guard.readOnlyReason(request) : undefined;
    if (readOnly !== undefined) return json(403, { message: `The dashboard is read-only because it was ${readOnly}.` });
    return this.#clients.gateway?.({ ...request, path: `/v3/${method}` });
  }

  /** Performs the UI's test write and reports its latency. The write is a lease grant, which leaves no data behind. */
  async #write(request: HttpRequest): Promise<HttpResponse | undefined> {
    const { env, replica } = this.#context;
    const startedMs = env.clock.monotonicMs();
    const appliedBefore = replica.status.applied;
    const response = await this.#call({ ...request, path: `${API_PREFIX}lease/grant` });
    if (response?.status !== 200) return response;
    const written: WriteResponse = { ms: env.clock.monotonicMs() - startedMs, after: appliedBefore, upTo: replica.status.applied };
    return json(200, written);
  }

  async #report(request: HttpRequest, buildReport: ReportBuilder): Promise<HttpResponse> {
    const rejection = await this.#authorize(request, (principal) => principal.checkRoot());
    return rejection ?? json(200, await buildReport(this.#context));
  }

  /** Returns an error response if authentication is enabled and the caller does not pass `check`. */
  async #authorize(request: HttpRequest, check: (principal: Principal) => void): Promise<HttpResponse | undefined> {
    try {
      await this.#context.auth.authenticator.catchUp(credentialsOf(request));
    } catch (error) {
      return rejectionFor(error);
    }
    return this.#rejectionOf(request, check);
  }

  /** Like `#authorize`, without waiting for the member to catch up. */
  #rejectionOf(request: HttpRequest, check: (principal: Principal) => void): HttpResponse | undefined {
    try {
      const principal = principalOf(this.#context, credentialsOf(request));
      if (principal !== undefined) check(principal);
      return undefined;
    } catch (error) {
      return rejectionFor(error);
    }
  }

  #totals(): Totals {
    const { replica, store } = this.#context;
    let rangeCalls = 0;
    for (const { path, handled } of this.#clients.counts?.methods ?? [])
      if (path === RANGE_METHOD) rangeCalls = handled[StatusCode.ok] ?? 0;
    return {
      reads: rangeCalls,
      bytes: store.sizeBytes,
      revision: store.watches.revision,
      revisions: store.counts.revisions,
      writes: replica.writeLatency,
    };
  }
}

function rejectionFor(error: unknown): HttpResponse {
  if (error instanceof GrpcError) return json(503, { error: error.message });
  if (!(error instanceof ApiError)) throw error;
  return json(error.code === 'permission-denied' ? 403 : 401, { error: messageOf(error) });
}
