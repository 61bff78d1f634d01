// The public types for starting and controlling a member.
import type { ClusterId, MemberId } from '@distrokv/base';
import type { Env, Logger, Socket } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import type { Lease, Peeked, PeekedRange, ShortRange } from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';
import type { ServerConfig } from './common/config/config.ts';
import type { StorageSizes } from './data-dir/storage/storage.ts';

/** The options of {@link startServer}. */
export interface StartOptions {
  /** The member's name, data directory, addresses and limits. */
  readonly config: ServerConfig;
  /**
   * The file system, network, clock and timers to use. Pass `createNodeEnv()` from `distrokv/lsm` for the real ones.
   */
  readonly env: Env;
  /** Receives the member's log messages. */
  readonly logger: Logger;
  /**
   * Overrides the sizes of memtables, Raft log segments and caches.
   *
   * @defaultValue Sizes that suit a production server.
   */
  readonly sizes?: StorageSizes;
}

/** A handle to a member that has been started. */
export interface RunningServer {
  /**
   * The ID of this member. It can change while the server runs, if the member recovers from corruption by rejoining as
   * a new member.
   */
  readonly memberId: MemberId;
  /** The ID of the cluster. */
  readonly clusterId: ClusterId;
  /** The addresses on which clients are served. A configured port of 0 is replaced by the port that was assigned. */
  readonly clientAddresses: readonly string[];
  /**
   * Resolves when this member has joined the cluster and can serve linearizable requests. It stays pending while the
   * cluster has no quorum, and rejects if the member fails first.
   */
  readonly ready: Promise<void>;
  /**
   * Resolves when the server has stopped, and never rejects. The value is undefined after a clean shutdown. Otherwise
   * it is a {@link ServerError} with one of these codes:
   *
   * - `fail-stop`: a disk operation failed, data is corrupt beyond recovery, or an invariant was violated.
   * - `lost-data`: the member's data is missing, stale or from another cluster.
   * - `removed`: the member was removed from the cluster.
   * - `disk`: the shutdown itself failed.
   */
  readonly stopped: Promise<Error | undefined>;
  /**
   * Stops the member gracefully. It transfers leadership, stops accepting calls and waits for those in flight. It then
   * flushes the memtables, closes its files and releases the lock on the data directory.
   *
   * Calling it again returns the same promise. A failure during the shutdown is reported through
   * {@link RunningServer.stopped}.
   *
   * @param options - `graceMs` is how long calls in flight may take before they are canceled. The default is 2,000 ms,
   * and 0 also skips the leadership transfer.
   * @example
   * ```ts
   * process.once('SIGTERM', () => void server.stop({ graceMs: 5000 }));
   * ```
   */
  stop(options?: { readonly graceMs?: number }): Promise<void>;
}

/**
 * A running member as seen from the process that hosts it. It adds in-process access, which bypasses the network and
 * authentication.
 */
export interface OwnServer extends RunningServer {
  /**
   * Returns a gRPC channel that calls this member in process, with root permissions. The channel remains usable when
   * the member restarts to install a Raft snapshot.
   *
   * @param target - The name of the member in error messages.
   */
  connect(target: string): Channel;
  /**
   * Serves gRPC on a connection that the caller has accepted itself. Calls on a trusted socket have root permissions.
   *
   * @internal
   */
  accept(socket: Socket): void;
  /**
   * Reads the latest value of the key `key[0, end)` synchronously. This is the fast path of an embedded store.
   *
   * @param key - A buffer that starts with the key.
   * @param end - The length of the key. The default is `key.length`.
   * @returns A borrowed view of the value, valid until the next call into the store, or `'absent'` if the key does not
   * exist. Returns undefined if the cluster has other members or the read would need the disk, in which case the caller
   * must send a Range request.
   */
  peek(key: Uint8Array, end?: number): Peeked | undefined;
  /**
   * Like `peek`, for a short range. The caller owns the result.
   *
   * @internal
   */
  readonly peekRange?: (range: ShortRange) => PeekedRange | undefined;
  /**
   * Like `peek`, for the expiry of a key.
   *
   * @internal
   */
  readonly peekExpiry?: (key: Uint8Array) => keyspb.KeyExpiry | undefined;
  /**
   * Returns all leases in no particular order, without the sorting and encoding that an RPC would need. Call it only
   * after {@link RunningServer.ready} has resolved.
   */
  leases(): Iterable<Lease>;
  /**
   * Brings the continuous backup up to date now, if this member writes one, and waits up to `withinMs` for that. It never rejects,
   * but resolves to the reason if the backup lacks writes.
   *
   * @internal
   */
  completeBackup(withinMs: number): Promise<string | undefined>;
  /**
   * Resolves once every write that has been acknowledged is durable, and rejects with the disk's error otherwise. It also
   * works after the server has stopped. Only `sync: 'periodic'` acknowledges a write earlier.
   *
   * @internal
   */
  sync(): Promise<void>;
  /**
   * Like `sync`, but it blocks, and throws.
   *
   * @internal
   */
  syncAtExit(): void;
}
