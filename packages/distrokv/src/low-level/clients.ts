// The low-level clients as applications get them: with every argument checked before a request is made.
//
// The typed API and the command line use `@distrokv/client` directly, because the compiler has checked their calls.
import { checkArgument, is } from '@distrokv/base';
import * as unchecked from '@distrokv/client';
import type {
  AuthClient,
  BytesLike,
  Client,
  ClientOptions,
  DowngradeOptions,
  KeySelection,
  KvServiceClient,
  MoveLeaderOptions,
  PoolOptions,
  SnapshotOptions,
  etcdserverpb,
  usage,
} from '@distrokv/client';
import {
  AUTH_CLIENT,
  CLIENT,
  KV_SERVICE_CLIENT,
  type Signature,
  type Signatures,
  poolOptions,
  selection as SELECTION,
} from './signatures.ts';

/** These methods return no promise, so they throw where the others reject. */
const SYNCHRONOUS = ['watch', 'observe', 'monitorKey'];

/** Replaces each method of `client` with one that checks its arguments first. */
function withChecks<T extends object>(client: T, signatures: Signatures<T>): T {
  const methods = client as Record<string, (...args: unknown[]) => unknown>;
  for (const [name, signature] of Object.entries<Signature>(signatures)) {
    const method = methods[name];
    const parameters = Object.entries(signature);
    if (method === undefined || parameters.length === 0) continue;
    methods[name] = (...args) => {
      for (const [i, [parameter, check]] of parameters.entries()) {
        const problem = check(args[i]);
        if (problem === undefined) continue;
        const error = new TypeError(parameter === 'options' ? `${name}: ${problem}` : `${name}: ${parameter}: ${problem}`);
        if (SYNCHRONOUS.includes(name)) throw error;
        return Promise.reject(error);
      }
      return method(...args);
    };
  }
  return client;
}

/**
 * Creates a low-level client for the etcd v3 API. It connects lazily, on the first call.
 *
 * @throws {@link ClientError} `invalid-endpoint` if an endpoint is malformed or the list is empty.
 * @example
 * ```ts
 * import { createClient } from 'distrokv';
 *
 * const client = createClient({ endpoints: ['127.0.0.1:2379'] });
 * await client.put('greeting', 'hello');
 * const { kvs } = await client.get('greeting');
 * console.log(new TextDecoder().decode(kvs[0]?.value)); // hello
 * await client.close();
 * ```
 */
export function createClient(options: ClientOptions): Client {
  checkArgument('createClient', options, poolOptions());
  return withChecks(unchecked.createClient(options), CLIENT);
}

/**
 * Creates a client that manages users and roles. It connects lazily, on the first call.
 *
 * @throws {@link ClientError} `invalid-endpoint` if an endpoint is malformed or the list is empty.
 * @example
 * ```ts
 * import { createAuthClient } from 'distrokv';
 *
 * const auth = createAuthClient({ endpoints: ['127.0.0.1:2379'] });
 * await auth.addUser('root', 'secret');
 * await auth.grantRole('root', 'root');
 * await auth.addRole('app');
 * await auth.grant('app', 'readwrite', 'app/', { prefix: true });
 * await auth.enable();
 * await auth.close();
 * ```
 */
export function createAuthClient(options: PoolOptions): AuthClient {
  checkArgument('createAuthClient', options, poolOptions());
  return withChecks(unchecked.createAuthClient(options), AUTH_CLIENT);
}

/**
 * Creates a client for the legacy KVService API. It connects lazily, on the first call.
 *
 * @throws {@link ClientError} `invalid-endpoint` if an endpoint is malformed or the list is empty.
 * @example
 * ```ts
 * import { createKvServiceClient } from 'distrokv';
 *
 * const client = createKvServiceClient({ endpoints: ['127.0.0.1:2379'] });
 * await client.put('city', 'Cologne');
 * await client.close();
 * ```
 */
