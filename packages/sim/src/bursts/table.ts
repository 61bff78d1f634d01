// The mirror image of loads/table.ts: for every method, the burst of an honest client. The table's type is derived from
// the server's, so a method without a burst does not compile. The `honest` scenario runs the bursts in the simulator,
// and the `honest` benchmark on real members and on etcd.
import type { Method } from '@distrokv/proto';
import { type ClientService, clientServices } from '@distrokv/server';
import { type Burst, IDENTITIES, type Identity } from './honest-client.ts';
import * as keys from './key-bursts.ts';
import {
  accounts,
  disableAgain,
  enableAgain,
  logins,
  maintenance,
  membership,
  migration,
  probes,
  quotas,
  usageReports,
} from './operator-bursts.ts';
import * as streams from './stream-bursts.ts';

export { type Burst, type BurstHost, HonestClient, IDENTITIES, type Identity } from './honest-client.ts';
export { BURST_PREFIX, addAccounts, logIn } from './logins.ts';

type Row = Burst | readonly [Burst, ...Burst[]];

const table: { readonly [S in ClientService as S['typeName']]: Readonly<Record<keyof S['methods'], Row>> } = {
  'etcdserverpb.KV': {
    range: [keys.smallCalls, keys.largeValues, keys.besideLongCalls, streams.fleetRestart, streams.slowLink],
    rangeStream: streams.streamedLists,
    put: [keys.smallCalls, keys.largeValues, keys.previousValues, keys.besideLongCalls],
    deleteRange: [keys.trims, keys.previousValues, keys.besideLongCalls, streams.watchedDelete],
    txn: [keys.smallCalls, keys.trims, keys.previousValues, keys.besideLongCalls],
    compact: maintenance,
  },
  'etcdserverpb.Watch': { watch: [streams.fleetRestart, streams.slowLink, streams.watchedDelete] },
  'etcdserverpb.Lease': {
    leaseGrant: streams.leases,
    leaseRevoke: streams.leases,
    leaseKeepAlive: streams.leases,
    leaseTimeToLive: streams.leases,
    leaseLeases: streams.leases,
  },
  'etcdserverpb.Cluster': {
    memberList: probes,
    memberAdd: membership,
    memberRemove: membership,
    memberUpdate: membership,
    memberPromote: membership,
  },
  'etcdserverpb.Maintenance': {
    status: probes,
    alarm: probes,
    defragment: maintenance,
    hash: maintenance,
    hashKV: maintenance,
    snapshot: maintenance,
    moveLeader: maintenance,
    downgrade: maintenance,
  },
  'etcdserverpb.Auth': {
    authenticate: logins,
    authStatus: probes,
    authEnable: enableAgain,
    authDisable: disableAgain,
    userAdd: accounts,
    userGet: accounts,
    userList: accounts,
    userDelete: accounts,
    userChangePassword: accounts,
    userGrantRole: accounts,
    userRevokeRole: accounts,
    roleAdd: accounts,
    roleGet: accounts,
    roleList: accounts,
    roleDelete: accounts,
    roleGrantPermission: accounts,
    roleRevokePermission: accounts,
  },
  'v3lockpb.Lock': { lock: streams.locks, unlock: streams.locks },
  'v3electionpb.Election': {
    campaign: streams.elections,
    proclaim: streams.elections,
    resign: streams.elections,
    leader: streams.elections,
    observe: streams.elections,
  },
  'proto.KVService': { put: keys.legacyCalls, delete: keys.legacyCalls, get: keys.legacyCalls },
  'distrokv.Browse': { list: keys.browsing, count: keys.browsing, search: keys.browsing, author: keys.browsing },
  'distrokv.Keys': {
    write: keys.expiringKeys,
    expiries: keys.expiringKeys,
    raiseRevision: migration,
    openSession: keys.sessions,
    closeSession: keys.sessions,
    resolveWrite: keys.sessions,
  },
  'distrokv.Quotas': { setQuota: quotas, removeQuota: quotas, setRateLimit: quotas, removeRateLimit: quotas, listQuotas: usageReports },
  'distrokv.Usage': { memory: usageReports, storage: usageReports, prefixes: keys.browsing, traffic: usageReports, digest: migration },
  'grpc.health.v1.Health': { check: probes, list: probes, watch: probes },
};

const rows = clientServices.flatMap(({ typeName, methods }) =>
  Object.entries<Method<unknown, unknown>>(methods).map(([name, { path }]) => ({
    path,
    bursts: [(table[typeName] as Record<string, Row>)[name] ?? []].flat(),
  })),
);

export const BURSTS: readonly Burst[] = [...new Set(rows.flatMap(({ bursts }) => bursts))];

export const burstsOf = (identity: Identity): Burst[] => BURSTS.filter(({ identities = IDENTITIES }) => identities.includes(identity));

/** Returns the paths of the methods whose rows name a burst. It must call each of them. */
export const pathsOf = (burst: Burst): string[] => rows.flatMap(({ path, bursts }) => (bursts.includes(burst) ? path : []));
