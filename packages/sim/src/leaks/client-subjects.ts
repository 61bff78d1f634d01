// The subjects of the leak sweep for the calls of the etcd client, and for the calls of the typed API that keep something for
// each name. A subject is one call that the sweep repeats. It spreads `call` into its options, to pass on the sweep's abort
// signal.
import { utf8 } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import { type Store, text } from '@distrokv/kv';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { type Stage, type Subject, calling } from './subject.ts';

type Call = (stage: Stage) => Promise<unknown>;

/**
 * Requires an entry for each method of the client, apart from those in `iterator-subjects.ts` and `endings.ts`. An entry with
 * `fails` is a call that may be rejected although nothing disturbs it, such as the removal of a member that does not exist.
 */
type ClientCalls = {
  readonly [
    K in Exclude<keyof Client, 'watch' | 'observe' | 'snapshot' | 'close' | symbol> as Client[K] extends (...args: never) => unknown
      ? K
      : never
  ]: Call | { readonly fails: Call };
};

const TTL = 5;
const NO_MEMBER = 1n;
const endpoint = ({ channel }: Stage): string => channel.target;
const granted = async ({ operator }: Stage): Promise<bigint> => (await operator.leaseGrant(60)).id;

const CLIENT: ClientCalls = {
  put: ({ client, call, newName }) => client.put(newName(), 'value', call),
  get: ({ client, call, newName }) => client.get(newName(), call),
  delete: ({ client, call, newName }) => client.delete(newName(), call),
  txn: ({ client, call }) => client.txn({}, call),
  write: ({ client, call, newName }) => client.write({ changes: [keyspb.KeyChange.create({ key: utf8(newName()), ttlMs: 5000 })] }, call),
  expiries: ({ client, call, newName }) => client.expiries([newName()], call),
  values: ({ client, call, newName }) => client.values({ keys: [utf8(newName())], revision: 0 }, call),
  list: ({ client, call, newName }) => client.list(newName(), call),
  count: ({ client, call, newName }) => client.count(newName(), call),
  search: ({ client, call, newName }) => client.search(newName(), call),
  compact: { fails: ({ client, call }) => client.compact(2 ** 50, call) },
  lease: async ({ client, call }) => (await client.lease({ ttl: TTL, ...call })).revoke(),
  leaseWithKey: async ({ client, newName }) => (await client.leaseWithKey(utf8(newName()), TTL))?.lease.revoke(),
  leaseGrant: ({ client, call }) => client.leaseGrant(TTL, call),
  leaseRevoke: async (stage) => stage.client.leaseRevoke(await granted(stage), stage.call),
  leaseRenew: async (stage) => stage.client.leaseRenew(await granted(stage)),
  leaseTimeToLive: async (stage) => stage.client.leaseTimeToLive(await granted(stage), stage.call),
  leases: ({ client, call }) => client.leases(call),
  lock: async ({ client, call, newName }) => (await client.lock(newName(), { ttl: TTL, ...call })).release(),
  async elect({ client, call, newName }) {
    await using leadership = await client.elect(newName(), 'value', { ttl: TTL, ...call });
    await leadership.proclaim('other');
  },
  async monitorKey({ client, operator, newName, sleep }) {
    const key = newName();
    const { header } = await operator.put(key, '');
    using _monitor = client.monitorKey(key, header?.revision ?? 0, () => {});
    await sleep(1000);
  },
  status: (stage) => stage.client.status(endpoint(stage), stage.call),
  hashKv: (stage) => stage.client.hashKv(endpoint(stage), stage.call),
  purge: ({ client, call }) => client.purge(call),
  defragment: (stage) => stage.client.defragment(endpoint(stage), stage.call),
  alarms: ({ client, call }) => client.alarms(call),
  disarm: ({ client, call }) => client.disarm({ memberID: NO_MEMBER, alarm: pb.AlarmType.NOSPACE }, call),
  memberList: ({ client, call }) => client.memberList(call),
  memberAdd: { fails: ({ client, call }) => client.memberAdd(['http://n1:2380'], call) },
  memberRemove: { fails: ({ client, call }) => client.memberRemove(NO_MEMBER, call) },
  memberUpdate: { fails: ({ client, call }) => client.memberUpdate(NO_MEMBER, ['http://other:2380'], call) },
  memberPromote: { fails: ({ client, call }) => client.memberPromote(NO_MEMBER, call) },
  setQuota: ({ client, call, newName }) => client.setQuota(newName(), { maxKeys: 1, ...call }),
  removeQuota: { fails: ({ client, call, newName }) => client.removeQuota(newName(), call) },
  setRateLimit: ({ client, call }) => client.setRateLimit('idle', { requestsPerSecond: 1, ...call }),
  removeRateLimit: { fails: ({ client, call, newName }) => client.removeRateLimit(newName(), call) },
  listQuotas: ({ client, call }) => client.listQuotas(call),
  prefixUsage: ({ client, call, newName }) => client.prefixUsage(newName(), call),
  traffic: ({ client, call, newName }) => client.traffic(newName(), call),
  backup: { fails: ({ client, call }) => client.backup({ flushes: true }, call) },
};

/** The rows of the sweep of calls always use the same names, which would hide a table that grows with each new one. */
const BY_NAME: { readonly [K in keyof Store]?: Call } = {
  set: ({ kv, call, newName }) => kv.set(newName(), 'value', { ttl: '5s', ...call }),
  update: ({ kv, call, newName }) => kv.update(newName(), () => 'value', call),
  increment: ({ kv, call, newName }) => kv.increment(newName(), 1, call),
  transaction: ({ kv, call, newName }) => kv.transaction(async (tx) => tx.set(newName(), (await tx.get(newName())) ?? ''), call),
  lock: async ({ kv, call, newName }) => (await kv.lock(newName(), call)).release(),
  elect: async ({ kv, call, newName }) => (await kv.elect(newName(), 'value', call)).release(),
  semaphore: async ({ kv, call, newName }) => (await kv.semaphore(newName(), 2, call)).release(),
  once: ({ kv, call, newName }) => kv.once(newName(), async () => {}, { keep: '5s', ...call }),
  rateLimit: ({ kv, call, newName }) => kv.rateLimit(newName(), { limit: 1, window: '5s', ...call }),
  live: async ({ kv, call, newName }) => (await kv.space(`${newName()}/`, text).live(call))[Symbol.asyncDispose](),
  async queue({ kv, call, newName }) {
    const queue = kv.queue(newName(), text, { results: text });
    await using worker = queue.work((value) => value, call);
    await Promise.race([queue.send('value', call).then((id) => queue.wait(id, call)), worker.ended]);
  },
};

export const CLIENT_SUBJECTS: readonly (readonly [string, Subject])[] = [
  ...Object.entries(CLIENT).map(([name, call]) => [`client.${name}`, 'fails' in call ? calling(call.fails, true) : calling(call)] as const),
  ...Object.entries(BY_NAME).map(([name, call]) => [`kv.${name} with a new name`, calling(call)] as const),
];
