// Two ways to use each method of the server. A load (loads/) is the most expensive way in which a careless tenant can use
// it, and a burst (bursts/) is what a well-behaved client does when it is busiest. The table's type is derived from the
// server's, so a method without both does not compile.
//
// The `sweep` and `honest` scenarios run them in the simulator, and the `tenants` and `honest` benchmarks on real
// members. Labels give the benchmarks' sizes.
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { type ClientService, clientServices } from '@distrokv/server';
import { type Burst, IDENTITIES, type Identity } from './bursts/honest-client.ts';
import * as keys from './bursts/key-bursts.ts';
import * as operators from './bursts/operator-bursts.ts';
import * as streams from './bursts/stream-bursts.ts';
import type { Load } from './loads/careless.ts';
import * as keyLoads from './loads/key-loads.ts';
import * as streamLoads from './loads/stream-loads.ts';

export { type Burst, type BurstHost, HonestClient, IDENTITIES, type Identity } from './bursts/honest-client.ts';
export { BURST_PREFIX, addAccounts, logIn } from './bursts/logins.ts';
export { Careless, type Load, type LoadHost, type LoadSize } from './loads/careless.ts';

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

type OneOrMore<T> = T | readonly [T, ...T[]];
type Row = readonly [loads: OneOrMore<Load>, bursts: OneOrMore<Burst>];

