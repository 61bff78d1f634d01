// A client's link to a server on the same machine, such as the process that runs a shared embedded store. Another process may take
// over as that server at any time. There is no other endpoint to fail over to, so calls wait for the successor instead.
import type { Env, Socket } from '@distrokv/env';
import { type Channel, GrpcError, createChannel } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';

export interface LocalServer {
  /**
   * Resolves with a connection to the current server, and waits if there is none. If there will never be one again, it rejects
   * with an error whose `reason` is `stopped`.
   */
  connect(): Promise<Socket>;
  /**
   * A channel to the server if it is running in this process now.
   *
   * @internal
   */
  readonly ownChannel?: Channel | undefined;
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
  if ('ownChannel' in server) channel.unary = readingInProcess(env, channel, server);
  // `doubt` would send a PING, so it is replaced by a function that does nothing.
  return Object.assign(channel, { doubt() {} }, server.refusalOf && screened(channel, server.refusalOf));
}

/**
 * Returns a `unary` that sends range reads directly to the server while it runs in this process, without a socket or encoding. Writes
 * would gain little, and stay on the one connection that keeps their order.
 */
function readingInProcess(env: Env, channel: Channel, server: LocalServer): Channel['unary'] {
  const overSocket = channel.unary.bind(channel);
  const read: Channel['unary'] = async (method, request, options) => {
    // A loop of reads must let the event loop turn, or this process would never notice that it has to hand the store over.
    await env.timers.yield();
    const own = server.ownChannel;
    try {
      if (own !== undefined) return await own.unary(method, request, options);
    } catch (error) {
      // If the server has stopped meanwhile, the socket leads to its successor.
      if (server.ownChannel === own && !(error instanceof GrpcError && error.code === 'unavailable')) throw error;
    }
    return await overSocket(method, request, options);
  };
  return (method, request, options) =>
    (method.path === pb.KV.methods.range.path && server.ownChannel !== undefined ? read : overSocket)(method, request, options);
}

/** Returns the channel's methods, wrapped so that a call fails without being sent if `refusalOf` gives a reason. */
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
