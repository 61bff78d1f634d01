// The `lock` and `elect` commands. A lock or leadership is held until the command is interrupted; if `lock` is given a
// program, the lock is held until that program exits.
import { fromUtf8, messageOf } from '@distrokv/base';
import { type Client, ClientError, type Held } from '@distrokv/client';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { escapeBytes } from '../output/escape.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { integerFlag } from './kv.ts';
import { aborted, stopSignal } from '../client/stop-signal.ts';
import { messageLine } from '../output/terminal.ts';

export async function runLock(
  host: Host,
  globals: Globals,
  name: string,
  words: readonly string[],
  flags: { ttl?: string },
): Promise<void> {
  const [program, ...args] = words[0] === '--' ? words.slice(1) : words;
  const signal = stopSignal(host);
  await withClient(globals, 'simple', async (client) => {
    const ttl = integerFlag(flags.ttl ?? '60', '--ttl');
    await using held = await acquire(host, client, name, signal, () => client.lock(name, { ttl, signal }));
    if (program === undefined) {
      host.stdout.write(`${fromUtf8(held.key)}\n`);
      await holdUntilStopped(held, signal);
      return;
    }
    const variables = { ETCD_LOCK_KEY: fromUtf8(held.key), ETCD_LOCK_REV: String(held.revision) };
    // If the lock is lost, the program keeps running and determines the exit code, as in etcdctl. It may have deleted
    // the key on purpose.
    const warn = (): void =>
      host.stderr.write(`Warning: lost the lock ${name} while ${program} is running: ${messageOf(held.signal.reason)}\n`);
    held.signal.addEventListener('abort', warn);
    const code = await host.run([program, ...args], variables).finally(() => held.signal.removeEventListener('abort', warn));
    if (code !== 0) throw new CommandError('failed', `${program} exited with code ${code}`, { exitCode: code });
  });
}

export async function runElect(
  host: Host,
  globals: Globals,
  name: string,
  value: string | undefined,
  flags: { listen?: true; ttl?: string },
): Promise<void> {
  const signal = stopSignal(host);
  await withClient(globals, 'simple', async (client) => {
    if (flags.listen) return listen(host, client, name, signal);
    if (value === undefined) throw usage('elect requires a name and a value, or --listen and a name');
    const ttl = integerFlag(flags.ttl ?? '60', '--ttl');
    await using held = await acquire(host, client, name, signal, () => client.elect(name, value, { ttl, signal }));
    host.stdout.write(`${fromUtf8(held.key)}\n${value}\n`);
    await holdUntilStopped(held, signal);
  });
}

/**
 * Waits for the lock or leadership. On a terminal, first prints the key of the current holder. Throws CommandError
 * `failed` if the command is interrupted while it waits.
 */
async function acquire(host: Host, client: Client, name: string, signal: AbortSignal, request: () => Promise<Held>): Promise<Held> {
  if (host.stderr.isTerminal) {
    const [holder] = (await client.get(`${name}/`, { prefix: true, limit: 1, sort: { by: 'create' } })).kvs;
    if (holder) host.stderr.write(`Waiting for ${messageLine(escapeBytes(holder.key))}\n`);
  }
  try {
    return await request();
  } catch (error) {
    if (!signal.aborted) throw error;
    throw new CommandError('failed', `interrupted while waiting for ${name}`, { cause: error });
  }
}

async function listen(host: Host, client: Client, name: string, signal: AbortSignal): Promise<void> {
  for await (const { key, value } of client.observe(name, { signal })) {
    host.stdout.write(key);
    host.stdout.write('\n');
    host.stdout.write(value);
    host.stdout.write('\n');
  }
}

async function holdUntilStopped(held: Held, signal: AbortSignal): Promise<void> {
  await aborted(AbortSignal.any([held.signal, signal]));
  if (!signal.aborted)
    throw held.signal.reason instanceof ClientError ? held.signal.reason : new ClientError('lost', 'the lock or leadership was lost');
}
