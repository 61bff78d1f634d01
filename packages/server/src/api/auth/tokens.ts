// The interface of token providers. Clients send a token instead of their password. As in etcd, there are two kinds:
// simple tokens, which members keep in memory, and JSON Web Tokens.
import type { Principal } from './principal.ts';

/** The user that a token identifies. */
export interface TokenOwner {
  readonly name: string;
  /** The auth revision at which the token was issued, or undefined if the token is valid at any revision. */
  readonly revision: number | undefined;
  /**
   * If the token has this, it stays valid at later revisions until the result is true: its user has been deleted or has
   * another password.
   */
  readonly isRevoked?: (() => boolean) | undefined;
  /**
   * Set once this member has passed a read barrier after seeing the token. If `revision` is still ahead then, it is
   * ahead of the whole cluster, and waiting again would not help.
   */
  isHeard?: boolean;
  /** The principal that the authenticator last built for this token, cached because every call carries the token. */
  visitor: Principal | undefined;
}

export interface Tokens {
  /** Returns undefined if the token is invalid or has expired. */
  ownerOf(token: string): TokenOwner | undefined;
  /** Whether the token may be valid although this member lags too far behind to tell. */
  isAhead(token: string): boolean;
  /** Issues a token. The caller must have verified the user's password. */
  give(name: string): Promise<string>;
  stop(): void;
}
