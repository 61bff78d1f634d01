// A client's link to a server on the same machine that another may replace at any time, as the owner of a shared store
// is. Unlike a cluster, it has no other endpoint to fail over to, so calls wait for the successor instead.
import type { Env, Socket } from '@distrokv/env';
import { type Channel, GrpcError, createChannel } from '@distrokv/grpc';
import type { Method } from '@distrokv/proto';

export interface LocalServer {
  /**
   * Resolves with a connection to the current server, and waits if there is none. If there will never be one again, it rejects
   * with an error whose `reason` is `stopped`.
   */
  connect(): Promise<Socket>;
  /** Whether the last `connect` rejected. Calls then fail instead of waiting. */
  readonly hasFailed: boolean;
  /** Returns the reason if a call must not be sent, which the caller then gets as a refusal. A stream has no request yet. */
  readonly refusalOf?: (method: Method<unknown, unknown>, request?: unknown) => string | undefined;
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
  return Object.assign(channel, { doubt() {} }, server.refusalOf && screened(channel, server.refusalOf));
}

function screened(channel: Channel, refusalOf: NonNullable<LocalServer['refusalOf']>): Pick<Channel, 'stream' | 'unary'> {
  const [unary, stream] = [channel.unary.bind(channel), channel.stream.bind(channel)];
  const check = (method: object, request?: unknown): void => {
    const reason = refusalOf(method as Method<unknown, unknown>, request);
    if (reason !== undefined) throw new GrpcError('failed-precondition', reason);
  };
  return {
    async unary(method, request, options) {
      check(method, request);
      return await unary(method, request, options);
    },
    stream(method, options) {
      check(method);
      return stream(method, options);
    },
  };
}
