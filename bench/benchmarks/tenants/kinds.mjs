// The kinds of careless tenant. They use bare gRPC channels, which neither back off nor fail over.
//
// `start` gets the `tenant` of careless.mjs. It prepares the data as root, starts the load, and may return a function
// that completes the tally. `unit` names what the tally counts.
import { randomBytes } from 'node:crypto';
import { createAuthClient } from '@distrokv/client';
import { etcdserverpb as pb } from '@distrokv/proto';
import { connect } from 'distrokv';
import { forEachConcurrently, sleep, waitFor } from '../../lib/async.mjs';
import { createWatch, openChannel, put, range } from '../../lib/rpc.mjs';
import { ROOT, addTenant, logIn } from './accounts.mjs';

const SMALL_VALUE = randomBytes(256);
const BATCH_KEYS = 1000;
/** The time to write each of the keys that expire together, with room to spare. Writing stops early if it is too short. */
const LOAD_MS_PER_KEY = 0.06;

const connectAsRoot = ({ endpoint }) => connect(endpoint, { user: ROOT.username, password: ROOT.password, requestTimeout: '60s' });

/** Writes keys in batches until `count` exist or `isLate()`. Returns the number of keys. */
async function fill(root, { name }, count, valueOf, { ttl, isLate = () => false } = {}) {
  let keys = 0;
  await forEachConcurrently(Math.ceil(count / BATCH_KEYS), 2, async () => {
    if (isLate()) return;
    const entries = Array.from({ length: Math.min(BATCH_KEYS, count - keys) }, () => [`${name}/${keys++}`, valueOf()]);
    await root.setMany(entries, { ttl });
  });
  return keys;
}

