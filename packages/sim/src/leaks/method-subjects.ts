// Every method of the server, on a bare connection. The table's type is derived from the server's, so a method without a
// request does not compile.
import { utf8 } from '@distrokv/base';
import type { CallOptions } from '@distrokv/grpc';
import { type Method, authpb, keyspb, etcdserverpb as pb, v3electionpb } from '@distrokv/proto';
import { type ClientService, clientServices } from '@distrokv/server';
import { putOp } from '../loads/careless.ts';
import { PASSWORD } from './application.ts';
import { type Stage, type Subject, calling } from './subject.ts';

/** What a request is made from. */
export type RequestStage = Pick<Stage, 'call' | 'channel' | 'newName' | 'operator' | 'token'>;

type Fields<Q> = (stage: RequestStage) => Partial<Q> | Promise<Partial<Q>>;

/** `fails` marks a method whose success would change the cluster for good. `waits` is a request that gets no response. */
type Entry<Q> = undefined | Fields<Q> | { readonly fails: Fields<Q> } | { readonly succeeds: Fields<Q>; readonly waits: Fields<Q> };

type Table = {
  readonly [S in ClientService as S['typeName']]: {
    readonly [K in keyof S['methods']]: S['methods'][K] extends Method<infer Q, infer _Response> ? Entry<Q> : never;
  };
};

const TIMEOUT_MS = 5000;
const ROUND_TRIP_MS = 20;
const NO_MEMBER = 1n;

const none = (): object => ({});
const key = ({ newName }: RequestStage): { key: Uint8Array } => ({ key: utf8(newName()) });
const prefix = ({ newName }: RequestStage): { prefix: Uint8Array } => ({ prefix: utf8(newName()) });
const textKey = ({ newName }: RequestStage): { key: string } => ({ key: newName() });
const granted = async ({ operator }: RequestStage): Promise<{ id: bigint }> => ({ id: (await operator.leaseGrant(60)).id });
const queued = async (stage: RequestStage) => ({ name: utf8(stage.newName()), lease: (await granted(stage)).id });
const behindLeader = async (stage: RequestStage) => ({ name: (await elected(stage)).name, lease: (await granted(stage)).id });

function call<Q, A>({ channel, token, call: { signal } }: RequestStage, method: Method<Q, A, 'unary'>, fields: Partial<Q>): Promise<A> {
  return channel.unary(method, method.request.create(fields), { metadata: { token }, timeoutMs: TIMEOUT_MS, ...(signal && { signal }) });
}

async function elected(stage: RequestStage): Promise<v3electionpb.LeaderKey> {
  return (await call(stage, v3electionpb.Election.methods.campaign, await queued(stage))).leader as v3electionpb.LeaderKey;
}

async function user(stage: RequestStage): Promise<{ name: string }> {
  const name = stage.newName();
  await call(stage, pb.Auth.methods.userAdd, { name, options: { noPassword: true } });
  return { name };
}

async function role(stage: RequestStage): Promise<{ role: string }> {
  const name = stage.newName();
  await call(stage, pb.Auth.methods.roleAdd, { name });
  return { role: name };
}

async function permission(stage: RequestStage): Promise<pb.AuthRoleGrantPermissionRequest> {
  return { name: (await role(stage)).role, perm: authpb.Permission.create(key(stage)) };
}

const table: Table = {
  'etcdserverpb.KV': {
    range: key,
    rangeStream: key,
    put: key,
    deleteRange: key,
    txn: (stage) => ({ success: [putOp(key(stage))] }),
    // Of the calls that run at once, those that come late find their revision compacted.
    compact: { fails: async ({ operator, newName }) => ({ revision: (await operator.put(newName(), '')).header?.revision ?? 0 }) },
  },
  'etcdserverpb.Watch': {
    watch: (stage) => ({
      requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ ...key(stage), progressNotify: true }) },
    }),
  },
  'etcdserverpb.Lease': {
    leaseGrant: () => ({ ttl: 5 }),
    leaseRevoke: granted,
    leaseKeepAlive: granted,
    leaseTimeToLive: granted,
    leaseLeases: none,
  },
  'etcdserverpb.Cluster': {
    memberList: () => ({ linearizable: true }),
    memberAdd: { fails: () => ({ peerURLs: ['http://n1:2380'] }) },
    memberRemove: { fails: () => ({ id: NO_MEMBER }) },
    memberUpdate: { fails: () => ({ id: NO_MEMBER, peerURLs: ['http://other:2380'] }) },
    memberPromote: { fails: () => ({ id: NO_MEMBER }) },
  },
  'etcdserverpb.Maintenance': {
    status: none,
    alarm: none,
    defragment: none,
    hash: none,
    hashKV: none,
    snapshot: none,
    moveLeader: { fails: () => ({ targetID: NO_MEMBER }) },
    downgrade: { fails: none },
  },
  'etcdserverpb.Auth': {
    authenticate: () => ({ name: 'app', password: PASSWORD }),
    authStatus: none,
    authEnable: none,
    // Only its refusal is repeated, because all other calls are meant to authenticate.
    authDisable: undefined,
    userAdd: ({ newName }) => ({ name: newName(), options: { noPassword: true } }),
    userGet: user,
    userList: none,
    userDelete: user,
    userChangePassword: () => ({ name: 'idle', password: PASSWORD }),
    userGrantRole: async (stage) => ({ user: (await user(stage)).name, role: 'app' }),
    async userRevokeRole(stage) {
      const { name } = await user(stage);
      await call(stage, pb.Auth.methods.userGrantRole, { user: name, role: 'app' });
      return { name, role: 'app' };
    },
    roleAdd: ({ newName }) => ({ name: newName() }),
    roleGet: role,
    roleList: none,
    roleDelete: role,
    roleGrantPermission: permission,
    async roleRevokePermission(stage) {
      const grant = await permission(stage);
      await call(stage, pb.Auth.methods.roleGrantPermission, grant);
      return { role: grant.name, key: (grant.perm as authpb.Permission).key };
    },
  },
  'v3lockpb.Lock': { lock: { succeeds: queued, waits: behindLeader }, unlock: async (stage) => ({ key: (await elected(stage)).key }) },
  'v3electionpb.Election': {
    campaign: { succeeds: queued, waits: behindLeader },
    proclaim: async (stage) => ({ leader: await elected(stage) }),
    resign: async (stage) => ({ leader: await elected(stage) }),
    leader: async (stage) => ({ name: (await elected(stage)).name }),
    observe: { succeeds: async (stage) => ({ name: (await elected(stage)).name }), waits: (stage) => ({ name: key(stage).key }) },
  },
  'proto.KVService': { put: textKey, delete: textKey, get: { fails: textKey } },
  'distrokv.Browse': { list: prefix, count: prefix, search: (stage) => ({ text: key(stage).key }), author: { fails: key } },
  'distrokv.Keys': {
    write: (stage) => ({ changes: [keyspb.KeyChange.create({ ...key(stage), ttlMs: 5000 })] }),
    expiries: (stage) => ({ keys: [key(stage).key] }),
    values: (stage) => ({ keys: [key(stage).key] }),
    raiseRevision: { fails: none },
    purge: none,
    continuePurge: { fails: none },
    openSession: none,
    closeSession: { fails: none },
    resolveWrite: { fails: none },
  },
  'distrokv.Quotas': {
    setQuota: (stage) => ({ ...prefix(stage), maxKeys: 1 }),
    removeQuota: { fails: prefix },
    setRateLimit: async (stage) => ({ user: (await user(stage)).name, requestsPerSecond: 1 }),
    removeRateLimit: { fails: ({ newName }) => ({ user: newName() }) },
    listQuotas: none,
  },
  'distrokv.Usage': { memory: none, storage: none, prefixes: prefix, traffic: prefix, digest: { fails: none }, backup: { fails: none } },
  'grpc.health.v1.Health': { check: none, list: none, watch: none },
};

