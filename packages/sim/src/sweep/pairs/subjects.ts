// What the sweep of pairs calls: every row of the typed API in each of its ways, and every method of the server. All of
// them come from tables that do not compile without an entry for each call or method.
import { fromUtf8, utf8 } from '@distrokv/base';
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import { KvError } from '@distrokv/kv';
import { type Method, etcdserverpb as pb, quotapb, v3lockpb } from '@distrokv/proto';
import { PASSWORD } from '../../leaks/application.ts';
import { METHOD_REQUESTS, type MethodRequest } from '../../leaks/method-subjects.ts';
import { BURSTS, type Burst, type BurstHost, HonestClient, pathsOf } from '../../method-table.ts';
import { sceneOf } from '../cell.ts';
import { APP, type Row } from '../row.ts';
import { ROWS } from '../rows.ts';
import { TIMEOUT_MS, type Site } from '../site.ts';
import { type FeatureName, RECORD, survivorOf } from './features.ts';

export const WAYS = ['connected', 'embedded', 'on etcd'] as const;
export type Way = (typeof WAYS)[number];

export interface Subject {
  readonly name: string;
  /** Set for a call of the typed API. Only such a call has other ways than `connected`. */
  readonly row?: Row;
  /** Whether one member must answer it alone. */
  readonly isSerializable?: boolean;
  /** The feature without which it makes no sense. */
  readonly needs?: FeatureName;
  /** Whether it makes several calls, of which an outage would stop the first. */
  readonly isScript?: true;
  /** Returns the function that makes the call. That resolves to what must not depend on a feature. */
  readonly prepare: (site: Site) => Promise<() => Promise<string>>;
}

/** Describes a result of the typed API without its revisions, times and generated IDs. The row checks the values. */
export function shapeOf(result: unknown): string {
  return typeof result === 'boolean' ? `${result}` : typeof result;
}

/** Returns the name by which a caller tells an error from others. It throws any error that no caller expects. */
export function errorNameOf(error: unknown): string {
  if (error instanceof KvError) return error.reason ?? error.code;
  if (error instanceof GrpcError) return error.code;
  throw error;
}

function ofRow([name, row]: readonly [string, Row]): Subject {
  return {
    name,
    row,
    async prepare(site) {
      const call = await row.prepare(sceneOf(site, { failure: undefined, count: 1 }));
      return () => call(0).then(shapeOf);
    },
  };
}

/** The fields of responses that tell which keys exist. */
const CONTENTS = new Set(['key', 'value', 'count', 'deleted', 'found', 'succeeded']);

/** Lists the fields of a response that are in `CONTENTS`. The lease ID at the end of a lock's key varies, so it is masked. */
function contentsOf(message: unknown, field = ''): string[] {
  if (message instanceof Uint8Array) return CONTENTS.has(field) ? [`${field} ${fromUtf8(message).replace(/\/\w{8,}$/, '/LEASE')}`] : [];
  if (typeof message === 'object') return Object.entries(message ?? {}).flatMap(([name, value]) => contentsOf(value, name));
  return CONTENTS.has(field) ? [`${field} ${JSON.stringify(message)}`] : [];
}

const channelOf = (site: Site): Channel => site.link.channelTo(`${survivorOf(site).name}:2379`);

async function firstResponse(channel: Channel, method: Method<object, unknown>, request: object, options: CallOptions): Promise<unknown> {
  if (method.kind === 'unary') return channel.unary(method as Method<object, unknown, 'unary'>, request, options);
  const stream = channel.stream(method as Method<object, unknown, 'bidi-stream'>, options);
  stream.send(request);
  if (method.kind === 'server-stream') stream.finish();
  const responses = stream.responses[Symbol.asyncIterator]();
  return (await responses.next().finally(() => stream.cancel())).value;
}

/** As in etcd, the services for locks and elections report a forgotten token with the status UNKNOWN. */
function asTokenError(error: unknown): never {
  throw error instanceof GrpcError && error.message.endsWith('invalid auth token')
    ? new GrpcError('unauthenticated', error.message)
    : error;
}

const isPartial = (response: unknown): boolean => ((response as { readonly next?: Uint8Array } | undefined)?.next?.length ?? 0) > 0;

const { authenticate, authEnable, authDisable } = pb.Auth.methods;
const ONLY_WITH_AUTHENTICATION = [authenticate.path, authEnable.path, authDisable.path];

/**
 * Returns the subject that sends one request to a method of the server. With the variant `on a record`, the request names
 * `RECORD`, which may belong to an indexed space. With `serializable`, it reads that record without needing a quorum.
 */
