// The authorization checks that run when a command is applied while authentication is enabled. The proposing member has
// already checked the keys that the command names, at some auth revision, and that check still holds if the revision is
// still current. The keys attached to a lease can change until the command is applied, so they are checked here.
import { EMPTY } from '@distrokv/base';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import type { Deletions } from '../apply/deletions.ts';
import { isBorrowed, owned } from '../fast-path/borrowed.ts';
import type { Lease, Leases } from '../leases/leases.ts';
import type { Steps, Work } from '../steps.ts';
import type { Span } from './allowed-keys.ts';
import type { Auth } from './auth.ts';
import type { Caller } from './commands.ts';
import type { UserPermissions } from './permissions.ts';

const ALL_KEYS = [{ from: EMPTY, to: undefined }];

/** Users or roles changed after a write was authorized. It had no effect, and may be authorized and proposed again. */
export class StaleCallerError extends ApiError {
  /** The command's request, as decoded from the log. A proposer thus need not keep a copy of a borrowed one. */
  readonly request: unknown;

  constructor(request: unknown) {
    super('auth-old-revision');
    this.request = owned(request);
  }
}

/** Each check throws `ApiError` if the caller of the current command fails it. */
export class CallerCheck {
  /** Undefined for internal commands and for commands that were proposed while authentication was disabled. */
  caller: Caller | undefined;
  /** Whether a step may yield a promise instead of blocking on disk I/O. */
  nonBlocking = false;
  readonly #auth: Auth;
  readonly #leases: Leases;
  readonly #deletions: Deletions;
  /** For each lease, the permissions that were last found to cover all of its keys. This saves a scan for every put. */
  readonly #covering = new WeakMap<Lease, UserPermissions>();

  constructor(auth: Auth, leases: Leases, deletions: Deletions) {
    this.#deletions = deletions;
    this.#auth = auth;
    this.#leases = leases;
  }

  root(): void {
    this.#auth.checkRoot(this.caller?.name);
  }

  /** Checks a request that changes the keys which it names, and attaches keys to `leases`. */
  keys(request: unknown, leases: readonly bigint[]): Work<void> {
    if (this.caller === undefined) throw new ApiError('user-empty');
    if (this.caller.revision !== this.#auth.revision) throw new StaleCallerError(request);
    return this.leases(leases);
  }

  /**
   * Revoking a lease deletes all of its keys, and a key attached to a lease is deleted along with the others. The caller
   * therefore needs write permission on every key of each lease.
   */
  leases(ids: readonly bigint[]): Work<void> {
    const permissions = this.caller && this.#auth.rightsOf(this.caller.name);
    return permissions !== undefined && this.isKnownToCover(permissions, ids) ? undefined : this.#scan(ids, permissions);
  }

  /** Returns true only if a caller with these permissions would pass `leases` now. */
  isKnownToCover(permissions: UserPermissions, ids: readonly bigint[]): boolean {
    return permissions.isRoot || ids.every((id) => id === 0n || this.#covering.get(this.#leases.get(id) as Lease) === permissions);
  }

  /** Must be called for each key that is attached to a lease, even while authentication is disabled. */
  onAttach(id: bigint, key: Uint8Array): void {
    const lease = this.#leases.get(id) as Lease;
    if (this.#covering.get(lease)?.writes(key) === false) this.#covering.delete(lease);
  }

  /** Throws if one of the leases has a key that the caller may not write. The ID 0 means no lease. */
  *#scan(ids: readonly bigint[], permissions: UserPermissions | undefined): Steps<void> {
    for (const id of new Set(ids)) {
      if (id !== 0n && (yield* this.#hasKeyIn(id, permissions?.forbidden('write') ?? ALL_KEYS)))
        throw new ApiError(this.caller === undefined ? 'user-empty' : 'permission-denied');
      const lease = this.#leases.get(id);
      if (lease !== undefined && permissions !== undefined) this.#covering.set(lease, permissions);
    }
  }

  /**
   * The lease index still lists the keys that a large delete in the background has not reached. So if a key is found while such a
   * delete is under way, this finishes the deletes that concern the lease, and looks again.
   */
  *#hasKeyIn(id: bigint, spans: readonly Span[]): Steps<boolean> {
    const isExact = this.#deletions.pending.length === 0;
    const hasKey = yield* this.#leases.hasKeyIn(id, spans, this.nonBlocking);
    if (!hasKey || isExact) return hasKey;
    yield* this.#deletions.finishForLease(id);
    return yield* this.#leases.hasKeyIn(id, spans, this.nonBlocking);
  }
}

/** Returns the leases used by all puts of a transaction, in both branches and in nested transactions. */
export function leasesOf(request: pb.TxnRequest, found: bigint[] = []): bigint[] {
  for (const { request: op } of isBorrowed(request) ? request.success : [...request.success, ...request.failure]) {
    if (op?.case === 'requestPut' && op.value.lease !== 0n) found.push(op.value.lease);
    if (op?.case === 'requestTxn') leasesOf(op.value, found);
  }
  return found;
}
