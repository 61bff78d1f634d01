// Tests the compare-and-swap fast path, which handles requests without decoding them.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { Members } from '../../test-support/members.ts';

async function start(
  t: TestContext,
  size: number,
  settings: Partial<ServerConfig> = {},
): Promise<{ members: Members; channels: Channel[] }> {
  const members = new Members(1);
  const names = ['n1', 'n2', 'n3'].slice(0, size);
  const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
  const servers = await members.waitFor(Promise.all(names.map((name) => members.start(name, `http://${name}:2380`, cluster, settings))));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  const channels = names.map((name) => members.channel(name));
  t.after(async () => {
    for (const channel of channels) channel.close();
    await members.stop(...servers);
  });
  return { members, channels };
}

/** Creates the key if it does not exist, and reads it otherwise. */
function create(channel: Channel | undefined, name: string, value: string): Promise<pb.TxnResponse> {
  const key = utf8(name);
  return (channel as Channel).unary(pb.KV.methods.txn, {
    compare: [pb.Compare.create({ key, target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: 0 } })],
    success: [{ request: { case: 'requestPut', value: pb.PutRequest.create({ key, value: utf8(value) }) } }],
    failure: [{ request: { case: 'requestRange', value: pb.RangeRequest.create({ key }) } }],
  });
}

function readValue({ responses: [first] }: pb.TxnResponse): string | undefined {
  const [pair] = first?.response?.case === 'responseRange' ? first.response.value.kvs : [];
  return pair && fromUtf8(pair.value);
}

for (const size of [1, 3])
  test(`one of several concurrent creates of a key succeeds, and the others read its value, in a cluster of ${size}`, async (t) => {
    const { members, channels } = await start(t, size);
    const keys = Array.from({ length: 10 }, (_, i) => `key ${i}`);
    const round = (first: number): Promise<pb.TxnResponse[][]> =>
      members.waitFor(
        Promise.all(keys.map((key) => Promise.all([0, 1, 2].map((i) => create(channels[i % size], key, `${key} of ${first + i}`))))),
      );
    const [concurrent, later] = [await round(0), await round(3)];
    for (const [i, key] of keys.entries()) {
      const responses = [...(concurrent[i] ?? []), ...(later[i] ?? [])];
      const winner = responses.findIndex(({ succeeded }) => succeeded);
      assert.deepEqual(
        responses.map(readValue),
        responses.map((_, n) => (n === winner ? undefined : `${key} of ${winner}`)),
      );
    }
  });

test('alarms and authentication reject a compare-and-swap whether or not its compare holds', async (t) => {
  const { members, channels } = await start(t, 1);
  const [channel = assert.fail('no member')] = channels;
  const { header } = await members.waitFor(create(channel, 'there', 'v'));
  const assertRejected = async (message: RegExp): Promise<void> => {
    for (const key of ['there', 'missing']) await assert.rejects(members.waitFor(create(channel, key, 'v')), { message });
  };
  for (const [alarm, message] of [
    [pb.AlarmType.NOSPACE, /space exceeded/],
    [pb.AlarmType.CORRUPT, /corrupt/],
  ] as const) {
    const sendAlarm = (action: pb.AlarmRequest['action']): Promise<unknown> =>
      members.waitFor(channel.unary(pb.Maintenance.methods.alarm, { action, memberID: header?.memberId ?? 0n, alarm }));
    await sendAlarm(pb.AlarmAction.ACTIVATE);
    await assertRejected(message);
    await sendAlarm(pb.AlarmAction.DEACTIVATE);
  }
  const { userAdd, roleAdd, userGrantRole, authEnable } = pb.Auth.methods;
  await members.waitFor(channel.unary(userAdd, pb.AuthUserAddRequest.create({ name: 'root', options: { noPassword: true } })));
  await members.waitFor(channel.unary(roleAdd, { name: 'root' }));
  await members.waitFor(channel.unary(userGrantRole, { user: 'root', role: 'root' }));
  await members.waitFor(channel.unary(authEnable, {}));
  await assertRejected(/user name is empty/);
});

test('a compare-and-swap counts against the quota', async (t) => {
  const { members, channels } = await start(t, 1, { quotaBytes: 100_000 });
  await assert.rejects(members.waitFor(create(channels[0], 'key', 'v'.repeat(100_000))), { message: /space exceeded/ });
});
