// The sweep over the method table: for every method, the most expensive way in which a careless tenant can use it. The
// table's type is derived from the server's, so a method without a load does not compile. The `sweep` scenario runs the
// loads in the simulator, and the `tenants` benchmark on real members. Labels give the benchmark's sizes.
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { type ClientService, clientServices } from '@distrokv/server';
import type { Load } from './careless.ts';
import * as keys from './key-loads.ts';
import * as streams from './stream-loads.ts';

export { Careless, type Load, type LoadHost, type LoadSize } from './careless.ts';

/** Calls each method whose row names `load`, with an empty request. */
function floodOf(name: string, label: string): Load {
  const load: Load = {
    name,
    label,
    start(tenant) {
      const methods = methodsOf(load);
      tenant.host.repeat(tenant.size.calls, 0, async (i, caller) => {
        const method = methods[i % methods.length] as Method<object, unknown>;
        if (method.kind === 'unary') return tenant.call(method as Method<object, unknown, 'unary'>, {}, caller);
        return tenant
          .stream(method as Method<object, unknown, 'server-stream'>, {}, caller)
          .responses[Symbol.asyncIterator]()
          .next();
      });
    },
  };
  return load;
}

/** Methods that need the root role. */
export const denied: Load = floodOf('denied', '1,000 calls that only root may make');
/** Methods whose work does not depend on the request. */
const trivial = floodOf('trivial', '1,000 calls for status, sessions and the like');

const oldPassword: Load = {
  name: 'old-password',
  label: '200 clients with an outdated password',
  start({ host, size }) {
    const channels = Array.from({ length: size.calls / 5 }, () => host.connect());
    const { metadata: _, ...anonymous } = host.call;
    host.repeat(channels.length, 1000, async (_i, caller) =>
      channels[caller]?.unary(pb.Auth.methods.authenticate, { name: host.name, password: 'outdated' }, { ...anonymous, timeoutMs: 5000 }),
    );
  },
};

const table: { readonly [S in ClientService as S['typeName']]: Readonly<Record<keyof S['methods'], Load | readonly Load[]>> } = {
  'etcdserverpb.KV': {
    range: [keys.sortedLists, keys.largeGets],
    rangeStream: keys.unreadStreams,
    put: [keys.largePuts, keys.smallWrites],
    deleteRange: keys.prefixDeletes,
    txn: keys.rangeCompares,
    compact: denied,
  },
  'etcdserverpb.Watch': { watch: [streams.stalledWatches, streams.fanOut, streams.leakedClients] },
  'etcdserverpb.Lease': {
    leaseGrant: streams.leases,
    leaseRevoke: streams.largeLeases,
    leaseKeepAlive: streams.leases,
    leaseTimeToLive: streams.largeLeases,
    leaseLeases: streams.leases,
  },
  'etcdserverpb.Cluster': { memberList: trivial, memberAdd: denied, memberRemove: denied, memberUpdate: denied, memberPromote: denied },
  'etcdserverpb.Maintenance': {
    status: trivial,
    alarm: trivial,
    defragment: denied,
    hash: denied,
    hashKV: denied,
    snapshot: denied,
    moveLeader: denied,
    downgrade: denied,
  },
  'etcdserverpb.Auth': {
    authenticate: oldPassword,
    authStatus: trivial,
    authEnable: denied,
    authDisable: denied,
    userAdd: denied,
    userGet: trivial,
    userList: denied,
    userDelete: denied,
    userChangePassword: denied,
    userGrantRole: denied,
    userRevokeRole: denied,
    roleAdd: denied,
    roleGet: trivial,
    roleList: denied,
    roleDelete: denied,
    roleGrantPermission: denied,
    roleRevokePermission: denied,
  },
  'v3lockpb.Lock': { lock: streams.locks, unlock: streams.locks },
  'v3electionpb.Election': {
    campaign: streams.locks,
    proclaim: streams.locks,
    resign: streams.locks,
    leader: streams.locks,
    observe: streams.locks,
  },
  'proto.KVService': { put: keys.smallWrites, delete: keys.smallWrites, get: keys.smallWrites },
  'distrokv.Browse': { list: keys.browsing, count: keys.browsing, search: keys.browsing, author: trivial },
  'distrokv.Keys': {
    write: [keys.batches, keys.expiry],
    expiries: keys.batches,
    raiseRevision: denied,
    openSession: trivial,
    closeSession: trivial,
    resolveWrite: trivial,
  },
  'distrokv.Quotas': { setQuota: denied, removeQuota: denied, setRateLimit: denied, removeRateLimit: denied, listQuotas: trivial },
  'distrokv.Usage': { memory: trivial, storage: trivial, prefixes: keys.browsing, traffic: trivial, digest: denied },
  'grpc.health.v1.Health': { check: trivial, list: trivial, watch: streams.leakedClients },
};

const rows = clientServices.flatMap(({ typeName, methods }) =>
  Object.entries<Method<unknown, unknown>>(methods).map(([name, method]) => ({
    method,
    loads: [(table[typeName] as Record<string, Load | readonly Load[]>)[name] ?? []].flat(),
  })),
);

export const LOADS: readonly Load[] = [...new Set(rows.flatMap(({ loads }) => loads))];

/** Returns the methods whose rows name a load. It must call each of them. */
export function methodsOf(load: Load): Method<unknown, unknown>[] {
  return rows.flatMap(({ method, loads }) => (loads.includes(load) ? method : []));
}
