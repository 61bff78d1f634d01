// Fences a mirror's writes, so that a delayed write cannot overwrite a newer value.
//
// A write that timed out may still be applied later, after the mirror has retried it and moved on. To prevent this,
// each write is a transaction that is conditional on a guard key, which is attached to the mirror's lease. Before a
// retry, the mirror revokes the lease, which deletes the key, and creates a new lease with a new key. From then on the
// earlier attempt fails its compare at the destination.
import { equalBytes, utf8 } from '@distrokv/base';
import { type Client, ClientError, type Lease, etcdserverpb as pb } from '@distrokv/client';
import { CommandError } from '../errors.ts';

/** How long the guard key outlives a mirror that was killed. */
const TTL_SECONDS = 60;
const KEY_NAMESPACE = 'make-mirror';
const PREFIX = utf8(`${KEY_NAMESPACE}/`);

/** Whether a mirror wrote this key for its own bookkeeping. */
export function isMirrorKey(key: Uint8Array): boolean {
  return equalBytes(key.subarray(0, PREFIX.length), PREFIX);
}

interface FenceToken {
  readonly lease: Lease;
  /** The compare that guards each write. Undefined if the user lacks permission to write the guard key. */
  readonly guard: pb.Compare | undefined;
}

export class MirrorFence implements AsyncDisposable {
  readonly #client: Client;
  readonly #signal: AbortSignal;
  #token: FenceToken | undefined;
  /** A lease that may still guard a write in flight. It must be revoked before anything else is written. */
  #leaseToRevoke: Lease | undefined;

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /**
   * Applies the operations atomically. After a ClientError it is safe to call this again, because the failed attempt
   * can no longer be applied after the retry. Throws CommandError if the outcome is unknown and there is no guard key
   * to ensure that.
   */
  async write(operations: readonly pb.RequestOp[]): Promise<void> {
    for (;;) {
      const { guard } = await this.currentToken();
      try {
        if ((await this.#client.txn(guardedTxn(operations, guard), { signal: this.#signal })).succeeded) return;
        // The lease expired while the destination was unreachable, so nothing was written. Retry with a new one.
        await this.#revoke();
      } catch (error) {
        this.#invalidate();
        if (guard === undefined && error instanceof ClientError && error.code === 'unknown-outcome')
          throw new CommandError(
            'failed',
            `${error.message}; to retry writes safely, the destination user needs write permission on the prefix ${KEY_NAMESPACE}/`,
            { cause: error },
          );
        throw error;
      }
    }
  }

  /** Returns the lease and guard for the next write, creating them if necessary. */
  async currentToken(): Promise<FenceToken> {
    if (this.#leaseToRevoke) await this.#revoke();
    this.#token ??= await this.#acquire();
    return this.#token;
  }

  async #acquire(): Promise<FenceToken> {
    const lease = await this.#client.lease({ ttl: TTL_SECONDS, signal: this.#signal });
    const key = utf8(`${KEY_NAMESPACE}/${lease.id.toString(16)}`);
    try {
      const { header } = await this.#client.put(key, '', { lease: lease.id, signal: this.#signal });
      const targetUnion = { case: 'createRevision', value: header?.revision ?? 0 } as const;
      return { lease, guard: pb.Compare.create({ key, target: pb.CompareTarget.CREATE, targetUnion }) };
    } catch (error) {
      if (error instanceof ClientError && error.status === 'permission-denied') return { lease, guard: undefined };
      this.#leaseToRevoke = lease;
      throw error;
    }
  }

  /**
   * Returns whether `other` is connected to the destination cluster. A mirror would then copy its own writes forever.
   */
  async isSameCluster(other: Client): Promise<boolean> {
    const { guard } = await this.currentToken();
    if (guard === undefined) return false;
    try {
      return (await other.get(guard.key, { signal: this.#signal })).kvs.length > 0;
    } catch (error) {
      if (error instanceof ClientError && error.status === 'permission-denied') return false;
      throw error;
    }
  }

  #invalidate(): void {
    this.#leaseToRevoke ??= this.#token?.lease;
    this.#token = undefined;
  }

  /** Revokes the lease, which also deletes the guard key. */
  async #revoke(): Promise<void> {
    this.#invalidate();
    await this.#leaseToRevoke?.revoke();
    this.#leaseToRevoke = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // If the revocation fails, the lease expires on its own.
    await this.#revoke().catch(() => undefined);
  }
}

/** Builds a transaction that applies `operations` only if `guard` holds. */
export function guardedTxn(operations: readonly pb.RequestOp[], guard: pb.Compare | undefined): Partial<pb.TxnRequest> {
  return { compare: guard === undefined ? [] : [guard], success: [...operations] };
}
