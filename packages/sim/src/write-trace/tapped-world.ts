// A world whose traffic can be inspected, and which also runs in a browser. Clients reach the members through the real
// gRPC and HTTP/2 code on simulated sockets. Members reach each other through the direct transport, whose messages the
// recorder can see.
import { type Network, type Socket, createMemoryEnv } from '@distrokv/env';
import { type Channel, createChannel, createServer } from '@distrokv/grpc';
import type { Message } from '@distrokv/raft';
import type { ClientTransport, Harness } from '@distrokv/server';
import type { Machine } from '../world/machine.ts';
import type { MemberProcess } from '../world/process.ts';
import { World } from '../world/world.ts';

const CLIENT_PORT = 2379;

export class TappedWorld extends World {
  /** The Raft messages that members have sent. Like the two lists of bytes, it grows until the caller empties it. */
  readonly raftMessages: Message[] = [];
  readonly clientWrites: Uint8Array[] = [];
  readonly clientReads: Uint8Array[] = [];

  /** Opens a gRPC channel whose bytes are recorded. */
  connect({ name }: Machine): Channel {
    const { time, network, random } = this;
    const env = createMemoryEnv({ seed: random.uint32(), time, network: network.sockets, host: 'client' });
    const net: Network = { ...env.net, connect: async (options) => this.#tap(await env.net.connect(options)) };
    return createChannel(`${name}:${CLIENT_PORT}`, { env: { ...env, net } });
  }

  #tap(socket: Socket): Socket {
    const [open, write] = [socket.open.bind(socket), socket.write.bind(socket)];
    socket.write = (bytes, isLast) => {
      this.clientWrites.push(Uint8Array.from(bytes));
      return write(bytes, isLast);
    };
    socket.open = (events) =>
      open({
        onData: (bytes) => {
          this.clientReads.push(Uint8Array.from(bytes));
          events.onData(bytes);
        },
        onDrain: () => events.onDrain(),
        onEnd: () => events.onEnd(),
        onClose: (error) => events.onClose(error),
      });
    return socket;
  }

  override transportOf(process: MemberProcess): Omit<Harness, 'onStarted'> {
    const direct = super.transportOf(process);
    return { ...direct, transport: async (grpc) => ({ ...(await direct.transport(grpc)), clients: () => grpcPort(process) }) };
  }

  override onSend(process: MemberProcess, messages: readonly Message[]): readonly Message[] {
    this.raftMessages.push(...messages);
    return super.onSend(process, messages);
  }
}

/** The production transport cannot be used, because it also serves HTTP/1.1 and TLS, which need Node.js. */
function grpcPort({ options: { env, config } }: MemberProcess): ClientTransport {
  const server = createServer({ env });
  return {
    addService: (service, handlers) => server.addService(service, handlers),
    listen: () => server.listen({ host: config.name, port: CLIENT_PORT }).then(() => [`${config.name}:${CLIENT_PORT}`]),
    close: (options) => server.close(options),
  };
}
