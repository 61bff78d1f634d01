// Checks whether ports are available, so that a command can fail before it starts or writes anything.
import { createServer } from 'node:net';

export async function isPortFree(port: number, host: string): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Returns the first free loopback port from `start` on, or undefined if 100 consecutive ports are in use. */
export async function firstFreePort(start: number): Promise<number | undefined> {
  for (let port = start; port < Math.min(start + 100, 65_536); port++) if (await isPortFree(port, '127.0.0.1')) return port;
  return undefined;
}
