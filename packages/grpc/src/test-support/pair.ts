// Creates a server on a free loopback port and a channel to it, either over a connection or in process. Both are closed
// when the test ends.
import type { TestContext } from 'node:test';
import { createChannel, createServer } from '../index.ts';
import type { Channel, ChannelOptions } from '../types/channel.ts';
import type { Handlers } from '../types/handler.ts';
import type { LocalServer, Server, ServerOptions } from '../types/server.ts';
import { Echo } from './echo-service.ts';

/** Generous, because connecting can be slow on a heavily loaded machine. */
const CONNECT_MS = 60_000;

export interface Pair {
  readonly server: Server & LocalServer;
  readonly channel: Channel;
  readonly port: number;
  /** Errors reported to `onUnexpectedError`, such as handler exceptions that are not GrpcErrors. */
  readonly unexpected: unknown[];
}

export async function createPair(
  t: TestContext,
  handlers: Handlers<typeof Echo>,
  options: { readonly server?: ServerOptions; readonly channel?: ChannelOptions; readonly isLocal?: boolean } = {},
): Promise<Pair> {
  const unexpected: unknown[] = [];
  const server = createServer({ onUnexpectedError: (error) => unexpected.push(error), ...options.server });
  server.addService(Echo, handlers);
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const target = `127.0.0.1:${port}`;
  const channel =
    options.isLocal === true ? server.connectLocally(target) : createChannel(target, { connectTimeoutMs: CONNECT_MS, ...options.channel });
  t.after(async () => {
    channel.close();
    await server.close({ graceMs: 0 });
  });
  return { server, channel, port, unexpected };
}

export async function toArray<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const out: T[] = [];
  for await (const item of stream) out.push(item);
  return out;
}

/** Creates a promise together with its resolver, so that a test can wait for an event without sleeping. */
export function createLatch<T = void>(): { readonly promise: Promise<T>; readonly resolve: (value: T) => void } {
  let resolve: (value: T) => void = () => undefined;
  const promise = new Promise<T>((done) => (resolve = done));
  return { promise, resolve };
}