const table: { readonly [S in ClientService as S['typeName']]: Readonly<Record<keyof S['methods'], Row>> } = {
  'etcdserverpb.KV': {
    range: [
      [keyLoads.sortedLists, keyLoads.largeGets],
      [keys.smallCalls, keys.largeValues, keys.besideLongCalls, streams.fleetRestart, streams.slowLink],
    ],
    rangeStream: [keyLoads.unreadStreams, streams.streamedLists],
    put: [
      [keyLoads.largePuts, keyLoads.smallWrites],
      [keys.smallCalls, keys.largeValues, keys.previousValues, keys.besideLongCalls],
    ],
    deleteRange: [keyLoads.prefixDeletes, [keys.trims, keys.previousValues, keys.besideLongCalls, streams.watchedDelete]],
    txn: [keyLoads.rangeCompares, [keys.smallCalls, keys.trims, keys.previousValues, keys.besideLongCalls]],
    compact: [denied, operators.maintenance],
  },
  'etcdserverpb.Watch': {
    watch: [
      [streamLoads.stalledWatches, streamLoads.fanOut, streamLoads.leakedClients],
      [streams.fleetRestart, streams.slowLink, streams.watchedDelete],
    ],
  },
  'etcdserverpb.Lease': {
    leaseGrant: [streamLoads.leases, streams.leases],
    leaseRevoke: [streamLoads.largeLeases, streams.leases],
    leaseKeepAlive: [streamLoads.leases, streams.leases],
    leaseTimeToLive: [streamLoads.largeLeases, streams.leases],
    leaseLeases: [streamLoads.leases, streams.leases],
  },
  'etcdserverpb.Cluster': {
    memberList: [trivial, operators.probes],
    memberAdd: [denied, operators.membership],
    memberRemove: [denied, operators.membership],
    memberUpdate: [denied, operators.membership],
    memberPromote: [denied, operators.membership],
  },
  'etcdserverpb.Maintenance': {
    status: [trivial, operators.probes],
    alarm: [trivial, operators.probes],
    defragment: [denied, operators.maintenance],
    hash: [denied, operators.maintenance],
    hashKV: [denied, operators.maintenance],
    snapshot: [denied, operators.maintenance],
    moveLeader: [denied, operators.maintenance],
    downgrade: [denied, operators.maintenance],
  },
  'etcdserverpb.Auth': {
    authenticate: [oldPassword, operators.logins],
    authStatus: [trivial, operators.probes],
    authEnable: [denied, operators.enableAgain],
    authDisable: [denied, operators.disableAgain],
    userAdd: [denied, operators.accounts],
    userGet: [trivial, operators.accounts],
    userList: [denied, operators.accounts],
    userDelete: [denied, operators.accounts],
    userChangePassword: [denied, operators.accounts],
    userGrantRole: [denied, operators.accounts],
    userRevokeRole: [denied, operators.accounts],
    roleAdd: [denied, operators.accounts],
    roleGet: [trivial, operators.accounts],
    roleList: [denied, operators.accounts],
    roleDelete: [denied, operators.accounts],
    roleGrantPermission: [denied, operators.accounts],
    roleRevokePermission: [denied, operators.accounts],
  },
  'v3lockpb.Lock': { lock: [streamLoads.locks, streams.locks], unlock: [streamLoads.locks, streams.locks] },
  'v3electionpb.Election': {
    campaign: [streamLoads.locks, streams.elections],
    proclaim: [streamLoads.locks, streams.elections],
    resign: [streamLoads.locks, streams.elections],
    leader: [streamLoads.locks, streams.elections],
    observe: [streamLoads.locks, streams.elections],
  },
  'proto.KVService': {
    put: [keyLoads.smallWrites, keys.legacyCalls],
    delete: [keyLoads.smallWrites, keys.legacyCalls],
    get: [keyLoads.smallWrites, keys.legacyCalls],
  },
  'distrokv.Browse': {
    list: [keyLoads.browsing, keys.browsing],
    count: [keyLoads.browsing, keys.browsing],
    search: [keyLoads.browsing, keys.browsing],
    author: [trivial, keys.browsing],
  },
  'distrokv.Keys': {
    write: [[keyLoads.batches, keyLoads.expiry], keys.expiringKeys],
    expiries: [keyLoads.batches, keys.expiringKeys],
    values: [keyLoads.batches, keys.expiringKeys],
    raiseRevision: [denied, operators.migration],
    purge: [denied, operators.purge],
    continuePurge: [denied, operators.purge],
    openSession: [trivial, keys.sessions],
    closeSession: [trivial, keys.sessions],
    resolveWrite: [trivial, keys.sessions],
  },
  'distrokv.Quotas': {
    setQuota: [denied, operators.quotas],
    removeQuota: [denied, operators.quotas],
    setRateLimit: [denied, operators.quotas],
    removeRateLimit: [denied, operators.quotas],
    listQuotas: [trivial, operators.usageReports],
  },
  'distrokv.Usage': {
    memory: [trivial, operators.usageReports],
    storage: [trivial, operators.usageReports],
    prefixes: [keyLoads.browsing, keys.browsing],
    traffic: [trivial, operators.usageReports],
    digest: [denied, operators.migration],
    backup: [denied, operators.migration],
  },
  'grpc.health.v1.Health': {
    check: [trivial, operators.probes],
    list: [trivial, operators.probes],
    watch: [streamLoads.leakedClients, operators.probes],
  },
};

const rows = clientServices.flatMap(({ typeName, methods }) =>
  Object.entries<Method<unknown, unknown>>(methods).map(([name, method]) => {
    const [loads, bursts] = (table[typeName] as Record<string, Row>)[name] as Row;
    return { method, loads: [loads].flat(), bursts: [bursts].flat() };
  }),
);

export const LOADS: readonly Load[] = [...new Set(rows.flatMap(({ loads }) => loads))];
export const BURSTS: readonly Burst[] = [...new Set(rows.flatMap(({ bursts }) => bursts))];

export const burstsOf = (identity: Identity): Burst[] => BURSTS.filter(({ identities = IDENTITIES }) => identities.includes(identity));

/** Returns the methods whose rows name a load or a burst. It must call each of them. */
export function methodsOf(use: Load | Burst): Method<unknown, unknown>[] {
  return rows.flatMap(({ method, loads, bursts }) => ([...loads, ...bursts].includes(use) ? method : []));
}

/** Returns the paths of `methodsOf`. */
export const pathsOf = (use: Load | Burst): string[] => methodsOf(use).map(({ path }) => path);