export const kinds = {
  'sorted-lists': {
    label: '30 sorted lists of 40 MB at once',
    unit: 'lists',
    async start(tenant) {
      await using root = await connectAsRoot(tenant);
      await fill(root, tenant, tenant.scaled(50_000), () => randomBytes(600).toString('base64'));
      await tenant.settle();
      const request = { ...tenant.allKeys, sortTarget: pb.SortTarget.MOD, sortOrder: pb.SortOrder.ASCEND };
      tenant.repeat({ inFlight: 30, pauseMs: 100 }, (_, caller) => range(tenant.channelOf(caller), request, tenant.call));
    },
  },
  expiry: {
    label: 'Keys that all expire at once',
    unit: 'keys expired',
    async start(tenant) {
      const root = await connectAsRoot(tenant);
      const count = tenant.scaled(400_000);
      const midnight = new Date(Date.now() + 3000 + Math.round(count * LOAD_MS_PER_KEY));
      const keys = await fill(root, tenant, count, () => '1', { ttl: midnight, isLate: () => Date.now() > midnight - 2000 });
      await sleep(Math.max(0, midnight - Date.now()));
      // The next measurement must not start while keys still expire.
      return async () => {
        const isEmpty = async () => (await range(tenant.channelOf(0), { ...tenant.allKeys, limit: 1 }, tenant.call)).count === 0;
        await waitFor('the keys to expire', () => isEmpty().catch(() => false), { timeoutMs: 60_000, intervalMs: 200 });
        tenant.tally.done = keys;
      };
    },
  },
  'large-key': {
    label: 'Rewriting one key of 900 kB',
    unit: 'puts',
    start(tenant) {
      const request = { key: tenant.keyOf('state'), value: randomBytes(900_000) };
      tenant.repeat({ inFlight: 4, pauseMs: 20 }, (_, caller) => put(tenant.channelOf(caller), request, tenant.call));
    },
  },
  'old-password': {
    label: '200 clients with an outdated password',
    unit: 'logins',
    start(tenant) {
      const channels = [];
      const account = { username: tenant.name, password: 'outdated' };
      tenant.repeat({ inFlight: 200, pauseMs: 1000 }, (_, caller) =>
        logIn((channels[caller] ??= openChannel(tenant.endpoint)), account, { timeoutMs: 5000 }),
      );
    },
  },
  reads: {
    label: '1,000 gets in flight',
    unit: 'gets',
    async start(tenant) {
      await using root = await connectAsRoot(tenant);
      await fill(root, tenant, 1000, () => 'x'.repeat(SMALL_VALUE.length));
      await tenant.settle();
      tenant.repeat({ inFlight: 1000 }, (i, caller) => range(tenant.channelOf(caller), { key: tenant.keyOf(i % 1000) }, tenant.call));
    },
  },
  writes: {
    label: '1,000 puts in flight',
    unit: 'puts',
    start(tenant) {
      const requestOf = (i) => ({ key: tenant.keyOf(i % 10_000), value: SMALL_VALUE });
      tenant.repeat({ inFlight: 1000 }, (i, caller) => put(tenant.channelOf(caller), requestOf(i), tenant.call));
    },
  },
  leases: {
    label: 'Hoarding leases',
    unit: 'leases',
    start(tenant) {
      const request = pb.LeaseGrantRequest.create({ ttl: 3600 });
      tenant.repeat({ inFlight: 200, pauseMs: 100 }, (_, caller) =>
        tenant.channelOf(caller).unary(pb.Lease.methods.leaseGrant, request, tenant.call),
      );
    },
  },
  watches: {
    label: 'Hoarding watches of a changing key',
    unit: 'watches',
    start(tenant) {
      const key = tenant.keyOf('config');
      const streams = Array.from({ length: 16 }, (_, i) => new WatchStream(tenant.channelOf(i), tenant.call));
      tenant.repeat({ inFlight: 200, pauseMs: 100 }, (_, caller) => streams[caller % streams.length].add({ key }));
      setInterval(() => void put(tenant.channelOf(0), { key, value: SMALL_VALUE }, tenant.call).catch(() => {}), 1000);
    },
  },
  rejected: {
    label: 'Denied and rate-limited calls',
    unit: 'puts',
    start(tenant) {
      const foreign = Buffer.from('another-tenant/key');
      const requestOf = (i) => ({ key: i % 2 === 0 ? foreign : tenant.keyOf('key'), value: SMALL_VALUE });
      tenant.repeat({ inFlight: 1000 }, (i, caller) => put(tenant.channelOf(caller), requestOf(i), tenant.call));
    },
  },
  onboarding: {
    label: 'Root adds tenants and roles',
    unit: 'added',
    start(tenant) {
      const endpoints = [tenant.endpoint];
      const auth = createAuthClient({ endpoints, ...ROOT });
      let adding;
      tenant.repeat({ inFlight: 1, pauseMs: 100 }, (i) => (adding = addTenant(endpoints, `team-${i}`)));
      tenant.repeat({ inFlight: 1, pauseMs: 100 }, (i) => sleep(40).then(() => auth.addRole(`role-${i}`)));
      // The command must not outlive this process.
      return () => Promise.allSettled([adding]);
    },
  },
};

/** A stream that collects watches, and discards their events. If the server ends it, the next watch opens another. */
class WatchStream {
  #open;
  #stream;
  /** The creations that wait for a response, oldest first. */
  #pending = [];

  constructor(channel, call) {
    this.#open = () => channel.stream(pb.Watch.methods.watch, call);
  }

  add(fields) {
    if (this.#stream === undefined) void this.#receive((this.#stream = this.#open()));
    createWatch(this.#stream, fields);
    return new Promise((resolve, reject) => this.#pending.push({ resolve, reject }));
  }

  async #receive(stream) {
    let ending = new Error('the stream has ended');
    try {
      for await (const { created, canceled, cancelReason } of stream.responses) {
        if (created && canceled) this.#pending.shift().reject(new Error(cancelReason));
        else if (created) this.#pending.shift().resolve();
      }
    } catch (error) {
      ending = error;
    }
    this.#stream = undefined;
    for (const { reject } of this.#pending.splice(0)) reject(ending);
  }
}