function ofRequest({ method, fields }: Pick<MethodRequest, 'method' | 'fields'>, variant: string): Subject {
  const isSerializable = variant === 'serializable';
  return {
    name: variant === 'plain' ? method.path : `${method.path} ${variant}`,
    isSerializable,
    ...(ONLY_WITH_AUTHENTICATION.includes(method.path) && { needs: 'authentication' }),
    async prepare(site) {
      const { operator, user, yields } = site.world;
      const machine = survivorOf(site);
      // Some of `METHOD_REQUESTS` name these users and roles, which may exist already.
      for (const name of ['app', 'idle']) {
        await site.call(pb.Auth.methods.userAdd, pb.AuthUserAddRequest.create({ name })).catch(errorNameOf);
        await site.call(pb.Auth.methods.userChangePassword, pb.AuthUserChangePasswordRequest.create({ name, password: PASSWORD }));
        await site.call(pb.Auth.methods.roleAdd, { name }).catch(errorNameOf);
      }
      let names = 0;
      const newName = (): string => (variant === 'on a record' || isSerializable ? RECORD : `${APP}${names++}`);
      const token = String((await operator.streamOptions(machine)).metadata?.['token'] ?? '');
      const given = await fields({ call: {}, channel: machine.channel, newName, operator: site.root, token });
      // Without a quorum, a read is refused if its range has a key that has expired. A serializable read is therefore kept to the
      // record.
      const ownRange = 'prefix' in method.request.create() && { prefix: utf8(RECORD) };
      const request = method.request.create({ ...given, ...(isSerializable && { serializable: true, ...ownRange }) });
      const send = (): Promise<unknown> =>
        operator.call(machine, TIMEOUT_MS, (options) => firstResponse(channelOf(site), method, request, options).catch(asTokenError));
      return async () => {
        let response = await send();
        // With forced yields, a page of the Browse service may end early. The request is then repeated without them.
        for (yields.stop(); isPartial(response);) response = await send();
        if (method.path === authDisable.path) operator.credentials = user.credentials = undefined;
        return contentsOf(response).join(', ');
      };
    },
  };
}

function* variantsOf(request: MethodRequest): Iterable<Subject> {
  const empty = request.method.request.create();
  yield ofRequest(request, 'plain');
  // The key of a lock comes from an election, which an indexed space refuses.
  const hasKeys =
    ['key', 'prefix', 'success', 'changes'].some((field) => field in empty) && request.method.path !== v3lockpb.Lock.methods.unlock.path;
  if (hasKeys) yield ofRequest(request, 'on a record');
  if ('serializable' in empty) yield ofRequest(request, 'serializable');
}

function ofFixedRequest<Q extends object>(method: Method<Q, unknown>, variant: string, request: Partial<Q>): Subject {
  return ofRequest({ method: method as Method<object, unknown>, fields: () => request }, variant);
}

/** These reach log commands that the requests of the table do not. */
const FURTHER_REQUESTS = [
  ofFixedRequest(pb.Maintenance.methods.alarm, 'to disarm', {
    action: pb.AlarmAction.DEACTIVATE,
    memberID: 1n,
    alarm: pb.AlarmType.NOSPACE,
  }),
  ofFixedRequest(quotapb.Quotas.methods.setRateLimit, 'with further limits', {
    user: 'idle',
    requestsPerSecond: 1,
    limits: quotapb.UserLimits.create({ maxLeases: 1 }),
  }),
];

/** As in etcd, the membership can change only after the members have been connected for 5 s. */
const CONNECTED_MS = 6000;

function ofBurst(burst: Burst): Subject {
  return {
    name: `the burst ${burst.name}`,
    isScript: true,
    async prepare(site) {
      const { world } = site;
      await world.sleep(CONNECTED_MS);
      const host: BurstHost = {
        size: { calls: 10, keys: 10 },
        unusedPeerUrls: ['http://learner:2380', 'http://moved:2380'],
        connect: () => channelOf(site),
        connectSlowly: () => channelOf(site),
        sleep: (ms) => world.sleep(ms),
        monotonicMs: () => world.time.monotonicMs(),
        randomBytes: (length) => world.random.bytes(length),
      };
      return async () => {
        const call = await world.operator.streamOptions(survivorOf(site));
        const client = new HonestClient(host, { account: world.operator.credentials, call, root: call }, APP + burst.name);
        return Object.keys((await client.run(burst)).failures).join(', ');
      };
    },
  };
}

/** Some requests of the table are refused, because they would change the cluster for good. A burst uses those methods in earnest. */
const refused = new Set(METHOD_REQUESTS.filter(({ mayFail }) => mayFail).map(({ method }) => method.path));

export const SUBJECTS: readonly Subject[] = [
  ...[...ROWS].map(ofRow),
  ...METHOD_REQUESTS.flatMap((request) => [...variantsOf(request)]),
  ...FURTHER_REQUESTS,
  ...BURSTS.filter((burst) => pathsOf(burst).some((path) => refused.has(path))).map(ofBurst),
];
