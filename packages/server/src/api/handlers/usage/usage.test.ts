// Tests Usage.Prefixes and Usage.Traffic on complete members in simulated time: what they count, that they cover the
// whole cluster, and what a tenant may learn from them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, prefixEnd, utf8 } from '@distrokv/base';
import { authpb, etcdserverpb as pb, quotapb, usage } from '@distrokv/proto';
import { MixedCluster } from '../../../test-support/mixed-cluster.ts';
import { withQuotaCounts } from './prefixes.ts';
import { slowTest } from '../../../test-support/tier.ts';

const { put, range, txn } = pb.KV.methods;
const { prefixes, traffic } = usage.Usage.methods;

const putOf = (key: string, bytes: number): pb.PutRequest => pb.PutRequest.create({ key: utf8(key), value: new Uint8Array(bytes) });
const under = (prefix: string) => ({ key: utf8(prefix), rangeEnd: prefixEnd(utf8(prefix)) as Uint8Array });
const namesOf = (rows: readonly { readonly prefix: Uint8Array }[]): string[] => rows.map(({ prefix }) => fromUtf8(prefix));

/** Formats each row as "NAME READS/WRITES". */
function requestsOf({ clients, prefixes: folders }: usage.TrafficResponse): string[] {
  const rows = [
    ...clients.map(({ user, address, counts }) => [user || address, counts] as const),
    ...folders.map(({ prefix, counts }) => [fromUtf8(prefix), counts] as const),
  ];
  return rows.map(([name, counts]) => `${name} ${counts?.reads}/${counts?.writes}`);
}

slowTest('traffic is summed over all members by client and by folder, and a member that does not respond is named', async () => {
  const cluster = await MixedCluster.start(1, { n1: {}, n2: {}, n3: {} });
  const watch = cluster.channel('n2').stream(pb.Watch.methods.watch, {});
  watch.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create(under('shop/carts/')) } });
  await cluster.waitFor(watch.responses[Symbol.asyncIterator]().next());
  for (const name of cluster.names) await cluster.call(name, put, putOf(`shop/carts/${name}`, 1000));
  await cluster.call('n3', range, pb.RangeRequest.create(under('shop/')));
  const get = { request: { case: 'requestRange', value: pb.RangeRequest.create({ key: utf8('mail/x') }) } } as const;
  const create = pb.Compare.create({ key: utf8('jobs/1'), target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: 0 } });
  const write = { request: { case: 'requestPut', value: putOf('jobs/1', 1) } } as const;
  await cluster.call('n1', txn, pb.TxnRequest.create({ compare: [create], success: [write] }));
  await cluster.call('n1', txn, pb.TxnRequest.create({ success: [get], failure: [write] }));
  await cluster.call('n2', txn, pb.TxnRequest.create({ success: [get] }));
  await cluster.call('n2', pb.Maintenance.methods.status, {});

  const all = await cluster.call('n1', traffic, usage.TrafficRequest.create());
  assert.deepEqual([requestsOf(all), all.estimated, all.missing], [['client 3/5', 'shop/ 2/3', 'jobs/ 0/2', 'mail/ 1/0'], false, []]);
  const { readBytes = 0, writeBytes = 0 } = all.prefixes[0]?.counts ?? {};
  assert.ok(readBytes > 6000 && readBytes < 6500, `the range and the watch events have ${readBytes} bytes`);
  assert.ok(writeBytes > 3000 && writeBytes < 3100, `the puts have ${writeBytes} bytes`);
  const narrowed = await cluster.call('n2', traffic, usage.TrafficRequest.create({ prefix: utf8('shop/'), limit: 1 }));
  assert.deepEqual(requestsOf(narrowed), ['client 2/3', 'shop/carts/ 1/3']);
  const { clients } = await cluster.call('n3', traffic, usage.TrafficRequest.create({ byConnection: true }));
  assert.equal(clients.filter(({ address }) => /^client:\d+$/.test(address)).length, 3);
  await assert.rejects(cluster.call('n1', traffic, usage.TrafficRequest.create({ prefix: new Uint8Array(257) })), {
    code: 'invalid-argument',
    message: /the prefix has 257 bytes; use one of at most 256/,
  });

  watch.cancel();
  cluster.partition('n1', 'n3');
  const partial = await cluster.call('n1', traffic, usage.TrafficRequest.create());
  assert.deepEqual([partial.missing, partial.total?.writes], [[{ name: 'n3', unsupported: false }], 4]);
  await cluster.stop();
});

