// Starts a Redis server that, like DistroKV, acknowledges a write only after it is synced to disk.
import { join } from 'node:path';
import { freePort } from './network.mjs';
import { command } from './options.mjs';
import { startProcess, temporaryDirectory } from './processes.mjs';
import { isListening } from './procfs.mjs';

export const redisOption = command('command that starts Redis', ['redis-server']);

/** Resolves when the server listens. The result has the `members` and `endpoints` of a cluster. Disposal kills it. */
export async function startRedis(redisCommand, directory) {
  await using cleanup = new AsyncDisposableStack();
  const path = directory ?? cleanup.use(temporaryDirectory()).path;
  const port = await freePort();
  const settings = { bind: '127.0.0.1', port, dir: path, appendonly: 'yes', appendfsync: 'always', save: '' };
  const args = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = cleanup.use(startProcess([...redisCommand, ...args], join(path, 'redis.log')));
  await server.waitWhileRunning('Redis to listen', () => isListening(server.pid, port));
  const resources = cleanup.move();
  return { members: [server], endpoints: [`127.0.0.1:${port}`], [Symbol.asyncDispose]: () => resources.disposeAsync() };
}
