// A client for etcd's v3 discovery protocol, in which the members of a new cluster register in a cluster that is
// already running. The operator first stores the cluster size there: `put /_etcd/registry/TOKEN/_config/size 3`.
import { fromUtf8, messageOf } from '@distrokv/base';
import { type Client, type ClientOptions, createClient } from '@distrokv/client';
import type { Logger } from '@distrokv/env';
import { retryRequest } from '../client/retry.ts';
import { CommandError } from '../errors.ts';

export interface Registration {
  readonly token: string;
  /** This member's ID in hexadecimal. */
  readonly id: string;
  /** This member's name and peer URLs, in the format of `--initial-cluster`. */
  readonly member: string;
}

interface Entry {
  readonly key: string;
  readonly member: string;
  readonly createRevision: number;
}

/**
 * Registers this member and waits until the cluster size is reached. Resolves with all members in the format of
 * `--initial-cluster`. Throws CommandError `failed`.
 */
export async function registerMember(connection: ClientOptions, registration: Registration, logger: Logger): Promise<string> {
  const { token, id, member: self } = registration;
  const directory = `/_etcd/registry/${token}`;
  const key = `${directory}/members/${id}`;
  await using client = createClient(connection);
  const retry = <T>(call: () => Promise<T>): Promise<T> => retryWithBackoff(call, logger);
  const [stored] = (await retry(() => client.get(`${directory}/_config/size`))).kvs;
  const size = Number(stored && fromUtf8(stored.value));
  if (!Number.isSafeInteger(size) || size < 1)
    throw new CommandError(
      'failed',
      `discovery-token: the cluster size is missing or invalid; set it in the discovery service, for example: put ${directory}/_config/size 3`,
    );
  const checkNotFull = (entries: readonly Entry[]): void => {
    if (!entries.slice(0, size).some((entry) => entry.key === key) && entries.length >= size)
      throw new CommandError(
        'failed',
        `discovery-token: cluster ${token} is full (${size} members have registered); join it as an existing cluster instead`,
      );
  };
  checkNotFull((await retry(() => entriesOf(client, directory))).entries);
  await retry(() => client.put(key, self));
  for (;;) {
    const { entries, revision } = await retry(() => entriesOf(client, directory));
    checkNotFull(entries);
    if (entries.length >= size)
      return entries
        .slice(0, size)
        .map(({ member }) => member)
        .join();
    logger.info('waiting for other members to register', { found: entries.length, size });
    await retry(() => nextChange(client, directory, revision));
  }
}

/** Returns the registrations in creation order. The earliest ones form the cluster. */
async function entriesOf(client: Client, directory: string): Promise<{ readonly entries: readonly Entry[]; readonly revision: number }> {
  const { kvs, header } = await client.get(`${directory}/members/`, { prefix: true });
  const entries = kvs.map((pair) => ({
    key: fromUtf8(pair.key),
    member: fromUtf8(pair.value).trim(),
    createRevision: pair.createRevision,
  }));
  return { entries: entries.sort((a, b) => a.createRevision - b.createRevision), revision: header?.revision ?? 0 };
}

async function nextChange(client: Client, directory: string, revision: number): Promise<void> {
  for await (const _ of client.watch(`${directory}/members/`, { prefix: true, startRevision: revision + 1 })) return;
}

/**
 * Retries with exponential backoff while the discovery service is unavailable, as etcd does. A request that the service
 * rejects is not retried.
 */
function retryWithBackoff<T>(call: () => Promise<T>, logger: Logger): Promise<T> {
  return retryRequest(call, {
    onRetry: (error) => logger.warn('discovery service (--discovery-endpoints) is unavailable; retrying', { reason: messageOf(error) }),
  });
}
