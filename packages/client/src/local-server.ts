// A client's link to a server on the same machine that another may replace at any time, as the owner of a shared store
// is. Unlike a cluster, it has no other endpoint to fail over to, so calls wait for the successor instead.
import type { Env, Socket } from '@distrokv/env';
import { type Channel, createChannel } from '@distrokv/grpc';

export interface LocalServer {
  /**
   * Resolves with a connection to the current server, and waits if there is none. If there will never be one again, it rejects
   * with an error whose `reason` is `stopped`.
   */
  connect(): Promise<Socket>;
  /** Whether the last `connect` rejected. Calls then fail instead of waiting. */
  readonly hasFailed: boolean;
}

const RETRY_MS = 10;

/**
 * The kernel closes the connection when the server dies, so the channel needs no timeouts and no PINGs. They would only
 * fail the writes in flight to a server that is paused.
 */
export function channelToLocalServer(env: Env, server: LocalServer): Channel {
  const channel = createChannel('unix:local', {
    env: { ...env, net: { ...env.net, connect: () => server.connect() } },
    connectTimeoutMs: Infinity,
    maxReconnectMs: RETRY_MS,
    http2: { keepaliveMs: Infinity },
  });
  return Object.assign(channel, { doubt() {} });
}
