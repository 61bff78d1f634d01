// The careless loads of watches, leases, locks and elections.
//
// A load is the most expensive use that a tenant may make of a method (careless.ts). `flood(method, fieldsOf, inFlight, pauseMs)`
// keeps `inFlight` calls running, and pauses after each one that fails. `hoard` opens streams and never reads them. The sizes
// follow from `tenant.size`, and each label gives them for the benchmark.
import { health, etcdserverpb as pb, v3electionpb, v3lockpb } from '@distrokv/proto';
import type { Careless, Load } from './careless.ts';

const { leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases } = pb.Lease.methods;
const { campaign, proclaim, resign, leader, observe } = v3electionpb.Election.methods;

const watchOf = (fields: Partial<pb.WatchCreateRequest>): pb.WatchRequest => ({
  requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create(fields) },
});

/** Reads a stream to its end, and discards the responses. */
async function drain({ responses }: { readonly responses: AsyncIterable<unknown> }): Promise<void> {
  for await (const _ of responses);
}

/** Keeps overwriting one key, so that the watches have events. */
function rewrite(tenant: Careless, valueBytes: number): void {
  const value = tenant.host.randomBytes(valueBytes);
  tenant.flood(pb.KV.methods.put, () => ({ key: tenant.key('data/config'), value }), 1, 100);
}

export const stalledWatches: Load = {
  name: 'stalled-watches',
  label: '1,000 watches of the whole history, never read',
  async start(tenant) {
    await tenant.prepare({ valueBytes: tenant.size.valueBytes / 28 }, 160);
    const request = watchOf({ ...tenant.keys(), startRevision: 1, prevKv: true });
    tenant.hoard(tenant.size.calls, () => tenant.stream(pb.Watch.methods.watch, request, tenant.host.connect()));
    rewrite(tenant, tenant.size.valueBytes);
  },
};

export const fanOut: Load = {
  name: 'fan-out',
  label: 'Hoarding watches of a large, changing key',
  start(tenant) {
    const request = watchOf({ key: tenant.key('data/config') });
    tenant.host.repeat(16, 100, (_, caller) => {
      const stream = tenant.stream(pb.Watch.methods.watch, request, caller);
      for (let i = 0; i < tenant.size.calls; i++) stream.send(request);
      return drain(stream);
    });
    rewrite(tenant, tenant.size.valueBytes / 14);
  },
};

export const leakedClients: Load = {
  name: 'leaked-clients',
  label: '5,000 leaked clients, each with an open stream',
  start(tenant) {
    const { host } = tenant;
    tenant.hoard(5 * tenant.size.calls, (i) =>
      i % 2 === 0
        ? tenant.stream(health.Health.methods.watch, {}, host.connect())
        : tenant.stream(pb.Watch.methods.watch, {}, host.connect()),
    );
  },
};

export const leases: Load = {
  name: 'leases',
  label: 'Hoarding, renewing and listing leases without pause',
  async start(tenant) {
    const id = await tenant.grant();
    tenant.flood(leaseGrant, () => ({ ttl: 3600 }), tenant.size.calls / 5, 100);
    tenant.flood(leaseLeases, () => ({}), 10, 100);
    tenant.host.repeat(tenant.size.calls / 10, 100, async (_, caller) => {
      const stream = tenant.stream(leaseKeepAlive, { id }, caller);
      // Every other renewal is for the granted lease, and the rest are for the IDs that follow it.
      for (let i = 0; i < 100; i++) stream.send({ id: id + BigInt(i % 2) * BigInt(i) });
      stream.finish();
      await drain(stream);
    });
  },
};

export const largeLeases: Load = {
  name: 'large-leases',
  label: 'Listing and revoking leases of 100,000 keys',
  async start(tenant) {
    const ids: bigint[] = [];
    for (let i = 0; i < 4; i++) {
      ids.push(await tenant.grant());
      await tenant.fill(`data/${i}`, tenant.size.keys / 4, { lease: ids[i] as bigint });
    }
    await tenant.host.settle();
    tenant.flood(leaseTimeToLive, () => ({ id: ids[3] as bigint, keys: true }), 10, 100);
    tenant.flood(leaseRevoke, (i) => ({ id: ids[i % 3] as bigint }), tenant.size.calls / 10);
  },
};

export const locks: Load = {
  name: 'locks',
  label: 'Locks and elections with 400,000 keys under their name',
  async start(tenant) {
    await tenant.prepare();
    const name = tenant.key('data');
    const lease = await tenant.grant();
    const { lock, unlock } = v3lockpb.Lock.methods;
    const key = { name, key: tenant.key('data/0'), rev: 1, lease };
    tenant.flood(lock, () => ({ name }), tenant.size.calls / 10, 100);
    tenant.flood(campaign, () => ({ name }), tenant.size.calls / 10, 100);
    tenant.flood(leader, () => ({ name }), 10, 100);
    tenant.flood(unlock, () => ({ key: tenant.key('data/absent') }), 10, 100);
    tenant.flood(proclaim, () => ({ leader: key }), 10, 100);
    tenant.flood(resign, () => ({ leader: key }), 10, 100);
    tenant.hoard(tenant.size.calls / 10, (i) => tenant.stream(observe, { name }, i));
  },
};
