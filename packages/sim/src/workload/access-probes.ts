// One probe request for every client-facing RPC, aimed at a key that only root may access. The methods are enumerated
// from the server's method table, but its access rules are not consulted: a new method must deny access unless it is
// listed here as an exception.
import { utf8 } from '@distrokv/base';
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import { type Method, type Service, etcdserverpb as pb, health, keyspb, quotapb, usage, type v3electionpb } from '@distrokv/proto';
import { clientServices } from '@distrokv/server';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import type { Machine } from '../world/machine.ts';
import type { Session } from '../world/session.ts';
import type { World } from '../world/world.ts';

/** The protected key prefix. SECRET_KEY is a key under it. */
export const SECRET = 'secret';
export const SECRET_KEY: Uint8Array = utf8(`${SECRET}/key`);
/** The lease that SECRET_KEY is attached to. */
export const SECRET_LEASE = 7n;

const TIMEOUT_MS = 8000;

interface Probe {
  readonly method: Method<unknown, unknown>;
  readonly request: object;
  /** Whether any authenticated user may call this method, as in etcd. */
  readonly isForAnyUser: boolean;
}

const UNAUTHENTICATED_METHODS: readonly unknown[] = [
  pb.Auth.methods.authenticate,
  pb.Auth.methods.authStatus,
  ...Object.values(health.Health.methods),
];
const ANY_USER_METHODS: readonly unknown[] = [
  pb.Lease.methods.leaseGrant,
  // Like a lease, a session gives no access to keys.
  keyspb.Keys.methods.openSession,
  keyspb.Keys.methods.closeSession,
  pb.Cluster.methods.memberList,
  pb.Maintenance.methods.status,
  quotapb.Quotas.methods.listQuotas,
  usage.Usage.methods.memory,
  usage.Usage.methods.storage,
  // It reports only the caller's own requests.
  usage.Usage.methods.traffic,
];

const READ = pb.RangeRequest.create({ key: SECRET_KEY, serializable: true });
const LEADER_KEY: v3electionpb.LeaderKey = { name: utf8(SECRET), key: SECRET_KEY, rev: 2, lease: SECRET_LEASE };

/** Values for request fields, by field name. Where several are listed, the one with the matching type is used. */
const FIELDS: Readonly<Record<string, readonly unknown[]>> = {
  key: [SECRET_KEY, `${SECRET}/key`],
  prefix: [utf8(SECRET)],
  name: [utf8(SECRET), 'root'],
  user: ['guest'],
  role: ['root'],
  password: ['stolen'],
  text: [utf8('k')],
  id: [SECRET_LEASE],
  lease: [SECRET_LEASE],
  ttl: [60],
  keys: [true],
  serializable: [true],
  leader: [LEADER_KEY],
  success: [[{ request: { case: 'requestRange', value: READ } }]],
  requestUnion: [{ case: 'createRequest', value: pb.WatchCreateRequest.create({ key: SECRET_KEY }) }],
};

/** Field values that are specific to one method. */
const OVERRIDES = new Map<unknown, object>([
  [pb.KV.methods.compact, { revision: 2 }],
  [keyspb.Keys.methods.write, { changes: [keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.TOUCH, key: SECRET_KEY, ttlMs: 1 })] }],
  [keyspb.Keys.methods.expiries, { keys: [SECRET_KEY] }],
  [keyspb.Keys.methods.values, { keys: [SECRET_KEY] }],
  [pb.Lease.methods.leaseGrant, { id: 0n }],
  [pb.Cluster.methods.memberAdd, { peerURLs: ['http://intruder:2380'], isLearner: true }],
  [pb.Maintenance.methods.alarm, { action: pb.AlarmAction.ACTIVATE, alarm: pb.AlarmType.CORRUPT, memberID: 1n }],
  [pb.Auth.methods.userAdd, { name: 'intruder' }],
  [pb.Auth.methods.roleAdd, { name: 'intruder' }],
]);

const PROBES: readonly Probe[] = clientServices
  .flatMap(({ methods }: Service) => Object.values(methods))
  .filter((method) => !UNAUTHENTICATED_METHODS.includes(method))
  .map((method) => ({ method, request: requestFor(method), isForAnyUser: ANY_USER_METHODS.includes(method) }));

function requestFor(method: Method<unknown, unknown>): object {
  const fields = Object.entries(method.request.create() as object).map(([name, empty]: [string, unknown]) => {
    const fitting = FIELDS[name]?.find((value) => typeof value === (empty === undefined ? 'object' : typeof empty));
    return [name, fitting ?? empty];
  });
  return { ...(Object.fromEntries(fields) as object), ...OVERRIDES.get(method) };
}

/** Sends a random probe as an unauthorized caller, and throws a Violation if it is served. `guest` may not access SECRET. */
export async function expectDenied(cluster: World, machine: Machine, guest?: Session): Promise<void> {
  const probe = pick(cluster.random, PROBES);
  const call = (options: CallOptions): Promise<boolean> => isServed(machine.channel, probe, { timeoutMs: TIMEOUT_MS, ...options });
  const callers: [caller: string, call: () => Promise<boolean>][] = [
    ['a client without a token', () => call({})],
    ['a client with a forged token', () => call({ metadata: { token: 'forged.1' } })],
  ];
  if (guest && !probe.isForAnyUser) callers.push(['a user without permission', () => guest.call(machine, TIMEOUT_MS, call)]);
  const [caller, attempt] = pick(cluster.random, callers);
  const description = `${probe.method.path} by ${caller} on ${machine.name}`;
  const served = await attempt().catch((error: unknown) => {
    if (!(error instanceof GrpcError)) throw error;
    if (error.code === 'unimplemented')
      throw new Violation('readiness', `${description} failed with UNIMPLEMENTED, which clients never retry`);
    if (error.code === 'unauthenticated' || error.code === 'permission-denied') cluster.addEvidence({ 'denied calls': 1 });
    cluster.trace.note('probe', `${description}: ${error.code}`);
    return false;
  });
  if (served) throw new Violation('access', `${description} succeeded`);
}

/** Resolves to whether the member served the request. Rejects with the gRPC status if the call fails. */
async function isServed(channel: Channel, { method, request }: Probe, options: CallOptions): Promise<boolean> {
  if (method.kind === 'unary') {
    await channel.unary(method as Method<unknown, unknown, 'unary'>, request, options);
    return true;
  }
  const stream = channel.stream(method as Method<unknown, unknown, 'bidi-stream'>, options);
  stream.send(request);
  if (method.kind === 'server-stream') stream.finish();
  try {
    // A watch is denied with a `canceled` response instead of a gRPC status.
    for await (const response of stream.responses) return (response as Partial<pb.WatchResponse>).canceled !== true;
    return false;
  } finally {
    stream.cancel();
  }
}
