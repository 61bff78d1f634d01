// Free ports and TCP proxies on the loopback interface.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

export { reservePort as freePort } from '@distrokv/env';

export const loopbackUrl = (port) => `http://127.0.0.1:${port}`;

/** Starts a proxy for `port`. `forward(from, to)` is called for each direction of a connection and moves the data. */
export async function startTcpProxy(port, forward) {
  const sockets = [];
  const server = createServer((accepted) => {
    const dialed = connect(port, '127.0.0.1');
    for (const socket of [accepted, dialed]) sockets.push(socket.setNoDelay().on('error', () => {}));
    forward(accepted, dialed);
    forward(dialed, accepted);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: loopbackUrl(server.address().port),
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