test('a tenant sees only its own keys, quotas and requests, on every member, and root sees all', async () => {
  const cluster = await MixedCluster.start(1, { n1: { bcryptCost: 4 }, n2: { bcryptCost: 4 } });
  const auth = pb.Auth.methods;
  for (const name of ['root', 'shop', 'mail']) {
    await cluster.call('n1', auth.userAdd, pb.AuthUserAddRequest.create({ name, password: name }));
    await cluster.call('n1', auth.roleAdd, { name });
    await cluster.call('n1', auth.userGrantRole, { user: name, role: name });
    if (name === 'root') continue;
    await cluster.call('n1', auth.roleGrantPermission, {
      name,
      perm: { permType: authpb.PermissionType.READWRITE, ...under(`t/${name}/`) },
    });
  }
  for (const prefix of ['t/', 't/mail/', 't/shop/'])
    await cluster.call('n1', quotapb.Quotas.methods.setQuota, { prefix: utf8(prefix), maxBytes: 1e6, maxKeys: 0 });
  await cluster.call('n1', auth.authEnable, {});
  const logIn = async (name: string): Promise<string> => (await cluster.call('n1', auth.authenticate, { name, password: name })).token;
  const [root, shop, mail] = [await logIn('root'), await logIn('shop'), await logIn('mail')];
  await cluster.call('n2', put, putOf('t/shop/a', 10), shop);
  for (const name of cluster.names) await cluster.call(name, put, putOf('t/mail/secret', 100), mail);
  await cluster.call('n2', put, putOf('t/shop/from-root', 0), root);
  await assert.rejects(cluster.call('n2', put, putOf('t/mail/x', 0), 'invalid.1'), /invalid auth token/);

  const busiest = (token?: string): Promise<usage.TrafficResponse> =>
    cluster.call('n1', traffic, usage.TrafficRequest.create({ prefix: utf8('t/') }), token);
  assert.deepEqual(requestsOf(await busiest(root)).sort(), [
    'client 0/1',
    'mail 0/2',
    'root 0/1',
    'shop 0/1',
    't/mail/ 0/3',
    't/shop/ 0/2',
  ]);
  const own = await busiest(shop);
  assert.deepEqual([requestsOf(own), own.total?.writes], [['shop 0/1', 't/shop/ 0/1'], 1]);
  await assert.rejects(busiest(), /user name is empty/);

  const sizes = async (prefix: string, token?: string): Promise<unknown[]> => {
    const { folders, total, quotas } = await cluster.call('n2', prefixes, usage.PrefixesRequest.create({ prefix: utf8(prefix) }), token);
    return [namesOf(folders), total?.keys, total?.liveBytes, total?.historyBytes, namesOf(quotas)];
  };
  assert.deepEqual(await sizes('t/', root), [['t/mail/', 't/shop/'], 3, 147, 113, ['t/', 't/mail/', 't/shop/']]);
  assert.deepEqual(await sizes('t/mail/', root), [[], 1, 113, 113, ['t/', 't/mail/']]);
  assert.deepEqual(await sizes('t/', shop), [['t/shop/'], 2, 34, 0, ['t/shop/']]);
  assert.deepEqual(await sizes('', shop), [['t/'], 2, 34, 0, ['t/shop/']]);
  await assert.rejects(sizes('t/mail/', shop), /permission denied/);
  await assert.rejects(sizes(''), /user name is empty/);
  await cluster.stop();
});

test('the counts of a quota replace the estimate for its folder once they are complete', () => {
  const row = (prefix: string, keys: number, estimated = true): usage.PrefixUsage =>
    usage.PrefixUsage.create({ prefix: utf8(prefix), keys, liveBytes: 10 * keys, liveEstimated: estimated, historyEstimated: estimated });
  const estimates = { folders: [row('a/', 110), row('b/', 95)], direct: row('', 1, false), other: row('', 0, false), total: row('', 206) };
  const quota = (prefix: string, usedKeys: number, counting: boolean): quotapb.Quota =>
    quotapb.Quota.create({ prefix: utf8(prefix), usedKeys, usedBytes: 10 * usedKeys, counting });
  const summary = (quotas: quotapb.Quota[]): string[] => {
    const { folders, total } = withQuotaCounts(estimates, quotas);
    assert.ok(total.historyEstimated);
    return [...folders, total].map(
      ({ prefix, keys, liveBytes, liveEstimated }) => `${fromUtf8(prefix)} ${liveEstimated ? '~' : ''}${keys} ${liveBytes}`,
    );
  };
  assert.deepEqual(summary([quota('a/', 90, false), quota('b/', 7, true)]), ['b/ ~95 950', 'a/ 90 900', ' ~186 1860']);
  assert.deepEqual(summary([quota('a/', 100, false), quota('b/', 99, false)]), ['a/ 100 1000', 'b/ 99 990', ' 200 2000']);
});
