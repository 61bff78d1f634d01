// A principal: the caller of a request while authentication is enabled, with its permissions at one auth revision. A
// failed check throws an ApiError with etcd's message.
import { ApiError, type Auth, type Caller, type UserPermissions, encodeCaller } from '@distrokv/mvcc';

/** The user and the role that exist whenever authentication is enabled. A member proposes its own administrative commands as this user. */
export const ROOT = 'root';

export class Principal implements Caller {
  /** The user name, or an empty string if the call has no credentials. */
  readonly name: string;
  /** The auth revision at which the permissions were read. */
  readonly revision: number;
  readonly #auth: Auth;
  /** Whether the token has an older auth revision. Such a token identifies the user but grants no access to keys. */
  readonly #isStale: boolean;
  readonly #permissions: UserPermissions | undefined;
  #encoded: Uint8Array | undefined;

  constructor(auth: Auth, name: string, isStale = false) {
    this.name = name;
    this.revision = auth.revision;
    this.#auth = auth;
    this.#isStale = isStale;
    this.#permissions = auth.rightsOf(name);
  }

  /** The encoded principal, which precedes each of its commands in the Raft log. */
  get mark(): Uint8Array {
    return (this.#encoded ??= encodeCaller(this));
  }

  /** The user's key permissions. Throws if the caller is anonymous, has a stale token, or is not a known user. */
  get rights(): UserPermissions {
    if (this.name === '') throw new ApiError('user-empty');
    if (this.#isStale) throw new ApiError('auth-old-revision');
    if (this.#permissions === undefined) throw new ApiError('permission-denied');
    return this.#permissions;
  }

  get isRoot(): boolean {
    return this.#permissions?.isRoot === true;
  }

  /** Throws if the caller is anonymous, or if its certificate or token names a user that does not exist. */
  checkKnown(): void {
    if (this.name === '') throw new ApiError('user-empty');
    if (this.#permissions === undefined) throw new ApiError('permission-denied');
  }

  checkRoot(): void {
    this.#auth.checkRoot(this.name);
  }
}
