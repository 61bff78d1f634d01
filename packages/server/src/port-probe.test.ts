import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryNetwork, type Network, SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type ServerConfig, parseEndpointUrls } from './common/config/config.ts';
import { probePorts } from './port-probe.ts';

test('a client that connects while the ports are probed gets UNAVAILABLE, not UNIMPLEMENTED', async () => {
  const time = new SimulatedTime();
  const env = createMemoryEnv({ seed: 1, time, network: new MemoryNetwork({ timers: time.timers, seed: 1 }), host: 'n1' });
  // The peer port takes a second to bind, as after a slow name lookup. The client port is open meanwhile.
  const net: Network = {
    listen: async (options, accept) => {
      if (options.port === 2380) await time.timers.sleep(1000);
      return env.net.listen(options, accept);
    },
    connect: (options) => env.net.connect(options),
  };
  const [listenClientUrls, listenPeerUrls] = [2379, 2380].map((port) => parseEndpointUrls(`http://n1:${port}`, 'test'));
  const probed = probePorts({ ...env, net }, { listenClientUrls, listenPeerUrls } as unknown as ServerConfig);
  await time.advance(100);
  const channel = createChannel('n1:2379', { env });
  const refused = assert.rejects(channel.unary(pb.KV.methods.range, pb.RangeRequest.create({})), { code: 'unavailable' });
  await time.advance(2000);
  await Promise.all([refused, probed]);
  channel.close();
});
