// A fixture for migration tests, in which a simulated member stands in for etcd.
import { utf8 } from '@distrokv/base';
import { type Env, silentLogger } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { parseEndpointUrls, parseInitialCluster, serverDefaults } from '../common/config/config.ts';
import type { EtcdSource } from '../operations/migration/etcd-source.ts';
import type { MigrateOptions } from '../operations/migration/migrate.ts';
import { BackupFixture } from './backup-fixture.ts';

const ALL = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
/** No lease may run out in the simulated time of a long test. */
const LEASE_TTL = 1e8;
const { put, range } = pb.KV.methods;
const { leaseGrant, leaseLeases, leaseTimeToLive } = pb.Lease.methods;

export const member: MigrateOptions['member'] = {
  name: 'new',
  dataDirectory: '/data',
  initialCluster: parseInitialCluster('new=http://new:2380'),
  initialAdvertisePeerUrls: parseEndpointUrls('http://new:2380', 'peer'),
  initialClusterToken: serverDefaults.initialClusterToken,
};

export function migrateOptions(env: Env, source: EtcdSource): MigrateOptions {
  const { signal } = new AbortController();
  return { env, source, member, cutsOverNow: false, signal, logger: silentLogger, onProgress: () => {}, onStatus: () => {} };
}

/** Starts a source that has no fence, and has the keys k1 to k3 with the leases 1 to 3. */
export async function startSource(): Promise<{ t: BackupFixture; source: EtcdSource }> {
  const t = new BackupFixture();
  await t.start();
  const channel = t.members.channel('n1');
  for (const id of [1n, 2n, 3n]) {
    await t.waitFor(t.send(leaseGrant, { id, ttl: LEASE_TTL }));
    await t.waitFor(t.send(put, { key: utf8(`k${id}`), lease: id }));
  }
  return { t, source: sourceOn(channel) };
}

/** The source is never fenced. */
export function sourceOn(channel: Pick<Channel, 'unary' | 'stream'>): EtcdSource {
  const send = <Request, Response>(method: Method<Request, Response, 'unary'>, request: Partial<Request>): Promise<Response> =>
    channel.unary(method, method.request.create(request));
  const revision = async (): Promise<number> => (await send(range, ALL)).header?.revision ?? 0;
  return {
    clusterId: 1n,
    mayDropDeletions: false,
    status: async () => ({ isFenced: false, auth: await send(pb.Auth.methods.authStatus, {}), revision: await revision() }),
    reachMembers: async () => {},
    testFence: async () => new Map([['n1', await revision()]]),
    snapshot() {
      const stream = channel.stream(pb.Maintenance.methods.snapshot);
      stream.send({});
      stream.finish();
      return stream.responses;
    },
    async *changesAfter(after, signal) {
      const stream = channel.stream(pb.Watch.methods.watch, { signal });
      stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ ...ALL, startRevision: after + 1 }) } });
      for await (const { events } of stream.responses) yield events;
    },
    range: (request) =>
      send(range, request).then(
        ({ kvs }) => kvs,
        (error: Error) => (error.message.includes('compacted') ? undefined : Promise.reject(error)),
      ),
    leaseIds: async () => (await send(leaseLeases, {})).leases.map(({ id }) => id),
    leaseTtl: async (id) => (await send(leaseTimeToLive, { id })).grantedTTL,
    isTemporary: () => false,
  };
}
