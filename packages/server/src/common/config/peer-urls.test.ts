import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedTime } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { toListedUrls } from './peer-urls.ts';
import { Members } from '../../test-support/members.ts';

const zone: Readonly<Record<string, string[]>> = { a: ['10.0.0.1', 'fd00::1'], b: ['10.0.0.2'], all: ['10.0.0.1', '10.0.0.2'] };
const net = {
  resolve: async (host: string): Promise<string[]> => zone[host] ?? (/^[\d.]+$|:/.test(host) ? [host] : assert.fail('no such host')),
};

test('URLs are equivalent if scheme and port are equal and the hosts share an address', async () => {
  const members = [['http://10.0.0.1:1'], ['http://b:1'], ['http://[fd00::1]:2', 'http://gone:2']];
  const listed = async (urls: string): Promise<string> =>
    (await toListedUrls({ net, timers: new SimulatedTime().timers }, urls.split(','), members)).join();
  assert.equal(await listed('http://a:1'), 'http://10.0.0.1:1');
  assert.equal(await listed('http://10.0.0.2:01'), 'http://b:1');
  assert.equal(await listed('http://GONE:2,http://[FD00:0::0001]:2'), 'http://[fd00::1]:2,http://gone:2');
  for (const other of ['https://a:1', 'http://a:3', 'http://a:2', 'http://a:2,http://a:2', 'http://gone:1', 'http://all:1', 'unix://a:1'])
    assert.equal(await listed(other), other);
});

test('the silent name of another member does not keep a URL from being recognized', async () => {
  const time = new SimulatedTime();
  const resolve = (host: string): Promise<string[]> => (host === 'silent' ? new Promise(() => {}) : net.resolve(host));
  let listed: readonly string[] = [];
  void toListedUrls({ net: { resolve }, timers: time.timers }, ['http://10.0.0.2:1'], [['http://silent:1'], ['http://b:1']]).then(
    (urls) => (listed = urls),
  );
  await time.advance(2000);
  assert.deepEqual(listed, ['http://b:1']);
});

test('members can bootstrap and join with equivalent forms of their URLs, and the member list keeps the listed forms', async () => {
  const members = new Members(1);
  const first = await members.waitFor(members.start('n1', 'http://n1:02380', 'n1=http://n1:2380'));
  await members.waitFor(first.ready);
  const channel = members.channel('n1');
  await members.waitFor(channel.unary(pb.Cluster.methods.memberAdd, pb.MemberAddRequest.create({ peerURLs: ['http://n2:2380'] })));
  const cluster = 'n1=http://n1:2380,n2=http://n2:02380';
  const second = await members.waitFor(members.start('n2', 'http://n2:02380', cluster, { initialClusterState: 'existing' }));
  await members.waitFor(second.ready);
  const list = await members.waitFor(channel.unary(pb.Cluster.methods.memberList, pb.MemberListRequest.create({ linearizable: true })));
  assert.deepEqual(list.members.map(({ name, peerURLs }) => `${name}=${peerURLs.join()}`).sort(), [
    'n1=http://n1:2380',
    'n2=http://n2:2380',
  ]);
  channel.close();
  await members.stop(first, second);
});
