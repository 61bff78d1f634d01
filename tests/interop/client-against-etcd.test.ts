// Tests DistroKV's client and gRPC stack against a real etcd, the reference for the wire protocol.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';

test(
  'the DistroKV client works with a real etcd: keys, large values, watch streams, concurrent calls and errors',
  { skip: unless('etcd') },
  async (t) => {
    await using etcd = (await RealEtcd.start()) ?? assert.fail();
    const [endpoint = ''] = etcd.endpoints;
    const channel = createChannel(endpoint);
    t.after(() => channel.close());
    await using client = createClient({ endpoints: [endpoint] });
    await client.put('a', '1');
    await client.put('a', '2', { prevKv: true });
    const { kvs } = await client.get('a');
    assert.deepEqual([...(kvs[0]?.value ?? [])], [0x32]);
    assert.equal(kvs[0]?.version, 2);
    assert.equal((await client.memberList()).members.length, 1);
    assert.match((await client.status(endpoint)).version, /^3\./);
    await assert.rejects(client.get('a', { revision: 999_999 }), /required revision is a future revision/);
    await assert.rejects(client.put('', 'x'), /key is not provided/);

    const large = new Uint8Array(1_000_000).fill(7);
    await client.put('large', large);
    assert.deepEqual((await client.get('large')).kvs[0]?.value, large);
    await assert.rejects(client.put('larger', new Uint8Array(3_000_000)));

    const watch = channel.stream(pb.Watch.methods.watch);
    const responses = watch.responses[Symbol.asyncIterator]();
    const next = async (): Promise<pb.WatchResponse> => (await responses.next()).value as pb.WatchResponse;
    const create = pb.WatchCreateRequest.create({ key: utf8('w') });
    watch.send(pb.WatchRequest.create({ requestUnion: { case: 'createRequest', value: create } }));
    assert.equal((await next()).created, true);
    await client.put('w', '1');
    assert.equal((await next()).events.length, 1);
    watch.finish();
    watch.cancel();

    const calls = Array.from({ length: 2000 }, (_, i) => client.put(`many/${i}`, String(i)));
    await Promise.all(calls);
    assert.equal((await client.get('many/', { prefix: true, countOnly: true })).count, 2000);
    await assert.rejects(channel.unary({ ...pb.KV.methods.put, path: '/no.Such/Thing' }, pb.PutRequest.create()), {
      code: 'unimplemented',
      message: 'unknown service no.Such',
    });
  },
);
