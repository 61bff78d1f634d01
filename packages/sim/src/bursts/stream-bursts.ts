// The honest bursts of watches, streamed lists, leases, locks and elections.
//
// A burst is what a well-behaved client does when it is busiest (honest-client.ts). `prepare` writes the data and returns the
// part that is measured. The counts follow from `client.size`, and each label gives them for the benchmark's size.
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb, v3electionpb, v3lockpb } from '@distrokv/proto';
import { type Burst, type HonestClient, type Reader, expectCount } from './honest-client.ts';

const { range, rangeStream, put, deleteRange } = pb.KV.methods;
const { leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases } = pb.Lease.methods;
const PAGE_KEYS = 500;
const SLOW_READ_MS = 20;
const CONTENDERS = 5;

type Watch = Reader<pb.WatchRequest, pb.WatchResponse>;

/** Resolves when the watch of the folder `data` has been created. */
async function watch(client: HonestClient, fields: Partial<pb.WatchCreateRequest>, channel: Channel): Promise<Watch> {
  const value = pb.WatchCreateRequest.create({ ...client.keys(), ...fields });
  const stream = client.stream(pb.Watch.methods.watch, { requestUnion: { case: 'createRequest', value } }, channel);
  await stream.next();
  return stream;
}

/** Reads `count` events, with a `pause` after each response, and then closes the watch. */
async function expectEvents(stream: Watch, count: number, pause?: () => Promise<void>): Promise<void> {
  using _ = stream;
  let received = 0;
  for (; received < count; await pause?.()) {
    const response = await stream.next();
    if (response === undefined || response.canceled) break;
    received += response.events.length;
  }
  expectCount(received, count, 'events');
}

export const fleetRestart: Burst = {
  name: 'fleet-restart',
  label: '100 clients connect, list 2,000 keys in pages, and watch them',
  async prepare(client) {
    const clients = client.size.calls / 10;
    const keys = client.size.keys / 5;
    const revision = await client.fill(keys);
    return () =>
      client.atOnce(clients, async (i) => {
        const channel = client.connect();
        let listed = 0;
        for (let { key } = client.keys(), hasMore = true; hasMore;) {
          const { kvs, more } = await client.call(range, { ...client.keys(), key, revision, limit: PAGE_KEYS }, channel);
          // The next page starts at the last key followed by a zero byte, which is the smallest key after it.
          [key, hasMore] = [Uint8Array.of(...(kvs.at(-1)?.key ?? []), 0), more];
          listed += kvs.length;
        }
        expectCount(listed, keys, 'keys');
        const stream = await watch(client, { startRevision: revision + 1 }, channel);
        // Each client writes one key, so each watch must receive one event for every client.
        await client.call(put, { key: client.key(`data/client-${i}`) }, channel);
        await expectEvents(stream, clients);
      });
  },
};

export const streamedLists: Burst = {
  name: 'streamed-lists',
  label: '10 clients stream a list of 10,000 keys',
  async prepare(client) {
    await client.fill(client.size.keys);
    return () =>
      client.atOnce(Math.ceil(client.size.calls / 100), async () => {
        using stream = client.stream(rangeStream, client.keys(), client.connect());
        let listed = 0;
        for (let response; (response = await stream.next()) !== undefined;) listed += response.rangeResponse?.kvs.length ?? 0;
        expectCount(listed, client.size.keys, 'keys');
      });
  },
};

export const slowLink: Burst = {
  name: 'slow-link',
  label: 'A list and a watch of 2,000 keys over a slow link, beside a fast watch',
  async prepare(client) {
    const keys = client.size.keys / 5;
    const slow = client.connect('slow');
    const [slowWatch, fastWatch] = [await watch(client, {}, slow), await watch(client, {}, client.connect())];
    const list = async (): Promise<void> => expectCount((await client.call(range, client.keys(), slow)).kvs.length, keys, 'keys');
    return () =>
      Promise.all([
        client.fill(keys).then(list),
        expectEvents(fastWatch, keys),
        expectEvents(slowWatch, keys, () => client.host.sleep(SLOW_READ_MS)),
      ]);
  },
};

export const watchedDelete: Burst = {
  name: 'watched-delete',
  label: 'A delete of 10,000 keys under four watches, one of them read last',
  async prepare(client) {
    const { keys } = client.size;
    await client.fill(keys);
    const open = (fragment: boolean): Promise<Watch> => watch(client, { prevKv: true, fragment }, client.connect());
    const [late, ...prompt] = await Promise.all([open(false), open(false), open(false), open(true)]);
    return async () => {
      await Promise.all([client.call(deleteRange, client.keys()), ...prompt.map((stream) => expectEvents(stream, keys))]);
      await expectEvents(late, keys);
    };
  },
};

export const leases: Burst = {
  name: 'leases',
  label: '1,000 leases are granted, used, renewed and revoked',
  prepare: (client) => async () => {
    const ids: bigint[] = [];
    await client.atOnce(client.size.calls, async (i) => {
      const { id } = await client.call(leaseGrant, { ttl: 600 }, i);
      ids.push(id);
      await client.call(put, { key: client.key(i), lease: id }, i);
      using renewals = client.stream(leaseKeepAlive, { id }, i);
      expectCount((await renewals.next())?.ttl ?? 0, 600, 'seconds');
      expectCount((await client.call(leaseTimeToLive, { id, keys: true }, i)).keys.length, 1, 'keys');
    });
    await client.call(leaseLeases, {});
    await client.atOnce(ids.length, (i) => client.call(leaseRevoke, { id: ids[i] as bigint }, i));
  },
};

/** Lets a fleet contend for a few names. Each client has a lease for the duration of `contend`. */
function contenders(client: HonestClient, contend: (name: Uint8Array, lease: bigint, i: number) => Promise<unknown>): Promise<void> {
  return client.atOnce(client.size.calls / 10, async (i) => {
    const { id } = await client.call(leaseGrant, { ttl: 600 }, i);
    await contend(client.key(Math.floor(i / CONTENDERS)), id, i);
    await client.call(leaseRevoke, { id }, i);
  });
}

export const locks: Burst = {
  name: 'locks',
  label: '100 clients take turns with 20 locks',
  prepare: (client) => () =>
    contenders(client, async (name, lease, i) => {
      const { key } = await client.call(v3lockpb.Lock.methods.lock, { name, lease }, i);
      await client.call(v3lockpb.Lock.methods.unlock, { key }, i);
    }),
};

export const elections: Burst = {
  name: 'elections',
  label: '100 clients take turns as the leaders of 20 elections',
  prepare: (client) => () =>
    contenders(client, async (name, lease, i) => {
      const { campaign, proclaim, resign, leader, observe } = v3electionpb.Election.methods;
      const elected = { leader: (await client.call(campaign, { name, lease }, i)).leader };
      await client.call(proclaim, { ...elected, value: name }, i);
      await client.call(leader, { name }, i);
      using observer = client.stream(observe, { name }, i);
      expectCount(Number((await observer.next())?.kv?.lease === lease), 1, 'leaders');
      await client.call(resign, elected, i);
    }),
};
