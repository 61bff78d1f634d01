// Resolves the credentials of a call to a principal. Credentials are ignored while authentication is disabled.
import { ApiError, type Auth } from '@distrokv/mvcc';
import type { Replica } from '../../consensus/replica/replica.ts';
import type { TokenOwner, Tokens } from './tokens.ts';
import type { Credentials } from '../../common/network/credentials.ts';
import { waitsOutOutage } from '../../common/network/clients.ts';
import { Principal } from './principal.ts';

export interface AuthenticatorOptions {
  readonly auth: Auth;
  readonly tokens: Tokens;
  /** Whether the common name of a client certificate is accepted as a user name. */
  readonly acceptsCertificates: boolean;
  readonly replica: Pick<Replica, 'isReady' | 'linearize'>;
}

const BEARER_PREFIX = 'Bearer ';
/** The user that must exist before authentication can be enabled. */
const ROOT = 'root';

export class Authenticator {
  readonly #options: AuthenticatorOptions;
  /** The principal of the last call without a token, cached for the next such call. */
  #lastTokenless: Principal | undefined;
  /** The users of the calls that carried a valid password. */
  readonly #attributed = new WeakMap<Credentials, string>();

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
  }

  /** Returns the principal of a call. Throws ApiError `invalid-auth-token` if the token is unknown or has expired. */
  identify(call: Credentials): Principal {
    const { isOwnProcess, metadata, peerCommonName, tracked } = call;
    // The process that embeds the member can access the data directory anyway, so it acts as root.
    if (isOwnProcess === true) return this.#principalForName(ROOT);
    // A long call remains its user's after its token has expired (`revocations.ts`).
    if (tracked?.user !== undefined) return this.#principalForName(tracked.user);
    const token = tokenOf(metadata);
    if (token !== undefined) {
      const owner = this.#options.tokens.ownerOf(token);
      if (owner === undefined) throw new ApiError('invalid-auth-token');
      const { revision } = this.#options.auth;
      // `visitor` caches the principal of the token until the auth revision changes.
      if (owner.visitor?.revision !== revision) owner.visitor = this.#principalForToken(owner);
      return owner.visitor;
    }
    // A request through etcd's gRPC gateway presents the gateway's certificate, which does not identify the client.
    const useCertificate =
      this.#options.acceptsCertificates && peerCommonName !== undefined && metadata.get('grpcgateway-accept') === undefined;
    return this.#principalForName(this.#attributed.get(call) ?? (useCertificate ? peerCommonName : ''));
  }

  /** Makes `name` the user of one call that has no token. The caller must have checked the user's password. */
  attribute(call: Credentials, name: string): void {
    this.#attributed.set(call, name);
  }

  /**
   * Returns a promise if this member cannot authenticate the call yet, because it is not ready or has not applied the
   * state that the token was issued at. The promise resolves when waiting longer would not help. Returns undefined if
   * there is no need to wait.
   */
  catchUp(call: Credentials): Promise<void> | undefined {
    const { auth, replica, tokens } = this.#options;
    const token = tokenOf(call.metadata);
    const isTokenAhead = auth.isOn && token !== undefined && tokens.isAhead(token);
    if (replica.isReady && !isTokenAhead) return undefined;
    const markCaughtUp = (): void => {
      const owner = token === undefined ? undefined : tokens.ownerOf(token);
      if (owner) owner.isHeard = true;
    };
    return replica.linearize(waitsOutOutage(call)).then(markCaughtUp, (error: unknown) => {
      // A member that is still not ready rejects the call in `principalOf`. A token that is ahead of the store must not
      // be reported as invalid.
      if (isTokenAhead && replica.isReady) throw error;
    });
  }

  #principalForToken({ name, revision, isHeard, isRevoked }: TokenOwner): Principal {
    const { auth } = this.#options;
    // The token is newer than this member's state. `catchUp` sets `isHeard` once the member has passed a read barrier.
    if (revision !== undefined && revision > auth.revision && isHeard !== true) throw new ApiError('invalid-auth-token');
    if (isRevoked?.() === true) throw new ApiError('invalid-auth-token');
    // A token that cannot tell whether it has been revoked goes stale with any change to users or roles.
    const isStale = isRevoked === undefined && revision !== undefined && revision < auth.revision;
    return new Principal(auth, name, isStale);
  }

  #principalForName(name: string): Principal {
    const { auth } = this.#options;
    if (this.#lastTokenless?.name !== name || this.#lastTokenless.revision !== auth.revision)
      this.#lastTokenless = new Principal(auth, name);
    return this.#lastTokenless;
  }
}

function tokenOf(metadata: Credentials['metadata']): string | undefined {
  const token = metadata.get('token') ?? metadata.get('authorization');
  return token?.startsWith(BEARER_PREFIX) === true ? token.slice(BEARER_PREFIX.length) : token;
}