type AnyMethod = Method<object, unknown>;
type Reader = (responses: AsyncIterator<unknown>, stage: Stage) => Promise<unknown>;

/** How a caller ends a stream after it has sent its request. */
const READERS: Readonly<Record<'cancelled' | 'never read' | 'read until it ends or times out', Reader>> = {
  cancelled: (responses) => responses.next(),
  'never read': (_responses, { sleep }) => sleep(ROUND_TRIP_MS),
  async 'read until it ends or times out'(responses) {
    while ((await responses.next()).done !== true);
  },
};

async function send(stage: Stage, method: AnyMethod, fields: object, read: Reader): Promise<unknown> {
  if (method.kind === 'unary') return call(stage, method as Method<object, unknown, 'unary'>, fields);
  const { signal } = stage.call;
  const options: CallOptions = { metadata: { token: stage.token }, timeoutMs: TIMEOUT_MS, ...(signal && { signal }) };
  const stream = stage.channel.stream(method as Method<object, unknown, 'bidi-stream'>, options);
  stream.send(method.request.create(fields));
  if (method.kind === 'server-stream' || read === READERS['read until it ends or times out']) stream.finish();
  return read(stream.responses[Symbol.asyncIterator](), stage).finally(() => stream.cancel());
}

function usualFields(entry: NonNullable<Entry<object>>): Fields<object> {
  return 'fails' in entry ? entry.fails : 'succeeds' in entry ? entry.succeeds : entry;
}

function* subjectsOf(method: AnyMethod, entry: Entry<object>): Iterable<readonly [string, Subject]> {
  const { path, kind } = method;
  const withBadToken = (stage: Stage): Stage => Object.create(stage, { token: { value: stage.newName() } }) as Stage;
  yield [`${path} with an invalid token`, calling((stage) => send(withBadToken(stage), method, {}, READERS.cancelled), true)];
  if (entry === undefined) return;
  const fieldsOf = usualFields(entry);
  const sending = (fields: Fields<object>, mayFail: boolean, read = READERS.cancelled): Subject =>
    calling(async (stage) => send(stage, method, await fields(stage), read), mayFail);
  if (kind === 'unary') yield [path, sending(fieldsOf, 'fails' in entry)];
  else for (const [way, read] of Object.entries(READERS)) yield [`${path} ${way}`, sending(fieldsOf, way.endsWith('times out'), read)];
  if ('waits' in entry) yield [`${path} until its deadline`, sending(entry.waits, true)];
}

const entries = clientServices.flatMap(({ typeName, methods }) =>
  Object.entries<Method<unknown, unknown>>(methods).map(([name, method]) => ({
    method: method as AnyMethod,
    entry: (table[typeName] as Record<string, unknown>)[name] as Entry<object>,
  })),
);

export const METHOD_SUBJECTS: readonly (readonly [string, Subject])[] = entries.flatMap(({ method, entry }) => [
  ...subjectsOf(method, entry),
]);

export interface MethodRequest {
  readonly method: AnyMethod;
  readonly fields: Fields<object>;
  /** Whether the server may refuse the request, which then shows little of the method. */
  readonly mayFail: boolean;
}

/** A request for each method, for the sweep of features in pairs. */
export const METHOD_REQUESTS: readonly MethodRequest[] = entries.map(({ method, entry = none }) => ({
  method,
  fields: usualFields(entry),
  mayFail: 'fails' in entry,
}));
