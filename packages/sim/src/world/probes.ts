// Asks a member's probes, as an orchestrator does.
import { fromUtf8, utf8 } from '@distrokv/base';
import type { Machine } from './machine.ts';
import type { World } from './world.ts';

/** Sends an HTTP/1.1 request without a body, such as "GET /readyz", and returns the status of the response. */
export async function httpStatus(world: World, { name }: Pick<Machine, 'name'>, request: string): Promise<number> {
  const socket = await world.network.sockets.at('client').connect({ host: name, port: 2379 });
  const head = Promise.withResolvers<string>();
  const onClose = (): void => head.reject(new Error(`${request}: the connection closed without a response`));
  socket.open({ onData: (bytes) => head.resolve(fromUtf8(bytes)), onDrain: () => {}, onEnd: onClose, onClose });
  socket.write(utf8(`${request} HTTP/1.1\r\nHost: ${name}:2379\r\nContent-Length: 0\r\n\r\n`));
  try {
    return Number((await head.promise).split(' ')[1]);
  } finally {
    socket.destroy();
  }
}