export function createKvServiceClient(options: PoolOptions): KvServiceClient {
  checkArgument('createKvServiceClient', options, poolOptions());
  return withChecks(unchecked.createKvServiceClient(options), KV_SERVICE_CLIENT);
}

/**
 * Converts a key and a selection into the `key` and `rangeEnd` fields of an etcd request. Use it to build the
 * operations of a transaction.
 *
 * @example
 * ```ts
 * import { etcdserverpb, keyRange } from 'distrokv';
 *
 * const request = etcdserverpb.RangeRequest.create(keyRange('users/', { prefix: true }));
 * ```
 */
export function keyRange(key: BytesLike, selection: KeySelection): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  checkArgument('keyRange: key', key, is.stringOrBytes);
  checkArgument('keyRange', selection, SELECTION);
  return unchecked.keyRange(key, selection);
}

/**
 * Validates, starts or cancels a cluster downgrade, like `etcdctl downgrade`. It uses a temporary connection.
 *
 * @throws {@link ClientError} `refused` if the server rejects the request.
 */
export async function downgrade(options: DowngradeOptions): Promise<etcdserverpb.DowngradeResponse> {
  const own = { action: is.oneOf('validate', 'enable', 'cancel'), version: is.optional(is.string) };
  checkArgument('downgrade', options, poolOptions(own, 'action'));
  return unchecked.downgrade(options);
}

/**
 * Transfers Raft leadership to another member, like `etcdctl move-leader`. The current leader must be one of
 * `endpoints`.
 *
 * @returns The ID of the previous leader.
 * @throws {@link ClientError} `refused` if every endpoint responds and none is the leader, or if the leader rejects the
 * transfer.
 */
export async function moveLeader(options: MoveLeaderOptions): Promise<bigint> {
  checkArgument('moveLeader', options, poolOptions({ to: is.bigint }, 'to'));
  return unchecked.moveLeader(options);
}

/**
 * Streams an etcd snapshot from one member, like `etcdctl snapshot save`. Concatenate the `blob` of each chunk to get
 * the file.
 *
 * `remainingBytes` counts the bytes after a chunk, excluding the hash in the final chunk. The first chunk can take a
 * long time, and the transfer has no timeout.
 *
 * @throws {@link ClientError} if the transfer fails. It cannot be resumed, so discard the partial file.
 * @example
 * ```ts
 * import { open } from 'node:fs/promises';
 * import { snapshot } from 'distrokv';
 *
 * const file = await open('backup.db', 'w');
 * for await (const { blob } of snapshot({ endpoints: ['127.0.0.1:2379'] })) await file.appendFile(blob);
 * await file.close();
 * ```
 */
export async function* snapshot(options: SnapshotOptions): AsyncGenerator<etcdserverpb.SnapshotResponse, void, undefined> {
  checkArgument('snapshot', options, poolOptions({ signal: is.optional(is.signal) }));
  yield* unchecked.snapshot(options);
}

/**
 * Returns a breakdown of one member's memory usage. It uses a temporary connection.
 *
 * @param endpoint - The member to query, one of `options.endpoints`.
 * @throws {@link ClientError} `unreachable` or `no-answer` if the member does not respond, or `refused` if the server
 * is etcd.
 */
export async function memoryOf(endpoint: string, options: PoolOptions): Promise<usage.MemoryResponse> {
  checkArgument('memoryOf: endpoint', endpoint, is.string);
  checkArgument('memoryOf', options, poolOptions());
  return unchecked.memoryOf(endpoint, options);
}

/**
 * Returns an estimate of the live data and the history in one member's store, and its quota. It uses a temporary
 * connection.
 *
 * @param endpoint - The member to query, one of `options.endpoints`.
 * @throws {@link ClientError} as for {@link memoryOf}.
 */
export async function storageOf(endpoint: string, options: PoolOptions): Promise<usage.StorageResponse> {
  checkArgument('storageOf: endpoint', endpoint, is.string);
  checkArgument('storageOf', options, poolOptions());
  return unchecked.storageOf(endpoint, options);
}
