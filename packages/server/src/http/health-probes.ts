// The endpoints for operators and orchestrators: `/health`, `/livez`, `/readyz` and `/version`. Their responses have
// the same format as etcd's.
import { messageOf } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerEvents } from './observability/metrics/server-metrics.ts';
import type { MaintenanceMetrics } from '../api/handlers/maintenance/maintenance-metrics.ts';
import { isPublished } from '../consensus/membership/attributes.ts';
import { NotReady } from '../consensus/replica/errors.ts';
import { activeAlarms, describeAlarm, alarmName } from '../api/handlers/maintenance/alarms.ts';
import type { ServiceContext } from '../api/handlers/context.ts';
import { ETCD_API_VERSION, STORAGE_VERSION } from '../api/handlers/maintenance/maintenance.ts';
import { isReadMethod, json, methodNotAllowed, text } from '../common/network/http-responses.ts';
import type { HttpHandler, HttpRequest, HttpResponse } from '../common/network/http-types.ts';

/** Health checks by name. Each returns the reason for its failure, or undefined if it passes. */
type Checks = Readonly<Record<string, (context: ServiceContext) => Promise<string | undefined>>>;

const serializable = async ({ store }: ServiceContext): Promise<string | undefined> =>
  Number.isSafeInteger(store.state.revision) ? undefined : 'the store has no revision';

/**
 * A readiness check only. Liveness must not depend on it, because restarting a member that is waiting for the cluster
 * would not help.
 */
async function servesLocalReads(context: ServiceContext): Promise<string | undefined> {
  if (!context.replica.isReady) await linearizable(context);
  if (!context.replica.isReady) return new NotReady().message;
  const isEnablingAuth = context.config.rootPasswordFile !== undefined && !context.store.auth.isOn;
  return isEnablingAuth ? 'authentication is not enabled yet' : serializable(context);
}

/**
 * Tries a linearizable read. That succeeds even on a member whose disk hangs, or in a cluster that cannot commit, so the check also
 * fails if the member is, or meanwhile becomes, unfit to serve.
 */
async function linearizable({ replica, store, memberId, config }: ServiceContext): Promise<string | undefined> {
  try {
    const unfit = Promise.withResolvers<void>();
    using _listening = replica.fitness.onChange(({ problem }) => problem !== undefined && unfit.resolve());
    if (replica.fitness.problem === undefined) await Promise.race([replica.linearize(), unfit.promise]);
    const { problem } = replica.fitness;
    if (problem !== undefined) return `this member ${problem}`;
    return isPublished(store, memberId, config) ? undefined : 'this member has not published its name and client URLs yet';
  } catch (error) {
    return messageOf(error);
  }
}

const notCorrupt = async ({ store }: ServiceContext): Promise<string | undefined> =>
  store.alarms.list(pb.AlarmType.CORRUPT).length > 0 ? 'alarm activated: CORRUPT' : undefined;

async function notLearner({ replica }: ServiceContext): Promise<string | undefined> {
  if (replica.status.configuration.joining.includes(replica.id)) return 'this member is catching up, and does not vote yet';
  return replica.isLearner ? 'not supported for learner' : undefined;
}

const livez: Checks = { serializable_read: serializable };
const readyz: Checks = {
  data_corruption: notCorrupt,
  serializable_read: servesLocalReads,
  linearizable_read: linearizable,
  non_learner: notLearner,
};

export function healthProbesHandler(
  context: ServiceContext,
  events: Pick<ServerEvents, 'healthFailures' | 'healthSuccesses'>,
  maintenanceMetrics: Pick<MaintenanceMetrics, 'recordHealthCheck'>,
): HttpHandler {
  return (request) => {
    const { path } = request;
    if (path !== '/version' && path !== '/health' && !/^\/(livez|readyz)(\/|$)/.test(path)) return undefined;
    if (!isReadMethod(request)) return methodNotAllowed();
    if (path === '/version') return version();
    if (path === '/health') return healthOf(context, request, events);
    return check(context, request, path.startsWith('/livez') ? 'livez' : 'readyz', maintenanceMetrics);
  };
}

function version(): HttpResponse {
  return json(200, { etcdserver: ETCD_API_VERSION, etcdcluster: STORAGE_VERSION, storage: STORAGE_VERSION });
}

async function healthOf(
  context: ServiceContext,
  { query }: HttpRequest,
  events: Pick<ServerEvents, 'healthFailures' | 'healthSuccesses'>,
): Promise<HttpResponse> {
  const reason = await unhealthyReason(context, new Set(query.getAll('exclude')), query.get('serializable') === 'true');
  if (reason === undefined) events.healthSuccesses++;
  else events.healthFailures++;
  return json(reason === undefined ? 200 : 503, { health: String(reason === undefined), reason: reason ?? '' });
}

async function unhealthyReason(
  context: ServiceContext,
  exclude: ReadonlySet<string>,
  isSerializable: boolean,
): Promise<string | undefined> {
  for (const name of activeAlarms(context).map(alarmName)) {
    if (!exclude.has(name)) return `ALARM ${name}`;
  }
  if (isSerializable) return serializable(context);
  if (context.replica.leader === undefined) return 'RAFT NO LEADER';
  const failure = await linearizable(context);
  return failure === undefined ? undefined : `RANGE ERROR:${failure}`;
}

async function check(
  context: ServiceContext,
  { path, query }: HttpRequest,
  name: 'livez' | 'readyz',
  maintenanceMetrics: Pick<MaintenanceMetrics, 'recordHealthCheck'>,
): Promise<HttpResponse> {
  const all = name === 'livez' ? livez : readyz;
  // A path such as `/readyz/non_learner` selects a single check.
  const requested = path.slice(name.length + 2);
  const selected = requested === '' ? Object.entries(all) : Object.entries(all).filter(([checkName]) => checkName === requested);
  if (selected.length === 0) return text(404, '404 page not found');
  const excluded = new Set(query.getAll('exclude'));
  const lines: string[] = [];
  let failed = false;
  for (const [checkName, run] of selected) {
    if (excluded.has(checkName)) continue;
    const reason = await run(context);
    maintenanceMetrics.recordHealthCheck(name, checkName, reason === undefined);
    failed ||= reason !== undefined;
    lines.push(reason === undefined ? `[+]${checkName} ok` : `[-]${checkName} failed: ${reason}`);
  }
  if (failed) return text(503, lines.join('\n'));
  if (!query.has('verbose')) return text(200, 'ok');
  // These alarms are listed but do not fail the probe. The member must stay in service so that clients can free space.
  for (const alarm of activeAlarms(context)) lines.push(`[!]alarm ${describeAlarm(alarm, context)}`);
  return text(200, [...lines, 'ok'].join('\n'));
}
