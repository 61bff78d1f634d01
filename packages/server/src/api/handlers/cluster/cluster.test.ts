// Tests that the Cluster service rejects unsafe membership changes and unknown members.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { ServerCall } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type EndpointUrl, type ServerConfig, parseEndpointUrl } from '../../../common/config/config.ts';
import { stubAuth } from '../../../test-support/auth-stub.ts';
import { Replicas } from '../../../test-support/replicas.ts';
import { ClusterService } from './cluster.ts';
import type { ServiceContext } from '../context.ts';
import { chainOf } from '../../../test-support/service-context.ts';

const handlersOf = (context: object) =>
  chainOf(context as ServiceContext).serve(pb.Cluster, new ClusterService(context as ServiceContext).handlers);

test('MemberRemove: the last voter cannot be removed, with or without strict reconfiguration checks', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  await replicas.time.settle();
  const { env, replica, store } = replicas.member(1);
  const peers = { connectedSinceMs: () => undefined };
  for (const strictReconfigCheck of [true, false]) {
    const config = { strictReconfigCheck } as ServerConfig;
    const context = { env, replica, store, peers, config, logger: silentLogger, clusterId: clusterId(1n), memberId: memberId(1n) };
    const service = new ClusterService(context as unknown as ServiceContext);
    const call = { metadata: { get: () => undefined } } as unknown as ServerCall;
    const removed = Promise.resolve(handlersOf(context).memberRemove?.(pb.MemberRemoveRequest.create({ id: 1n }), call));
    const rejected = assert.rejects(removed, /re-configuration failed due to not enough started members/);
    await replicas.time.settle();
    await rejected;
    const unknown = assert.rejects(
      service.join(['http://m2:1'], false, true),
      /^GrpcError: no member has the peer URLs http:\/\/m2:1; member 1 was added at http:\/\/m1:1 and .* run "distrokv member update 1 --peer-urls=http:\/\/m2:1"$/,
    );
    await replicas.time.settle();
    await unknown;
    const joined = assert.rejects(service.join(['http://m1:1'], true, true), /member ID already exist/);
    await replicas.time.settle();
    await joined;
  }
  assert.deepEqual(replicas.failures, []);
});

test('MemberAdd: the active voters must be a majority without the new member, even if it is a learner', async () => {
  for (const [size, down, message] of [
    [1, 0, undefined],
    [3, 0, undefined],
    [3, 1, /unhealthy cluster/],
    [4, 1, undefined],
    [4, 2, /unhealthy cluster/],
  ] as const) {
    const replicas = new Replicas(size, 1);
    for (const id of replicas.ids) await replicas.start(id);
    while (replicas.leader() === undefined) await replicas.time.advance(100);
    await replicas.time.advance(10_000);
    const leader = replicas.leader() as number;
    const { env, replica, store } = replicas.member(leader);
    const disconnected = replicas.ids.filter((id) => id !== leader).slice(0, down);
    const peers = { connectedSinceMs: (id: bigint) => (disconnected.includes(Number(id)) ? undefined : 0) };
    const context = {
      env,
      replica,
      store,
      peers,
      config: { listenPeerUrls: [parseEndpointUrl('http://new:1', 'test')] },
      logger: silentLogger,
      clusterId: clusterId(1n),
      memberId: memberId(BigInt(leader)),
      auth: stubAuth({ replica, store }),
    };
    const call = { metadata: { get: () => undefined } } as unknown as ServerCall;
    const request = pb.MemberAddRequest.create({ peerURLs: ['http://new:2380'], isLearner: true });
    const added = Promise.resolve(handlersOf(context).memberAdd?.(request, call)).then(
      () => 'added',
      (error: Error) => error.message,
    );
    await replicas.time.advance(2000);
    if (message === undefined) assert.equal(await added, 'added', `${down} of ${size} down`);
    else assert.match(await added, message, `${down} of ${size} down`);
  }
});

test('MemberAdd: a single member that is listed at a loopback address moves to its advertised peer URLs', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  await replicas.time.settle();
  const { env, replica, store } = replicas.member(1);
  const shared = { env, replica, store, peers: { connectedSinceMs: () => 0 }, logger: silentLogger, memberId: memberId(1n) };
  const call = { metadata: { get: () => undefined } } as unknown as ServerCall;
  const handlersWith = (listenPeerUrls: readonly EndpointUrl[]) => {
    const config = { listenPeerUrls, initialAdvertisePeerUrls: listenPeerUrls };
    return handlersOf({ ...shared, config, auth: stubAuth({ replica, store }) });
  };
  const add = pb.MemberAddRequest.create({ peerURLs: ['http://10.0.0.2:2380'], isLearner: true });
  const advertised = [parseEndpointUrl('http://10.0.0.1:2380', 'test')];
  const update = pb.MemberUpdateRequest.create({ id: 1n, peerURLs: ['http://127.0.0.1:2380'] });
  const updated = Promise.resolve(handlersWith(advertised).memberUpdate?.(update, call));
  await replicas.time.settle();
  await updated;
  await assert.rejects(Promise.resolve(handlersWith([]).memberAdd?.(add, call)), /open it with the "cluster" option first/);
  const added = Promise.resolve(handlersWith(advertised).memberAdd?.(add, call));
  await replicas.time.settle();
  await added;
  assert.deepEqual(store.members.map(({ peerURLs }) => peerURLs.join()).toSorted(), ['http://10.0.0.1:2380', 'http://10.0.0.2:2380']);
});
