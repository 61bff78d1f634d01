// Connects one of our channels to a node:http2 server.
import type { Http2Server, ServerHttp2Session } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { createChannel } from '../index.ts';
import type { Channel } from '../types/channel.ts';

/** Starts `server` on a free loopback port and returns a channel to it. Both are closed when the test ends. */
export async function channelToServer(t: TestContext, server: Http2Server): Promise<Channel> {
  const sessions = new Set<ServerHttp2Session>();
  server.on('session', (session) => sessions.add(session));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const channel = createChannel(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  t.after(() => {
    channel.close();
    for (const session of sessions) session.destroy();
    server.close();
  });
  return channel;
}
